/** Flags and checks for `kvorum start` as a child process. */
import assert from 'node:assert/strict';
import { runKvorum } from '../support/command.js';

export const FREE_PORT_URLS = 'http://127.0.0.1:0,http://127.0.0.1:0,http://127.0.0.1:0';

export const SINGLE = ['--members=1', '--listen-client-urls=http://127.0.0.1:0'];

/** Runs a command that must fail with code 1 and one line, and returns that line. */
export async function startupError(cwd: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const { code, stderr } = await runKvorum(args, { cwd, env });
  const lines = stderr.trimEnd().split('\n');
  assert.deepEqual([code, lines.length], [1, 1], stderr);
  return lines[0] as string;
}
