/** Starts a command that the user has named. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import crossSpawn from 'cross-spawn';
import which from 'which';
import { platform } from './platform.js';

interface CommandExit {
  /** The exit code, or 128 plus the number of the signal, as in shells. */
  readonly exitCode: number;
  readonly signal: NodeJS.Signals | undefined;
}

/**
 * Runs a command whose arguments no shell interprets, and resolves when it has exited. `onSpawn` receives its process
 * id. Rejects if the command cannot be started, with the code `ENOENT` if it does not exist.
 */
export async function runUserCommand(
  command: string,
  args: readonly string[],
  options: Omit<SpawnOptions, 'cwd'>,
  onSpawn?: (pid: number) => void,
): Promise<CommandExit> {
  const child = spawnUserCommand(command, args, options);
  if (child.pid !== undefined) onSpawn?.(child.pid);
  const [code, signal] = (await once(child, 'exit')) as [number, null] | [null, NodeJS.Signals];
  return code === null ? { exitCode: 128 + constants.signals[signal], signal } : { exitCode: code, signal: undefined };
}

/** Like `spawn`, but also runs the batch files of Windows. */
export function spawnUserCommand(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  return (platform.hasBatchFiles ? spawnOnWindows : spawn)(command, args, options);
}

/**
 * Commands such as npm, mvn and gradlew are batch files, which Node neither finds nor runs. cross-spawn passes them to
 * cmd.exe with their arguments escaped, and throws for a line break, which cannot be escaped.
 */
function spawnOnWindows(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  // It would also pass an unknown command to cmd.exe, which prints a message of its own.
  return (existsOnWindows(command, options.env ?? process.env) ? crossSpawn : spawn)(command, args, options);
}

/** Searches as cross-spawn does: with the extensions of programs, and then without, for a script with a `#!` line. */
function existsOnWindows(command: string, env: NodeJS.ProcessEnv): boolean {
  // A copy of `process.env` is case-sensitive, and Windows spells the name `Path`.
  const path = Object.entries(env).findLast(([name]) => name.toUpperCase() === 'PATH')?.[1];
  return [process.env.PATHEXT, ';'].some(pathExt => which.sync(command, { path, pathExt, nothrow: true }) !== null);
}
