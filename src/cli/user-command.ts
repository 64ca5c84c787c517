/** Starts a command that the user has named. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import crossSpawn from 'cross-spawn';
import { platform } from '../runtime/platform.js';

type Spawn = (command: string, args: readonly string[], options: SpawnOptions) => ChildProcess;
/** `file` is the path that the command resolves to. */
type CrossSpawn = Spawn & { _parse(...args: Parameters<Spawn>): { readonly file: string | undefined } };

export interface CommandExit {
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
  options: SpawnOptions,
  onSpawn?: (pid: number) => void,
): Promise<CommandExit> {
  const child = (platform.hasBatchFiles ? spawnOnWindows : spawn)(command, args, options);
  if (child.pid !== undefined) onSpawn?.(child.pid);
  const [code, signal] = (await once(child, 'exit')) as [number, null] | [null, NodeJS.Signals];
  return code === null ? { exitCode: 128 + constants.signals[signal], signal } : { exitCode: code, signal: undefined };
}

/**
 * Commands such as npm, mvn and gradlew are batch files, which Node neither finds nor runs. cross-spawn passes them to
 * cmd.exe with their arguments escaped, and throws for a line break, which cannot be escaped.
 */
function spawnOnWindows(...args: Parameters<Spawn>): ChildProcess {
  // It would also pass an unknown command to cmd.exe, which prints a message of its own.
  return (crossSpawn as unknown as CrossSpawn)._parse(...args).file === undefined
    ? spawn(...args)
    : crossSpawn(...args);
}
