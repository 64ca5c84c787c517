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
 *
 * Only this evidence counts, and without it the command keeps running:
 *
 *     a shell             its script has the whole command line of its child; a file that it reads may start any other
 *     a package manager   its intact environment differs from that of its child in a package manager's variables
 */
import { basename } from 'node:path';
import { platform } from './platform.js';
import { readProcessStat, readProcFile } from './proc.js';
import { signalGroup } from './process-group.js';
import { givesArguments, isForeground, listInvocations } from './shell-script.js';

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
  const waits =
    isShell && isForeground(script) && (isSameProgram || runsThisCommand(script) || runsManager(script, child));
  const above = waits ? findWaitingAncestors(parent) : [];
  return above.length === 0 ? [] : [parent.pid, ...above];
}

/** Bun also sets variables for a file that it runs in its own process, so they alone do not show that it waits. */
function isManagerOf(parent: ProcessInfo, child: ProcessInfo): boolean {
  if (!hasIntactEnvironment(parent, child)) return false;
  const hasSet = (pattern: RegExp) =>
    child.variables.some(each => pattern.test(each) && !parent.variables.includes(each));
  const script = child.variables.find(each => each.startsWith('npm_lifecycle_script=')) ?? '';
  const at = parent.args.findIndex(isKvorum);
  const passed = parent.args.slice(at + 1).filter(word => word !== '--');
  const isNamed = at >= 0 && process.argv.slice(2).join(' ').startsWith(passed.join(' '));
  // In one of its own scripts, a package manager may have inherited the values that it sets.
  const isUserAgent = child.variables.some(each => each.startsWith(`npm_config_user_agent=${parent.name}/`));
  return isForeground(script) && (hasSet(SCRIPT_VARIABLES) || (isNamed && (hasSet(MANAGER_VARIABLES) || isUserAgent)));
}

/** A process that sets its title may overwrite the memory from which /proc reads its variables. */
function hasIntactEnvironment({ variables }: ProcessInfo, child: ProcessInfo): boolean {
  return variables.every(each => each.includes('=')) && variables.some(each => child.variables.includes(each));
}

/** Without /proc, only the innermost script is known. A detached process has a process group of its own. */
function guessWaitingParent(): number[] {
  const script = process.env.npm_lifecycle_script ?? '';
  const [, , first] = process.argv;
  const isNamed = [...script.matchAll(KVORUM_COMMAND)].some(([, subcommand = first]) => subcommand === first);
  return platform.hasSignals && isNamed && isForeground(script) && !signalGroup(process.pid, 0) ? [process.ppid] : [];
}

function runsThisCommand(script: string): boolean {
  return listInvocations(script, isKvorum).some(words => givesArguments(words, process.argv.slice(2)));
}

function runsManager(script: string, { pid, name, args }: ProcessInfo): boolean {
  const invocations = pid === process.pid ? [] : listInvocations(script, word => programNameOf(word) === name);
  return invocations.some(words => givesArguments(words, args) || givesArguments(toNpmTitle(words, args), args));
}

/** Returns the words that npm shows in its title: not its own options, nor the values of those that `title` lacks. */
function toNpmTitle(words: readonly string[], title: readonly string[]): string[] {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const isShown = (word: string, at: number): boolean =>
    !word.startsWith('-') && (title.includes(word) || !/^-[^=]*$/.test(words[at - 1] ?? ''));
  return [...words.slice(0, end).filter(isShown), ...words.slice(end + 1)].flatMap(word => word.split(' '));
}

function isKvorum(word: string): boolean {
  return word.search(KVORUM_COMMAND) >= 0;
}

function programNameOf(path: string): string {
  return basename(path).replace(/\W.*/, '');
}

function readProcess(pid: number): ProcessInfo | undefined {
  const stat = readProcessStat(pid);
  const variables = readProcFile(pid, 'environ')?.replace(/\0$/, '').split('\0');
  if (stat === undefined || variables === undefined) return undefined;
  const words = readProcFile(pid, 'cmdline')?.split('\0').filter(Boolean) ?? [];
  // npm replaces its command line with one text.
  const [program = '', ...args] = words.length === 1 ? words.join().split(' ') : words;
  const path = basename(program).startsWith('node') ? (args.shift() ?? '') : program;
  return { pid, ...stat, name: programNameOf(path), args, variables };
}
