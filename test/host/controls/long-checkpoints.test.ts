/** Restores under every kind of fault, and a fork of a large store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterMember, connect } from 'kvorum';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { changeEverything, hashesOf, populate, readState } from './state.js';

test('members that are killed, stopped, paused or partitioned are restored too', async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  const client = cluster.client();
  await populate(client);
  const before = await readState(client);
  const checkpoint = await cluster.checkpoint();
  const faults: readonly [string, (member: ClusterMember) => unknown, (member: ClusterMember) => unknown][] = [
    ['killed', member => member.kill(), member => member.start()],
    ['stopped', member => member.stop(), member => member.start()],
    ['paused', member => member.pause(), member => member.resume()],
    ['partitioned', member => cluster.partition([member]), () => cluster.heal()],
  ];
  for (const [name, inject, recover] of faults) {
    for (const recoversFirst of [true, false]) {
      const follower = followerOf(cluster);
      await changeEverything(client);
      await inject(follower);
      await client.put('without', name);
      if (recoversFirst) await recover(follower);
      await checkpoint.restore();
      if (!recoversFirst) await recover(follower);
      assert.deepEqual(await readState(client), before, name);
      // The read is linearizable, so the member has caught up.
      const remote = connect({ endpoints: [follower.endpoint] });
      assert.deepEqual(await readState(remote), before, `${name}, read at that member`);
      remote.close();
      assert.equal((await hashesOf(t, cluster, checkpoint.revision)).length, 1, name);
    }
  }
});

test('a fork of a store with an index snapshot has every key', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  // Enough keys that the fork loads the index snapshot instead of reading every record.
  for (let at = 0; at < 6_000; at += 100) {
    await client.txn({ success: Array.from({ length: 100 }, (_, more) => ({ put: `k${at + more}`, value: 'v' })) });
  }
  await using fork = await cluster.fork();
  assert.deepEqual(await fork.client().getAll({ prefix: '' }), await client.getAll({ prefix: '' }));
  for (const member of fork.members) assert.equal((await fork.client({ member }).get('k5999'))?.value, 'v');
});
