/**
 * The point at which rules, traces and incidents see the calls of applications, which the router passes to it. The
 * requests that kvorum makes for itself use clients without interception, or are marked by their metadata.
 *
 *     intercepts(info) ? intercept(call, ..., service) : service(call)
 */

import { StartError } from '../../base/start-error.js';
import type { Clock } from '../../runtime/clock.js';
import { createDeferred } from '../../runtime/deferred.js';
import { keepAliveUntil } from '../../runtime/hold-process.js';
import { METHODS, Method, type MethodInfo } from '../../wire/methods.js';
import { INTERNAL_METADATA } from '../../wire/request-hints.js';
import type { Call, CallListener, Service } from '../grpc/call.js';
import { openDeferred } from '../grpc/deferred-call.js';
import { InterceptedKeepAlives } from './keep-alive-stream.js';
import { checkTraceOptions, proxyName, resolveRuleOptions } from './options.js';
import { type Observer, type OpenStream, type Origin, Registry } from './registry.js';
import { InterceptedRequest } from './single-request.js';
import type { RequestMatcher, RequestMethod, Rule, RuleOptions, Trace, TraceOptions } from './types.js';
import { UnfiredRules } from './unfired-rules.js';
import { InterceptedWatches } from './watch-stream.js';

/** Health checks and kvorum's own methods are not requests of an application. */
const METHOD_NUMBERS = new Set(
  METHODS.filter(({ service }) => !service.startsWith('grpc.')).map(({ method }) => method),
);

/**
 * A rule or trace may come after the start of a stream or a wait, and `kvorum top` shows the owners of leases that are
 * older than it.
 */
const ALWAYS_INTERCEPTED: readonly Method[] = [
  Method.Watch,
  Method.LeaseKeepAlive,
  Method.Lock,
  Method.Campaign,
  Method.Observe,
  Method.LeaseGrant,
  Method.LeaseRevoke,
];

export class Interceptor {
  readonly #registry: Registry;
  readonly #checkProxy: (name: string) => void;
  #isClosed = false;
  /** Present while new calls wait. */
  #resumed: Promise<void> | undefined;

  /** `checkProxy` throws if there is no proxy of that name. `keepAlive` gets the promises that users wait for. */
  constructor(clock: Clock, checkProxy: (name: string) => void, keepAlive = keepAliveUntil) {
    this.#registry = new Registry(clock, keepAlive);
    this.#checkProxy = checkProxy;
  }

  /** The rules that can still fire, or for which a request still waits. */
  get rules(): Rule[] {
    return [...this.#registry.rules];
  }

  /** The open watch and keep-alive streams. */
  get streams(): OpenStream[] {
    return [...this.#registry.streams];
  }

  /** The table of leases, with the rules that can block their renewals. */
  get renewals(): Pick<Registry, 'leases' | 'findRenewalBlocker'> {
    return this.#registry;
  }

  /** Makes new calls wait until `work` has settled. Two suspensions must not overlap. */
  async whileSuspended<Result>(work: () => Promise<Result>): Promise<Result> {
    const { promise, resolve } = createDeferred();
    this.#resumed = promise;
    try {
      return await work();
    } finally {
      this.#resumed = undefined;
      resolve();
    }
  }

  /** Makes a watch that starts at `revision` start after it. A restore reuses revisions, so it must clear this. */
  skipRevision(revision: number | undefined): void {
    this.#registry.skippedRevision = revision;
  }

  /** Sets or removes the only observer. */
  setObserver(observer: Observer | undefined): void {
    this.#registry.setObserver(observer);
  }

  inject(options: RuleOptions): Rule {
    const resolved = resolveRuleOptions(options);
    this.#checkUsable(resolved);
    return this.#registry.addRule(resolved);
  }

  trace(options: TraceOptions): Trace {
    checkTraceOptions(options);
    this.#checkUsable(options);
    return this.#registry.addTrace(options);
  }

  /** Starts to list the rules that have not fired, for a fixture. */
  trackUnfiredRules(): UnfiredRules {
    this.#registry.unfired ??= new UnfiredRules();
    return this.#registry.unfired;
  }

  /** Makes the fixture of this cluster, if there is one, also check the rules of `fork`. */
  shareUnfiredRules(fork: Interceptor): void {
    fork.#registry.unfired = this.#registry.unfired;
  }

  /** Numbers the next rules from 1, as in a new cluster, unless a rule still exists. */
  restartRuleIds(): void {
    if (this.#registry.rules.length === 0) this.#registry.lastRuleId = 0;
  }

  /** Fails the requests that wait for a rule, and ends the traces. */
  close(): void {
    this.#isClosed = true;
    for (const rule of this.#registry.rules) rule.abort();
    for (const trace of this.#registry.traces) trace.close();
  }

  /** Returns whether a new call must go through `intercept`. */
  intercepts(method: Method): boolean {
    if (this.#registry.isActive || this.#resumed !== undefined) return METHOD_NUMBERS.has(method);
    return ALWAYS_INTERCEPTED.includes(method) && !this.#isClosed;
  }

  /** Opens a call with `service`, unless a rule prevents that. */
  intercept(call: Call, info: MethodInfo, origin: Origin, service: Service): CallListener {
    if (this.#resumed !== undefined)
      return openDeferred(call, this.#resumed, () => this.intercept(call, info, origin, service));
    const { method, name } = info;
    if (call.metadata.get(INTERNAL_METADATA) === 'true') return service(call);
    if (method === Method.Watch) return new InterceptedWatches(call, this.#registry, origin).open(service);
    if (method === Method.LeaseKeepAlive) return new InterceptedKeepAlives(call, this.#registry, origin).open(service);
    return new InterceptedRequest(call, service, this.#registry, name as RequestMethod, origin);
  }

  #checkUsable({ proxy }: RequestMatcher): void {
    if (this.#isClosed) throw new StartError('KVORUM_CLUSTER_CLOSED', 'the cluster is closed; start another one');
    const name = proxyName(proxy);
    if (name !== undefined) this.#checkProxy(name);
  }
}
