/** Identifies a process in a file, so that a reader can tell whether it still runs. */
import { spawnSync } from 'node:child_process';
import { platform } from '../../runtime/platform.js';
import { readProcessStat } from '../../runtime/proc.js';

export interface ProcessIdentity {
  /** 0 if it is unknown. */
  readonly pid: number;
  /** In clock ticks after boot; empty if the system does not report it. */
  readonly startTime: string;
}

export function identifyThisProcess(): ProcessIdentity {
  return { pid: process.pid, startTime: readProcessStat(process.pid)?.startTime ?? '' };
}

/** Whether a process is running. Process ids are reused, so the start time must match, too, if /proc reports it. */
export function isAlive({ pid, startTime }: ProcessIdentity): boolean {
  if (pid === 0) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
  }
  const stat = readProcessStat(pid);
  if (stat === undefined) return true;
  // A process that has exited is a zombie until its parent collects it.
  return stat.state !== 'Z' && (startTime === '' || stat.startTime === startTime);
}

/** Whether a signal such as SIGSTOP or Ctrl-Z has suspended a process. */
export function isSuspended(pid: number): boolean {
  if (!platform.hasSignals) return false;
  const state =
    readProcessStat(pid)?.state ?? spawnSync('ps', ['-o', 'state=', '-p', String(pid)], { encoding: 'utf8' }).stdout;
  return /^\s*T/.test(state ?? '');
}
