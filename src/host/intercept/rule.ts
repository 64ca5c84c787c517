/**
 * One rule: its counters, and the requests that it holds or delays.
 *
 *     claim at the request's arrival -> fire, then or at the response -> wait -> proceed
 *                                    `-> unclaim, if the request fails before a rule with `when: 'after'` fires
 *
 * Invariant: count <= claims <= times. Each wait ends once: it proceeds, is canceled, or is aborted by the cluster's close.
 */

import { invalidOption, StartError } from '../../base/start-error.js';
import type { Clock, Timer } from '../../runtime/clock.js';
import { createDeferred, type Deferred } from '../../runtime/deferred.js';
import type { keepAliveUntil } from '../../runtime/hold-process.js';
import { ERROR_BITS, SERVER_STREAMS } from './failures.js';
import { type Difference, Matcher } from './matcher.js';
import type { RequestSummary } from './request.js';
import type { HeldRequest, RequestInfo, ResolvedRuleOptions, Rule } from './types.js';

/** The request on which a rule fires. */
interface Target {
  /** Whether a delay keeps the process alive, because an in-process caller waits for the request. */
  readonly isAwaited: boolean;
  describe(): RequestInfo;
  /** Continues the request, or fails it with the rule's error. */
  proceed(): void;
  /** Ends the request, because the cluster closes. */
  abort(): void;
}

interface Wait {
  readonly target: Target;
  timer?: Timer;
  held?: HeldRequest;
}

/** Why the effect of a rule is impossible for a request. */
type Obstacle = 'server-stream' | 'watch-creation' | 'error';

/** Why a rule has not fired on a request. */
export type MissCause = Difference | Obstacle | 'older-rule' | 'skip' | 'reserved' | 'unfinished';

/** Maximum number of requests that are no longer held, but that `next` has yet to return. */
const FINISHED_UNREAD_MAX = 1_000;

export class InjectedRule implements Rule {
  readonly id: number;
  readonly options: ResolvedRuleOptions;
  /** The rule's effect, for traces. */
  readonly fault: string;
  readonly #matcher: Matcher;
  readonly #clock: Clock;
  readonly #keepAlive: typeof keepAliveUntil;
  readonly #onFinished: () => void;
  readonly #waits = new Set<Wait>();
  readonly #firstFiring = createDeferred<void>();
  readonly #readers: Deferred<HeldRequest>[] = [];
  #unread: HeldRequest[] = [];
  #triggered: Promise<void> | undefined;
  #skipped = 0;
  #claims = 0;
  #count = 0;
  #hasEnded = false;
  #isOptional = false;
  #isBackground = false;

  /** `onFinished` is called when the rule can no longer fire and no request waits for it. */
  constructor(
    id: number,
    options: ResolvedRuleOptions,
    clock: Clock,
    keepAlive: typeof keepAliveUntil,
    onFinished: () => void,
  ) {
    this.id = id;
    this.options = options;
    this.fault = describeFault(options);
    this.#matcher = new Matcher(options);
    this.#clock = clock;
    this.#keepAlive = keepAlive;
    this.#onFinished = onFinished;
  }

  get count(): number {
    return this.#count;
  }

  get active(): boolean {
    return !this.#hasEnded && this.#count < this.options.times;
  }

  /** Whether the rule has yet to fire, and `waive` has not been called. */
  get isExpected(): boolean {
    return this.#count === 0 && !this.#isOptional;
  }

  get isBackground(): boolean {
    return this.#isBackground;
  }

  get triggered(): Promise<void> {
    this.#triggered ??= awaitable(this.#keepAlive(this.#firstFiring.promise));
    return this.#triggered;
  }

