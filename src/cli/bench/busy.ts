/**
 * Detects other processes that compete with a run for the CPUs, by sampling the system's CPU time while the run does
 * nothing. The load average cannot tell: it includes the run's own load, and Windows has none.
 */
import { cpus } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { CLOCK_TICK_MS, cpuMicros, elapsed } from '../../load/processes.js';
import { readStolenTicks } from '../../runtime/proc.js';
import { percent } from './numbers.js';
import { readScriptsCpuMicros } from './script-process.js';

/** Cumulative CPU times. Only the differences between two readings have a meaning. */
export interface CpuTimes {
  /** Sums over all CPUs of the machine. */
  readonly busyMs: number;
  readonly idleMs: number;
  /** Of this process and its scripts. */
  readonly selfMicros: number;
  /** True if `selfMicros` lacks the scripts, because the system does not report the time of their child processes. */
  readonly lacksScripts?: boolean;
  readonly clusterMicros: number | undefined;
}

const SAMPLE_MS = 250;
/** A sample is busy from this fraction of all CPUs on. */
export const BUSY_CPU_FRACTION = 0.25;
/** A long run tolerates fewer busy samples than this fraction, because every machine has brief activity. */
const BUSY_SAMPLE_FRACTION = 0.1;

/** Returns the fraction of all CPUs that is used by processes other than this one, its scripts and `ownPids`. */
export async function sampleOtherLoad(ownPids: readonly number[] = []): Promise<number> {
  const first = await measureOtherLoad(ownPids);
  // The kernel may still be freeing the memory and files of a cluster that the run has just stopped.
  return first < BUSY_CPU_FRACTION ? first : Math.min(first, await measureOtherLoad(ownPids));
}

async function measureOtherLoad(ownPids: readonly number[]): Promise<number> {
  const before = await readCpuTimes(cpuMicros(ownPids));
  await delay(SAMPLE_MS);
  return calculateOtherLoad(before, await readCpuTimes(cpuMicros(ownPids)));
}

/** Reads the CPU times. `clusterMicros` is the CPU time of the run's clusters outside this process. */
export async function readCpuTimes(clusterMicros: number | undefined): Promise<CpuTimes> {
  const scriptMicros = await readScriptsCpuMicros();
  const { user, system } = process.cpuUsage();
  const all = cpus();
  const stolenMs = (readStolenTicks() ?? 0) * CLOCK_TICK_MS;
  const busyMs = all.reduce((sum, { times }) => sum + times.user + times.nice + times.sys, stolenMs);
  // Linux's idle time leaves out the wait for a disk, so a slow disk would look like busy CPUs.
  const idleMs = all.length * performance.now() - busyMs;
  const selfMicros = user + system + (scriptMicros ?? 0);
  return { busyMs, idleMs, selfMicros, lacksScripts: scriptMicros === undefined, clusterMicros };
}

/** Returns the CPU time of this process and its clusters between two readings. */
export function calculateOwnMs(before: CpuTimes, after: CpuTimes): number {
  return (after.selfMicros - before.selfMicros + (elapsed(before.clusterMicros, after.clusterMicros) ?? 0)) / 1_000;
}

/** Returns the fraction of all CPUs that other processes and other virtual machines used between two readings. */
export function calculateOtherLoad(before: CpuTimes, after: CpuTimes): number {
  const ownMs = calculateOwnMs(before, after);
  const busyMs = after.busyMs - before.busyMs;
  // Some sandboxes report no CPU times.
  return busyMs > ownMs ? toShareOfCpus(busyMs - ownMs, before, after) : 0;
}

/** Returns CPU time as a fraction of all CPUs between two readings. The system counts in ticks, which can add too much. */
export function toShareOfCpus(cpuMs: number, before: CpuTimes, after: CpuTimes): number {
  return Math.min(1, cpuMs / (after.busyMs - before.busyMs + after.idleMs - before.idleMs));
}

/** Returns the warning with which a report begins if the machine was busy. The first sample precedes the run. */
export function describeBusyMachine(samples: readonly number[]): string | undefined {
  const busy = samples.filter(fraction => fraction >= BUSY_CPU_FRACTION);
  const wasBusyBefore = (samples[0] ?? 0) >= BUSY_CPU_FRACTION;
  if (busy.length === 0 || (!wasBusyBefore && busy.length / samples.length < BUSY_SAMPLE_FRACTION)) return undefined;
  const mean = busy.reduce((sum, fraction) => sum + fraction) / busy.length;
  const evidence = `other processes used ${percent(mean)} of the CPUs in ${busy.length} of ${samples.length} samples`;
  return `The machine was busy, so these figures are unreliable: ${evidence}. Repeat the run on an idle machine.`;
}
