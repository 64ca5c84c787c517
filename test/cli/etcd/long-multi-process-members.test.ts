/** Membership changes of a cluster with one kvorum-etcd process for each member. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { ask } from '../../support/calls.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { MemberProcesses } from '../../support/member-processes.js';
import { READY_MESSAGE } from '../../support/server.js';
import { eventuallyResolves } from '../../support/wait.js';

const ALL = [0, 1, 2];
/** Spares a membership change the five seconds for which the members must have been connected. */
const LENIENT = '--strict-reconfig-check=false';

/** Repeats a membership change until `isDone`. A change that has failed in an election may have been applied. */
async function changeUntil(change: () => Promise<unknown>, isDone: () => Promise<boolean>): Promise<void> {
  await eventuallyResolves(async () => {
    if (!(await isDone())) await change();
    assert.ok(await isDone(), 'the change is not listed');
  });
}

test('a single member starts while its peer port is in use, and takes it when a member is added', async t => {
  const cluster = await MemberProcesses.create(t);
  const other = createServer().listen(Number(new URL(cluster.peerUrls[0] as string).port), '127.0.0.1');
  t.after(() => other.close());
  await once(other, 'listening');
  await cluster.startAll([0], () => cluster.memberFlags(0, [0]));
  await cluster.once(0, client => client.memberAdd([cluster.peerUrls[1] as string], { learner: true }));
  await cluster.processes[0]?.waitForLine('cannot listen for the added member');
  other.close();
  await cluster.processes[0]?.waitForLine('"listening for peers on');
  await cluster.join(1, [0, 1]).waitForLine(READY_MESSAGE);
  assert.deepEqual(await cluster.list(0), ['n0', 'n1 learner']);

  // A learner that has joined can become a cluster of its own, also in the library.
  await cluster.end([0, 1], 'SIGKILL');
  await cluster.join(1, [0, 1], '--force-new-cluster').waitForLine(READY_MESSAGE);
  await cluster.call(1, client => client.put('greeting', 'alone'));
  assert.deepEqual(await cluster.list(1), ['n1']);
  await cluster.end([1], 'SIGTERM');
  await using embedded = await startCluster({ dataDir: cluster.dataDir(1), members: 1 });
  assert.equal((await embedded.client().get('greeting'))?.value, 'alone');
});

test('members with different settings have the same members and the same store', async t => {
  const cluster = await MemberProcesses.create(t);
  const settings = [
    ['--max-learners=2'],
    ['--max-learners=1', '--election-timeout=5000', '--max-request-bytes=1000'],
    ['--max-learners=1', '--election-timeout=3000', '--quota-backend-bytes=100000000'],
  ];
  await cluster.startAll(ALL, at => [LENIENT, ...(settings[at] as string[])]);
  for (const at of [3, 4]) {
    const add = () => cluster.once(0, client => client.memberAdd([cluster.peerUrls[at] as string], { learner: true }));
    await changeUntil(add, async () => (await cluster.idOf(at, 0)) !== undefined);
  }
  await cluster.call(0, client => client.put('large', Buffer.alloc(1_000_000)));
  // Each member has another minimum TTL. Once it has expired, the lease shows nothing, so another one is granted.
  await eventuallyResolves(async () => {
    const { id } = await cluster.once(0, client => client.leaseGrant({ ttlSeconds: 3 }));
    const hashes = ALL.map(async at => {
      await cluster.read(at, 'large');
      const client = await GrpcClient.connect(cluster.clientUrls[at] as string);
      return (await ask(client, 'Hash', {}).finally(() => client.close())).response?.hash;
    });
    const [first, ...others] = await Promise.all(hashes);
    assert.ok(await cluster.once(0, client => client.leaseTimeToLive(id)));
    assert.deepEqual([typeof first, ...others], ['number', first, first]);
  });
  for (const at of ALL) assert.equal((await cluster.list(at)).length, 5);
});

test('a member that has missed changes follows an added member and rejects a removed one', async t => {
  const cluster = await MemberProcesses.create(t);
  await cluster.startAll(ALL, () => [LENIENT]);
  await cluster.end([2], 'SIGTERM');
  const add = async (at: number, all: number[]) => {
    const attempt = () =>
      cluster.once(0, client => client.memberAdd([cluster.peerUrls[at] as string], { learner: true }));
    await changeUntil(attempt, async () => (await cluster.idOf(at, 0)) !== undefined);
    await cluster.join(at, all, LENIENT).waitForLine(READY_MESSAGE);
  };
  await add(3, [0, 1, 2, 3]);
  const id = (await cluster.idOf(3, 0)) as bigint;
  const promote = () => cluster.once(0, client => client.memberPromote(id));
  await changeUntil(promote, async () => !(await cluster.list(0)).includes('n3 learner'));
  await add(4, [0, 1, 2, 3, 4]);
  const remove = async (at: number) => {
    const id = (await cluster.idOf(at, 3)) as bigint;
    const attempt = () => cluster.once(3, client => client.memberRemove(id, { timeoutMs: 10_000 }));
    await changeUntil(attempt, async () => (await cluster.idOf(at, 3)) === undefined);
    return id.toString(16);
  };
  await cluster.end([4], 'SIGKILL');
  const removed = await remove(4);
  await remove(0);
  await cluster.call(3, client => client.put('greeting', 'hello'));
  // The only member that n2 can reach is one that it has never heard of.
  await cluster.end([0, 1], 'SIGKILL');
  await cluster.startAll([2]);
  assert.deepEqual(await cluster.list(2), ['n1', 'n2', 'n3']);
  await cluster.end([3], 'SIGKILL');
  assert.ok(readFileSync(join(cluster.dataDir(2), 'cluster.json'), 'utf8').includes(removed));
  const stale = cluster.join(4, [0, 1, 2, 3, 4]);
  await stale.waitForLine('permanently removed');
  assert.equal((await stale.waitForExit()).code, 0);
});
