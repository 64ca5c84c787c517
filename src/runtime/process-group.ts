/** Process groups on POSIX systems. A group has the id of its first process, and may outlive that process. */
import { listProcessStats } from './proc.js';

/** Sends a signal to every process of a group, and returns false if it has reached none. The signal 0 has no effect. */
export function signalGroup(groupId: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-groupId, signal);
  } catch {
    return false;
  }
}

/** Whether a process of the group runs. In a container without an init process, exited ones remain as zombies. */
export function isGroupRunning(groupId: number): boolean {
  if (!signalGroup(groupId, 0)) return false;
  const members = listProcessStats().filter(stat => stat.groupId === groupId);
  return members.length === 0 || members.some(({ state }) => state !== 'Z');
}
