/** Servers in child processes. */
import type { TestContext } from 'node:test';
import { type CommandOptions, KVORUM, type RunningCommand, startCommand } from './command.js';
import { temporaryDirectory } from './directory.js';
import { temporaryDirectoryVariables } from './platform.js';

/** The log message of `kvorum start` and `kvorum-etcd` when they serve clients. */
export const READY_MESSAGE = 'ready to serve client requests';

/** The fields of the ready line of `kvorum start`. */
export interface ReadyLine {
  readonly members: readonly { readonly name: string; readonly id: string; readonly endpoint: string }[];
  readonly leader: string;
  readonly [field: string]: unknown;
}

interface KvorumServer {
  readonly command: RunningCommand;
  readonly ready: ReadyLine;
  /** The members' client URLs. */
  readonly endpoints: readonly string[];
}

/**
 * Starts a server, and resolves when a line of its standard error contains or matches `readyPattern`. The server is
 * killed when `t` ends; without `t`, the caller stops it. If it crashes later, its last output is printed.
 */
export async function startServer(
  t: TestContext | undefined,
  program: string,
  args: readonly string[],
  readyPattern: string | RegExp,
  options?: CommandOptions,
): Promise<RunningCommand> {
  const command = startCommand(t, program, args, options);
  try {
    await command.waitForLine(readyPattern);
  } catch (error) {
    await command.stop();
    throw error;
  }
  void command.closed.then(({ code }) => {
    if (code !== 0 && !command.child.killed) process.stderr.write(`a server exited by itself: ${command}\n`);
  });
  return command;
}

/** Starts `kvorum` with the arguments of a server, and resolves when it serves clients. */
export async function startKvorumServer(
  t: TestContext | undefined,
  args: readonly string[],
  options?: CommandOptions,
): Promise<KvorumServer> {
  // A killed server cannot remove its ephemeral data.
  const env = { ...temporaryDirectoryVariables(temporaryDirectory(t)), ...options?.env };
  const command = await startServer(t, process.execPath, [KVORUM, ...args], READY_MESSAGE, { ...options, env });
  const ready = JSON.parse(await command.waitForLine(READY_MESSAGE)) as ReadyLine;
  return { command, ready, endpoints: ready.members.map(member => member.endpoint) };
}
