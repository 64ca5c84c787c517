/** The timeouts of the remote client: when they cause a failover, how long calls are retried, and what errors report. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type CallOptions, EtcdError, GrpcCode } from '../../../src/client/client.js';
import type { TracedCall } from '../../../src/client/diagnostics.js';
import { errorFromCode } from '../../../src/client/errors.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { SLOW_KEY } from './request-faults.js';
import { collect, disconnect, failHealthChecks, isHealthCheck, scenario, wrapServers } from './scripted.js';
import type { World } from './world.js';

const TIMED_OUT = { code: GrpcCode.DeadlineExceeded };

/** Like `AbortSignal.timeout()`, in virtual time. */
function abortAfter({ clock }: World, timeoutMs: number): CallOptions {
  const controller = new AbortController();
  clock.setTimeout(() => controller.abort(new DOMException('timed out', 'TimeoutError')), timeoutMs);
  return { signal: controller.signal };
}

/** Returns the virtual time until `call` has rejected with `expected`. */
async function timeRejection(world: World, call: Promise<unknown>, expected: object): Promise<number> {
  const startMs = world.nowMs;
  await assert.rejects(call, expected);
  return Math.round(world.nowMs - startMs);
}

for (const isHealthy of [true, false]) {
  scenario(
    `a timeout ${isHealthy ? 'at a healthy server causes no' : 'without a quorum causes a'} failover`,
    async (world, t) => {
      const { client, network } = world.connect();
      const failovers = collect(t, 'failover');
      if (!isHealthy) failHealthChecks(network);
      await client.get('a');
      await assert.rejects(client.get(SLOW_KEY, { timeoutMs: 1_000 }), TIMED_OUT);
      await assert.rejects(client.put(SLOW_KEY, '', { timeoutMs: 100 }), TIMED_OUT);
      await assert.rejects(client.get(SLOW_KEY, abortAfter(world, 1_000)), { name: 'TimeoutError' });
      assert.equal(failovers.length, isHealthy ? 0 : 3);
    },
  );
}

scenario('a health check that is denied shows that the server is healthy', async (world, t) => {
  const { client, network } = world.connect();
  const failovers = collect(t, 'failover');
  const denied = errorFromCode(EtcdErrorCode.PermissionDenied);
  wrapServers(network, server => ({
    unary: (method, request) => (isHealthCheck(request) ? Promise.reject(denied) : server.unary(method, request)),
  }));
  await assert.rejects(client.get(SLOW_KEY, { timeoutMs: 1_000 }), TIMED_OUT);
  assert.deepEqual(failovers, []);
});

scenario('slow calls share one health check, and fast ones cause none', async world => {
  const { client, network } = world.connect({ timeoutMs: 1_000 });
  let checks = 0;
  wrapServers(network, server => ({
    unary(method, request) {
      if (isHealthCheck(request)) checks += 1;
      return server.unary(method, request);
    },
  }));
  await client.get('a');
  await world.pause(2_000);
  assert.equal(checks, 0);
  await Promise.all(Array.from({ length: 100 }, () => assert.rejects(client.get(SLOW_KEY), TIMED_OUT)));
  assert.equal(checks, 1);
});

scenario(
  'a read on a connection that a NAT has dropped succeeds on a new one, with or without a timeout',
  async world => {
    for (const options of [{}, { timeoutMs: 25_000 }]) {
      const { client, network } = world.connect({ endpoints: '10.0.0.1' });
      await client.get('a');
      for (const connection of network.links[0]!.connections) connection.dropResponses();
      await world.pause(11_000);
      await assert.doesNotReject(client.get('a', options));
    }
  },
);

scenario('calls with a timeout outlast an outage that is longer than connectTimeoutMs', async world => {
  const { client, network } = world.connect({ timeoutMs: 25_000 });
  await client.get('a');
  const reconnect = disconnect(network);
  await world.pause(100);
  const unlimited = assert.rejects(client.get('a', { timeoutMs: Number.POSITIVE_INFINITY }), {
    code: GrpcCode.Unavailable,
  });
  await Promise.all([client.get('a'), client.put('a', ''), unlimited, world.pause(18_000).then(reconnect)]);
});

scenario(
  'a client that has never been connected fails after connectTimeoutMs, despite a longer timeout',
  async world => {
    const { client, network } = world.connect({ endpoints: 'http://ann:secret@10.0.0.1', timeoutMs: 25_000 });
    disconnect(network);
    const expected = { code: GrpcCode.Unavailable, outcome: 'not-sent', message: /to http:\/\/10\.0\.0\.1: / };
    assert.equal(await timeRejection(world, client.put('a', ''), expected), 5_000);
  },
);

