/** Calls, logins and diagnostics of the remote client under exact faults. */
import assert from 'node:assert/strict';
import { EtcdError, GrpcCode } from '../../../src/client/client.js';
import { errorFromCode } from '../../../src/client/errors.js';
import { sleep } from '../../../src/runtime/clock.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { SLOW_KEY } from './request-faults.js';
import { collect, disconnect, failHealthChecks, scenario, wrapServers } from './scripted.js';
import { NEVER } from './world.js';

scenario(
  'lock() reports a wrong endpoint after connectTimeoutMs, even if its attempts time out earlier',
  async world => {
    for (const [tokenTtlMs, connectTimeoutMs] of [
      [undefined, 45_000],
      [10_000, 45_000],
      [10_000, 500],
    ] as const) {
      const { client, network } = world.connect({ tokenTtlMs, connectTimeoutMs });
      for (const link of network.links) link.isFrozen = true;
      const startMs = world.nowMs;
      await assert.rejects(client.lock('job', { signal: NEVER }), { code: GrpcCode.Unavailable });
      assert.ok(world.nowMs - startMs >= connectTimeoutMs);
      client.close();
    }
  },
);

scenario('a call outlasts the failure of a login that an earlier call has started', async world => {
  const { client, network } = world.connect({ tokenTtlMs: 10_000 });
  const reconnect = disconnect(network);
  const first = client.put('a', '');
  await world.pause(4_000);
  const second = client.put('b', '');
  await assert.rejects(first, { code: GrpcCode.Unavailable });
  reconnect();
  await second;
});

scenario('a call that times out after a slow login keeps its connection', async (world, t) => {
  const { client, network } = world.connect({ endpoints: '10.0.0.1', tokenTtlMs: 10_000 });
  await client.status();
  await world.pause(10_000);
  const connections = collect(t, 'connected');
  network.links[0]!.delayMs = 500;
  failHealthChecks(network);
  await assert.rejects(client.get('a', { timeoutMs: 2_500 }), { code: GrpcCode.DeadlineExceeded });
  await client.get('a', { timeoutMs: 1_500 });
  assert.deepEqual(connections, []);
});

scenario('a call that times out after a slow failure at another server replaces its connection', async (world, t) => {
  const { client, network } = world.connect({ endpoints: '10.0.0.1' });
  let requests = 0;
  wrapServers(network, server => ({
    async unary(method, request) {
      if (++requests > 1) return await server.unary(method, request);
      await world.pause(200);
      throw errorFromCode(EtcdErrorCode.LeaderChanged);
    },
  }));
  failHealthChecks(network);
  await assert.rejects(client.get(SLOW_KEY, { timeoutMs: 800 }), { code: GrpcCode.DeadlineExceeded });
  assert.equal(requests, 2);
  const connections = collect(t, 'connected');
  await client.get('a');
  assert.equal(connections.length, 1);
});

scenario('timeouts fail no other call, and keep a bounded number of connections open', async world => {
  const { client, network } = world.connect({ endpoints: '10.0.0.1' });
  const { connections } = network.links[0]!;
  failHealthChecks(network);
  const puts: Promise<unknown>[] = [];
  for (let count = 0; count < 40; count++) {
    puts.push(client.put(SLOW_KEY, ''));
    await world.pause(5);
    await assert.rejects(client.get(SLOW_KEY, { timeoutMs: 10 }), { code: GrpcCode.DeadlineExceeded });
  }
  assert.equal(connections.size, 17);
  await Promise.all(puts);
  await world.pause(10);
  assert.equal(connections.size, 1);
});

scenario("a call that is aborted with another call's error causes no retry or failover", async (world, t) => {
  const events = [collect(t, 'retry'), collect(t, 'failover')];
  const { client } = world.connect({ tokenTtlMs: 10_000 });
  for (const reason of [EtcdErrorCode.LeaderChanged, EtcdErrorCode.InvalidAuthToken].map(errorFromCode)) {
    const controller = new AbortController();
    world.clock.setTimeout(() => controller.abort(reason), 500);
    await assert.rejects(client.get(SLOW_KEY, { signal: controller.signal }), reason);
  }
  assert.deepEqual(events, [[], []]);
});

