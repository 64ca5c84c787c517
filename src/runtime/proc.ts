/** Readers of Linux's /proc. Their results are undefined where it is absent or may not be read. */
import { readdirSync, readFileSync } from 'node:fs';
import { attempt } from './file-errors.js';

/** A process id, or `self` for this process. */
type Process = number | 'self';

/** The fields of /proc/PID/stat that kvorum uses. */
interface ProcessStat {
  /** One letter, such as `R` for running, `T` for suspended and `Z` for a zombie. */
  readonly state: string;
  readonly parentPid: number;
  readonly groupId: number;
  readonly sessionId: number;
  /** The user and system time in clock ticks. */
  readonly cpuTicks: number;
  /** The same for the children that have exited, and for which the process has waited. */
  readonly childCpuTicks: number;
  /** In clock ticks after boot. */
  readonly startTime: string;
}

/** Returns the text of /proc/PID/NAME. */
export function readProcFile(pid: Process, name: string): string | undefined {
  return readKernelFile(`/proc/${pid}/${name}`);
}

/** Parses /proc/PID/stat. */
export function readProcessStat(pid: Process): ProcessStat | undefined {
  const stat = readProcFile(pid, 'stat');
  if (stat === undefined) return undefined;
  // The second field, the program's name in parentheses, may contain any character.
  const fromThird = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const field = (number: number): string => fromThird[number - 3] ?? '';
  return {
    state: field(3),
    parentPid: Number(field(4)),
    groupId: Number(field(5)),
    sessionId: Number(field(6)),
    cpuTicks: Number(field(14)) + Number(field(15)),
    childCpuTicks: Number(field(16)) + Number(field(17)),
    startTime: field(22),
  };
}

/** Returns the stat of every process that can be read. */
export function listProcessStats(): (ProcessStat & { readonly pid: number })[] {
  const pids = (attempt(() => readdirSync('/proc')) ?? []).map(Number).filter(Number.isInteger);
  return pids.flatMap(pid => {
    const stat = readProcessStat(pid);
    return stat === undefined ? [] : { pid, ...stat };
  });
}

/** Returns the clock ticks in which the host of this virtual machine ran other work although a CPU was needed here. */
export function readStolenTicks(): number | undefined {
  const stolen = /^cpu +(?:\d+ ){7}(\d+)/.exec(readKernelFile('/proc/stat') ?? '')?.[1];
  return stolen === undefined ? undefined : Number(stolen);
}

/** Returns the resident, the peak resident or the virtual size of a process in bytes. */
export function readMemoryBytes(pid: Process, name: 'VmRSS' | 'VmHWM' | 'VmSize'): number | undefined {
  const kibibytes = readValue(pid, 'status', `${name}:`);
  return kibibytes === undefined ? undefined : Number(kibibytes) * 1024;
}

/** Returns a soft limit of this process, which is Infinity if it is unlimited. */
export function readSoftLimit(name: 'Max open files' | 'Max address space'): number | undefined {
  const soft = readValue('self', 'limits', name);
  if (soft === undefined) return undefined;
  return soft === 'unlimited' ? Number.POSITIVE_INFINITY : Number(soft);
}

/** Returns the text of a file that the kernel provides. */
export function readKernelFile(path: string): string | undefined {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return undefined;
  }
}

/** Returns the first word after the label of a line. */
function readValue(pid: Process, name: string, label: string): string | undefined {
  return new RegExp(`^${label}\\s+(\\w+)`, 'm').exec(readProcFile(pid, name) ?? '')?.[1];
}
