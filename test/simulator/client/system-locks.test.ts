/** Locks and elections of the remote client under exact faults. */
import assert from 'node:assert/strict';
import { GrpcCode } from '../../../src/client/client.js';
import { errorFromCode } from '../../../src/client/errors.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { filterRequests } from './filter-requests.js';
import { scenario, wrapServers } from './scripted.js';

scenario('the timeouts of a step grow until a slow server responds', async world => {
  const { client, network } = world.connect();
  wrapServers(network, server => ({
    unary: (method, request) => world.pause(7_000).then(() => server.unary(method, request)),
  }));
  assert.equal(await client.election('e').leader({ timeoutMs: 20_000 }), undefined);
});

scenario('a lease whose grant arrives after its TTL is lost, and lock() takes another one', async world => {
  const { client, network } = world.connect();
  const delaysMs = [4_500, 4_500];
  wrapServers(network, server => ({
    unary: (method, request) => server.unary(method, request).finally(() => world.pause(delaysMs.pop() ?? 0)),
  }));
  assert.equal((await client.lease({ ttlSeconds: 3 })).lost.aborted, true);
  assert.equal((await client.lock('job', { ttlSeconds: 3 })).lost.aborted, false);
});

scenario('a free lock takes one request for each of its lease, its key and its release', async world => {
  const { client, network } = world.connect();
  const lease = await client.lease({ ttlSeconds: 10 });
  const methods: Method[] = [];
  wrapServers(network, server => ({
    unary: (method, request) => server.unary(method, request).finally(() => methods.push(method)),
  }));
  for (const options of [{}, { lease }]) await (await client.lock('job', options)).unlock();
  await world.pause(100);
  assert.deepEqual(methods, [Method.LeaseGrant, Method.KvTxn, Method.LeaseRevoke, Method.KvTxn, Method.KvTxn]);
});

scenario('a proclamation whose response is lost is applied once', async world => {
  const { client, network } = world.connect();
  const leadership = await client.election('e').campaign('first');
  for (const connection of network.links[0]!.connections) connection.dropResponses();
  await leadership.proclaim('second');
  assert.equal((await client.get(leadership.key))?.version, 2);
});

scenario('a waiter whose watch is denied fails and leaves no key', async world => {
  const { client, network } = world.connect();
  await world.direct.lock('job');
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  wrapServers(network, server => ({
    stream: (method, listener) =>
      filterRequests(
        server.stream(method, listener),
        () => void listener.end(errorFromCode(EtcdErrorCode.PermissionDenied)),
      ),
  }));
  await assert.rejects(client.lock('job', { lease: id, timeoutMs: 100 }), { code: GrpcCode.PermissionDenied });
  assert.equal((await client.getAll({ prefix: 'job/' })).count, 1);
});