scenario('a timeout after retries has the last failure as its cause', async world => {
  const { client, network } = world.connect();
  wrapServers(network, () => ({ unary: () => Promise.reject(errorFromCode(EtcdErrorCode.NoLeader)) }));
  const error = await client.get('a', { timeoutMs: 8_000 }).catch(thrown => thrown);
  assert.deepEqual([error.code, error.method, error.cause.code], [TIMED_OUT.code, 'Range', GrpcCode.Unavailable]);
});

scenario("mirror(), sync() and leader() fail after the client's timeout during an outage", async world => {
  const { client, network } = world.connect({ timeoutMs: 1_500 });
  const mirror = await client.mirror('a');
  disconnect(network);
  for (const call of [() => client.mirror('a'), () => mirror.sync(), () => client.election('job').leader()])
    assert.equal(await timeRejection(world, call(), { ...TIMED_OUT, method: 'Range' }), 1_500);
  assert.equal(await timeRejection(world, mirror.sync({ timeoutMs: 30_000 }), TIMED_OUT), 30_000);
});

scenario("mirror() may take longer than the client's timeout if each of its requests does not", async world => {
  const { client, network } = world.connect({ timeoutMs: 1_500 });
  for (const link of network.links) link.delayMs = 300;
  const startMs = world.nowMs;
  await client.mirror('a');
  assert.ok(world.nowMs - startMs > 1_500);
});

scenario('a step whose earlier attempt may have been applied reports an unknown outcome', async world => {
  const { client, network } = world.connect();
  const leadership = await client.election('job').campaign('first', { ttlSeconds: 10 });
  for (const connection of network.links[0]!.connections) connection.dropResponses();
  const proclaimed = leadership.proclaim('second');
  await world.pause(100);
  disconnect(network);
  await assert.rejects(proclaimed, { code: GrpcCode.Unavailable, method: 'Txn', outcome: 'unknown' });
});

scenario('a traced call counts its attempts, and a stream that close() ends has no error', async (world, t) => {
  const { client, network } = world.connect();
  await client.get('a');
  const ended: TracedCall[] = [];
  const onEnd = (call: unknown) => ended.push(call as TracedCall);
  subscribe('tracing:kvorum:client:call:asyncEnd', onEnd);
  t.after(() => void unsubscribe('tracing:kvorum:client:call:asyncEnd', onEnd));
  const errors = [errorFromCode(EtcdErrorCode.LeaderChanged)];
  wrapServers(network, server => ({
    unary: (method, request) => (errors.length > 0 ? Promise.reject(errors.shift()) : server.unary(method, request)),
  }));
  await client.get('a');
  await client.watch('a').created;
  client.close();
  await world.pause(1);
  assert.deepEqual(
    ended.map(({ method, endpoint, attempts, error }) => [method, endpoint, attempts, error]),
    [
      ['Range', '10.0.0.2:2379', 2, undefined],
      ['Watch', '10.0.0.2:2379', 1, undefined],
    ],
  );
});

scenario('lock() without limits reports the reason of an outage, and not the timeout of an attempt', async world => {
  const { client, network } = world.connect();
  await client.get('a');
  disconnect(network);
  await world.pause(100);
  await assert.rejects(client.lock('job'), { code: GrpcCode.Unavailable, method: 'LeaseGrant', outcome: 'not-sent' });
});

scenario(
  'a write that times out reports whether it was sent, and leaves the reason of a signal unchanged',
  async world => {
    const { client, network } = world.connect({ endpoints: '10.0.0.1' });
    const put = { ...TIMED_OUT, message: 'context deadline exceeded', method: 'Put', endpoint: '10.0.0.1:2379' };
    await assert.rejects(client.put(SLOW_KEY, '', { timeoutMs: 500 }), { ...put, outcome: 'unknown' });
    disconnect(network);
    await world.pause(100);
    await assert.rejects(client.put('a', '', { timeoutMs: 500 }), { ...put, outcome: 'not-sent' });
    const reason = new EtcdError(GrpcCode.Aborted, 'shared');
    await assert.rejects(client.put('a', '', { signal: AbortSignal.abort(reason) }), error => error === reason);
    assert.deepEqual([reason.method, reason.outcome], [undefined, undefined]);
  },
);
