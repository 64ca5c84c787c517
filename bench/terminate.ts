/**
 * Terminates worker threads whose clusters are writing, as a test runner does after a timeout.
 *
 *     node dist/bench/terminate.js [--rounds 500] [--members 3] [--one-thread]
 *
 * Each round continues on the data directory of the previous one, and checks that no acknowledged write was lost.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import type { HostData } from '../test/guard/host.worker.js';
import { removeDirectory, temporaryDirectory } from '../test/support/directory.js';
import { withDeadline } from '../test/support/wait.js';

const HOST = new URL('../test/guard/host.worker.js', import.meta.url);
const WRITING_MS_MAX = 50;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '500' },
    members: { type: 'string', default: '3' },
    'one-thread': { type: 'boolean', default: false },
  },
});

const dataDir = temporaryDirectory();
const options = { dataDir, members: Number(values.members), ...(values['one-thread'] && { threads: 'one' as const }) };
const acknowledged = new Int32Array(new SharedArrayBuffer(4));
let longestMs = 0;
for (let round = 1; round <= Number(values.rounds); round += 1) {
  const expected = Atomics.load(acknowledged, 0);
  const host = new Worker(HOST, { workerData: { options, acknowledged } satisfies HostData });
  const [revision] = await once(host, 'message');
  assert.ok(revision >= expected, `round ${round} started at revision ${revision}, but ${expected} was acknowledged`);
  await delay(Math.random() * WRITING_MS_MAX);
  const startedMs = performance.now();
  await withDeadline(host.terminate(), `termination ${round}`).catch(error => {
    console.error(error.message);
    // An exit would wait for the thread.
    process.kill(process.pid, 'SIGKILL');
  });
  longestMs = Math.max(longestMs, performance.now() - startedMs);
}
removeDirectory(dataDir);
console.log(`${values.rounds} terminations; the longest took ${Math.round(longestMs)} ms`);
