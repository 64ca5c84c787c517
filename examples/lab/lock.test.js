// lock.test.js: node --test lock.test.js
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { useCluster } from 'kvorum/testing';

const etcd = useCluster();

test('the leader dies while I hold the lock', async () => {
  const { client, cluster } = etcd;
  const lock = await client.lock('jobs', { ttlSeconds: 60 });
  await cluster.leader()?.kill();
  await assert.rejects(client.lock('jobs', { timeoutMs: 3_000 })); // the lock is still held
  assert.equal(lock.lost.aborted, false);
  await lock.unlock();
});
