/**
 * Detects other processes that compete with a run for the CPUs, by sampling the system's CPU time while the run does
 * nothing. The load average cannot tell: it includes the run's own load, and Windows has none.
 */
import { cpus } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { cpuMicros, elapsed } from '../../load/processes.js';

const SAMPLE_MS = 250;
/** A sample is busy from this fraction of all CPUs on. */
const BUSY_CPU_FRACTION = 0.25;
/** A long run tolerates fewer busy samples than this fraction, because every machine has brief activity. */
const BUSY_SAMPLE_FRACTION = 0.1;

/** Returns the fraction of all CPUs that is used by processes other than this one and `ownPids`. */
export async function sampleOtherLoad(ownPids: readonly number[] = []): Promise<number> {
  const first = await measureOtherLoad(ownPids);
  // The kernel may still be freeing the memory and files of a cluster that the run has just stopped.
  return first < BUSY_CPU_FRACTION ? first : Math.min(first, await measureOtherLoad(ownPids));
}

async function measureOtherLoad(ownPids: readonly number[]): Promise<number> {
  const [before, selfBefore, ownBefore] = [readSystemMs(), process.cpuUsage(), cpuMicros(ownPids)];
  await delay(SAMPLE_MS);
  const [after, self] = [readSystemMs(), process.cpuUsage(selfBefore)];
  const ownMs = (self.user + self.system + (elapsed(ownBefore, cpuMicros(ownPids)) ?? 0)) / 1_000;
  const [busyMs, idleMs] = [after.busy - before.busy, after.idle - before.idle];
  // Some sandboxes report no CPU times.
  return busyMs > ownMs ? (busyMs - ownMs) / (busyMs + idleMs) : 0;
}

/** Returns the warning with which a report begins if the machine was busy. The first sample precedes the run. */
export function describeBusyMachine(samples: readonly number[]): string | undefined {
  const busy = samples.filter(fraction => fraction >= BUSY_CPU_FRACTION);
  const wasBusyBefore = (samples[0] ?? 0) >= BUSY_CPU_FRACTION;
  if (busy.length === 0 || (!wasBusyBefore && busy.length / samples.length < BUSY_SAMPLE_FRACTION)) return undefined;
  const percent = Math.round((100 * busy.reduce((sum, fraction) => sum + fraction)) / busy.length);
  const evidence = `other processes used ${percent}% of the CPUs in ${busy.length} of ${samples.length} samples`;
  return `The machine was busy, so these figures are unreliable: ${evidence}. Repeat the run on an idle machine.`;
}

function readSystemMs(): { busy: number; idle: number } {
  const sums = { busy: 0, idle: 0 };
  for (const { times } of cpus()) {
    sums.busy += times.user + times.nice + times.sys;
    sums.idle += times.idle;
  }
  return sums;
}
