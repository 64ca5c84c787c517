/** Runs the shell commands of --setup, --probe and --check. */
import { spawn } from 'node:child_process';
import { orAborted } from '../../client/scope.js';
import type { Workspace } from '../../host/workspace/workspace.js';
import { realClock } from '../../runtime/real-clock.js';

export interface ShellResult {
  /** Completes a sentence about the command, such as `exited with code 1`; undefined after a success. */
  readonly failure: string | undefined;
  readonly lastLines: readonly string[];
}

interface ShellOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
}

/** Settles when the command and the processes that it has left have ended. Rejects with the signal's reason. */
export async function runShell(
  workspace: Workspace,
  line: string,
  { signal, ...options }: ShellOptions,
): Promise<ShellResult> {
  const { timeoutMs = Number.POSITIVE_INFINITY } = options;
  const deadlineMs = realClock.nowMs() + timeoutMs;
  const shell = workspace.run([line], {
    ...options,
    // Node rejects an empty command.
    spawn: (_program, _args, given) => spawn(line || 'exit', { ...given, shell: true }),
  });
  try {
    const { code, description, lastLines } = await orAborted(shell.exited, signal);
    if (realClock.nowMs() >= deadlineMs) return { failure: `did not finish within ${timeoutMs / 1_000} s`, lastLines };
    return { failure: code === 0 ? undefined : description, lastLines };
  } finally {
    await shell.stop();
  }
}
