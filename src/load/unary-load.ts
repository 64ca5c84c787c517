/**
 * Unary load with a constant number of calls in flight. Used by `kvorum bench` and bench/load/main.
 *
 *     connections --finished(status, latency)--> latency histogram, failure counts by gRPC status
 *
 * By default there is one connection per endpoint. The calls in flight are distributed evenly.
 */
import { LoadConnection, type LoadConnectionOptions } from './connection.js';
import { Histogram, type LatencySummary } from './histogram.js';
import type { RequestTemplate } from './request-templates.js';
import { createDeferred, delayOrReject, openAll, tickAtRate } from './waiting.js';

/** A live view of a running measurement. The histogram contains the calls since `fromMs`. */
export interface LoadProgress {
  readonly histogram: Histogram;
  /** Calls that failed, by gRPC status, since the start. */
  readonly failed: Readonly<Record<string, number>>;
  readonly fromMs: number;
}

export interface UnaryLoad {
  /** The `host:port` addresses. Connections are assigned to them round-robin. */
  readonly endpoints: readonly string[];
  /** The requests to send, all with the same path. If there are several, `chooseTemplate` selects the next one. */
  readonly templates: readonly RequestTemplate[];
  readonly chooseTemplate?: () => number;
  readonly nextKey: () => number;
  /** The total number of calls in flight. */
  readonly outstanding: number;
  /** Default: one for each endpoint. */
  readonly connections?: number;
  readonly seconds: number;
  /** The warm-up time in seconds, which is not measured. */
  readonly warmup: number;
  /** Runs this many calls instead of for a fixed time, without a warm-up. */
  readonly requests?: number | undefined;
  /** Maximum number of calls per second. */
  readonly rate?: number | undefined;
  /** Called once when the measurement starts, after the warm-up. */
  readonly watch?: ((progress: LoadProgress) => void) | undefined;
}

export interface UnaryResult {
  readonly connections: number;
  readonly seconds: number;
  readonly requests: number;
  readonly perSecond: number;
  readonly failed: Readonly<Record<string, number>>;
  readonly latencyMs: LatencySummary;
  /** The load generator's own CPU time per request. */
  readonly clientMicrosPerRequest: number;
}

/** Runs one measurement. Rejects when a connection breaks. */
export async function runUnaryLoad(load: UnaryLoad): Promise<UnaryResult> {
  const { templates, chooseTemplate, nextKey, outstanding, requests: requestCount, rate } = load;
  const histogram = new Histogram();
  const failed: Record<string, number> = {};
  const end = createDeferred();
  const finished = (status: number, latencyMs: number) => {
    histogram.record(latencyMs);
    if (status !== 0) failed[status] = (failed[status] ?? 0) + 1;
    if (histogram.count === requestCount) end.resolve();
  };
  const options = { templates, chooseTemplate, nextKey, finished, failed: end.reject, ...(rate && { calls: 1 }) };
  const open = await openConnections(load, options);
  const count = open.length;
  // A failed connection ends the run. Close the others, so that they do not keep the process alive.
  end.promise.catch(() => {
    for (const connection of open) connection.close();
  });
  histogram.reset();
  for (const [at, connection] of open.entries()) connection.run(callsPerConnection(outstanding, count, at));
  let next = 0;
  const allow = (calls: number): void => {
    for (let call = 0; call < calls; call += 1) open[next++ % count]?.allow(1);
  };
  const rateTimer = rate === undefined ? undefined : tickAtRate(rate, allow);
  if (requestCount === undefined && load.warmup > 0) await delayOrReject(end.promise, load.warmup * 1000);
  if (requestCount === undefined) histogram.reset();
  const cpu = process.cpuUsage();
  const fromMs = performance.now();
  load.watch?.({ histogram, failed, fromMs });
  await (requestCount === undefined ? delayOrReject(end.promise, load.seconds * 1000) : end.promise);
  const seconds = (performance.now() - fromMs) / 1000;
  const cpuUsed = process.cpuUsage(cpu);
  const requests = histogram.count;
  const latencyMs = histogram.summary();
  clearInterval(rateTimer);
  await Promise.all(open.map(connection => connection.drain()));
  for (const connection of open) connection.close();
  return {
    connections: count,
    seconds,
    requests,
    perSecond: requests / seconds,
    failed,
    latencyMs,
    clientMicrosPerRequest: (cpuUsed.user + cpuUsed.system) / Math.max(1, requests),
  };
}

/** Opens the requested number of connections. If none was given, adds more as the server's stream limit requires. */
async function openConnections(
  { endpoints, outstanding, connections }: UnaryLoad,
  options: Omit<LoadConnectionOptions, 'endpoint'>,
): Promise<LoadConnection[]> {
  const openNext = (count: number, from = 0): Promise<LoadConnection[]> =>
    openAll(
      Array.from({ length: count }, (_, at) =>
        LoadConnection.open({ ...options, endpoint: endpoints[(from + at) % endpoints.length] as string }),
      ),
    );
  // Do not open more connections than there are calls in flight.
  const open = await openNext(Math.min(connections ?? endpoints.length, outstanding));
  const callsMax = Math.min(...open.map(connection => connection.callsMax));
  const needed = Math.ceil(outstanding / callsMax);
  if (needed <= open.length) return open;
  try {
    if (connections !== undefined) {
      throw new Error(`the server allows ${callsMax} calls on a connection: ${outstanding} need ${needed} connections`);
    }
    return [...open, ...(await openNext(needed - open.length, open.length))];
  } catch (error) {
    for (const connection of open) connection.close();
    throw error;
  }
}

/** Returns the number of calls in flight for the connection at `position`, distributed as evenly as possible. */
function callsPerConnection(outstanding: number, connections: number, position: number): number {
  return Math.floor(outstanding / connections) + (position < outstanding % connections ? 1 : 0);
}

/** Returns a generator of key indexes below `keySpace`, in sequential or pseudorandom order. */
export function createKeyGenerator(order: 'sequential' | 'random', keySpace: number): () => number {
  let last = -1;
  if (order === 'sequential') {
    return () => {
      last = last + 1 === keySpace ? 0 : last + 1;
      return last;
    };
  }
  let state = 0x9e3779b9;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % keySpace;
  };
}
