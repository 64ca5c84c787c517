/** A closed cluster leaves pooled threads in its process, and nothing else. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type Cluster, startCluster } from 'kvorum';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** A separate function, so that its variables are unreachable after it returns. */
async function useCluster(): Promise<WeakRef<Cluster>> {
  const cluster = await startCluster({ logLevel: 'silent' });
  await cluster.client().put('k', 'v');
  await cluster.close();
  return new WeakRef(cluster);
}

test('a closed cluster and its rings are garbage-collected', async () => {
  const closed = await useCluster();
  // The last events of its sockets and threads arrive in the next iterations of the event loop.
  for (let round = 0; round < 1_000 && closed.deref() !== undefined; round += 1) {
    await delay(20);
    collectGarbage();
  }
  assert.equal(closed.deref(), undefined);
});

test('consecutive clusters reuse their threads, share no data and leak no descriptors', async context => {
  let threads = 0;
  const count = (): void => {
    threads += 1;
  };
  process.on('worker', count);
  context.after(() => process.off('worker', count));
  const descriptors = (): number => (existsSync('/proc/self/fd') ? readdirSync('/proc/self/fd').length : 0);
  let threadsBefore = 0;
  let descriptorsBefore = 0;
  for (let round = 0; round < 10; round += 1) {
    const cluster = await startCluster({ logLevel: 'silent' });
    const client = cluster.client();
    assert.equal(await client.get('previous'), undefined);
    const { revision } = await client.put('previous', 'value');
    assert.equal(revision, 2);
    // A thread whose member was killed is not reused.
    if (round === 1) await cluster.members.find(member => member !== cluster.leader())?.kill();
    await cluster.close();
    assert.equal(existsSync(cluster.dataDir), false);
    if (round === 2) {
      threadsBefore = threads;
      descriptorsBefore = descriptors();
    }
  }
  assert.equal(threads, threadsBefore);
  assert.ok(threadsBefore <= 4, `three threads, plus one for the killed member: ${threadsBefore}`);
  assert.ok(descriptors() <= descriptorsBefore, `${descriptors()} descriptors, ${descriptorsBefore} before`);
});
