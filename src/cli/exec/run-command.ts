/**
 * Runs the user's command for `exec`, and forwards signals to it. After a `kill -9` of this process, the workspace's
 * watchdog terminates the command. On Windows, the system does.
 */
import type { Workspace } from '../../host/workspace/workspace.js';
import { platform } from '../../runtime/platform.js';
import { terminateDescendantsOnExit } from '../../runtime/system-calls.js';
import { runUserCommand } from '../../runtime/user-command.js';
import type { TrapSignals } from '../interruption.js';
import type { Printer } from '../terminal/printer.js';

const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGBREAK'] as const;

/** The exit codes of a shell for a command that does not exist, and for one that cannot be executed. */
export const EXIT_NOT_FOUND = 127;
export const EXIT_NOT_EXECUTABLE = 126;

/** Runs the command and returns its exit code, or 128 plus the signal number, as shells do. */
export async function runCommand(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  workspace: Workspace,
  print: Printer,
  trapSignals: TrapSignals,
): Promise<number> {
  // On a terminal, the command must stay in this process group to read input. The terminal signals both processes.
  const onTerminal = process.stdin.isTTY === true;
  const ownGroup = !onTerminal && platform.hasSignals;
  let target: number | undefined;
  let unwatch: (() => void) | undefined;
  const onSpawn = (pid: number): void => {
    target = ownGroup ? -pid : pid;
    unwatch = workspace.watch({ target, stopSignal: 'SIGTERM' });
  };
  const forward = (signal: NodeJS.Signals): void => {
    // A Windows console signals all of its processes, and process.kill would terminate the command at once.
    if (target === undefined || !platform.hasSignals || (onTerminal && signal === 'SIGINT')) return;
    try {
      process.kill(target, signal);
    } catch {
      // The command has already exited.
    }
  };
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  const spareDescendants = terminateDescendantsOnExit();
  try {
    return (await runUserCommand(command, args, { stdio: 'inherit', env, detached: ownGroup }, onSpawn)).exitCode;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    print.error(`kvorum: cannot run ${command}: ${code === 'ENOENT' ? 'command not found' : message}\n`);
    return code === 'ENOENT' ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
  } finally {
    // The command may have started a daemon on purpose.
    spareDescendants?.();
    unwatch?.();
    // The duplicate of a signal that has ended the command must not end the cleanup.
    trapSignals();
    for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
  }
}
