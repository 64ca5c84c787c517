/**
 * Detects that the package manager that runs this command has exited: npm, pnpm, Yarn or another one.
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

const MANAGER_VARIABLES = ['npm_config_user_agent', 'npm_lifecycle_event', 'npm_lifecycle_script'];

/** Matches the kvorum command, but not another command whose name contains "kvorum". */
const KVORUM_COMMAND = /(^|[\s'"/&|;(])kvorum(-etcd)?($|[\s'"@&|;)])|cli\/main\.js/;

/** Returns true if the package's script runs kvorum in the foreground. */
export function isForegroundScript({
  npm_lifecycle_event: event,
  npm_lifecycle_script: script = '',
}: NodeJS.ProcessEnv) {
  return event !== undefined && runsInForeground(script);
}

function runsInForeground(script: string): boolean {
  if (!KVORUM_COMMAND.test(script)) return false;
  const unquoted = script.replace(/'[^']*'|"(?:[^"\\]|\\.)*"/g, '');
  const isBackground = /(^|[^&>|])&(?![&>])/.test(unquoted);
  return !isBackground && !/\b(nohup|setsid|disown|daemonize)\b/.test(unquoted);
}

/** Calls `onExit` once when the package manager or its shell has exited. Returns a function that stops the polling. */
export function watchPackageManager(onExit: () => void): () => void {
  const ancestors = findWaitingAncestors();
  if (ancestors.length === 0) return () => {};
  const timer = setInterval(() => {
    const parents = [process.ppid, ...ancestors.slice(0, -1).map(parentOf)];
    // A parent is also unknown if /proc cannot be read for lack of descriptors. An exit changes that of a child.
    if (parents.every((parent, at) => parent === undefined || parent === ancestors[at])) return;
    clearInterval(timer);
    onExit();
  }, POLL_INTERVAL_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/**
 * Returns the processes from the parent up to the package manager. Returns none if another program in the script has
 * started this one, because it may intend the server to keep running.
 */
function findWaitingAncestors(): number[] {
  const { env, ppid: parent } = process;
  const script = env.npm_lifecycle_script;
  if (script && !isForegroundScript(env)) return [];
  const grandparent = parentOf(parent);
  if (grandparent === undefined) return script ? [parent] : [];
  if (isPackageManager(parent)) return withLauncher(parent);
  const [, flag, argument = ''] = readList(parent, 'cmdline') ?? [];
  const command = flag === '-c' ? argument : '';
  // `pnpm exec`, `yarn kvorum` and Yarn 4 do not name a script.
  const isAwaited = script
    ? command.includes(script) || isPackageManager(grandparent)
    : runsInForeground(command) && isPackageManager(grandparent);
  return isAwaited ? [parent, ...withLauncher(grandparent)] : [];
}

/** pnpm 12 is a native program. The script that may have launched it forwards no signals. */
function withLauncher(manager: number): number[] {
  const launcher = parentOf(manager) ?? 0;
  return /(^|\/)pnpm(\.[cm]?js)?$/.test(readList(launcher, 'cmdline')?.[1] ?? '') ? [manager, launcher] : [manager];
}

/** Returns the parent's process ID, or undefined without /proc. */
function parentOf(pid: number): number | undefined {
  return readProcessStat(pid)?.parentPid;
}

/** Whether an ancestor has set a package manager's variables, instead of inheriting them. Its name may be just `node`. */
function isPackageManager(pid: number): boolean {
  const inherited = pid > 1 ? readList(pid, 'environ') : undefined;
  if (inherited === undefined) return false;
  return MANAGER_VARIABLES.some(name => name in process.env && !inherited.includes(`${name}=${process.env[name]}`));
}

function readList(pid: number, name: 'cmdline' | 'environ'): string[] | undefined {
  const bytes = readProcFile(pid, name);
  return bytes ? Buffer.from(bytes, 'latin1').toString().split('\0') : undefined;
}
