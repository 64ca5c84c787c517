/** The renewals of a lease end even if its revocation fails. */
import assert from 'node:assert/strict';
import { GrpcCode } from '../../../src/client/client.js';
import { Method } from '../../../src/wire/methods.js';
import { decode } from '../../../src/wire/schema.js';
import { scenario, wrapServers } from './scripted.js';
import type { World } from './world.js';

/** Connects to servers that never respond to a revocation, and records the leases that the client releases. */
function connect(world: World) {
  const { client, network } = world.connect();
  const released: bigint[] = [];
  wrapServers(network, server => ({
    unary: (method, request) => (method === Method.LeaseRevoke ? new Promise(() => {}) : server.unary(method, request)),
    stream(method, listener, options) {
      const stream = server.stream(method, listener, options);
      const send = stream.send.bind(stream);
      stream.send = request => {
        const id = decode('kvorumpb.LeaseKeepAliveRequest', request).released;
        if (id !== 0n) released.push(id);
        send(request);
      };
      return stream;
    },
  }));
  return { client, released };
}

scenario('a lease expires while its revocation gets no response', async world => {
  const lease = await connect(world).client.lease({ ttlSeconds: 5 });
  await world.direct.put('key', '', { lease: lease.id });
  await assert.rejects(lease.revoke({ timeoutMs: 10_000 }), { code: GrpcCode.DeadlineExceeded });
  assert.equal(await world.direct.get('key'), undefined);
});

scenario('a failed revocation takes the lease off the stream that has renewed it', async world => {
  const { client, released } = connect(world);
  const lease = await client.lease({ ttlSeconds: 30 });
  await client.lease({ ttlSeconds: 30 });
  await world.pause(11_000);
  await assert.rejects(lease.revoke({ signal: AbortSignal.abort() }), { name: 'AbortError' });
  await world.pause(1_000);
  assert.deepEqual(released, [lease.id]);
});

scenario('a lease expires after release(), and after a revoke() that fails', async world => {
  const { client } = world.connect();
  (await client.lease({ ttlSeconds: 5 })).release();
  await assert.rejects((await client.lease({ ttlSeconds: 5 })).revoke({ timeoutMs: 0 }));
  await world.pause(8_000);
  assert.deepEqual(await client.leases(), []);
});
