import { isSuspended } from '../../src/host/data/process-identity.js';
import { eventually } from './wait.js';

/** Sends SIGSTOP and waits for its effect. On a busy machine, a process still serves requests when `kill` returns. */
export async function suspendProcess(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await eventually(() => isSuspended(pid));
}
