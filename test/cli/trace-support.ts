/** Runs `kvorum trace` in a test. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { startKvorum } from '../support/command.js';

/** Starts `kvorum`. `out` and `error` resolve with the next line of a stream, or with undefined at its end. */
export function startLineReader(t: TestContext, ...args: readonly string[]) {
  const command = startKvorum(t, args);
  const readLines = (stream: 'stdout' | 'stderr') => {
    let next = 0;
    const lines = () => command[stream].split('\n').slice(0, -1);
    return async (): Promise<string> => {
      await command.waitFor(`line ${next + 1} of ${stream}`, () => lines().length > next || !command.isRunning);
      return lines()[next++] as string;
    };
  };
  const waitForExit = async () => (await command.waitForExit()).code;
  return { command, out: readLines('stdout'), error: readLines('stderr'), waitForExit };
}

/** Resolves when the trace has started. */
export async function startTrace(t: TestContext, ...args: readonly string[]) {
  const trace = startLineReader(t, 'trace', ...args);
  assert.equal(await trace.error(), 'kvorum: tracing requests');
  return trace;
}
