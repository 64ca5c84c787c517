/**
 * Detects the exit of a package manager that waits for this command.
 *
 *     npm run dev ── sh -c 'npm run etcd' ── npm run etcd ── sh -c kvorum ── this process
 *
 * A signal sent to npm (`docker stop`, a process manager, `kill %1`) reaches npm and its shell, but not the shell's
 * child, so a server would hold its ports and data directory forever.
 *
 * The rule: a command ends with the package managers that run it in the foreground, through nothing but their shells and
 * each other. Any other program, a `&` or a new session ends that chain, because the command may be meant to outlive it.
 */
import { basename } from 'node:path';
import { platform } from './platform.js';
import { readProcessStat, readProcFile } from './proc.js';
import { signalGroup } from './process-group.js';

const POLL_INTERVAL_MS = 500;

/** A package manager sets one of the first for a script, and one of the second for any program. */
const SCRIPT_VARIABLES = /^npm_lifecycle_(event|script)=/;
const MANAGER_VARIABLES = /^npm_(config_user_agent|command)=/;

/** Matches the kvorum command, but not another command whose name contains "kvorum". The group is its subcommand. */
const KVORUM_COMMAND = /(?:(?<![^\s'"/&|;(])kvorum(?:-etcd)?(?![^\s'"@&|;)])|cli\/main\.js)(?: +([a-z][a-z-]*))?/g;

interface ProcessInfo {
  readonly pid: number;
  readonly parentPid: number;
  readonly sessionId: number;
  /** The name of the program or of its Node.js script, without an extension or a version. */
  readonly name: string;
  readonly args: readonly string[];
  /** The variables with which the process was started, as `NAME=value`. */
  readonly variables: readonly string[];
}

/** Calls `onExit` once when a process of the chain has exited. The polling does not keep this process alive. */
export function watchPackageManager(onExit: () => void): void {
  const ancestors = platform.hasProcFileSystem ? findWaitingAncestors(readProcess(process.pid)) : guessWaitingParent();
  if (ancestors.length === 0) return;
  const timer = setInterval(() => {
    const parents = [process.ppid, ...ancestors.slice(0, -1).map(pid => readProcessStat(pid)?.parentPid)];
    // A parent is also unknown if /proc cannot be read for lack of descriptors. An exit changes that of a child.
    if (parents.every((parent, at) => parent === undefined || parent === ancestors[at])) return;
    clearInterval(timer);
    onExit();
  }, POLL_INTERVAL_MS).unref();
}

/** Returns the ancestors of `child` up to the outermost package manager of its chain. */
function findWaitingAncestors(child: ProcessInfo | undefined, isManager = false): number[] {
  const parent = child && readProcess(child.parentPid);
  if (child === undefined || parent?.sessionId !== child.sessionId) return [];
  // A subshell repeats its parent's command line, and so does a native package manager that a script has launched.
  const isSameProgram = parent.name === child.name && parent.args.join() === child.args.join();
  if ((isManager && isSameProgram) || isManagerOf(parent, child))
    return [parent.pid, ...findWaitingAncestors(parent, true)];
  const [flag, script = ''] = parent.args;
  const isShell = parent.name.endsWith('sh') && flag === '-c';
  const waits = isShell && isForeground(script) && (isSameProgram || mentions(script, child));
  const above = waits ? findWaitingAncestors(parent) : [];
  return above.length === 0 ? [] : [parent.pid, ...above];
}

/** Bun also sets variables for a file that it runs in its own process, so they alone do not show that it waits. */
function isManagerOf(parent: ProcessInfo, child: ProcessInfo): boolean {
  const hasSet = (pattern: RegExp) =>
    child.variables.some(each => pattern.test(each) && !parent.variables.includes(each));
  const script = child.variables.find(each => each.startsWith('npm_lifecycle_script=')) ?? '';
  const isNamed = parent.args.some(argument => argument.search(KVORUM_COMMAND) >= 0);
  // In one of its own scripts, a package manager may have inherited the values that it sets.
  const isUserAgent = child.variables.some(each => each.startsWith(`npm_config_user_agent=${parent.name}/`));
  return isForeground(script) && (hasSet(SCRIPT_VARIABLES) || (isNamed && (hasSet(MANAGER_VARIABLES) || isUserAgent)));
}

/** Without /proc, only the innermost script is known. A detached process has a process group of its own. */
function guessWaitingParent(): number[] {
  const script = process.env.npm_lifecycle_script ?? '';
  const [, , first] = process.argv;
  const isNamed = [...script.matchAll(KVORUM_COMMAND)].some(([, subcommand = first]) => subcommand === first);
  return platform.hasSignals && isNamed && isForeground(script) && !signalGroup(process.pid, 0) ? [process.ppid] : [];
}

function isForeground(script: string): boolean {
  return !/(^|[^&>|])&(?![&>])|\bnohup\b/.test(script.replace(/'[^']*'|"(?:[^"\\]|\\.)*"/g, ''));
}

/** A shell may have started a child that its script does not mention in the background, from a file that it has read. */
function mentions(script: string, { pid, name }: ProcessInfo): boolean {
  return script.search(KVORUM_COMMAND) >= 0 || (pid !== process.pid && script.split(/\W+/).includes(name));
}

function readProcess(pid: number): ProcessInfo | undefined {
  const stat = readProcessStat(pid);
  const variables = readProcFile(pid, 'environ')?.split('\0');
  if (stat === undefined || variables === undefined) return undefined;
  const words = readProcFile(pid, 'cmdline')?.split('\0').filter(Boolean) ?? [];
  // npm replaces its command line with one text.
  const [program = '', ...args] = words.length === 1 ? words.join().split(' ') : words;
  const path = basename(program).startsWith('node') ? (args.shift() ?? '') : program;
  return { pid, ...stat, name: basename(path).replace(/\W.*/, ''), args, variables };
}