scenario('the releases of locks contain only fields of the protocol', async world => {
  const { client, network } = world.connect();
  const extraBytes: number[] = [];
  wrapServers(network, server => ({
    unary(method, request) {
      const name = method === Method.KvTxn ? 'etcdserverpb.TxnRequest' : 'etcdserverpb.LeaseRevokeRequest';
      if (method !== Method.LeaseGrant) extraBytes.push(request.length - encode(name, decode(name, request)).length);
      return server.unary(method, request);
    },
  }));
  for (const options of [{}, { lease: await client.lease({ ttlSeconds: 10 }) }])
    await (await client.lock('job', options)).unlock();
  assert.deepEqual(extraBytes, [0, 0, 0, 0]);
});

scenario(
  'diagnostics report connections, logins, retries, failovers and resumed watches without secrets',
  async (world, t) => {
    const names = ['connected', 'connectError', 'disconnected', 'login', 'retry', 'failover', 'watchResumed'];
    const events = Object.fromEntries(names.map(name => [name, collect(t, name)]));
    const endpoints = ['http://ann:secret@10.0.0.1', '10.0.0.2'];
    const { client, network } = world.connect({ endpoints, tokenTtlMs: 10_000 });
    const { revision } = await client.put('secret-key', 'secret-value');
    await client.watch('secret-key').created;
    const errors = [
      errorFromCode(EtcdErrorCode.LeaderChanged),
      new EtcdError(GrpcCode.Unavailable, 'bad secret-token'),
    ];
    wrapServers(network, server => ({
      unary: (method, request) => (errors.length > 0 ? Promise.reject(errors.shift()) : server.unary(method, request)),
    }));
    await client.get('secret-key');
    const read = { method: 'Range', outcome: 'unknown' };
    assert.deepEqual(
      events.retry!.map(({ delayMs: _, ...fields }) => fields),
      [
        { ...read, endpoint: '10.0.0.1:2379', attempt: 1, reason: 'interrupted', error: 'etcdserver: leader changed' },
        { ...read, endpoint: '10.0.0.2:2379', attempt: 2, reason: 'unavailable', error: 'Unavailable' },
      ],
    );
    assert.deepEqual(events.failover![0], { from: '10.0.0.1:2379', to: '10.0.0.2:2379', reason: 'interrupted' });
    await world.pause(1_000).then(disconnect(network));
    await world.pause(3_000);
    assert.deepEqual(events.watchResumed, [{ startRevision: revision + 1 }]);
    assert.deepEqual(events.login, [{ username: 'ann', error: undefined }]);
    assert.deepEqual(
      names.filter(name => events[name]!.length === 0),
      [],
    );
    assert.doesNotMatch(JSON.stringify(events), /secret/);
  },
);

scenario('after a timeout, the next call does not wait for the login at a hung server', async world => {
  const { client, network } = world.connect({ tokenTtlMs: 10_000 });
  let calls = 0;
  wrapServers(network, server => ({
    unary: (method, request) => (calls++ === 0 ? new Promise(() => {}) : server.unary(method, request)),
  }));
  await assert.rejects(client.get('a', { timeoutMs: 1_000 }), { code: GrpcCode.DeadlineExceeded });
  assert.equal(await client.get('a', { timeoutMs: 1_000 }), undefined);
});

scenario('a call without a deadline leaves a server that holds its login, but waits at the last one', async world => {
  const { client, network } = world.connect({ tokenTtlMs: 10_000 });
  let calls = 0;
  wrapServers(network, server => ({
    unary: async (method, request) => {
      calls += 1;
      if (calls < 3) await new Promise(() => {});
      if (calls === 3) await world.pause(15_000);
      return await server.unary(method, request);
    },
  }));
  assert.equal(await client.get('a'), undefined);
  assert.equal(calls, 4, 'three logins and the read');
});

scenario('a call without a connection reports the error of the socket', async world => {
  const { client, network } = world.connect();
  disconnect(network);
  await assert.rejects(client.get('a'), { code: GrpcCode.Unavailable, message: /connection refused/ });
});

scenario('a call succeeds if each handshake takes less than connectTimeoutMs', async world => {
  for (const handshakeMs of [1_000, 2_000, 4_500]) {
    const { client, network } = world.connect({ connectTimeoutMs: 5_000 });
    const handshake = network.handshake.bind(network);
    network.handshake = async (route, target, signal) => {
      await sleep(world.clock, handshakeMs, { signal });
      return handshake(route, target, signal);
    };
    await assert.doesNotReject(client.put('a', ''), `${handshakeMs} ms`);
    client.close();
  }
});
