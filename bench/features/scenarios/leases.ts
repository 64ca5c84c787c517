/** Leases and their renewals. */
import assert from 'node:assert/strict';
import type { EtcdClient } from 'kvorum';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { ALL_CLIENTS, BOTH_CLIENTS, collect, type Feature, repeat, type Section } from '../feature.js';
import { countKeys } from '../keys.js';

export const LONG_LEASE = { ttlSeconds: 3_600 } as const;

export function grantLeases(client: EtcdClient, count: number, inFlight = 500): Promise<bigint[]> {
  return collect(count, inFlight, async () => (await client.leaseGrant(LONG_LEASE)).id);
}

/** Returns a scenario that renews a lease on one stream. The client's own renewals follow the TTL, so it is bypassed. */
function renewOnOneStream(inFlight: number): Feature['run'] {
  return async ({ size, client, measure }) => {
    const request = encode('etcdserverpb.LeaseKeepAliveRequest', { ID: (await client.leaseGrant(LONG_LEASE)).id });
    const renew = (resolve: (value: unknown) => void, reject: (error: unknown) => void): void => {
      let responses = 0;
      const stream = client.channel.stream(Method.LeaseKeepAlive, {
        message: bytes => {
          responses += 1;
          if (decode('etcdserverpb.LeaseKeepAliveResponse', bytes).TTL <= 0) reject(new Error('the lease is gone'));
          else if (responses === size) resolve(stream.cancel());
          else if (responses + inFlight <= size) stream.send(request);
        },
        end: reject,
      });
      for (let sent = 0; sent < Math.min(inFlight, size); sent += 1) stream.send(request);
    };
    await measure(() => new Promise(renew));
  };
}

export const LEASES: Section = {
  title: 'leases',
  features: [
    {
      name: 'grant, list and revoke N leases',
      size: 1_000,
      interfaces: ALL_CLIENTS,
      async run({ size, client, measure }) {
        await measure(async () => {
          const ids = await grantLeases(client, size, 50);
          assert.equal((await client.leases()).length, size);
          await repeat(size, 50, index => client.leaseRevoke(ids[index] as bigint));
        });
        assert.deepEqual(await client.leases(), []);
      },
    },
    { name: 'N keep-alives, one by one', size: 2_000, interfaces: ALL_CLIENTS, run: renewOnOneStream(1) },
    { name: 'N keep-alives, 500 in flight', size: 20_000, interfaces: BOTH_CLIENTS, run: renewOnOneStream(500) },
    {
      name: 'N queries of the time to live',
      size: 2_000,
      interfaces: ALL_CLIENTS,
      async run({ size, client, measure }) {
        const lease = await client.leaseGrant(LONG_LEASE);
        await measure(() => repeat(size, 50, async () => assert.ok(await client.leaseTimeToLive(lease))));
      },
    },
    {
      name: 'list the keys of a lease with N keys, and revoke it',
      size: 20_000,
      interfaces: ['gRPC'],
      async run({ size, keys, client, measure }) {
        const lease = await client.leaseGrant(LONG_LEASE);
        await keys.fill(client, size, { lease });
        await measure(async () => {
          assert.equal((await client.leaseTimeToLive(lease, { keys: true }))?.keyBytes.length, size);
          await client.leaseRevoke(lease);
        });
        assert.equal(await countKeys(client), 0);
      },
    },
    {
      name: 'hold N leases, and release them one by one',
      size: 1_000,
      interfaces: BOTH_CLIENTS,
      async run({ size, client, measure }) {
        await measure(async () => {
          for (const lease of await collect(size, 50, () => client.lease(LONG_LEASE))) {
            assert.ok(!lease.lost.aborted);
            lease.release();
            await client.get('key', { serializable: true });
          }
        });
        assert.equal((await client.leases()).length, size);
      },
    },
    {
      name: 'memory of N leases',
      size: 30_000,
      startsWith: 'new server',
      interfaces: ['gRPC'],
      async run({ size, client, measure }) {
        await measure(() => grantLeases(client, size));
        assert.equal((await client.leases()).length, size);
      },
    },
  ],
};
