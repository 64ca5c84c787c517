/** Reads the CPU time and memory of processes from Linux's /proc. The results are undefined where it is unavailable. */
import { readMemoryBytes, readProcessStat } from '../runtime/proc.js';

/** The unit of CPU times in /proc, on every supported platform. */
export const CLOCK_TICK_MS = 10;

/** Returns the total CPU time of the processes in microseconds. */
export function cpuMicros(pids: readonly number[]): number | undefined {
  let ticks = 0;
  for (const pid of pids) {
    const stat = readProcessStat(pid);
    if (stat === undefined) return undefined;
    ticks += stat.cpuTicks;
  }
  return ticks * CLOCK_TICK_MS * 1_000;
}

/** Returns the CPU time between two readings, or undefined if one is missing. */
export function elapsed(before: number | undefined, after: number | undefined): number | undefined {
  return before === undefined || after === undefined ? undefined : after - before;
}

/** Returns the total resident set size of the processes, including mapped files. */
export function readResidentBytes(pids: readonly number[]): number | undefined {
  let bytes = 0;
  for (const pid of pids) {
    const resident = readMemoryBytes(pid, 'VmRSS');
    if (resident === undefined) return undefined;
    bytes += resident;
  }
  return bytes;
}
