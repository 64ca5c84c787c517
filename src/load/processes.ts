/** Reads the CPU time and memory of processes from Linux's /proc. The results are undefined where it is unavailable. */
import { listProcessStats, readMemoryBytes, readProcessStat } from '../runtime/proc.js';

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

/** Returns the CPU time of a session's processes and their descendants in microseconds, also of exited ones. */
export function treeCpuMicros(sessionId: number): number | undefined {
  const stats = listProcessStats();
  const tree = new Set(stats.filter(stat => stat.sessionId === sessionId));
  for (const { pid } of tree) for (const stat of stats) if (stat.parentPid === pid) tree.add(stat);
  const ticks = [...tree].reduce((sum, { cpuTicks, childCpuTicks }) => sum + cpuTicks + childCpuTicks, 0);
  return tree.size === 0 ? undefined : ticks * CLOCK_TICK_MS * 1_000;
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
