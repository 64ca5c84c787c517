/** Reads the CPU time and memory of processes from Linux's /proc. The results are undefined where it is unavailable. */
import { readFileSync } from 'node:fs';

/** Returns the total CPU time of the processes in microseconds. A clock tick is 10 ms on every supported platform. */
export function cpuMicros(pids: readonly number[]): number | undefined {
  let ticks = 0;
  for (const pid of pids) {
    const stat = read(`/proc/${pid}/stat`);
    if (stat === undefined) return undefined;
    // Count the fields after the program name, which may contain anything. utime and stime are fields 14 and 15.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks * 10_000;
}

/** Returns the CPU time between two readings, or undefined if one is missing. */
export function elapsed(before: number | undefined, after: number | undefined): number | undefined {
  return before === undefined || after === undefined ? undefined : after - before;
}

/** Returns the total resident set size of the processes, including mapped files. */
export function readResidentBytes(pids: readonly number[]): number | undefined {
  let bytes = 0;
  for (const pid of pids) {
    const kibibytes = /^VmRSS:\s+(\d+) kB/m.exec(read(`/proc/${pid}/status`) ?? '')?.[1];
    if (kibibytes === undefined) return undefined;
    bytes += Number(kibibytes) * 1024;
  }
  return bytes;
}

function read(path: string): string | undefined {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return undefined;
  }
}
