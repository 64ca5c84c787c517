/** The rules, traces and open streams of one cluster. */

import { Bag, type BagItem } from '../../base/bag.js';
import { escapeBytes } from '../../base/escape.js';
import { formatLeaseId } from '../../base/lease-id.js';
import { isFailure } from '../../base/trace-record.js';
import type { Clock } from '../../runtime/clock.js';
import type { keepAliveUntil } from '../../runtime/hold-process.js';
import { type ErrorStatus, EtcdErrorCode, etcdError } from '../../wire/errors.js';
import type { Peer } from '../grpc/call.js';
import type { KeyCounts } from './key-counts.js';
import { LeaseTable } from './lease-table.js';
import { createSummary, type RequestSummary, type ResponseSummary } from './request.js';
import { InjectedRule } from './rule.js';
import { RequestTrace } from './trace.js';
import type { RequestInfo, RequestKey, ResolvedRuleOptions, TraceOptions, TraceRecord } from './types.js';
import type { UnfiredRules } from './unfired-rules.js';

/** The client of a call, and the member that it calls. */
export interface Origin {
  readonly member: string;
  /** The client's address; undefined if the client is in this process and has no connection. */
  readonly client: string | undefined;
  /** The name that the client has sent, which is safe to print. */
  readonly clientName?: string | undefined;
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
  /** The sizes are known only for a call with one request. */
  readonly requestBytes?: number | undefined;
  responseBytes?: number | undefined;
  counts?: KeyCounts | undefined;
  /** Set on a keep-alive whose client has begun to revoke the lease, and so ignores the response. */
  isObsolete?: boolean;
}

/** An open watch or keep-alive stream, as incidents and `kvorum top` see it. */
export interface OpenStream {
  readonly origin: Origin;
  /** Absent in a keep-alive stream. */
  readonly watcherCount?: number;
  /** Returns the key or range of each watcher. Absent in a keep-alive stream. */
  listWatchedRanges?(): RequestKey[];
  /** Closes the client's connection. */
  disconnect(): void;
  /** Ends the stream at the member, without telling the client. */
  abandon(): void;
  /** Cancels the watchers as if they had fallen behind a compaction at `revision`. The stream stays open. */
  cancelWatchers?(revision: number): void;
}

/** A watcher that a member has created. Its stream keeps the mutable properties current. */
export interface WatcherState {
  readonly range: RequestKey;
  readonly member: string;
  readonly proxy: string | undefined;
  /** Whether the request has no start revision. */
  readonly isFromNow: boolean;
  /** The first revision that the watcher delivers. */
  readonly firstRevision: number;
  /** The revision of its last events or progress notification. It is current only while there is an observer. */
  deliveredRevision: number;
  /** `closed` by the client, `canceled` by the server, or `broken` with its stream. */
  state: 'open' | 'closed' | 'canceled' | 'broken';
}

/** Receives more of the clients' activity than a trace records. */
export interface Observer {
  onFinished(passage: Passage, failure: ErrorStatus | undefined): void;
  onWatcher(watcher: WatcherState): void;
}

const LEASE_NOT_FOUND = etcdError(EtcdErrorCode.LeaseNotFound);

export class Registry {
  /** Whether there is a rule, a trace or an observer. Otherwise requests bypass interception. */
  isActive = false;
  /** Whether there is a rule, an observer, or a trace of watch events. Otherwise events are not decoded. */
  inspectsEvents = false;
  /** The intercepted calls with one request that have not finished. */
  readonly inFlight = new Bag<Passage>();
  /** The intercepted keep-alives that have not finished, with their connections. */
  readonly renewalsInFlight = new Map<Passage, Peer>();
  /**
   * In the order of their creation, except that background rules come last. Both lists are replaced, never changed, so
   * they can be iterated at any time.
   */
  rules: readonly InjectedRule[] = [];
  traces: readonly RequestTrace[] = [];
  readonly streams = new Set<OpenStream>();
  readonly leases: LeaseTable<Origin>;
  observer: Observer | undefined;
  /** A revision that has only a write of kvorum's own. A watch that asks to start there starts after it. */
  skippedRevision: number | undefined;
  lastRuleId = 0;
  /** Present if a fixture or `kvorum exec` checks that the rules fire. */
  unfired: UnfiredRules | undefined;
  readonly clock: Clock;
  readonly #keepAlive: typeof keepAliveUntil;

  constructor(clock: Clock, keepAlive: typeof keepAliveUntil) {
    this.#keepAlive = keepAlive;
    this.clock = clock;
    this.leases = new LeaseTable(clock);
  }

