/** The rules and traces of one cluster. */

import { escapeBytes } from '../../base/escape.js';
import { formatLeaseId } from '../../base/lease-id.js';
import type { Clock } from '../../runtime/clock.js';
import type { keepAliveUntil } from '../../runtime/hold-process.js';
import type { ErrorStatus } from '../../wire/errors.js';
import { Bag, type BagItem } from './bag.js';
import type { RequestSummary, ResponseSummary } from './request.js';
import { InjectedRule } from './rule.js';
import { RequestTrace } from './trace.js';
import type { RequestInfo, ResolvedRuleOptions, TraceOptions, TraceRecord } from './types.js';

/** The client of a call, and the member that it calls. */
export interface Origin {
  readonly member: string;
  /** The client's address; undefined if the client is in this process and has no connection. */
  readonly client: string | undefined;
  readonly proxy: string | undefined;
  readonly user: string | undefined;
}

/** A request, watch event or keep-alive on its way, with what has happened to it so far. */
export interface Passage extends BagItem {
  readonly request: RequestSummary;
  readonly origin: Origin;
  /** The time of arrival, on the monotonic clock. */
  readonly arrivedMs: number;
  /** The rule that has fired. */
  rule: InjectedRule | undefined;
  response: ResponseSummary | undefined;
}

export class Registry {
  /** Whether there is a rule or a trace. Otherwise requests bypass interception. */
  isActive = false;
  /** Whether there is a rule, or a trace of watch events. Otherwise events are not decoded. */
  inspectsEvents = false;
  /** The intercepted calls with one request that have not finished. */
  readonly inFlight = new Bag<Passage>();
  /** In the order of their creation. Both lists are replaced, never changed, so they can be iterated at any time. */
  rules: readonly InjectedRule[] = [];
  traces: readonly RequestTrace[] = [];
  readonly #clock: Clock;
  readonly #keepAlive: typeof keepAliveUntil;
  #lastRuleId = 0;

  constructor(clock: Clock, keepAlive: typeof keepAliveUntil) {
    this.#keepAlive = keepAlive;
    this.#clock = clock;
  }

  addRule(options: ResolvedRuleOptions): InjectedRule {
    this.#lastRuleId += 1;
    const onFinished = (): void => this.#set(without(this.rules, rule), this.traces);
    const rule = new InjectedRule(this.#lastRuleId, options, this.#clock, this.#keepAlive, onFinished);
    this.#set([...this.rules, rule], this.traces);
    return rule;
  }

  addTrace(options: TraceOptions): RequestTrace {
    const trace: RequestTrace = new RequestTrace(options, {
      keepAlive: this.#keepAlive,
      onStopped: () => this.#set(this.rules, without(this.traces, trace)),
      listPending: () =>
        this.inFlight
          .toArray()
          .sort((left, right) => left.arrivedMs - right.arrivedMs)
          .filter(({ request, origin }) => trace.accepts(request, origin.proxy, false))
          .map(passage => {
            const { code: _code, error: _error, ...pending } = this.#createRecord(passage, undefined);
            return pending;
          }),
    });
    this.#set(this.rules, [...this.traces, trace]);
    return trace;
  }

  begin(request: RequestSummary, origin: Origin): Passage {
    return { request, origin, arrivedMs: this.#clock.nowMs(), rule: undefined, response: undefined, bagIndex: 0 };
  }

  /** Returns the oldest rule that takes a request. Later rules do not see it. */
  claim({ request, origin }: Passage): InjectedRule | undefined {
    for (const rule of this.rules) if (rule.claim(request, origin.proxy)) return rule;
    return undefined;
  }

  describe(passage: Passage): RequestInfo {
    const record = this.#createRecord(passage, undefined);
    const { kind, method, key, keys, lease, client, proxy, user, member, startMs } = record;
    return { kind, method, key, keys, lease, client, proxy, user, member, startMs };
  }

  /** Records a request that has finished, with `failure` unless it succeeded. */
  record(passage: Passage, failure?: ErrorStatus): void {
    let record: TraceRecord | undefined;
    for (const trace of this.traces) {
      if (!trace.accepts(passage.request, passage.origin.proxy, failure !== undefined)) continue;
      record ??= this.#createRecord(passage, failure);
      trace.add(record);
    }
  }

  #createRecord(
    { request, origin, arrivedMs, rule, response }: Passage,
    failure: ErrorStatus | undefined,
  ): TraceRecord {
    const { kind, method, keys } = request;
    const lease = response?.lease ?? request.lease;
    const durationMs = this.#clock.nowMs() - arrivedMs;
    return {
      kind,
      method,
      key: keys[0] === undefined ? undefined : escapeBytes(keys[0].key),
      keys,
      lease: lease === 0n ? undefined : formatLeaseId(lease),
      client: origin.client,
      proxy: origin.proxy,
      user: origin.user,
      member: origin.member,
      startMs: this.#clock.wallMs() - Math.floor(durationMs),
      code: failure?.grpcCode ?? 0,
      error: failure?.message,
      revision: response?.revision,
      succeeded: response?.succeeded,
      durationMs,
      rule: rule?.id,
      fault: rule?.fault,
    };
  }

  #set(rules: readonly InjectedRule[], traces: readonly RequestTrace[]): void {
    this.rules = rules;
    this.traces = traces;
    this.isActive = rules.length + traces.length > 0;
    this.inspectsEvents = rules.length > 0 || traces.some(trace => trace.includes('event'));
  }
}

function without<Item>(items: readonly Item[], removed: Item): Item[] {
  return items.filter(item => item !== removed);
}
