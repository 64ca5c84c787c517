/** Unmodified clients behind a proxy. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Etcd3 } from 'etcd3';
import { startTestCluster } from '../support/cluster.js';
import { readOutput } from '../support/command.js';
import { requirePeer } from '../support/peers.js';
import { eventually, withDeadline } from '../support/wait.js';

test('etcd3 loses its lease when it is cut off, and its watch continues after a reset', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const proxy = await cluster.proxy('worker');
  const client = new Etcd3({ hosts: proxy.endpoints });
  t.after(() => client.close());
  const values: string[] = [];
  const watcher = await client.watch().key('watched').create();
  // Unless it is canceled, the watcher reconnects forever and keeps the process alive.
  await using _cancellation = { [Symbol.asyncDispose]: () => watcher.cancel() };
  watcher.on('put', ({ value }) => values.push(String(value)));
  await cluster.client().put('watched', 'before');
  await eventually(
    () => values,
    ({ length }) => length >= 1,
  );
  const lease = client.lease(100_000);
  await withDeadline(once(lease, 'keepaliveSucceeded'), 'a renewal');
  const id = BigInt(await lease.grant());

  proxy.cut();
  await cluster.client().put('watched', 'during the cut');
  assert.deepEqual((await cluster.advance({ seconds: 100_001 })).expired, [id]);
  const lost = once(lease, 'lost');
  proxy.heal();
  await withDeadline(lost, 'the loss of the lease');

  proxy.delay(60_000);
  await cluster.client().put('watched', 'discarded by the reset');
  proxy.reset();
  proxy.heal();
  await eventually(
    () => values,
    ({ length }) => length >= 3,
  );
  assert.deepEqual(values, ['before', 'during the cut', 'discarded by the reset']);
});

test("etcdctl --cluster discovers the proxy's endpoints over TLS, and times out while it is cut", async t => {
  const etcdctl = requirePeer(t, 'etcdctl');
  if (etcdctl === undefined) return;
  const cluster = await startTestCluster(t, { tls: true });
  const proxy = await cluster.proxy('worker');
  const flags = [`--endpoints=${proxy.endpoints[0]}`, `--cacert=${cluster.tls?.files.ca}`, '--dial-timeout=60s'];
  const run = (...args: string[]) => readOutput(etcdctl, [...flags, ...args]);
  const stdout = await run('endpoint', 'status', '--cluster', '--write-out=json', '--command-timeout=60s');
  const discovered = (JSON.parse(stdout) as { Endpoint: string }[]).map(({ Endpoint }) => Endpoint);
  assert.deepEqual(discovered.sort(), proxy.endpoints.sort());
  proxy.cut();
  await assert.rejects(run('put', 'a', '1', '--command-timeout=200ms'), /context deadline exceeded/);
});
