/** Stops a process that has no process group of its own, together with its descendants. */
import { loadBuiltIn } from './built-in.js';
import { attempt } from './file-errors.js';
import { platform } from './platform.js';
import { listProcessStats } from './proc.js';
import { realClock } from './real-clock.js';
import { poll } from './retry.js';

const POLL_INTERVAL_MS = 50;

/** Sends SIGTERM to a process and its descendants, and SIGKILL to those that still run after `graceMs`. */
export async function stopProcessTree(rootPid: number, graceMs: number): Promise<void> {
  if (!platform.hasSignals) return await terminateTree(rootPid);
  let tree = findTrees([rootPid]);
  const signalTree = (signal: NodeJS.Signals): void => {
    for (const pid of tree) attempt(() => process.kill(pid, signal));
  };
  const hasEnded = (): boolean => {
    // A process stays in the list when its parent has exited.
    tree = findTrees(tree);
    return tree.length === 0;
  };
  signalTree('SIGTERM');
  if (!(await poll(realClock, hasEnded, { delayMs: POLL_INTERVAL_MS, timeoutMs: graceMs }))) signalTree('SIGKILL');
}

/** Terminates a process on Windows together with its descendants, which it gets no chance to stop. */
export function terminateTree(pid: number): Promise<void> {
  const args = ['/pid', String(pid), '/t', '/f'];
  return new Promise(resolve => loadChildProcess().execFile('taskkill', args, { windowsHide: true }, () => resolve()));
}

/** Returns those of `roots` that run, and their descendants. A parent precedes its children. */
function findTrees(roots: readonly number[]): number[] {
  const running = listProcesses().filter(({ state }) => !state.startsWith('Z'));
  const found = new Set(roots.filter(root => running.some(({ pid }) => pid === root)));
  for (const parent of found) for (const { pid, parentPid } of running) if (parentPid === parent) found.add(pid);
  return [...found];
}

function listProcesses(): { readonly pid: number; readonly parentPid: number; readonly state: string }[] {
  if (platform.hasProcFileSystem) return listProcessStats();
  const columns = ['pid', 'ppid', 'state'].flatMap(name => ['-o', `${name}=`]);
  const table = loadChildProcess().execFileSync('/bin/ps', ['-A', ...columns], { encoding: 'utf8' });
  return [...table.matchAll(/(\d+) +(\d+) +(\S+)/g)].map(([, pid, parentPid, state = '']) => ({
    pid: Number(pid),
    parentPid: Number(parentPid),
    state,
  }));
}

function loadChildProcess(): typeof import('node:child_process') {
  return loadBuiltIn('node:child_process');
}
