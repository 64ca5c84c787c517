/** Leases and elections while a real thread is blocked. test/simulator/system-stalls.test.ts has the long turns. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { type Cluster, connect, type EtcdClient } from 'kvorum';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { LeaseClient } from './lease-client.js';
import type { RenewerData } from './renewer.worker.js';

/** The minimum TTL with this election timeout. */
const TTL_SECONDS = 2;
const OPTIONS = { electionTimeoutMs: 1_000 };
/** The TTL, the time after which the host counts as blocked, and a margin for a busy machine. */
const BLOCK_MS = 5_000;

function blockThread(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Starts a thread with a renewal for lease 7. Returns functions that have it sent, and that read its TTL. */
async function startRenewer(t: TestContext, cluster: Cluster) {
  const workerData: RenewerData = {
    endpoint: followerOf(cluster).endpoint,
    ttlSeconds: TTL_SECONDS,
    sent: new Int32Array(new SharedArrayBuffer(4)),
  };
  const worker = new Worker(new URL('renewer.worker.js', import.meta.url), { workerData });
  t.after(() => worker.terminate());
  const readTtl = async (): Promise<number> => (await withDeadline(once(worker, 'message'), 'a response'))[0];
  assert.equal(await readTtl(), TTL_SECONDS);
  const renew = (): void => {
    worker.postMessage('renew');
    assert.notEqual(Atomics.wait(workerData.sent, 0, 0, HANG_TIMEOUT_MS), 'timed-out');
  };
  return { renew, readTtl };
}

test('a program that blocks the host loses its leases, while the waiting renewal of another thread counts', async t => {
  const cluster = await startTestCluster(t, OPTIONS);
  const remote = connect({ endpoints: followerOf(cluster).endpoint });
  t.after(() => remote.close());
  const raw = await LeaseClient.connectFor(t, leaderOf(cluster));
  const rawRenewals = raw.keepAlives();
  const renewer = await startRenewer(t, cluster);
  const hold = async (client: EtcdClient, at: number) => {
    const lock = await client.lock(`job${at}`, { ttlSeconds: TTL_SECONDS });
    const compare = [{ key: lock.key, createRevision: lock.revision }];
    return async () => {
      const [write, read] = [client.txn({ compare, success: [{ put: 'result', value: '' }] }), client.get(lock.key)];
      return [(await write).succeeded, await read];
    };
  };
  const [fencedWrites] = await Promise.all([
    Promise.all([cluster.client(), remote].map(hold)),
    raw.grant(8n, TTL_SECONDS),
  ]);
  // Its first renewal is the last thing that happens before the block.
  const { id } = await cluster.client().lease({ ttlSeconds: TTL_SECONDS });
  renewer.renew();
  blockThread(BLOCK_MS);
  const results = await Promise.all([
    Promise.all(fencedWrites.map(write => write())),
    rawRenewals.renew(8n),
    raw.timeToLive(id),
    renewer.readTtl(),
  ]);
  const [fenced, lateTtl, { grantedSeconds }, waitingTtl] = results;
  assert.deepEqual(fenced, [
    [false, undefined],
    [false, undefined],
  ]);
  assert.deepEqual({ lateTtl, grantedSeconds, waitingTtl }, { lateTtl: 0, grantedSeconds: 0, waitingTtl: TTL_SECONDS });
  await eventually(
    () => raw.list(),
    ids => ids.length === 0,
  );
});

test('an abandoned lease expires while the host is blocked nearly all the time', async t => {
  const cluster = await startTestCluster(t, { ...OPTIONS, members: 1 });
  const client = cluster.client();
  await client.leaseGrant({ ttlSeconds: TTL_SECONDS });
  let blocks = 0;
  const isGone = async (): Promise<boolean> => {
    blockThread(700);
    blocks += 1;
    return (await client.leases()).length === 0;
  };
  await eventually(isGone);
  // Three blocks exceed the TTL. The query, its response and the revocation can each wait for one more.
  assert.ok(blocks <= 8, `${blocks} blocks`);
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
