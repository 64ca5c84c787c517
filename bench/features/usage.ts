/** The CPU time and memory of processes. The CPU times in /proc are too coarse here: their unit is 10 ms. */
import { setTimeout as sleep } from 'node:timers/promises';
import koffi from 'koffi';
import { readProcFile } from '../../src/runtime/proc.js';

const libc = koffi.load(null);
const getCpuClock = libc.func('int clock_getcpuclockid(int pid, _Out_ int *clock)');
const getTime = libc.func('int clock_gettime(int clock, void *timespec)');
const getUsage = libc.func('int getrusage(int who, void *rusage)');
const CLOCK_THREAD_CPUTIME_ID = 3;
const RUSAGE_CHILDREN = -1;
const RUSAGE_WORDS = 18;

/** Whose usage is meant: the servers', that of the scenario's own process, or that of the commands that it starts. */
export type Part = 'server' | 'client' | 'command';

/** Processes are idle once they use less than `cpuMs` in `intervalMs`. */
const IDLE = { intervalMs: 20, cpuMs: 2, intervalsMax: 150 } as const;

/** Returns the CPU time of running processes, including that of their threads that have ended. */
export function readCpuMs(pids: readonly number[]): number {
  let totalMs = 0;
  for (const pid of pids) {
    const clock = [0];
    if (getCpuClock(pid, clock) !== 0) throw new Error(`process ${pid} has ended`);
    totalMs += readClockMs(clock[0] as number);
  }
  return totalMs;
}

/** Returns the CPU time of this thread. */
export function readThreadCpuMs(): number {
  return readClockMs(CLOCK_THREAD_CPUTIME_ID);
}

function readClockMs(clock: number): number {
  const time = new BigInt64Array(2);
  if (getTime(clock, time) !== 0) throw new Error(`cannot read clock ${clock}`);
  return Number(time[0]) * 1e3 + Number(time[1]) / 1e6;
}

/** Returns the CPU time of the child processes that have ended. */
export function readEndedChildrenCpuMs(): number {
  const usage = new BigInt64Array(RUSAGE_WORDS);
  getUsage(RUSAGE_CHILDREN, usage);
  return Number(usage[0]! + usage[2]!) * 1e3 + Number(usage[1]! + usage[3]!) / 1e3;
}

/** Returns the RSS without mapped files, whose pages the kernel can take back. */
export function readAnonymousBytes(pids: readonly number[]): number {
  const read = (pid: number): number => Number(/^RssAnon:\s+(\d+)/m.exec(readProcFile(pid, 'status') ?? '')?.[1] ?? 0);
  return 1024 * pids.reduce((total, pid) => total + read(pid), 0);
}

export function listChildren(pid: number): number[] {
  return (readProcFile(pid, `task/${pid}/children`)?.match(/\d+/g) ?? []).map(Number);
}

/** Resolves when the processes have been idle for `idleMs`, or after a fixed number of such intervals. */
export async function waitUntilIdle(pids: readonly number[], idleMs: number = IDLE.intervalMs): Promise<void> {
  for (let interval = 0; interval < IDLE.intervalsMax; interval += 1) {
    const beforeMs = readCpuMs(pids);
    await sleep(idleMs);
    if (readCpuMs(pids) - beforeMs < IDLE.cpuMs * (idleMs / IDLE.intervalMs)) return;
  }
}
