/** The remote client under fake timers, and when it is closed from inside a callback of node:http2. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { ClosedError, connect, GrpcCode, startCluster } from 'kvorum';

test('a remote client works under mock timers, and keeps its lock when the mocked Date jumps', async t => {
  await using cluster = await startCluster({ members: 1, logLevel: 'silent' });
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] });
  using client = connect({ endpoints: cluster.endpoints });
  const lock = await client.lock('job', { ttlSeconds: 60 });
  t.mock.timers.tick(3_600_000);
  await assert.rejects(client.lock('job', { timeoutMs: 50 }), { code: GrpcCode.DeadlineExceeded });

  using watch = client.watch('a');
  await watch.created;
  await cluster.members[0]!.kill();
  await cluster.members[0]!.start();
  await cluster.client().put('a', '1');
  assert.equal((await watch[Symbol.asyncIterator]().next()).value?.kv.value, '1');
  assert.equal(lock.lost.aborted, false);

  const lost = once(lock.lost, 'abort');
  await client.delete(lock.key);
  await lost;
});

test('closing a client as soon as a response arrives ends its other calls', async () => {
  await using cluster = await startCluster({ members: 1, logLevel: 'silent' });
  for (let i = 0; i < 50; i++) {
    const client = connect({ endpoints: cluster.endpoints });
    const calls = Array.from({ length: 4 }, () => client.get('x'.repeat(100_000), { serializable: true }));
    const watch = client.watch('a');
    await Promise.race(calls);
    client.close();
    await Promise.allSettled(calls);
    await assert.rejects(watch.batches().next(), ClosedError);
  }
});
