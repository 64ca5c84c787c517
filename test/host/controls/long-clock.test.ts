/** `advance()` with clients in other languages, and with followers that are slow. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Etcd3 } from 'etcd3';
import type { EtcdClient } from 'kvorum';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { readOutput, startCommand } from '../../support/command.js';
import { requirePeer, requirePython } from '../../support/peers.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../../support/timeouts.js';
import { withDeadline } from '../../support/wait.js';

const UNDECIDED = { code: 'KVORUM_LEASE_UNDECIDED' };

async function putWithLease(client: EtcdClient, key: string, ttlSeconds: number): Promise<bigint> {
  const { id } = await client.leaseGrant({ ttlSeconds });
  await client.put(key, 'v', { lease: { id } });
  return id;
}

test('advance() keeps the lease of etcdctl, and needs keep for a silent Python stream, until the clients exit', async t => {
  const etcdctl = requirePeer(t, 'etcdctl');
  const python = requirePython(t);
  if (etcdctl === undefined || python === undefined) return;
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const address = new URL(followerOf(cluster).endpoint);
  const [first, second] = [await putWithLease(client, 'of Go', 300), await putWithLease(client, 'of Python', 400)];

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
  const go = startCommand(t, etcdctl, keepAlive);
  const py = startCommand(t, python, ['-c', script]);
  await go.waitForLine('keepalived', 'stdout');
  assert.equal(await py.waitForLine(/./, 'stdout'), '400');
  await assert.rejects(cluster.advance({ seconds: 3_600 }), { ...UNDECIDED, message: /lease \w+ "of Python" alive/ });
  assert.deepEqual((await cluster.advance({ seconds: 3_600, keep: [second] })).expired, []);
  for (const command of [go, py]) await command.stop();
  const { expired } = await cluster.advance({ seconds: 600 });
  assert.deepEqual(new Set(expired), new Set([first, second]));
  assert.equal((await client.getAll({ prefix: '' })).kvs.length, 0);
});

test("advance() needs keep for a long lease of npm's etcd3, keeps a short one, and expires a released one", async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = new Etcd3({ hosts: [...cluster.endpoints] });
  const [short, long] = [client.lease(6), client.lease(3_600)];
  t.after(() => {
    for (const lease of [short, long]) lease.release();
    client.close();
  });
  await withDeadline(Promise.all([short, long].map(lease => once(lease, 'keepaliveSucceeded'))), 'the renewals');
  const [shortId, longId] = [BigInt(await short.grant()), BigInt(await long.grant())];
  await assert.rejects(cluster.advance({ seconds: 7_200 }), UNDECIDED);
  assert.deepEqual((await cluster.advance({ seconds: 7_200, keep: [longId] })).expired, []);
  long.release();
  assert.deepEqual(await cluster.advance({ seconds: 7_200 }), { expired: [longId], keptAlive: [shortId] });
});

test("advance() does not take the end of keepaliveOnce() of npm's etcd3 for a release", async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = new Etcd3({ hosts: [...cluster.endpoints] });
  t.after(() => client.close());
  const manual = client.lease(3_600, { autoKeepAlive: false });
  for (let renewal = 0; renewal < 2; renewal++) await manual.keepaliveOnce();
  await assert.rejects(cluster.advance({ seconds: 7_200 }), UNDECIDED);
});

test("advance() does not expire the lease of Python's etcd3 until the program exits", async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const cluster = await startTestCluster(t, { members: 1 });
  const { hostname, port } = new URL(cluster.endpoints[0]!);
  const script = `
import sys, time, etcd3
lease = etcd3.client(host='${hostname}', port=${port}).lease(3600)
lease.refresh()
print(lease.id, flush=True)
sys.stdin.readline()
while True:
    lease.refresh()
    time.sleep(1)
`;
  const program = startCommand(t, python, ['-c', script]);
  const id = BigInt(await program.waitForLine(/./, 'stdout'));
  await assert.rejects(cluster.advance({ seconds: 7_200 }), UNDECIDED);
  program.child.stdin.write('renew\n');
  assert.deepEqual(await cluster.advance({ seconds: 7_200 }), { expired: [], keptAlive: [id] });
  await program.stop();
  assert.deepEqual((await cluster.advance({ seconds: 7_200 })).expired, [id]);
});

test('advance() does not take the exit of etcdctl lease keep-alive --once for the end of the renewals', async t => {
  const etcdctl = requirePeer(t, 'etcdctl');
  if (etcdctl === undefined) return;
  const cluster = await startTestCluster(t, { members: 1 });
  const id = await putWithLease(cluster.client(), 'of a shell loop', 3_600);
  const args = ['--endpoints', cluster.endpoints[0]!, ...ETCDCTL_TIMEOUT_FLAGS, 'lease', 'keep-alive', '--once'];
  for (let renewal = 0; renewal < 2; renewal++) await readOutput(etcdctl, [...args, id.toString(16)]);
  await assert.rejects(cluster.advance({ seconds: 7_200 }), UNDECIDED);
});

test('advance does not wait for a follower with a slow link or a slow disk', async t => {
  const cluster = await startTestCluster(t, { members: 5 });
  const [slowLink, slowDisk] = cluster.members.filter(member => member !== cluster.leader());
  assert.ok(slowLink !== undefined && slowDisk !== undefined);
  cluster.setLinkFaults(leaderOf(cluster), slowLink, { minDelayMs: 3_600_000 });
  slowDisk.disk({ delayMs: 60_000 });
  const { id } = await cluster.client().leaseGrant({ ttlSeconds: 3_600 });
  assert.deepEqual((await cluster.advance({ seconds: 3_700 })).expired, [id]);
});
