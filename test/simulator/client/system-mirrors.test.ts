/** Mirrors across reconnects, restores and stalled watches. */
import assert from 'node:assert/strict';
import { GrpcCode } from '../../../src/client/client.js';
import { Method } from '../../../src/wire/methods.js';
import { encode } from '../../../src/wire/schema.js';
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

scenario('sync() waits for events that are only delayed, and does not load the range', async world => {
  const { direct, gate, mirror, changes } = await start(world);
  gate.hold();
  for (const value of ['1', '2']) await direct.put('key', value);
  await Promise.all([mirror.sync(), world.pause(1_000).then(gate.release)]);
  assert.deepEqual(changes, ['1', '2']);
});

scenario('sync() does not poll the server during a load', async world => {
  const { network, mirror } = await start(world);
  const faults: ChunkFault[] = ['stall'];
  world.nextChunkFault = () => faults.shift();
  let reads = 0;
  wrapServers(network, server => ({
    unary: (method, request) => server.unary(method, request).finally(() => reads++),
  }));
  disconnect(network)();
  await mirror.sync();
  assert.deepEqual(faults, [], 'a load has stalled');
  assert.ok(reads > 0 && reads < 10, `${reads} reads`);
});

scenario('a mirror advances with a progress notification, and is lost if its watch is denied', async world => {
  const { client, network } = world.connect();
  let respond = (_response: object): void => {};
  wrapServers(network, server => ({
    stream(method, listener) {
      if (method === Method.Watch)
        respond = response =>
          listener.message(encode('etcdserverpb.WatchResponse', { watch_id: 1_000_000, ...response }));
      return server.stream(method, listener);
    },
  }));
  const mirror = await client.mirror('key');
  assert.throws(() => mirror.onChange(undefined as never), { code: 'KVORUM_INVALID_ARGUMENT' });
  respond({ header: { revision: 7 } });
  respond({ canceled: true, cancel_reason: 'rpc error: code = PermissionDenied desc = denied' });
  await world.pause(100);
  assert.deepEqual([mirror.revision, mirror.lost.reason?.code], [7, GrpcCode.PermissionDenied]);
});

scenario('a mirror cancels the watch of a load that has failed', async (world, t) => {
  const { client, network, mirror, restore } = await start(world);
  const watch = t.mock.method(client, 'watch');
  const reconnect = disconnect(network);
  await restore();
  reconnect();
  await mirror.sync();
  assert.deepEqual(
    watch.mock.calls.map(({ result }) => result?.isConnected),
    [false, true],
  );
});
