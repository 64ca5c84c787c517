/** The errors of calls that are made before and after their cluster is closed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClosedError, startCluster } from 'kvorum';

test('in-flight and later calls reject with ClosedError when the cluster is closed', async () => {
  const cluster = await startCluster({ members: 1, logLevel: 'silent' });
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
