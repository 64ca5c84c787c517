/** `cluster.incident()` on real clusters, as its clients see it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import {
  ClosedError,
  type Cluster,
  type ClusterMember,
  connect,
  type EtcdClient,
  GrpcCode,
  type IncidentName,
} from 'kvorum';
import { INCIDENT_NAMES } from '../../../src/base/incidents.js';
import { Checkpoints } from '../../../src/host/cluster/checkpoints.js';
import { startTestLab } from '../../lab/lab-fixture.js';
import { startTestCluster } from '../../support/cluster.js';
import { KVORUM, runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually, eventuallyResolves, withDeadline } from '../../support/wait.js';

const ALL = { prefix: '' };
const BRIEF = { durationMs: 0 };
const LONG = { durationMs: 3_600_000 };
const IMPOSSIBLE = { code: 'KVORUM_INCIDENT_IMPOSSIBLE' };

const readAll = async (client: EtcdClient) => (await client.getAll(ALL)).kvs.map(({ key, value }) => `${key}=${value}`);

/** Watches all keys through the gateway, which does not reconnect. `results` has the responses after the creation. */
async function watchOnce(t: TestContext, { endpoints }: Pick<Cluster, 'endpoints'>) {
  const call = request(`${endpoints[0]}/v3/watch`, { method: 'POST', agent: false }).on('error', () => {});
  t.after(() => call.destroy());
  call.end(JSON.stringify({ create_request: { key: 'AA==', range_end: 'AA==' } }));
  const [input] = (await once(call, 'response')) as [IncomingMessage];
  const lines = createInterface({ input }).on('error', () => {});
  await once(lines, 'line');
  const results: string[] = [];
  lines.on('line', line => line.startsWith('{"result"') && results.push(line));
  return { results, isClosed: () => input.closed };
}

/** Makes `action` the last step of `member.kill()`. */
function afterKill(t: TestContext, member: ClusterMember, action: () => unknown): void {
  const kill = member.kill.bind(member);
  t.mock.method(member, 'kill', async () => {
    await kill();
    await action();
  });
}

test('all incidents in turn leave no key, and send no event', async t => {
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, initialKeys: { k: 'v' } }, { compareHashes: true });
  for (const name of INCIDENT_NAMES) {
    const watch = await watchOnce(t, cluster);
    const { watches } = await cluster.incident(name, name === 'lose-quorum' ? BRIEF : {});
    assert.equal(watches > 0, name !== 'lose-leases' && name !== 'expire-tokens', name);
    await cluster.healAll();
    assert.deepEqual(
      [await readAll(cluster.client()), await cluster.client().leases(), watch.results],
      [['k=v'], [], []],
      name,
    );
  }
});

test('lose-leases deletes the keys of all leases, also of those that are kept alive', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  await Promise.all(
    Array.from({ length: 300 }, async (_, at) =>
      client.put(`k${at}`, '', { lease: await client.lease({ ttlSeconds: 600 }) }),
    ),
  );
  assert.equal((await cluster.incident('lose-leases')).leases, 300);
  assert.deepEqual(await readAll(client), []);
});

test('compact-watches fails every kind of watch, and one from the compact revision gets only real events', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const before = await cluster.checkpoint();
  using remote = connect({ endpoints: cluster.endpoints });
  const watches = [client, remote, (await cluster.proxy('p')).client()].map(each => each.watch(ALL));
  await Promise.all(watches.map(({ created }) => created));
  assert.equal((await cluster.incident('compact-watches')).watches, 3);
  for (const watch of watches) {
    await assert.rejects(withDeadline(watch[Symbol.asyncIterator]().next(), 'the cancellation'), {
      compactRevision: 3,
    });
  }
  const readFirstKey = async () =>
    (await client.watch(ALL, { startRevision: 3 })[Symbol.asyncIterator]().next()).value?.kv.key;
  await client.put('real', '');
  assert.equal(await readFirstKey(), 'real');
  await before.restore();
  for (const revision of [2, 3, 4]) await client.put(`at ${revision}`, '');
  assert.equal(await readFirstKey(), 'at 3');
});

