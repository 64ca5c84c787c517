/**
 * Detects that the npm process that runs this command has exited.
 *
 *     npm exec ── sh -c kvorum ── this process
 *
 * A signal sent to npm (`docker stop`, a process manager, `kill %1`) reaches npm and its shell, but not the shell's
 * child, so a server would hold its ports and data directory forever. SIGTERM terminates the shell. After SIGINT some
 * shells keep waiting, and npm with them, until npm is killed. A server that is meant to outlive its shell keeps
 * running.
 */
import { readProcessStat, readProcFile } from './proc.js';

const POLL_INTERVAL_MS = 500;

/** Matches the kvorum command, but not another command whose name contains "kvorum". */
const KVORUM_COMMAND = /(^|[\s'"/&|;(])kvorum(-etcd)?($|[\s'"@&|;)])|cli\/main\.js/;

/** Returns true if npm's script runs kvorum in the foreground. */
export function isAwaitedByNpm({ npm_lifecycle_event: event, npm_lifecycle_script: script = '' }: NodeJS.ProcessEnv) {
  if (event === undefined || !KVORUM_COMMAND.test(script)) return false;
  const unquoted = script.replace(/'[^']*'|"(?:[^"\\]|\\.)*"/g, '');
  const isBackground = /(^|[^&>|])&(?![&>])/.test(unquoted);
  return !isBackground && !/\b(nohup|setsid|disown|daemonize)\b/.test(unquoted);
}

/** Calls `onExit` once when npm or its shell has exited. Returns a function that stops the polling. */
export function watchNpm(onExit: () => void): () => void {
  if (!isAwaitedByNpm(process.env)) return () => {};
  const shell = process.ppid;
  const npm = parentOf(shell);
  const isNpmGrandparent = npm !== undefined && isNpm(npm);
  // Another program in the script may have started this server and intend it to keep running.
  if (npm !== undefined && !isNpmGrandparent && !isNpm(shell)) return () => {};
  const timer = setInterval(() => {
    if (process.ppid === shell && (!isNpmGrandparent || parentOf(shell) === npm)) return;
    clearInterval(timer);
    onExit();
  }, POLL_INTERVAL_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/** Returns the parent's process ID, or undefined without /proc. */
function parentOf(pid: number): number | undefined {
  return readProcessStat(pid)?.parentPid;
}

function isNpm(pid: number): boolean {
  return readProcFile(pid, 'comm')?.startsWith('npm') === true;
}
