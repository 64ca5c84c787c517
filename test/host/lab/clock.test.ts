/**
 * `advance()` on real clusters: abandoned leases expire in order and with their events. Leases that a client keeps
 * alive survive, in any language and through any member. The leader does not change.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { connect, type EtcdClient, type Watch } from 'kvorum';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { requirePeer, requirePython } from '../../support/peers.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../../support/timeouts.js';

/** Prevents unplanned elections even on a busy machine, because a new leader resets all TTLs. */
const STABLE_LEADER = { heartbeatIntervalMs: 100, electionTimeoutMs: 5_000 } as const;

/** Returns the keys and revisions of the next deletions that a watch reports. */
async function deletions(watch: Watch, count: number): Promise<[key: string, revision: number][]> {
  const found: [string, number][] = [];
  for await (const { type, kv } of watch) {
    if (type === 'delete') found.push([kv.key, kv.modRevision]);
    if (found.length === count) break;
  }
  return found;
}

async function putWithLease(client: EtcdClient, key: string, ttlSeconds: number): Promise<bigint> {
  const { id } = await client.leaseGrant({ ttlSeconds });
  await client.put(key, 'v', { lease: { id } });
  return id;
}

test('advance() expires abandoned leases in order, and renews those that are kept alive', async t => {
  const cluster = await startTestCluster(t, STABLE_LEADER);
  const client = cluster.client();
  const watch = client.watch({ prefix: '' });
  await watch.created;
  const term = (await client.status()).raftTerm;
  const held = await client.lease({ ttlSeconds: 10 });
  const follower = connect({ endpoints: [followerOf(cluster).endpoint] });
  t.after(() => follower.close());
  const heldElsewhere = await follower.lease({ ttlSeconds: 60 });
  await client.put('held', 'v', { lease: held });
  // This follows the first renewal on the same connection, so the member then knows that the lease is kept alive.
  await follower.put('held elsewhere', 'v', { lease: heldElsewhere });
  const later = await putWithLease(client, 'c', 660);
  const ids = [await putWithLease(client, 'b', 600), await putWithLease(client, 'a', 60)];
  assert.deepEqual((await cluster.advance({ seconds: 600 })).expired, ids.reverse());
  assert.deepEqual(
    (await deletions(watch, 2)).map(([key]) => key),
    ['a', 'b'],
  );
  assert.deepEqual(
    (await client.getAll({ prefix: '' })).kvs.map(({ key }) => key),
    ['c', 'held', 'held elsewhere'],
  );
  assert.ok(((await client.leaseTimeToLive(held))?.ttlSeconds ?? 0) >= 8, 'it was renewed on the way');
  assert.equal((await client.status()).raftTerm, term);
  // They expire too once no client keeps them alive.
  held.release();
  follower.close();
  assert.deepEqual(
    new Set((await cluster.advance({ seconds: 60 })).expired),
    new Set([held.id, later, heldElsewhere.id]),
  );
  assert.deepEqual(await client.leases(), []);
});

test('a new leader gives a lease its whole TTL again; a lease that is kept alive does not expire', async t => {
  const cluster = await startTestCluster(t, STABLE_LEADER);
  const client = cluster.client();
  const abandoned = await putWithLease(client, 'forgotten', 600);
  const held = await client.lease({ ttlSeconds: 60 });
  await client.put('held', 'v', { lease: held });
  assert.deepEqual((await cluster.advance({ seconds: 590 })).expired, []);
  const previous = leaderOf(cluster);
  await previous.stop();
  assert.deepEqual((await cluster.advance({ seconds: 590 })).expired, []);
  assert.deepEqual((await cluster.advance({ seconds: 20 })).expired, [abandoned]);
  assert.deepEqual(await client.leases(), [held.id]);
  assert.equal(held.lost.aborted, false);
});

test('advance() also applies to tokens and auto-compaction', async t => {
  const cluster = await startTestCluster(t, {
    ...STABLE_LEADER,
    bcryptCost: 4,
    authTokenTtlSeconds: 300,
    autoCompactionRetention: '1',
  });
  const client = cluster.client();
  await client.user.add('root', 'pass');
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const { revision } = await client.put('k', '1');
  await client.put('k', '2');
  const token = await client.auth.authenticate('root', 'pass');
  const read = async () => {
    const response = await fetch(`${followerOf(cluster).endpoint}/v3/kv/range`, {
      method: 'POST',
      headers: { authorization: token },
      body: JSON.stringify({ key: 'aw==' }),
    });
    return response.status;
  };
  assert.equal(await read(), 200);
  await cluster.advance({ seconds: 200 });
  assert.equal(await read(), 200);
  await cluster.advance({ seconds: 301 });
  assert.equal(await read(), 401);
  assert.equal((await client.get('k', { revision }))?.value, '1');
  await cluster.advance({ seconds: 2 * 3_600 });
  await assert.rejects(client.get('k', { revision }), { message: /compacted/ });
});

/** Starts a program that is killed when the test ends. Resolves with its first lines. */
async function run(t: TestContext, program: string, args: readonly string[], lines: number) {
  const child: ChildProcess = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => child.kill());
  const output: string[] = [];
  if (child.stdout === null) throw new Error('the child has no stdout');
  for await (const line of createInterface(child.stdout)) {
    output.push(line);
    if (output.length === lines) break;
  }
  return { child, output };
}

test('advance() keeps the leases of etcdctl and Python clients alive until the clients exit', async t => {
  const etcdctl = requirePeer(t, 'etcdctl');
  const python = requirePython(t);
  if (etcdctl === undefined || python === undefined) return;
  const cluster = await startTestCluster(t, STABLE_LEADER);
  const client = cluster.client();
  const address = new URL(followerOf(cluster).endpoint);
  const [first, second] = [await putWithLease(client, 'of Go', 30), await putWithLease(client, 'of Python', 40)];
  process.env.ETCDCTL_API = '3';
  const keepAlive = ['--endpoints', address.host, ...ETCDCTL_TIMEOUT_FLAGS, 'lease', 'keep-alive', first.toString(16)];
  const script = `
import sys, threading, etcd3
from etcd3.etcdrpc import LeaseKeepAliveRequest
stop = threading.Event()
def requests():
    yield LeaseKeepAliveRequest(ID=${second})
    stop.wait()
client = etcd3.client(host='${address.hostname}', port=${address.port})
for response in client.leasestub.LeaseKeepAlive(requests()):
    print(response.TTL, flush=True)
`;
  const [go, py] = await Promise.all([run(t, etcdctl, keepAlive, 1), run(t, python, ['-c', script], 1)]);
  assert.deepEqual(py.output, ['40']);
  assert.deepEqual((await cluster.advance({ seconds: 3_600 })).expired, []);
  for (const { child } of [go, py]) {
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
  const { expired } = await cluster.advance({ seconds: 60 });
  assert.deepEqual(new Set(expired), new Set([first, second]));
  assert.equal((await client.getAll({ prefix: '' })).kvs.length, 0);
});

test('advance() rejects invalid durations and unknown options', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  for (const seconds of [0, -1, Number.NaN, Number.POSITIVE_INFINITY, '5' as never]) {
    await assert.rejects(cluster.advance({ seconds }), { code: 'KVORUM_INVALID_OPTION' });
  }
  await assert.rejects(cluster.advance({ seconds: 1, minutes: 1 } as never), {
    code: 'KVORUM_INVALID_OPTION',
  });
  assert.deepEqual(await cluster.advance({ seconds: 0.5 }), { expired: [], keptAlive: [] });
});
