/** A closed cluster leaves pooled threads in its process, and nothing else. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type Cluster, startCluster } from 'kvorum';
import { followerOf, startTestCluster, withTestDefaults } from '../../support/cluster.js';
import { needsLinux } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** A separate function, so that its variables are unreachable after it returns. */
async function useAndCloseCluster(): Promise<WeakRef<Cluster>> {
  const cluster = await startCluster(withTestDefaults({ logLevel: 'silent' }));
  await cluster.client().put('k', 'v');
  await cluster.close();
  return new WeakRef(cluster);
}

test('a closed cluster and its rings are garbage-collected', async () => {
  const closed = await useAndCloseCluster();
  // The last events of its sockets and threads arrive in the next iterations of the event loop.
  await eventually(() => {
    collectGarbage();
    return closed.deref() === undefined;
  });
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
  for (let round = 0; round < 6; round += 1) {
    const cluster = await startCluster(withTestDefaults({ logLevel: 'silent' }));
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

/** Counts the maps and descriptors of all stores in this process, including those whose files were removed. */
async function countStoreResources(): Promise<{ maps: number; descriptors: number }> {
  // Other threads close descriptors meanwhile.
  const links = readdirSync('/proc/self/fd').map(name => readlink(`/proc/self/fd/${name}`).catch(() => ''));
  const descriptors = (await Promise.all(links)).filter(path => /\.mdb\b|\/wal-\d/.test(path)).length;
  return { maps: readFileSync('/proc/self/maps', 'utf8').match(/\.mdb\b/g)?.length ?? 0, descriptors };
}

test('restores, kills and forks leave no map or descriptor of a store behind', needsLinux('reads /proc'), async t => {
  const cluster = await startTestCluster(t);
  const checkpoint = await cluster.checkpoint();
  assert.ok((await countStoreResources()).maps > 0);
  await cluster.client().put('k', 'v');
  await checkpoint.restore();
  const member = followerOf(cluster);
  await member.kill();
  await member.start();
  await (await cluster.fork()).close();
  await cluster.close();
  assert.deepEqual(await countStoreResources(), { maps: 0, descriptors: 0 });
});
