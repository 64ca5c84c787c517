/** Mirrors across reconnects, restores and stalled watches. */
import assert from 'node:assert/strict';
import { TABLE, TABLE_KEYS } from './call-workload.js';
import { filterRequests } from './filter-requests.js';
import type { ChunkFault } from './request-faults.js';
import { disconnect, gateWatches, scenario, wrapServers } from './scripted.js';
import type { World } from './world.js';

/** Mirrors a store in which `key` was written after a checkpoint. */
async function start(world: World) {
  const { direct } = world;
  const restore = await world.checkpoint();
  await direct.put('key', 'old');
  const { client, network } = world.connect();
  const gate = gateWatches(network);
  const mirror = await client.mirror({ prefix: '' });
  const changes: unknown[] = [];
  mirror.onChange(batch => changes.push(...batch.map(({ current }) => current?.value)));
  const replace = () => restore().then(() => direct.put('key', 'new'));
  return { direct, client, network, gate, mirror, changes, restore, replace };
}

scenario('a mirror reports a value that differs at the same revision after a reconnect', async world => {
  const { network, changes, replace } = await start(world);
  const reconnect = disconnect(network);
  await replace();
  reconnect();
  await world.pause(3_000);
  assert.deepEqual(changes, ['new']);
});

scenario('a mirror reports each revision that it has missed during a disconnect', async world => {
  const { direct, network, mirror, changes } = await start(world);
  const reconnect = disconnect(network);
  for (const value of ['1', '2']) await direct.put('key', value);
  reconnect();
  await mirror.sync();
  assert.deepEqual(changes, ['1', '2']);
});

scenario('sync() does not trust a watch on another connection than its read', async world => {
  const { network, mirror, replace } = await start(world);
  network.links[0]!.isFrozen = true;
  await replace();
  await world.pause(1_000);
  await mirror.sync();
  assert.equal(mirror.get('key')?.value, 'new');
});

scenario('sync() finds a restore before the watch reports it', async world => {
  const { gate, mirror, restore } = await start(world);
  gate.hold();
  await restore();
  await mirror.sync();
  assert.equal(mirror.size, 0);
});

scenario('sync() loads the range if the watch stalls', async world => {
  const { direct, gate, mirror, changes } = await start(world);
  gate.hold();
  for (const value of ['1', '2']) await direct.put('key', value);
  await mirror.sync({ timeoutMs: 6_000 });
  assert.deepEqual(changes, ['2']);
});

scenario('a mirror ignores the events that sync() has skipped', async world => {
  const { direct, gate, mirror, changes } = await start(world);
  gate.hold();
  await direct.put('brief', '1');
  const { revision } = await direct.delete('brief');
  await mirror.sync();
  gate.release();
  await world.pause(100);
  assert.deepEqual([changes, mirror.revision], [[], revision]);
});

scenario('a mirror that a listener closes applies no later revision of the same batch', async world => {
  const { direct, network, mirror, changes } = await start(world);
  mirror.onChange(() => mirror.close());
  const reconnect = disconnect(network);
  for (const value of ['1', '2']) await direct.put('key', value);
  reconnect();
  await world.pause(3_000);
  assert.deepEqual([changes, mirror.lost.aborted], [['1'], false]);
});

scenario('a mirror discards a load during which the store was restored', async world => {
  // The first message ends with a pair that both states have.
  const puts = (value: string) => TABLE_KEYS.map((put, at) => ({ put, value: at === 9 ? 'same' : value }));
  const restore = await world.checkpoint();
  await world.direct.txn({ success: puts('old') });
  const faults: ChunkFault[] = [undefined, 'stall'];
  world.nextChunkFault = () => faults.shift();
  const opening = world.connect().client.mirror(TABLE);
  await world.pause(1_000);
  await restore();
  await world.direct.txn({ success: puts('new') });
  assert.equal((await opening).get(TABLE_KEYS[0]!)?.value, 'new');
});

scenario('mirror() retries a watch whose creation has no response', async world => {
  const { client, network } = world.connect();
  let requests = 0;
  wrapServers(network, server => ({
    stream: (...args) => filterRequests(server.stream(...args), request => (requests++ === 0 ? undefined : request)),
  }));
  assert.equal((await client.mirror('key', { timeoutMs: 6_000 })).size, 0);
});
