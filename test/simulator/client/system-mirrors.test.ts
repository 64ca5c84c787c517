/** Mirrors across reconnects, restores and stalled watches. */
import assert from 'node:assert/strict';
import { type EtcdClient, GrpcCode } from '../../../src/client/client.js';
import { Watch } from '../../../src/client/watch/watch.js';
import { Method } from '../../../src/wire/methods.js';
import { encode } from '../../../src/wire/schema.js';
import { TABLE, TABLE_KEYS } from './call-workload.js';
import { filterRequests } from './filter-requests.js';
import type { SimulatedNetwork } from './network.js';
import { type ChunkFault, SLOW_KEY, withVersion } from './request-faults.js';
import { disconnect, failHealthChecks, gateWatches, recordReads, scenario, wrapServers } from './scripted.js';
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

function reportVersion(network: SimulatedNetwork, version: string): void {
  wrapServers(network, server => withVersion(server, version));
}

/** Writes a range that is too large for a mirror to compare every pair. */
async function writeLargeRange(direct: EtcdClient): Promise<void> {
  for (const key of ['a', 'b', 'c']) await direct.put(`large/${key}`, key.repeat(5_000));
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

scenario('sync() resumes on another stream if the watch stalls', async world => {
  const { direct, client, gate, mirror, changes } = await start(world);
  await client.mirror('keeps the stream open');
  gate.hold();
  for (const value of ['1', '2']) await direct.put('key', value);
  await mirror.sync({ timeoutMs: 6_000 });
  assert.deepEqual(changes, ['1', '2']);
});

scenario('a mirror ignores the events that sync() has skipped on an old server', async world => {
  const { direct, network, gate, mirror, changes } = await start(world);
  reportVersion(network, '3.4.23');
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
  const { network, mirror, restore } = await start(world);
  const faults: ChunkFault[] = ['stall'];
  world.nextChunkFault = () => faults.shift();
  let reads = 0;
  wrapServers(network, server => ({
    unary: (method, request) => server.unary(method, request).finally(() => reads++),
  }));
  await restore();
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
  const { direct, network, mirror } = await start(world);
  const cancel = t.mock.method(Watch.prototype, 'cancel');
  const reconnect = disconnect(network);
  await direct.put('key', '1');
  await direct.compact((await direct.put('key', '2')).revision);
  reconnect();
  await mirror.sync();
  assert.equal(new Set(cancel.mock.calls.map(call => call.this)).size, 2, 'the first watch, and the compacted one');
  assert.equal(mirror.get('key')?.value, '2');
});

scenario(
  'a mirror downloads nothing after a reconnect or a failover, also if a compaction has passed its last event',
  async world => {
    const { direct } = world;
    await writeLargeRange(direct);
    const { client, network } = world.connect();
    const mirror = await client.mirror({ prefix: 'large/' });
    const reads = recordReads(network);
    await direct.compact((await direct.put('other', '')).revision);
    await world.pause(6_000);
    const reconnect = disconnect(network);
    await direct.put('large/a', 'missed');
    reconnect();
    await mirror.sync();
    failHealthChecks(network);
    await assert.rejects(client.get(SLOW_KEY, { timeoutMs: 500 }));
    await world.pause(6_000);
    assert.deepEqual([mirror.get('large/a')?.value, reads.ranges, reads.streams], ['missed', 2, 0]);
  },
);

const OTHER_HISTORIES: Readonly<Record<string, (direct: EtcdClient) => Promise<unknown>>> = {
  'a later put': direct => direct.put('large/a', 'new'),
  'a deletion': direct => direct.delete('large/a'),
};

for (const [name, write] of Object.entries(OTHER_HISTORIES)) {
  scenario(`a mirror finds a restored store that has its last put, and ${name} before its revision`, async world => {
    const { direct } = world;
    await writeLargeRange(direct);
    const restore = await world.checkpoint();
    await direct.put('other', '');
    const { client, network } = world.connect();
    const mirror = await client.mirror({ prefix: 'large/' });
    const reconnect = disconnect(network);
    await restore();
    await write(direct);
    reconnect();
    await mirror.sync();
    assert.equal(mirror.get('large/a')?.value, (await direct.get('large/a'))?.value);
  });
}

scenario(
  'a mirror finds a replaced store by the last put of a large range, and by any value of a small one',
  async world => {
    const { direct } = world;
    const restore = await world.checkpoint();
    const write = async (value: string): Promise<void> => {
      await writeLargeRange(direct);
      for (const key of ['large/last', 'small/first']) await direct.put(key, value);
      await direct.put('small/last', 'same');
    };
    await write('old');
    const { client, network } = world.connect();
    const mirrors = await Promise.all(['large/', 'small/'].map(prefix => client.mirror({ prefix })));
    const reconnect = disconnect(network);
    await restore();
    await write('new');
    reconnect();
    await Promise.all(mirrors.map(mirror => mirror.sync()));
    assert.deepEqual([mirrors[0]!.get('large/last')?.value, mirrors[1]!.get('small/first')?.value], ['new', 'new']);
  },
);

scenario('sync() reads the range only from a server whose progress notifications may be early', async world => {
  const versions = {
    '3.3.27': 1,
    '3.4.9': 1,
    '3.4.24': 1,
    '3.4.25': 0,
    '3.5.7': 1,
    '3.5.8': 0,
    '3.5.17': 0,
    '3.10.0': 0,
  };
  for (const [version, ranges] of Object.entries(versions)) {
    const { client, network } = world.connect();
    reportVersion(network, version);
    const mirror = await client.mirror({ prefix: 'range/' });
    const reads = recordReads(network);
    const { revision } = await world.direct.put('other', '');
    await mirror.sync();
    assert.deepEqual([mirror.revision, reads], [revision, { keys: 1, ranges, streams: 0 }], version);
  }
});

scenario('on an old server, a mirror reads its range in the background only once confirmedAt is used', async world => {
  const { client, network } = world.connect();
  reportVersion(network, '3.4.23');
  const mirror = await client.mirror({ prefix: 'range/' });
  const reads = recordReads(network);
  await world.direct.put('other', '');
  await world.pause(20_000);
  assert.equal(reads.ranges, 0);
  assert.ok(world.clock.wallMs() - mirror.confirmedAt >= 20_000);
  await world.pause(6_000);
  assert.equal(reads.ranges, 1);
  assert.ok(world.clock.wallMs() - mirror.confirmedAt <= 6_000);
});

const OUTAGES: Readonly<Record<string, (network: SimulatedNetwork) => () => void>> = {
  'its connections are refused': disconnect,
  'its servers do not respond': ({ links }) => {
    for (const link of links) link.isFrozen = true;
    return () => {
      for (const link of links) link.heal(() => 0);
    };
  },
};

for (const [name, begin] of Object.entries(OUTAGES)) {
  scenario(`a mirror is neither connected nor confirmed while ${name}`, async world => {
    const { network, mirror } = await start(world);
    const describe = () => [mirror.isConnected, world.clock.wallMs() - mirror.confirmedAt <= 6_000];
    await world.pause(30_000);
    assert.deepEqual(describe(), [true, true]);
    const startedAt = world.clock.wallMs();
    const end = begin(network);
    await world.pause(11_000);
    assert.deepEqual([mirror.isConnected, mirror.confirmedAt <= startedAt], [false, true]);
    end();
    await world.pause(20_000);
    assert.deepEqual(describe(), [true, true]);
    mirror.close();
    assert.equal(mirror.isConnected, false);
  });
}

scenario('a mirror is not confirmed while events are pending, and keeps its watch', async world => {
  const { direct, gate, mirror, changes } = await start(world);
  gate.hold();
  await direct.put('key', '1');
  const writtenAt = world.clock.wallMs();
  await world.pause(12_000);
  assert.deepEqual([changes, mirror.confirmedAt < writtenAt], [[], true]);
  gate.release();
  await world.pause(100);
  assert.deepEqual([changes, mirror.confirmedAt > writtenAt], [['1'], true]);
});
