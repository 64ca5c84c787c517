/** Uses the features that depend on a thread's messages, exit and busy time, or on a task that opens a store. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { workerData } from 'node:worker_threads';
import { startCluster } from 'kvorum';
import { eventually } from '../support/wait.js';

const path = join(workerData as string, 'snapshot.db');
await using cluster = await startCluster({ members: 1, logLevel: 'silent' });
await cluster.client().put('key', 'value');
await cluster.member('m1').kill();
await cluster.member('m1').start();
await eventually(
  async () => await (await fetch(`${cluster.endpoints[0]}/metrics`)).text(),
  text => Number(/^kvorum_thread_busy_seconds_total\{thread="member"\} (.+)$/m.exec(text)?.[1]) > 0,
);
await cluster.snapshot(path);
await using restored = await startCluster({ members: 1, logLevel: 'silent', fromSnapshot: path });
assert.equal((await restored.client().get('key'))?.value, 'value');