for (const kind of ['simple', 'jwt']) {
  test(`expire-tokens invalidates a ${kind} token on every member, and a restart only a simple one`, async t => {
    const secret = join(temporaryDirectory(t), 'secret');
    writeFileSync(secret, 'x'.repeat(32));
    const authToken = kind === 'jwt' ? `jwt,sign-method=HS256,priv-key=${secret}` : kind;
    const cluster = await startTestCluster(t, { electionTimeoutMs: 5_000, authToken, bcryptCost: 4 });
    const client = cluster.client();
    const { id } = await client.leaseGrant({ ttlSeconds: 200 });
    await client.user.add('root', 'secret');
    await client.user.grantRole('root', 'root');
    await client.auth.enable();
    const readWith = (authorization: string) =>
      Promise.all(
        cluster.endpoints.map(
          async url =>
            (await fetch(`${url}/v3/kv/range`, { method: 'POST', body: '{"key":"AA=="}', headers: { authorization } }))
              .status,
        ),
      );
    const token = await client.auth.authenticate('root', 'secret');
    assert.deepEqual(await readWith(token), [200, 200, 200]);
    assert.equal((await cluster.incident('expire-tokens')).tokens, 1);
    assert.deepEqual(await readWith(token), [401, 401, 401]);
    const renewed = await client.auth.authenticate('root', 'secret');
    assert.deepEqual(await readWith(renewed), [200, 200, 200]);
    assert.deepEqual(await client.leases(), [id]);
    await cluster.incident('restart', BRIEF);
    assert.deepEqual(await readWith(renewed), new Array(3).fill(kind === 'jwt' ? 200 : 401));
  });
}

test('isolate-member partitions the member with the watches until the heal', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  const watch = await watchOnce(t, { endpoints: [cluster.member('m3').endpoint] });
  assert.deepEqual((await cluster.incident('isolate-member')).members, ['m3']);
  await eventuallyResolves(() => cluster.client().put('k', 'v'));
  assert.equal(await cluster.client({ member: 'm3' }).get('k', { serializable: true }), undefined);
  await assert.rejects(cluster.incident('isolate-member'), IMPOSSIBLE);
  await cluster.healAll();
  await eventually(() => watch.results.length > 0);
});

test('silent-connections blocks both directions of open connections, which the heal closes', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const old = [await watchOnce(t, cluster), await watchOnce(t, await cluster.proxy('p'))];
  using remote = connect({ endpoints: cluster.endpoints });
  const lease = await remote.lease({ ttlSeconds: 600 });
  assert.equal((await cluster.incident('silent-connections')).connections, 3);
  const lost = assert.rejects(remote.put('lost', ''), { code: GrpcCode.Unavailable });
  const fresh = await watchOnce(t, cluster);
  await cluster.client().put('k', 'v');
  await eventually(() => fresh.results.length > 0);
  assert.deepEqual((await cluster.advance({ seconds: 601 })).expired, [lease.id]);
  assert.ok(old.every(({ isClosed }) => !isClosed()));
  await cluster.healAll();
  await lost;
  await eventually(() => old.every(({ isClosed }) => isClosed()));
  assert.deepEqual(
    [old.flatMap(({ results }) => results), await readAll(cluster.client()), fresh.isClosed()],
    [[], ['k=v'], false],
  );
});

test('restore-backup returns a temporary cluster to its start, or to its last compaction', async t => {
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, initialKeys: { k: 'old' } }, { compareHashes: true });
  const client = cluster.client();
  await client.put('k', 'new', { lease: (await client.leaseGrant({ ttlSeconds: 600 })).id });
  await using fork = await cluster.fork();
  const { lostRevisions, leases } = await cluster.incident('restore-backup', BRIEF);
  assert.deepEqual([lostRevisions, leases, await readAll(client)], [1, 1, ['k=old']]);

  const { id } = await client.leaseGrant({ ttlSeconds: 600 });
  await client.compact((await client.put('k', 'compacted', { lease: id })).revision, { physical: true });
  await client.leaseRevoke(id);
  await cluster.incident('restore-backup', BRIEF);
  await cluster.incident('restart', BRIEF);
  assert.deepEqual([await readAll(client), await client.leases()], [['k=compacted'], [id]]);

  await fork.client().delete('k');
  await fork.incident('restore-backup', BRIEF);
  assert.deepEqual(await readAll(fork.client()), ['k=new']);
});

test('restore-backup needs a checkpoint on a durable cluster, and uses the given or the latest one', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t) });
  const client = cluster.client();
  await client.put('k', '1');
  await assert.rejects(cluster.incident('restore-backup'), IMPOSSIBLE);
  const first = await cluster.checkpoint();
  await client.put('k', '2');
  const second = await cluster.checkpoint();
  await client.put('k', '3');
  await cluster.incident('restore-backup', BRIEF);
  assert.deepEqual(await readAll(client), ['k=2']);
  await cluster.incident('restore-backup', { ...BRIEF, checkpoint: first });
  assert.deepEqual(await readAll(client), ['k=1']);
  await assert.rejects(cluster.incident('restore-backup', { checkpoint: second }), {
    code: 'KVORUM_CHECKPOINT_RELEASED',
  });
  await cluster.close();
});

