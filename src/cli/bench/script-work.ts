/**
 * Reads what a script has asked of the cluster from the members' metrics, so the figures include every client library and
 * every process, and also other clients. Pure.
 */
import type { Metrics } from '../connect/server-metrics.js';

/** The metrics of each member at two times. Those of a member that has not served them are empty. */
export type Interval = readonly [before: readonly Metrics[], after: readonly Metrics[]];

/** The work of one iteration, on average. It does not depend on the speed of the machine. */
export interface Work {
  /** The requests of all methods. */
  readonly requests: number;
  /** The requests by the name of their gRPC method, the most frequent first. */
  readonly methods: Readonly<Record<string, number>>;
  /** The keys in the ranges that were read, including those beyond a limit. etcd does not count them. */
  readonly keysRead?: number | undefined;
  /** The size of the requests and their responses, including watch events, without the headers of the responses. */
  readonly bytes: number;
}

/** The sizes that the members' counters of bytes include, but that are no work of a script. */
export interface ResponseSizes {
  /** Of a response to the run's own polling. */
  readonly statusBytes: number;
  /** Of the header in every response. */
  readonly headerBytes: number;
}

/** The number of unary calls that the members have answered with one error status. */
export interface ServerErrors {
  readonly method: string;
  /** The name of the gRPC status, such as `NotFound`. */
  readonly status: string;
  readonly count: number;
}

/** The run itself polls Status, and a load balancer may poll the health service. */
const OF_CLIENTS = /(?=.*grpc_service="(?:etcdserverpb|v3\w+)\.)(?=.*grpc_method="(?!Status")(\w+)")/;
const RECEIVED = new RegExp(`^grpc_server_msg_received_total\\{${OF_CLIENTS.source}`);
const SENT = new RegExp(`^grpc_server_msg_sent_total\\{${OF_CLIENTS.source}`);
const FAILED = new RegExp(
  `^grpc_server_handled_total\\{${OF_CLIENTS.source}(?=.*grpc_type="unary").*grpc_code="(?!OK"|Canceled")(\\w+)"`,
);
/** A client with a user continues without a token after this error. */
const AUTH_NOT_ENABLED = 'Authenticate FailedPrecondition';
const STATUS_RESPONSES = /^grpc_server_handled_total\{(?=.*grpc_code="OK").*grpc_method="Status"/;
const BYTES = /^etcd_network_client_grpc_(received|sent)_bytes_total$/;
const KEYS_READ = /^kvorum_keys_read_total$/;

/** Returns undefined without metrics, and if a member has served them only once, so that its requests are unknown. */
export function countRequests(interval: Interval): number | undefined {
  const [before, after] = interval;
  const isComplete = after.every(({ size }, at) => (size === 0) === (before[at]!.size === 0));
  return isComplete ? sumIncreases(interval, RECEIVED) : undefined;
}

/** Returns undefined if the requests are unknown. */
export function calculateWork(interval: Interval, iterations: number, sizes: ResponseSizes): Work | undefined {
  const bytes = sumIncreases(interval, BYTES);
  const requests = countRequests(interval);
  if (bytes === undefined || requests === undefined || iterations === 0) return undefined;
  const keysRead = sumIncreases(interval, KEYS_READ);
  const polledBytes = (sumIncreases(interval, STATUS_RESPONSES) ?? 0) * sizes.statusBytes;
  // The events of a watch share a response, and its header, more often on a slow machine.
  const headerBytes = (sumIncreases(interval, SENT) ?? 0) * sizes.headerBytes;
  const methods = [...groupIncreases(interval, RECEIVED)].sort(([, left], [, right]) => right - left);
  return {
    requests: requests / iterations,
    methods: Object.fromEntries(methods.map(([method, count]) => [method, count / iterations])),
    keysRead: keysRead && keysRead / iterations,
    bytes: Math.max(0, bytes - polledBytes - headerBytes) / iterations,
  };
}

export function listServerErrors(interval: Interval): ServerErrors[] {
  return [...groupIncreases(interval, FAILED)].flatMap(([group, count]) => {
    const [method = '', status = ''] = group.split(' ');
    return group === AUTH_NOT_ENABLED ? [] : { method, status, count };
  });
}

/** Returns the increase of the matching series on all members, or undefined if no member has such a series. */
export function sumIncreases(interval: Interval, series: RegExp): number | undefined {
  const increases = listIncreases(interval, series);
  return increases.length === 0 ? undefined : increases.reduce((sum, { increase }) => sum + increase, 0);
}

/**
 * Returns the increase of each matching series of each member. etcd creates a series with its first sample, so one that is
 * missing at first counts from 0.
 */
export function listIncreases([before, after]: Interval, series: RegExp): { name: string; increase: number }[] {
  return after.flatMap((last, at) => {
    const first = before[at]!;
    const matching = first.size === 0 ? [] : [...last].filter(([name]) => series.test(name));
    return matching.map(([name, value]) => ({ name, increase: Math.max(0, value - (first.get(name) ?? 0)) }));
  });
}

/** Adds up the series that have increased, by the groups of their pattern, which are joined with spaces. */
function groupIncreases(interval: Interval, series: RegExp): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { name, increase } of listIncreases(interval, series)) {
    const group = series.exec(name)!.slice(1).join(' ');
    if (increase > 0) sums.set(group, (sums.get(group) ?? 0) + increase);
  }
  return sums;
}
