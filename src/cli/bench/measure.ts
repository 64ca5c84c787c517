/**
 * Runs one measurement: the plan's operation on one target, with a given number of clients.
 */
import { grantLeases } from '../../load/grants.js';
import type { LatencySummary } from '../../load/histogram.js';
import { runKeepalives } from '../../load/keepalive-load.js';
import { cpuMicros, elapsed } from '../../load/processes.js';
import {
  fixedRangeTemplate,
  type RequestTemplate,
  requestTemplate,
  txnTemplate,
} from '../../load/request-templates.js';
import { createKeyGenerator, type LoadProgress, runUnaryLoad } from '../../load/unary-load.js';
import { runWatchLoad } from '../../load/watch-load.js';
import type { BenchPlan } from './flags.js';
import type { Target } from './target.js';

export interface Outcome {
  readonly target: string;
  readonly clients: number;
  readonly connections: number;
  readonly seconds: number;
  /** The number of requests, or of events for watches. */
  readonly requests: number;
  readonly perSecond: number;
  readonly latencyMs: LatencySummary;
  /** The number of failed requests by gRPC status. */
  readonly failed: Readonly<Record<string, number>>;
  /** CPU time of the cluster's processes per request. Undefined if the cluster was not started for the run. */
  readonly serverMicros?: number | undefined;
}

type Watch = (progress: LoadProgress) => void;

const LEASE_TTL_SECONDS = 3_600;
/** Requests in flight while the key space is filled. */
const FILL_CONCURRENCY = 500;

/**
 * Runs one measurement, and calls `watch` after the warm-up. Rejects if a connection fails, or an event or lease is
 * missing.
 */
export async function measure(plan: BenchPlan, target: Target, clients: number, watch: Watch): Promise<Outcome> {
  if (plan.operation === 'watch' || plan.operation === 'watch-latency')
    return measureWatch(plan, target, clients, watch);
  if (plan.operation === 'lease-keepalive') return measureKeepalives(plan, target, clients, watch);
  if (plan.operation === 'range' && plan.range === undefined) await fill(plan, target);
  const { seconds, warmup, total: requests, ratePerSecond: rate, connections } = plan;
  let serverBefore: number | undefined;
  const begin: Watch = progress => {
    serverBefore = cpuMicros(target.pids);
    watch(progress);
  };
  const calls = {
    seconds,
    warmup,
    requests,
    rate,
    watch: begin,
    ...(connections === undefined ? {} : { connections }),
  };
  const nextKey = createKeyGenerator(plan.keys, plan.keySpace);
  const load = { endpoints: target.endpoints, nextKey, outstanding: clients, ...createCalls(plan), ...calls };
  const { clientMicrosPerRequest: _, ...result } = await runUnaryLoad(load);
  const serverMicros = elapsed(serverBefore, cpuMicros(target.pids));
  const perCall = serverMicros === undefined ? undefined : serverMicros / result.requests;
  return { target: target.name, clients, ...result, ...(target.pids.length > 0 && { serverMicros: perCall }) };
}

interface Calls {
  readonly templates: readonly RequestTemplate[];
  readonly chooseTemplate?: () => number;
}

function createCalls(plan: BenchPlan): Calls {
  const { isSerializable, keySpace, txnOps, range, limit, countOnly } = plan;
  if (plan.operation === 'put') return { templates: [requestTemplate('put', plan)] };
  if (plan.operation === 'range') {
    if (range !== undefined) return { templates: [fixedRangeTemplate({ ...range, limit, isSerializable, countOnly })] };
    return { templates: [requestTemplate(isSerializable ? 'serializable-range' : 'range', plan)] };
  }
  const puts = txnTemplate('put', txnOps, keySpace, plan);
  if (plan.operation === 'txn-put') return { templates: [puts] };
  const gets = txnTemplate(isSerializable ? 'serializable-get' : 'get', txnOps, keySpace, plan);
  return { templates: [puts, gets], chooseTemplate: createMixer(plan.readsPerWrite) };
}

/** Returns a function that interleaves writes (0) and reads (1) evenly in the given ratio. */
function createMixer(readsPerWrite: number): () => number {
  let [reads, writes] = [0, 0];
  return () => {
    if (reads < writes * readsPerWrite) {
      reads += 1;
      return 1;
    }
    writes += 1;
    return 0;
  };
}

/** Puts every key once, so that reads find a value. */
async function fill(plan: BenchPlan, { endpoints }: Target): Promise<void> {
  const templates = [requestTemplate('put', plan)];
  const nextKey = createKeyGenerator('sequential', plan.keySpace);
  const outstanding = Math.min(FILL_CONCURRENCY, plan.keySpace);
  await runUnaryLoad({ endpoints, templates, nextKey, outstanding, seconds: 0, warmup: 0, requests: plan.keySpace });
}

/** Measures watch latency if the plan has a rate; otherwise events per second, with `clients` puts in flight. */
async function measureWatch(plan: BenchPlan, target: Target, clients: number, watch: Watch): Promise<Outcome> {
  const { streams, watchersPerStream, watchedKeys: keys, ratePerSecond: rate, valueBytes, seconds, warmup } = plan;
  const connections = Math.min(plan.connections ?? target.endpoints.length, streams);
  const shape = { keys, watchers: streams * watchersPerStream, streams, connections };
  const { endpoints } = target;
  const options = { ...shape, endpoints, outstanding: clients, rate, valueBytes, seconds, warmup, pids: [], watch };
  const result = await runWatchLoad(options);
  return {
    target: target.name,
    clients,
    connections,
    seconds: result.seconds,
    failed: {},
    requests: result.events,
    perSecond: result.eventsPerSecond,
    latencyMs: result.sinceSentMs,
  };
}

async function measureKeepalives(plan: BenchPlan, target: Target, clients: number, watch: Watch): Promise<Outcome> {
  const { endpoints } = target;
  const outstanding = Math.min(clients, plan.leases);
  const streams = Math.min(plan.streams, outstanding);
  const connections = Math.min(plan.connections ?? endpoints.length, streams);
  if (!granted.has(target)) await grantLeases(endpoints, plan.leases, LEASE_TTL_SECONDS);
  granted.add(target);
  const { leases, seconds, warmup } = plan;
  const options = { endpoints, leases, connections, streams, outstanding, seconds, warmup, pids: [], watch };
  const result = await runKeepalives(options, 0);
  return {
    target: target.name,
    clients,
    connections,
    seconds: result.seconds,
    failed: {},
    requests: result.keepalives,
    perSecond: result.perSecond,
    latencyMs: result.latencyMs,
  };
}

/** The targets whose leases have been granted. */
const granted = new WeakSet<Target>();
