/** Gets and ranges. */
import assert from 'node:assert/strict';
import type { RangeOptions, RangeResult } from 'kvorum';
import { ALL_CLIENTS, BOTH_CLIENTS, type Context, collect, type Feature, repeat, type Section } from '../feature.js';
import { ALL_KEYS } from '../keys.js';

const STORE = { size: 20_000, startsWith: 'shared keys' } as const;
const LARGE_VALUES = { size: 2_000, valueBytes: 16 * 1024, startsWith: 'shared keys' } as const;
const PAGE_KEYS = 500;

/** Returns a scenario that reads the range of all keys `times` times at once, and passes each result to `check`. */
function readRange(
  times: number,
  options: RangeOptions,
  check: (result: RangeResult, context: Context) => void,
): Feature['run'] {
  return async context => {
    const results = await context.measure(() => collect(times, times, () => context.client.getAll(ALL_KEYS, options)));
    for (const result of results) {
      assert.equal(result.count, context.size);
      check(result, context);
    }
  };
}

function hasAllValues({ kvs }: RangeResult, { size, keys }: Context): void {
  assert.deepEqual([kvs.length, kvs.at(-1)?.value], [size, keys.value]);
}

function hasOnlyKeys({ kvs }: RangeResult, { size }: Context): void {
  assert.deepEqual([kvs.length, kvs.at(-1)?.value], [size, '']);
}

function hasLength(length: number): (result: RangeResult) => void {
  return ({ kvs }) => assert.equal(kvs.length, length);
}

function getKeys(part: number, inFlight: number, serializable = false): Feature['run'] {
  return async ({ size, keys, client, measure }) => {
    const get = async (index: number) =>
      assert.equal((await client.get(keys.at(index), { serializable }))?.valueBytes.length, keys.value.length);
    await measure(() => repeat(size * part, inFlight, get));
  };
}

export const READS: Section = {
  title: 'reads',
  features: [
    { ...STORE, name: 'N gets, 1,000 in flight', interfaces: BOTH_CLIENTS, run: getKeys(1, 1_000) },
    { ...STORE, name: 'get a tenth of N keys, 50 in flight', interfaces: ALL_CLIENTS, run: getKeys(0.1, 50) },
    { ...STORE, name: 'get a tenth of N keys, serializable', interfaces: ['gRPC'], run: getKeys(0.1, 50, true) },
    { ...STORE, name: 'range of N keys', interfaces: ALL_CLIENTS, run: readRange(1, {}, hasAllValues) },
    {
      ...STORE,
      name: 'range of N keys, sorted by revision',
      interfaces: ['gRPC'],
      run: readRange(1, { sortBy: 'modRevision', descending: true }, hasAllValues),
    },
    {
      ...STORE,
      name: 'range of N keys, sorted by value',
      interfaces: ['gRPC'],
      run: readRange(1, { sortBy: 'value' }, hasAllValues),
    },
    {
      ...STORE,
      name: 'newest of N keys, 10 times',
      interfaces: BOTH_CLIENTS,
      run: readRange(10, { sortBy: 'createRevision', descending: true, limit: 1 }, hasLength(1)),
    },
    {
      ...STORE,
      name: 'filter N keys by revision, 10 times',
      interfaces: ['gRPC'],
      run: readRange(10, { maxModRevision: 1 }, hasLength(0)),
    },
    {
      ...STORE,
      name: 'count N keys, 100 times',
      interfaces: ['gRPC'],
      run: readRange(100, { countOnly: true }, hasLength(0)),
    },
    {
      ...STORE,
      name: 'compare N keys in a transaction, 10 times',
      interfaces: ['gRPC'],
      async run({ client, measure }) {
        const compare = () => client.txn({ compare: [{ key: ALL_KEYS, version: 1 }] });
        for (const { succeeded } of await measure(() => collect(10, 1, compare))) assert.ok(succeeded);
      },
    },
    {
      ...STORE,
      name: 'N keys in pages of 500',
      interfaces: ALL_CLIENTS,
      async run({ size, client, measure }) {
        let count = 0;
        await measure(async () => {
          for (let from: string = ALL_KEYS.prefix, hasMore = true; hasMore; ) {
            const { kvs, more } = await client.getAll({ from, to: 'f0' }, { limit: PAGE_KEYS });
            count += kvs.length;
            from = `${kvs.at(-1)?.key}\0`;
            hasMore = more;
          }
        });
        assert.equal(count, size);
      },
    },
    {
      ...STORE,
      name: 'stream N keys',
      interfaces: BOTH_CLIENTS,
      async run({ size, client, measure }) {
        let count = 0;
        await measure(async () => {
          for await (const _ of client.stream(ALL_KEYS)) count += 1;
        });
        assert.equal(count, size);
      },
    },
    {
      ...STORE,
      name: 'mirror N keys',
      interfaces: BOTH_CLIENTS,
      async run({ size, client, measure }) {
        using mirror = await measure(() => client.mirror(ALL_KEYS));
        assert.equal(mirror.size, size);
      },
    },
    { ...LARGE_VALUES, name: 'range of N large values', interfaces: ALL_CLIENTS, run: readRange(1, {}, hasAllValues) },
    {
      ...LARGE_VALUES,
      name: 'keys-only range of N large values, 10 times',
      interfaces: ALL_CLIENTS,
      run: readRange(10, { keysOnly: true }, hasOnlyKeys),
    },
  ],
};
