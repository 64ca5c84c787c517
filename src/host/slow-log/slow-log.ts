/**
 * The log of slow requests, with etcd's two messages and their fields.
 *
 *     apply request took too long    the member's time for a read, or to apply a write; the member measures it
 *     request stats                  the time from passing a unary call to the member until its end
 *
 * Both times begin and end inside the interceptor, so they exclude the delays of rules. The calls of the Lock and
 * Election services wait by design, and are not timed. All members share one rate limit for each message.
 */
import type { Logger } from 'pino';
import { formatGoDuration } from '../../base/go-format.js';
import { realClock } from '../../runtime/real-clock.js';
import { ThrottledLog } from '../../runtime/throttled-log.js';
import type { SlowApply } from '../../transport/slow-apply.js';
import { Method, type MethodInfo, methodByNumber } from '../../wire/methods.js';
import { countKeys, type KeyCounts, sumLengths } from '../intercept/key-counts.js';
import type { Origin } from '../intercept/registry.js';
import { formatRequest, measureBranch, type RequestHead } from './request-text.js';

export interface SlowLogThresholds {
  readonly applyMs: number;
  readonly unaryMs: number;
}

/** A request that has ended. */
interface SlowRequest extends RequestHead {
  readonly method: Method;
  readonly origin: Partial<Origin>;
  /** Absent if the request has failed, or if no client waited for it. */
  readonly response?: readonly Uint8Array[] | undefined;
  readonly error?: string | undefined;
}

/** The names of the requests in a log entry. */
const ENTRY_FIELDS: Partial<Record<Method, string>> = {
  [Method.KvPut]: 'put',
  [Method.KvDeleteRange]: 'delete_range',
  [Method.KvTxn]: 'txn',
  [Method.KvCompact]: 'compaction',
  [Method.LeaseGrant]: 'lease_grant',
  [Method.LeaseRevoke]: 'lease_revoke',
};

export class SlowLog {
  readonly unaryThresholdMs: number;
  readonly #applyThresholdMs: number;
  readonly #applies: ThrottledLog;
  readonly #calls: ThrottledLog;
  #isClosed = false;

  constructor(logger: Logger, thresholds: SlowLogThresholds) {
    this.unaryThresholdMs = thresholds.unaryMs;
    this.#applyThresholdMs = thresholds.applyMs;
    this.#applies = new ThrottledLog(logger);
    this.#calls = new ThrottledLog(logger);
  }

  /** Logs a request that a member has reported. */
  logApply({ tookMs, isRead }: SlowApply, request: SlowRequest): void {
    this.#applies.warnOfSlowest(tookMs, 'apply request took too long', () => {
      const { method, origin, response, error } = request;
      const info = methodByNumber(method) as MethodInfo;
      const counts = response && countKeys(info.name, response);
      const text = formatRequest(info, request);
      const returned = method === Method.KvRange ? `range_response_count:${counts?.returned} ` : '';
      return {
        member: origin.member,
        took: formatTook(tookMs),
        'expected-duration': formatTook(this.#applyThresholdMs),
        prefix: isRead ? `read-only ${info.name.toLowerCase()} ` : '',
        request: isRead ? text : `${ENTRY_FIELDS[method] ?? info.name}:{${text}}`,
        response: response === undefined ? '' : `${returned}size:${sumLengths(response)}`,
        error,
        remote: origin.client,
        ...describeOwnFields(request, counts),
      };
    });
  }

  /** Logs a write for which no client waits: `member` has proposed it by itself, or its client has given up. */
  logUnawaitedApply(notice: SlowApply, member: string): void {
    if (notice.write === undefined) return;
    const { method, request } = notice.write;
    this.logApply(notice, { method, head: request, requestBytes: request.length, origin: { member } });
  }

  /** Logs a call that has taken longer than `unaryThresholdMs`. */
  logCall(tookMs: number, request: SlowRequest): void {
    if (this.#isClosed) return;
    this.#calls.warnOfSlowest(tookMs, 'request stats', () => {
      const { method, origin, response, error } = request;
      const info = methodByNumber(method) as MethodInfo;
      const counts = response && countKeys(info.name, response);
      return {
        member: origin.member,
        'start time': new Date(realClock.wallMs() - tookMs).toISOString(),
        'time spent': formatTook(tookMs),
        remote: origin.client ?? 'in process',
        'response type': info.path,
        ...describeSizes(request, counts),
        'request content': formatRequest(info, request),
        error,
        ...describeOwnFields(request, counts),
      };
    });
  }

  /** Writes the records that the rate limit holds back, and no later ones. A password call can outlive its cluster. */
  close(): void {
    this.#isClosed = true;
    this.#applies.flush();
    this.#calls.flush();
  }
}

/** Returns the fields that etcd lacks. */
function describeOwnFields({ method, origin }: SlowRequest, counts: KeyCounts | undefined) {
  const reads = method === Method.KvDeleteRange ? undefined : counts;
  return {
    'client name': origin.clientName,
    user: origin.user,
    proxy: origin.proxy,
    'keys read': reads?.read,
    'keys returned': reads?.returned,
  };
}

/** As in etcd, the request of a transaction is the branch that was executed, and -1 means unknown. */
function describeSizes(request: SlowRequest, counts: KeyCounts | undefined) {
  const { method, requestBytes, response = [] } = request;
  const toFields = (requestCount: number, requestSize: number, responseCount: number, responseSize: number) => ({
    'request count': requestCount,
    'request size': requestSize,
    'response count': responseCount,
    'response size': responseSize,
  });
  const responseBytes = sumLengths(response);
  switch (method) {
    case Method.KvRange:
      return toFields(0, requestBytes, counts?.read ?? 0, responseBytes);
    case Method.KvPut:
      return toFields(1, requestBytes, 0, responseBytes);
    case Method.KvDeleteRange:
      return toFields(0, requestBytes, counts?.deleted ?? 0, responseBytes);
    case Method.KvTxn: {
      const branch = counts && measureBranch(request, counts.succeeded);
      return toFields(branch?.operations ?? -1, branch?.bytes ?? requestBytes, 0, responseBytes);
    }
    default:
      return toFields(-1, -1, -1, -1);
  }
}

/** Formats a duration in Go's syntax. A threshold may be less than a millisecond. */
function formatTook(ms: number): string {
  if (ms >= 1_000 || ms <= 0) return formatGoDuration(Math.max(0, ms));
  const [value, unit] = ms >= 1 ? [ms, 'ms'] : ms >= 1e-3 ? [ms * 1e3, 'µs'] : [ms * 1e6, 'ns'];
  return `${Number(value.toPrecision(4))}${unit}`;
}
