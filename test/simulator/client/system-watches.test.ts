/** Watches of the remote client at hung members and across outages. */
import assert from 'node:assert/strict';
import { collect, disconnect, scenario } from './scripted.js';

for (const endpoints of [['10.0.0.1', '10.0.0.2'], 'balancer.test']) {
  for (const isCreated of [true, false]) {
    scenario(
      `a client of ${endpoints} leaves a member that hangs ${isCreated ? 'below its watch' : 'before its login'}`,
      async world => {
        const { client } = world.connect({ endpoints, tokenTtlMs: 10_000 });
        const watch = client.watch('key', { startRevision: 1 });
        if (isCreated) await watch.created;
        world.cluster.pause(world.cluster.members[0]!, 1e9);
        const pausedMs = world.nowMs;
        await world.retry(options => world.direct.put('key', 'new', options));
        assert.equal((await watch.batches().next()).value?.events[0]?.kv.value, 'new');
        assert.ok(world.nowMs - pausedMs < 16_000);
      },
    );
  }
}

scenario('a quiet watch whose revision is compacted survives a pause of its only member', async world => {
  const { cluster, direct } = world;
  const watch = world.connect({ endpoints: '10.0.0.1' }).client.watch('key');
  await watch.created;
  await direct.put('other', '');
  await direct.compact((await direct.put('other', '')).revision);
  cluster.pause(cluster.members[0]!, 32_000);
  await world.pause(40_000);
  await direct.put('key', 'new');
  assert.equal((await watch.batches().next()).value?.events[0]?.kv.value, 'new');
});

scenario('neither a quiet watch nor a paused one causes a failover', async (world, t) => {
  const failovers = collect(t, 'failover');
  const watches = ['quiet', 'large'].map(key => world.connect().client.watch(key));
  await Promise.all(watches.map(({ created }) => created));
  for (let count = 0; count < 5; count++) await world.direct.put('large', new Uint8Array(400_000));
  await world.pause(30_000);
  assert.deepEqual(failovers, []);
});

scenario('a watch logs in again if its token has expired during a long outage', async world => {
  const { client, network } = world.connect({ tokenTtlMs: 10_000, connectTimeoutMs: 100 });
  const watch = client.watch('key');
  await watch.created;
  await world.pause(15_000).then(disconnect(network));
  await world.direct.put('key', 'new');
  assert.equal((await watch.batches().next()).value?.events[0]?.kv.value, 'new');
});
