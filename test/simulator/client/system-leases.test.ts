/** The renewals of a lease end even if its revocation fails. */
import assert from 'node:assert/strict';
import { GrpcCode } from '../../../src/client/client.js';
import { Method } from '../../../src/wire/methods.js';
import { scenario, wrapServers } from './scripted.js';
import type { World } from './world.js';

/** Connects to servers that never respond to a revocation, and records the method of each call and stream. */
function connect(world: World) {
  const { client, network } = world.connect();
  const methods: Method[] = [];
  wrapServers(network, server => ({
    unary(method, request) {
      methods.push(method);
      return method === Method.LeaseRevoke ? new Promise(() => {}) : server.unary(method, request);
    },
    stream(method, listener, options) {
      methods.push(method);
      return server.stream(method, listener, options);
    },
  }));
  return { client, methods };
}

scenario('a lease expires while its revocation gets no response', async world => {
  const lease = await connect(world).client.lease({ ttlSeconds: 5 });
  await world.direct.put('key', '', { lease: lease.id });
  await assert.rejects(lease.revoke({ timeoutMs: 10_000 }), { code: GrpcCode.DeadlineExceeded });
  assert.equal(await world.direct.get('key'), undefined);
});

scenario('a failed revocation replaces the stream that has renewed the lease', async world => {
  const { client, methods } = connect(world);
  const lease = await client.lease({ ttlSeconds: 30 });
  await client.lease({ ttlSeconds: 30 });
  await world.pause(11_000);
  methods.length = 0;
  await assert.rejects(lease.revoke({ signal: AbortSignal.abort() }), { name: 'AbortError' });
  await world.pause(1_000);
  assert.deepEqual(methods, [Method.LeaseKeepAlive]);
});

scenario('a lease expires after release(), and after a revoke() that fails', async world => {
  const { client } = world.connect();
  (await client.lease({ ttlSeconds: 5 })).release();
  await assert.rejects((await client.lease({ ttlSeconds: 5 })).revoke({ timeoutMs: 0 }));
  await world.pause(8_000);
  assert.deepEqual(await client.leases(), []);
});
