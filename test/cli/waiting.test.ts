/** The lines that say what a command waits for. long-waiting.test.ts runs the commands on a terminal. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { beginWait, reportWait } from '../../src/cli/terminal/waiting.js';
import { followGlobalTimers } from '../support/mock-clock.js';

/** Returns a function that lets two seconds pass, and returns the subjects that standard error has received so far. */
function observe(t: TestContext, isTTY: boolean): () => string[] {
  followGlobalTimers(t);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const lines: string[] = [];
  const stream = { isTTY, write: (text: string) => lines.push(text) };
  t.mock.getter(process, 'stderr', () => stream);
  return () => {
    t.mock.timers.tick(2_000);
    return lines.flatMap(line => /waiting for (.*)\n/.exec(line)?.[1] ?? []);
  };
}

test('a terminal is told once about each wait that lasts, in escaped text', async t => {
  const advance = observe(t, true);
  await reportWait('a result', Promise.resolve());
  await assert.rejects(reportWait('a failure', Promise.reject(new Error())));
  for (const subject of ['a', 'a', 'b\x1b']) beginWait(subject);
  assert.deepEqual(advance(), ['a', 'b\\x1b']);
  beginWait('a');
  assert.deepEqual(advance(), ['a', 'b\\x1b']);
});

test('a wait is not reported if standard error is not a terminal', t => {
  const advance = observe(t, false);
  beginWait('c');
  assert.deepEqual(advance(), []);
});
