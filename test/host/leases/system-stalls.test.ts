/** Leases and elections while a real thread is blocked. test/simulator/system-stalls.test.ts has the long turns. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { leaderOf, startTestCluster } from '../../support/cluster.js';
import { eventually } from '../../support/wait.js';
import { LeaseClient } from './lease-client.js';

test('a lease does not expire while the main thread is blocked, and expires afterward', async t => {
  const cluster = await startTestCluster(t, { members: 1, electionTimeoutMs: 1_000 });
  const client = await LeaseClient.connectFor(t, leaderOf(cluster));
  const { id } = await client.grant(0n, 2);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_700);
  assert.equal(await client.keepAlives().renew(id), 2);
  await eventually(
    () => client.list(),
    ids => ids.length === 0,
  );
});

test('a leader whose fsync is delayed does not count as busy, and is replaced', async t => {
  // A busy leader would keep its role for 30 election timeouts, which is beyond the deadline.
  const cluster = await startTestCluster(t, { electionTimeoutMs: 2_100 });
  const leader = leaderOf(cluster);
  leader.disk({ delayMs: 60_000 });
  void cluster
    .client({ member: leader })
    .put('key', 'value')
    .catch(() => {});
  await eventually(
    () => cluster.leader(),
    current => current !== undefined && current !== leader,
  );
});
