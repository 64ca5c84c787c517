/** Puts, transactions and deletes. */
import assert from 'node:assert/strict';
import { ALL_CLIENTS, BOTH_CLIENTS, type Context, LARGE_COMMIT_DELAY_MS, repeat, type Section } from '../feature.js';
import { ALL_KEYS, countKeys } from '../keys.js';

const TRANSACTION_PUTS = 50;

async function measurePuts({ size, keys, client, measure }: Context, inFlight: number): Promise<void> {
  await measure(() => repeat(size, inFlight, index => client.put(keys.at(index), keys.value)));
  assert.equal(await countKeys(client), size);
}

export const WRITES: Section = {
  title: 'writes',
  features: [
    { name: 'N puts, 50 in flight', size: 2_000, interfaces: ALL_CLIENTS, run: context => measurePuts(context, 50) },
    { name: 'N puts, one by one', size: 200, interfaces: BOTH_CLIENTS, run: context => measurePuts(context, 1) },
    {
      name: 'N puts of large values',
      size: 100,
      valueBytes: 128 * 1024,
      interfaces: ALL_CLIENTS,
      run: context => measurePuts(context, 4),
    },
    {
      name: 'N transactions with a comparison and 50 puts',
      size: 200,
      interfaces: ALL_CLIENTS,
      async run({ size, keys, client, measure }) {
        const commit = (first: number) =>
          client.txn({
            compare: [{ key: keys.at(first), version: 0 }],
            success: Array.from({ length: TRANSACTION_PUTS }, (_, at) => ({
              put: keys.at(first + at),
              value: keys.value,
            })),
          });
        await measure(() => repeat(size, 8, index => commit(index * TRANSACTION_PUTS)));
        assert.equal(await countKeys(client), size * TRANSACTION_PUTS);
      },
    },
    {
      name: 'N deletes, 50 in flight',
      size: 2_000,
      startsWith: 'keys',
      interfaces: BOTH_CLIENTS,
      async run({ size, keys, client, measure }) {
        await measure(() =>
          repeat(size, 50, async index => assert.equal((await client.delete(keys.at(index))).deleted, 1)),
        );
      },
    },
    {
      name: 'delete a prefix of N keys',
      size: 100_000,
      valueBytes: 8,
      startsWith: 'keys',
      interfaces: ['gRPC'],
      async run({ size, client, measure }) {
        assert.equal((await measure(() => client.delete(ALL_KEYS), LARGE_COMMIT_DELAY_MS)).deleted, size);
      },
    },
    {
      name: 'delete a prefix of N keys, and return them',
      size: 10_000,
      startsWith: 'keys',
      interfaces: ALL_CLIENTS,
      async run({ size, client, measure }) {
        assert.equal((await measure(() => client.delete(ALL_KEYS, { previous: true }))).previous.length, size);
      },
    },
  ],
};
