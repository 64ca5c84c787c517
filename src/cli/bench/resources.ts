/** Measures how a phase has used the CPUs, the cluster's threads and its disk, from the system and the members' metrics. */

import { cpuMicros, elapsed } from '../../load/processes.js';
import { type CpuQuota, countUsableCpus, readCpuQuota } from '../../runtime/machine.js';
import type { Metrics } from '../connect/server-metrics.js';
import { type CpuTimes, calculateOtherLoad, calculateOwnMs, readCpuTimes, toShareOfCpus } from './busy.js';
import type { Target } from './target.js';

/** A field is undefined if it could not be measured. */
export interface Resources {
  /** The fraction of the available CPUs that the cluster and the load generator used. */
  readonly ownLoad?: number | undefined;
  /** The fraction of all CPUs that other processes and other virtual machines used. */
  readonly otherLoad?: number | undefined;
  /** The fraction of all CPUs that was in use. It is also known if the cluster's processes are not. */
  readonly machineLoad?: number | undefined;
  /** The mean duration of the WAL's fsync, on the member where it was highest. */
  readonly meanFsyncMs?: number | undefined;
  /** A lower bound of the longest fsync of a WAL. */
  readonly longestSyncMs?: number | undefined;
  /** The highest fraction of the time in which a main thread of kvorum was busy. */
  readonly mainThread?: number | undefined;
  /** The same for the thread of a member, without its fsyncs. */
  readonly memberThread?: number | undefined;
  /** The highest fraction of the time that a member spent in fsyncs of its WAL. */
  readonly memberSyncs?: number | undefined;
  /** A lower bound of all round-trip times between two members, on the link where it was highest. */
  readonly roundTripMs?: number | undefined;
  /** The CPU quota of the run's container, as a number of CPUs. */
  readonly cpuQuota?: number | undefined;
  /** The fraction of the scheduler's periods in which that quota has paused the container. */
  readonly throttled?: number | undefined;
}

/** The cumulative counters at one time. */
export interface Usage {
  readonly atMs: number;
  readonly cpus: number;
  readonly quota?: CpuQuota | undefined;
  /** `clusterMicros` is undefined if the cluster's processes are unknown. */
  readonly cpuTimes: CpuTimes;
  readonly members: readonly Metrics[];
}

const FSYNC = 'etcd_disk_wal_fsync_duration_seconds';
const BUSY = 'kvorum_thread_busy_seconds_total';
const MIN_ROUND_TRIPS = 2;
const ROUND_TRIP_BUCKET = /^etcd_network_peer_round_trip_time_seconds_bucket\{(To="\w+"),le="([\d.e-]+)"\}$/;

export async function readUsage(target: Target): Promise<Usage> {
  const members = await target.scrape();
  const pids = target.pids.filter(pid => pid !== process.pid);
  // Either each member has a process, or all share one.
  const reported = members.slice(0, pids.length).reduce((sum, each) => sum + (readCpuMicros(each) ?? Number.NaN), 0);
  const clusterMicros = cpuMicros(pids) ?? reported;
  const cpuTimes = await readCpuTimes(
    target.pids.length > 0 && !Number.isNaN(clusterMicros) ? clusterMicros : undefined,
  );
  const quota = readCpuQuota();
  return { atMs: performance.now(), cpus: countUsableCpus(quota), quota, cpuTimes, members };
}

/** Returns the CPU time of the process that has served the metrics. */
export function readCpuMicros(metrics: Metrics): number | undefined {
  const seconds = metrics.get('process_cpu_seconds_total');
  return seconds === undefined ? undefined : seconds * 1e6;
}