  get held(): HeldRequest[] {
    return [...this.#waits].flatMap(({ held }) => held ?? []);
  }

  next(): Promise<HeldRequest> {
    if (this.options.hold !== true) {
      return Promise.reject(invalidOption(`rule ${this.id} holds no requests; set hold: true, or await its triggered`));
    }
    const reader = createDeferred<HeldRequest>();
    const held = this.#unread.shift();
    if (held !== undefined) reader.resolve(held);
    else if (this.active) this.#readers.push(reader);
    else reader.reject(this.#endedError());
    return awaitable(this.#keepAlive(reader.promise));
  }

  remove(): void {
    this.waive();
    this[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.#end(target => target.proceed());
  }

  /** Lets the test pass even if the rule never fires. */
  waive(): void {
    this.#isOptional = true;
  }

  /** Marks the rule as a tool's, which must not disturb a test's rules: it need not fire, and later rules precede it. */
  moveToBackground(): void {
    this.waive();
    this.#isBackground = true;
  }

  /** Ends the rule, and its waiting requests without executing them. */
  abort(): void {
    this.#end(target => target.abort());
  }

  /** Reserves one firing for a request, unless the rule does not match it, skips it or is used up. */
  claim(request: RequestSummary, proxy: string | undefined): boolean {
    if (!this.#matches(request, proxy)) return false;
    if (this.#skipped < this.options.skip) {
      this.#skipped += 1;
      return false;
    }
    this.#claims += 1;
    return true;
  }

  /** Returns why the rule has not fired on a request that has just been offered to the rules, and claimed by `taker`. */
  explainMiss(request: RequestSummary, proxy: string | undefined, taker: InjectedRule | undefined): MissCause[] {
    const differences = this.#matcher.listDifferences(request, proxy);
    if (differences.length > 0) return differences;
    const obstacle = findObstacle(this.options, request);
    if (obstacle !== undefined) return [obstacle];
    if (taker === this) return ['unfinished'];
    if (taker?.isBackground === false && taker.id < this.id) return ['older-rule'];
    return [this.#claims > 0 ? 'reserved' : 'skip'];
  }

  unclaim(): void {
    this.#claims -= 1;
  }

  /** Returns whether the rule would keep a stream of such requests from the member for an unlimited time. */
  blocks(request: RequestSummary, proxy: string | undefined): boolean {
    const { hold, error, when, skip, times } = this.options;
    const isUnlimited = hold === true || (error !== undefined && times === Number.POSITIVE_INFINITY);
    return isUnlimited && when === 'before' && this.#skipped === skip && this.#matches(request, proxy);
  }

  /** Fires on a claimed request. Returns a function that cancels its wait, or undefined if it has proceeded. */
  fire(target: Target): (() => void) | undefined {
    const { hold, delayMs } = this.options;
    this.#count += 1;
    this.#firstFiring.resolve();
    if (hold !== true && delayMs === undefined) {
      this.#settle();
      target.proceed();
      return undefined;
    }
    const wait: Wait = { target };
    const release = (): void => {
      if (this.#endWait(wait)) target.proceed();
    };
    this.#waits.add(wait);
    if (delayMs === undefined) this.#hold(wait, release);
    else wait.timer = this.#clock.setTimeout(release, delayMs);
    if (!target.isAwaited) wait.timer?.unref();
    this.#settle();
    return () => void this.#endWait(wait);
  }

  #matches(request: RequestSummary, proxy: string | undefined): boolean {
    if (this.#hasEnded || this.#claims >= this.options.times) return false;
    return findObstacle(this.options, request) === undefined && this.#matcher.matches(request, proxy);
  }

  #hold(wait: Wait, release: () => void): void {
    const waits = this.#waits;
    wait.held = {
      ...wait.target.describe(),
      id: this.#count,
      get pending() {
        return waits.has(wait);
      },
      release,
    };
    const reader = this.#readers.shift();
    if (reader !== undefined) reader.resolve(wait.held);
    else this.#unread.push(wait.held);
    if (this.#unread.length > waits.size + FINISHED_UNREAD_MAX)
      this.#unread = this.#unread.filter(held => held.pending);
  }

  /** Returns false if the wait had ended before. */
  #endWait(wait: Wait): boolean {
    if (!this.#waits.delete(wait)) return false;
    wait.timer?.close();
    this.#settle();
    return true;
  }

  #end(finish: (target: Target) => void): void {
    this.#hasEnded = true;
    this.#settle();
    for (const wait of [...this.#waits]) if (this.#endWait(wait)) finish(wait.target);
  }

  /** Once the rule cannot fire any more, rejects the promises that wait for it. */
  #settle(): void {
    if (this.active) return;
    if (this.#count === 0) this.#firstFiring.reject(this.#endedError());
    for (const reader of this.#readers.splice(0)) reader.reject(this.#endedError());
    if (this.#waits.size === 0) this.#onFinished();
  }

  #endedError(): StartError {
    const { times } = this.options;
    const message =
      this.#count < times
        ? `rule ${this.id} has ended before the expected request arrived; compare its matchers with cluster.trace()`
        : `rule ${this.id} is used up (times: ${times}); raise times to hold more requests`;
    return new StartError('KVORUM_RULE_ENDED', message);
  }
}

function findObstacle(
  { error, when }: ResolvedRuleOptions,
  { kind, method, errors }: RequestSummary,
): Obstacle | undefined {
  if (when === 'after' && SERVER_STREAMS.has(method)) return 'server-stream';
  // A rule that only delays or holds a watch is meant for its events, and must not be used up by its creation.
  if (error === undefined) return method === 'Watch' && kind !== 'event' ? 'watch-creation' : undefined;
  return (errors & ERROR_BITS[error]) === 0 ? 'error' : undefined;
}

function describeFault({ error, delayMs, hold, when }: ResolvedRuleOptions): string {
  const wait = hold === true ? 'hold' : delayMs === undefined ? undefined : `delay ${delayMs} ms`;
  const effects = [wait, error].filter(effect => effect !== undefined).join(', ');
  return when === 'after' ? `${effects} after` : effects;
}

/** Marks `promise` as handled: a test that ends before it awaits the result is not an error. */
function awaitable<Value>(promise: Promise<Value>): Promise<Value> {
  promise.catch(() => {});
  return promise;
}
