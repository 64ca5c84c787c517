/** Litmus tests of the doorbell between two real threads. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { createDoorbell } from '../../src/transport/doorbell.js';
import { requireEvents } from '../support/required-events.js';
import { fewOrMany } from '../support/seeds.js';
import { withDeadline } from '../support/wait.js';
import type { LitmusData, LitmusResult } from './litmus.worker.js';

/** Longer than any test may run, so a lost wakeup fails the test with a timeout. */
const FOREVER_MS = 10 * 60_000;

// A lost wakeup leaves both threads asleep for FOREVER_MS, and the test times out.
for (const [name, options] of Object.entries({
  'ping-pong, always asleep in between': {
    rounds: fewOrMany(2_000, 20_000),
    delaysMax: 0,
    timeoutMs: FOREVER_MS,
  },
  'rings at random moments around arming': {
    rounds: fewOrMany(500, 8000),
    delaysMax: 3000,
    timeoutMs: FOREVER_MS,
  },
  'alternating between block and wait': {
    rounds: fewOrMany(500, 8000),
    delaysMax: 3000,
    timeoutMs: FOREVER_MS,
    blocks: true,
  },
})) {
  test(`no wakeup is lost between two threads: ${name}`, async t => {
    const data = { ...options, bells: [createDoorbell(), createDoorbell()], counters: new SharedArrayBuffer(256) };
    const ends = [0, 1].map(side => {
      const workerData: LitmusData = { ...data, side };
      const worker = new Worker(new URL('./litmus.worker.js', import.meta.url), { workerData });
      t.after(() => worker.terminate());
      return new Promise<LitmusResult>((resolve, reject) => worker.once('message', resolve).once('error', reject));
    });
    const events = requireEvents(t, ['waits']);
    for (const { rounds, waits } of await withDeadline(Promise.all(ends), 'both threads to finish')) {
      assert.equal(rounds, options.rounds);
      events.count('waits', waits);
    }
  });
}