test('restore-backup stops no member if a member of its checkpoint was removed', async t => {
  const cluster = await startTestCluster(t, { strictReconfigCheck: false });
  const learner = await cluster.addMember({ learner: true });
  await cluster.checkpoint();
  await cluster.removeMember(learner.name);
  for (const member of cluster.members) t.mock.method(member, 'kill', () => assert.fail(`${member.name} was killed`));
  await assert.rejects(cluster.incident('restore-backup', BRIEF), { code: 'KVORUM_MEMBERSHIP_CHANGED' });
});

test('restore-backup discards nothing if the cluster is healed while the incident looks for its checkpoint', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  await cluster.client().put('k', 'kept');
  t.mock.method(Checkpoints.prototype, 'findBackup', async () => void cluster.heal());
  await assert.rejects(cluster.incident('restore-backup', BRIEF), IMPOSSIBLE);
  assert.equal((await cluster.client().get('k'))?.value, 'kept');
});

test('a member that is added after lose-quorum is connected to the others', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  await cluster.incident('lose-quorum', BRIEF);
  const member = await cluster.addMember();
  assert.equal((await cluster.client({ member }).put('k', 'v')).revision, 2);
});

test('healAll ends an outage and fails the queued incidents', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  const outage = cluster.incident('lose-quorum', LONG);
  const queued = assert.rejects(cluster.incident('isolate-member'), IMPOSSIBLE);
  await eventually(() => cluster.leader() === undefined);
  await withDeadline(Promise.all([cluster.healAll(), outage, queued]), 'the heal');
});

test('close ends an outage, and fails its incident and the queued ones with ClosedError', async t => {
  const cluster = await startTestCluster(t);
  // `running` is already false during a kill, so it does not show that the outage has begun.
  const killed = new Set<ClusterMember>();
  for (const member of cluster.members) afterKill(t, member, () => killed.add(member));
  const outage = assert.rejects(cluster.incident('restart', LONG), ClosedError);
  const queued = assert.rejects(cluster.incident('isolate-member'), ClosedError);
  await eventually(() => killed.size === cluster.members.length);
  await withDeadline(Promise.all([cluster.close(), outage, queued]), 'the close');
});

test('restart fails with KVORUM_CLUSTER_CLOSED if the cluster is closed while the members are killed', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  afterKill(t, cluster.member('m1'), () => cluster.close());
  const outage = assert.rejects(cluster.incident('restart', LONG), { code: 'KVORUM_CLUSTER_CLOSED' });
  await withDeadline(outage, 'the end of the incident');
});

test('incident() rejects invalid arguments, and partitions of a single member', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  await assert.rejects(cluster.incident('constructor' as IncidentName), { code: 'KVORUM_INVALID_ARGUMENT' });
  for (const options of [{ member: 'm1' }, { durationMs: -1 }, { durationMs: Number.POSITIVE_INFINITY }]) {
    await assert.rejects(cluster.incident('restart', options), { code: 'KVORUM_INVALID_OPTION' });
  }
  await assert.rejects(cluster.incident('lose-quorum'), IMPOSSIBLE);
  await assert.rejects(cluster.incident('isolate-member'), IMPOSSIBLE);
});

test(
  'kvorum lab incident restores a named checkpoint, and releases the later ones',
  needsPosix('runs sh'),
  async () => {
    const steps = [
      'lab checkpoint',
      'put k v',
      'lab checkpoint',
      'lab incident restore-backup --checkpoint c1 --duration 1ms',
      'lab release',
    ];
    const script = steps.map(step => `"$0" "$1" ${step}`).join(' && ');
    const { code, stdout, stderr } = await runKvorum([
      'exec',
      '--lab',
      '--members=1',
      '--',
      'sh',
      '-c',
      script,
      process.execPath,
      KVORUM,
    ]);
    assert.equal(code, 0, stderr);
    const [incident, release] = stdout
      .trim()
      .split('\n')
      .slice(-2)
      .map(line => JSON.parse(line));
    assert.deepEqual([incident.members, incident.lostRevisions, release.checkpoint], [['m1'], 1, 'c1']);
  },
);