/** Returns the use between two readings. Pure. */
export function toResources(before: Usage, after: Usage): Resources {
  const seconds = (after.atMs - before.atMs) / 1_000;
  const members = subtractUsage(before, after);
  const findHighest = (value: (increase: (name: string) => number, metrics: Metrics) => number) => {
    const values = members.map(metrics => value(name => metrics.get(name) ?? Number.NaN, metrics));
    const known = values.filter(Number.isFinite);
    return known.length === 0 ? undefined : Math.max(...known);
  };
  const [first, last] = [before.cpuTimes, after.cpuTimes];
  // A process of the run whose CPU time is unknown would count as another program.
  const knowsOwn = [first, last].every(
    ({ clusterMicros, lacksScripts }) => clusterMicros !== undefined && !lacksScripts,
  );
  return {
    ownLoad: knowsOwn ? Math.min(1, calculateOwnMs(first, last) / 1_000 / seconds / after.cpus) : undefined,
    otherLoad: knowsOwn ? calculateOtherLoad(first, last) : undefined,
    machineLoad: calculateMachineLoad(first, last),
    meanFsyncMs: findHighest(of => (1_000 * of(`${FSYNC}_sum`)) / of(`${FSYNC}_count`)),
    longestSyncMs: findHighest((_, all) => 1_000 * findExceededBound(all, FSYNC)),
    mainThread: findHighest(of => of(`${BUSY}{thread="main"}`) / seconds),
    memberThread: findHighest(of => (of(`${BUSY}{thread="member"}`) - of(`${FSYNC}_sum`)) / seconds),
    memberSyncs: findHighest(of => of(`${FSYNC}_sum`) / seconds),
    roundTripMs: findHighest((_, all) => 1_000 * findRoundTripBound(all)),
    cpuQuota: after.quota?.cpus,
    throttled: before.quota && after.quota && calculateThrottling(before.quota, after.quota),
  };
}

/** Returns the increase of each member's metrics between two readings. */
export function subtractUsage(before: Usage, after: Usage): Metrics[] {
  return after.members.map((metrics, at) => subtractMetrics(metrics, before.members[at] ?? new Map()));
}

/** Some sandboxes report no CPU times. */
function calculateMachineLoad(before: CpuTimes, after: CpuTimes): number | undefined {
  const busyMs = after.busyMs - before.busyMs;
  return busyMs > 0 ? toShareOfCpus(busyMs, before, after) : undefined;
}

/**
 * Returns the highest bucket bound that all round trips to one peer have exceeded, or -Infinity for none. A mean would
 * also measure the peer's fsyncs and its wait for a CPU, which delay only some responses.
 */
function findRoundTripBound(metrics: Metrics): number {
  const bounds = [...metrics].flatMap(([series, samplesBelow]) => {
    const [, peer, bound] = ROUND_TRIP_BUCKET.exec(series) ?? [];
    const samples = metrics.get(`etcd_network_peer_round_trip_time_seconds_count{${peer}}`) ?? 0;
    return samples >= MIN_ROUND_TRIPS && samplesBelow === 0 ? [Number(bound)] : [];
  });
  return Math.max(...bounds);
}

function calculateThrottling(before: CpuQuota, after: CpuQuota): number {
  return (after.throttledPeriods - before.throttledPeriods) / Math.max(1, after.periods - before.periods);
}

/** Returns the increase of each counter. A counter that has fallen belongs to a restarted member, and is left out. */
export function subtractMetrics(after: Metrics, before: Metrics): Metrics {
  const increases = [...after].map(([name, value]) => [name, elapsed(before.get(name), value) ?? -1] as const);
  return new Map(increases.filter(([, increase]) => increase >= 0));
}

/** Returns the highest bucket bound of a histogram that a sample has exceeded: 0 for none, NaN without the histogram. */
function findExceededBound(metrics: Metrics, histogram: string): number {
  if (!metrics.has(`${histogram}_count`)) return Number.NaN;
  return Math.max(0, ...countSamplesAbove(metrics, histogram).flatMap(([bound, count]) => (count > 0 ? bound : [])));
}

/** Returns, for each finite bucket bound of a histogram without other labels, the number of samples above it. */
export function countSamplesAbove(metrics: Metrics, histogram: string): [bound: number, count: number][] {
  const samples = metrics.get(`${histogram}_count`) ?? 0;
  const prefix = `${histogram}_bucket{le="`;
  return [...metrics]
    .filter(([name]) => name.startsWith(prefix) && !name.includes('Inf'))
    .map(([name, count]) => [Number.parseFloat(name.slice(prefix.length)), samples - count]);
}
