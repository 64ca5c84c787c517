/** Clients under fake timers, and when they or their cluster are closed while calls are in flight. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { ClosedError, connect, GrpcCode } from 'kvorum';
import { startTestCluster } from '../support/cluster.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { withDeadline } from '../support/wait.js';
import { nextEvent } from './servers.js';

test('a remote client works under mock timers, and keeps its lock when the mocked Date jumps', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] });
  using client = connect({ endpoints: cluster.endpoints, connectTimeoutMs: HANG_TIMEOUT_MS });
  const lock = await client.lock('job', { ttlSeconds: 60 });
  t.mock.timers.tick(3_600_000);
  await assert.rejects(client.lock('job', { timeoutMs: 50 }), { code: GrpcCode.DeadlineExceeded });

  using watch = client.watch('a');
  await watch.created;
  await cluster.members[0]!.kill();
  await cluster.members[0]!.start();
  await cluster.client().put('a', '1');
  assert.equal((await nextEvent(watch))?.kv.value, '1');
  assert.equal(lock.lost.aborted, false);

  const lost = once(lock.lost, 'abort');
  await client.delete(lock.key);
  await withDeadline(lost, 'the loss of the lock');
});

test('closing a client as soon as a response arrives ends its other calls', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  for (let i = 0; i < 20; i++) {
    const client = connect({ endpoints: cluster.endpoints, connectTimeoutMs: HANG_TIMEOUT_MS });
    const calls = Array.from({ length: 4 }, () => client.get('x'.repeat(100_000), { serializable: true }));
    const watch = client.watch('a');
    await Promise.race(calls);
    client.close();
    await Promise.allSettled(calls);
    await assert.rejects(watch.batches().next(), ClosedError);
  }
});

test('in-flight and later calls reject with ClosedError when the cluster is closed', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  await client.lock('taken');
  const lease = await client.lease({ ttlSeconds: 60 });
  const inFlight = [client.lock('taken'), client.watch('a').batches().next()];
  const rejections = Promise.all(inFlight.map(call => assert.rejects(call, ClosedError)));
  await cluster.close();
  await rejections;
  const later = [
    client.put('a', 'b'),
    client.get('a'),
    client.txn({}),
    client.user.add('ann', 'secret'),
    client.status(),
    client.lease({ ttlSeconds: 5 }),
    client.lock('a'),
    client.lock('a', { lease }),
    client.snapshot().next(),
  ];
  for (const call of later) await assert.rejects(call, ClosedError);
});
