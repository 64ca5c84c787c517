/** Threads under `node --watch`, where Node.js 26 posts messages of its own from each worker. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';

const PROGRAM = `
  import { isMainThread, Worker } from 'node:worker_threads';
  if (isMainThread) new Worker(new URL(import.meta.url));
  else {
    // Stands in for Node's messages on other versions, and sends one in the other direction too.
    process.on('worker', worker => {
      worker.emit('message', { 'watch:require': [] });
      worker.postMessage('hello');
    });
    const { startCluster } = await import(${JSON.stringify(import.meta.resolve('kvorum'))});
    const cluster = await startCluster({ members: 1, fromSnapshot: 'seed.db' });
    console.log((await cluster.client().get('key')).value);
    await cluster.close();
  }`;

test("a cluster in a worker restores a snapshot while other code uses its threads' ports", async t => {
  const cwd = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1, initialKeys: { key: 'restored' } });
  await source.snapshot(join(cwd, 'seed.db'));
  writeFileSync(join(cwd, 'app.mjs'), PROGRAM);
  // `node --watch` sets this variable for the program.
  const env = { WATCH_REPORT_DEPENDENCIES: '1' };
  assert.equal(await readOutput(process.execPath, ['app.mjs'], { cwd, env }), 'restored\n');
});