  addRule(options: ResolvedRuleOptions): InjectedRule {
    this.lastRuleId += 1;
    const onFinished = (): void => {
      this.unfired?.update(rule);
      this.#set(without(this.rules, rule), this.traces);
    };
    const rule = new InjectedRule(this.lastRuleId, options, this.clock, this.#keepAlive, onFinished);
    this.unfired?.add(rule);
    const rules = [...this.rules, rule].sort((left, right) => Number(left.isBackground) - Number(right.isBackground));
    this.#set(rules, this.traces);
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

  setObserver(observer: Observer | undefined): void {
    this.observer = observer;
    this.#set(this.rules, this.traces);
  }

  begin(request: RequestSummary, origin: Origin, requestBytes?: number): Passage {
    return {
      request,
      origin,
      arrivedMs: this.clock.nowMs(),
      rule: undefined,
      response: undefined,
      requestBytes,
      responseBytes: undefined,
      counts: undefined,
      bagIndex: 0,
    };
  }

  /** Returns the first rule that takes a request. Later rules do not see it. */
  claim({ request, origin }: Passage): InjectedRule | undefined {
    if (this.rules.length === 0) return undefined;
    const taker = this.rules.find(rule => rule.claim(request, origin.proxy));
    this.unfired?.observe(this.rules, request, origin.proxy, taker);
    return taker;
  }

  /** Returns a rule that would keep all further renewals of a client behind `proxy` from the members. */
  findRenewalBlocker(proxy: string | undefined): InjectedRule | undefined {
    return this.rules.find(rule => rule.blocks(createSummary('keep-alive', 'LeaseKeepAlive'), proxy));
  }

  /** Notes that a client revokes a lease. The revocation can overtake the keep-alives that the client has sent before. */
  noteRevocation(lease: bigint, peer: Peer): void {
    for (const [renewal, renewer] of this.renewalsInFlight) {
      if (renewer === peer && renewal.request.lease === lease) renewal.isObsolete = true;
    }
  }

  describe(passage: Passage): RequestInfo {
    const record = this.#createRecord(passage, undefined);
    const { kind, method, key, keys, lease, client, clientName, proxy, user, member, startMs } = record;
    return { kind, method, key, keys, lease, client, clientName, proxy, user, member, startMs };
  }

  /** Records a request that has finished, with `status` if its client has received an error. */
  record(passage: Passage, status?: ErrorStatus): void {
    this.observer?.onFinished(passage, status);
    // The response to the keep-alive of a lost lease has a TTL of 0, which etcd's clients report as this error.
    const isLeaseLost = passage.response?.isLeaseGone === true && passage.isObsolete !== true;
    this.#addToTraces(passage, status ?? (isLeaseLost ? LEASE_NOT_FOUND : undefined));
  }

  /** Records the end of a stream if it is a failure. The observer does not get it, because it is not a request. */
  recordStreamEnd(summary: RequestSummary, origin: Origin, status: ErrorStatus): void {
    if (isFailure(summary.method, status.grpcCode)) this.#addToTraces(this.begin(summary, origin), status);
  }

  #addToTraces(passage: Passage, failure: ErrorStatus | undefined): void {
    const hasFailed = failure !== undefined && isFailure(passage.request.method, failure.grpcCode);
    let record: TraceRecord | undefined;
    for (const trace of this.traces) {
      if (!trace.accepts(passage.request, passage.origin.proxy, hasFailed)) continue;
      record ??= this.#createRecord(passage, failure);
      trace.add(record);
    }
  }

  #createRecord(
    { request, origin, arrivedMs, rule, response, requestBytes, responseBytes, counts }: Passage,
    failure: ErrorStatus | undefined,
  ): TraceRecord {
    const { kind, method, keys, selection } = request;
    const reads = method === 'DeleteRange' ? undefined : counts;
    const lease = response?.lease ?? request.lease;
    const durationMs = this.clock.nowMs() - arrivedMs;
    return {
      kind,
      method,
      key: keys[0] === undefined ? undefined : escapeBytes(keys[0].key),
      keys,
      lease: lease === 0n ? undefined : formatLeaseId(lease),
      client: origin.client,
      clientName: origin.clientName,
      proxy: origin.proxy,
      user: origin.user,
      member: origin.member,
      startMs: this.clock.wallMs() - Math.floor(durationMs),
      code: failure?.grpcCode ?? 0,
      error: failure?.message,
      // With an error, a revision means that the request was executed.
      revision: response?.isLeaseGone === true ? undefined : response?.revision,
      succeeded: response?.succeeded,
      limit: selection?.limit,
      sortBy: selection?.sortBy,
      descending: selection?.descending,
      requestBytes,
      responseBytes,
      keysRead: reads?.read,
      keysReturned: reads?.returned,
      durationMs,
      rule: rule?.id,
      fault: rule?.fault,
    };
  }

  #set(rules: readonly InjectedRule[], traces: readonly RequestTrace[]): void {
    this.rules = rules;
    this.traces = traces;
    const inspectsAll = rules.length > 0 || this.observer !== undefined;
    this.isActive = inspectsAll || traces.length > 0;
    this.inspectsEvents = inspectsAll || traces.some(trace => trace.includes('event'));
  }
}

function without<Item>(items: readonly Item[], removed: Item): Item[] {
  return items.filter(item => item !== removed);
}
