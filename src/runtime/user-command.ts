/** Starts a command that the user has named. */
import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import crossSpawn from 'cross-spawn';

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

/**
 * Like `spawn`, but also runs the batch files of Windows, such as npm, mvn and gradlew. cross-spawn passes them to cmd.exe
 * with their arguments escaped, and throws for a line break, which cannot be escaped.
 */
export function spawnUserCommand(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  return crossSpawn(command, args, options);
}
