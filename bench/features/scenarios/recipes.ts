/** Locks, elections and `stm()`: the client's own, and the services of the server. */
import assert from 'node:assert/strict';
import type { EtcdClient } from 'kvorum';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { BOTH_CLIENTS, type Feature, repeat, type Section } from '../feature.js';
import { PREFIX } from '../keys.js';
import { grantLeases } from './leases.js';

const NAME = Buffer.from(`${PREFIX}queue`);

/** Waits for its turn, and resolves with the function that ends the turn. */
type Acquire = (client: EtcdClient, lease: bigint) => Promise<() => Promise<unknown>>;

/** Returns a scenario in which N contenders take one turn each, `inFlight` at a time. No two turns may overlap. */
function takeTurns(acquire: Acquire, inFlight?: number): Feature['run'] {
  return async ({ size, client, measure }) => {
    const leases = await grantLeases(client, size, 50);
    let holders = 0;
    const takeTurn = async (index: number): Promise<void> => {
      const release = await acquire(client, leases[index] as bigint);
      assert.equal(++holders, 1);
      await client.get('key', { serializable: true });
      holders -= 1;
      await release();
    };
    await measure(() => repeat(size, inFlight ?? size, takeTurn));
  };
}

const lockInClient: Acquire = async client => {
  const lock = await client.lock(NAME);
  return () => lock.unlock();
};

const campaignInClient: Acquire = async client => {
  const leadership = await client.election(NAME).campaign('candidate');
  return () => leadership.resign();
};

const lockInServer: Acquire = async ({ channel }, lease) => {
  const response = await channel.unary(Method.Lock, encode('v3lockpb.LockRequest', { name: NAME, lease }));
  const { key } = decode('v3lockpb.LockResponse', response);
  return () => channel.unary(Method.Unlock, encode('v3lockpb.UnlockRequest', { key }));
};

const campaignInServer: Acquire = async ({ channel }, lease) => {
  const response = await channel.unary(Method.Campaign, encode('v3electionpb.CampaignRequest', { name: NAME, lease }));
  const { leader } = decode('v3electionpb.CampaignResponse', response);
  return () => channel.unary(Method.Resign, encode('v3electionpb.ResignRequest', { leader: leader! }));
};

export const RECIPES: Section = {
  title: 'locks and elections',
  features: [
    { name: 'lock(), N times', size: 100, interfaces: BOTH_CLIENTS, run: takeTurns(lockInClient, 1) },
    { name: 'lock(), N waiters', size: 200, interfaces: BOTH_CLIENTS, run: takeTurns(lockInClient) },
    { name: 'campaign(), N candidates', size: 200, interfaces: BOTH_CLIENTS, run: takeTurns(campaignInClient) },
    { name: 'Lock service, N waiters', size: 200, interfaces: ['gRPC', 'gateway'], run: takeTurns(lockInServer) },
    {
      name: 'Election service, N candidates',
      size: 200,
      interfaces: ['gRPC', 'gateway'],
      run: takeTurns(campaignInServer),
    },
    {
      name: 'stm(), N increments of 10 counters',
      size: 500,
      interfaces: BOTH_CLIENTS,
      async run({ size, keys, client, measure }) {
        const increment = (key: string) =>
          client.stm(async tx => tx.put(key, String(Number((await tx.get(key))?.value ?? 0) + 1)));
        await measure(() => repeat(size, 10, index => increment(keys.at(index % 10))));
        const { kvs } = await client.getAll({ prefix: PREFIX });
        assert.equal(
          kvs.reduce((sum, { value }) => sum + Number(value), 0),
          size,
        );
      },
    },
  ],
};
