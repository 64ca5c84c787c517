/** Range streams of the remote client that break, stall or lose their revision. */
import assert from 'node:assert/strict';
import { CompactedError, GrpcCode } from '../../../src/client/client.js';
import { errorFromCode } from '../../../src/client/errors.js';
import { exportKeys } from '../../../src/key-file/export.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { TABLE, TABLE_KEYS, writeTable } from './call-workload.js';
import type { ChunkFault } from './request-faults.js';
import { collect, scenario, wrapServers } from './scripted.js';
import type { World } from './world.js';

/** Writes the table, and gives the next messages of range streams the given faults. */
async function prepare(world: World, ...faults: ChunkFault[]) {
  await writeTable(world, 'old');
  world.nextChunkFault = () => faults.shift();
  return world.connect();
}

async function listValues(pairs: AsyncIterable<{ value: string }>): Promise<string[]> {
  const values: string[] = [];
  for await (const { value } of pairs) values.push(value);
  return values;
}

for (const limit of [0, 11]) {
  scenario(`a stream with the limit ${limit} continues at its revision after it breaks`, async world => {
    const { client } = await prepare(world, 'fail', undefined, 'fail', 'fail');
    const pairs = client.namespace(TABLE.prefix).stream({ prefix: '' }, { limit });
    await pairs.next();
    await writeTable(world, 'new');
    assert.deepEqual(await listValues(pairs), Array((limit || TABLE_KEYS.length) - 1).fill('old'));
  });
}

scenario('a stream that breaks after its last key yields no further key', async world => {
  const { client, network } = await prepare(world);
  wrapServers(network, server => ({
    stream: (method, { message, end }) =>
      server.stream(method, { message, end: () => end(errorFromCode(EtcdErrorCode.InvalidAuthToken)) }),
  }));
  await client.put(`${TABLE_KEYS[0]}\0`, 'next');
  assert.deepEqual(await listValues(client.stream(TABLE_KEYS[0]!)), ['old']);
  assert.deepEqual(await listValues(client.stream(TABLE, { limit: 1 })), ['old']);
});

scenario('a broken stream does not continue in a restored store', async world => {
  const restore = await world.checkpoint();
  const pairs = (await prepare(world, undefined, 'fail')).client.stream(TABLE);
  await pairs.next();
  await world.pause(100);
  await restore();
  await writeTable(world, 'new');
  await assert.rejects(listValues(pairs), CompactedError);
});

scenario('a stream takes one round trip', async world => {
  const { client, network } = await prepare(world);
  await client.status();
  network.links[0]!.delayMs = 500;
  const startMs = world.nowMs;
  assert.equal((await listValues(client.stream(TABLE))).length, TABLE_KEYS.length);
  assert.equal(Math.round((world.nowMs - startMs) / 1_000), 1);
});

scenario('a stream keeps its revision at a server that reports it last', async world => {
  const { client, network } = await prepare(world);
  let streams = 0;
  wrapServers(network, server => ({
    stream(method, listener) {
      streams += 1;
      return server.stream(method, listener);
    },
  }));
  assert.equal((await listValues(client.stream(TABLE))).length, TABLE_KEYS.length);
  assert.equal(streams, 2);
  const pairs = client.stream(TABLE);
  await pairs.next();
  await writeTable(world, 'new');
  assert.deepEqual(await listValues(pairs), Array(TABLE_KEYS.length - 1).fill('old'));
  assert.deepEqual(await listValues(client.stream({ prefix: 'none' })), []);
  assert.equal(streams, 3, 'only the first stream is canceled, and a single page needs none');
});

scenario('a stream fails if its retries make no progress', async world => {
  const { client } = await prepare(world, undefined, ...Array(100).fill('fail'));
  await assert.rejects(listValues(client.stream(TABLE)), { code: GrpcCode.Unavailable });
});

scenario(
  'an export repeats a stream that stalls, and leaves a server that stalls after its first keys',
  async (world, t) => {
    const failovers = collect(t, 'failover');
    const { client } = await prepare(world, 'stall', undefined, 'stall');
    assert.equal((await exportKeys(client)).exported, TABLE_KEYS.length);
    assert.equal(failovers.length, 1);
  },
);
