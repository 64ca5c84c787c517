/** The methods of an embedded cluster, and the simulator. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { Cluster } from 'kvorum';
import { type Context, collect, type Feature, repeat, type Section } from '../feature.js';
import { countKeys } from '../keys.js';
import { LONG_LEASE } from './leases.js';

const VIA_LIBRARY = { interfaces: ['library'] } as const;
const STORE = { ...VIA_LIBRARY, size: 20_000, startsWith: 'shared keys' } as const;

function withCluster(run: (cluster: Cluster, context: Context) => Promise<void>): Feature['run'] {
  return context => run(context.server.cluster as Cluster, context);
}

export const LIBRARY: Section = {
  title: 'library',
  features: [
    {
      ...STORE,
      name: 'snapshot() of N keys',
      run: withCluster(async (cluster, { size, directory, measure }) => {
        assert.ok((await measure(() => cluster.snapshot(join(directory, 'snapshot.db')))).records >= size);
      }),
    },
    {
      ...STORE,
      name: 'fork() with N keys',
      run: withCluster(async (cluster, { size, measure }) => {
        await using fork = await measure(() => cluster.fork());
        assert.equal(await countKeys(fork.client()), size);
      }),
    },
    {
      ...STORE,
      name: 'addMember() with N keys',
      run: withCluster(async (cluster, { size, server, measure }) => {
        const member = await measure(() => cluster.addMember());
        using client = server.kvorum.connect({ endpoints: [member.endpoint] });
        assert.equal(await countKeys(client), size);
        await cluster.removeMember(member);
      }),
    },
    {
      ...VIA_LIBRARY,
      name: 'restore() after N puts',
      size: 20_000,
      run: withCluster(async (cluster, { size, keys, client, measure }) => {
        const checkpoint = await cluster.checkpoint();
        await keys.fill(client, size);
        await measure(() => checkpoint.restore());
        await checkpoint.release();
        assert.equal(await countKeys(client), 0);
      }),
    },
    {
      ...VIA_LIBRARY,
      name: 'advance() with N leases that are kept alive',
      size: 3_000,
      run: withCluster(async (cluster, { size, client, measure }) => {
        await collect(size, 500, () => client.lease(LONG_LEASE));
        assert.equal(
          (await measure(() => cluster.advance({ seconds: 2 * LONG_LEASE.ttlSeconds }))).keptAlive.length,
          size,
        );
      }),
    },
    {
      ...VIA_LIBRARY,
      name: 'N puts through a proxy, with a trace and a rule',
      size: 5_000,
      run: withCluster(async (cluster, { size, keys, server, measure }) => {
        await using proxy = await cluster.proxy('proxy');
        using client = server.kvorum.connect({ endpoints: proxy.endpoints });
        using trace = cluster.trace({ prefix: 'f/', limit: size });
        using _rule = cluster.inject({ prefix: 'absent/', error: 'timeout' });
        await measure(() => repeat(size, 50, index => client.put(keys.at(index), keys.value)));
        assert.equal(trace.stop().length, size);
      }),
    },
    {
      ...VIA_LIBRARY,
      name: 'simulate N puts',
      size: 2_000,
      run: ({ size, keys, server, measure }) =>
        measure(async () => {
          await server.simulator.simulate({ seed: 1, faults: false }, async ({ cluster }) => {
            const client = cluster.client();
            await repeat(size, 10, index => client.put(keys.at(index), keys.value));
            assert.equal(await countKeys(client), size);
          });
        }),
    },
    {
      ...VIA_LIBRARY,
      name: 'simulate N timers',
      size: 50_000,
      run: ({ size, server, measure }) =>
        measure(async () => {
          await server.simulator.simulate({ seed: 1, faults: false }, world =>
            repeat(size, size, () => new Promise(resolve => setTimeout(resolve, 1_000 * world.random()))),
          );
        }),
    },
  ],
};
