/** `migrate` with a real etcd as the target: its request limits, a lagging source member, and the README's commands. */
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ClusterMember, connect, startCluster } from 'kvorum';
import { migrateCommand } from '../../../src/cli/migrate/command.js';
import { listLeases } from '../../../src/cli/migrate/live/lease-list.js';
import { Target } from '../../../src/cli/migrate/live/target.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { STABLE_ELECTIONS } from '../../lab/lab-fixture.js';
import { certificates } from '../../support/certificates.js';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { KVORUM, readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { ETCD_RELEASES, type EtcdVersion, requireEtcd, startEtcd } from '../../support/etcd.js';
import { startServer } from '../../support/server.js';
import { runSubcommand } from '../../support/subcommand.js';
import { assertSameContent, connectFor, mirrorOnce, startMirror, startSingle } from './mirror-support.js';

const REQUEST_BYTES_DEFAULT = 1536 * 1024;

async function startTarget(t: TestContext, version: EtcdVersion, ...flags: string[]) {
  if ((await requireEtcd(t, version)) === undefined) return undefined;
  const etcd = await startEtcd({ members: 1, version, flags });
  t.after(() => etcd.stop());
  return connectFor(t, etcd.endpoints);
}

for (const version of ETCD_RELEASES) {
  test(`etcd ${version} receives a value and a key just below the request limit`, async t => {
    const target = await startTarget(t, version);
    if (target === undefined) return;
    const { client: source } = await startSingle(t);
    const longKey = 'k'.repeat(900_000);
    await source.put('before', 'x'.repeat(REQUEST_BYTES_DEFAULT - 40));
    await source.put(longKey, 'x');
    const mirror = startMirror({ source, target });
    await mirror.logged(/^up to date/);
    const { id } = await source.leaseGrant({ ttlSeconds: 600 });
    await source.put('during', 'y'.repeat(REQUEST_BYTES_DEFAULT - 50), { lease: id });
    await source.delete(longKey);
    await mirror.stop();
    await assertSameContent(source, target);
  });

  test(`etcd ${version} takes thousands of changes in one transaction, or none after a client's put`, async t => {
    const target = await startTarget(t, version);
    if (target === undefined) return;
    const writer = new Target(target, 1n, false, () => {});
    await writer.claim({ source: target, snapshotRevision: undefined });
    const putAll = (value: string) =>
      Array.from({ length: 4_000 }, (_, at) => ({
        put: { keyBytes: Buffer.from(`key/${at}`), valueBytes: Buffer.from(value), lease: 0n },
      }));
    const readAll = async () => (await target.getAll({ prefix: 'key/' })).kvs;
    await writer.write(putAll('first'), 1);
    const written = await readAll();
    assert.deepEqual([written.length, new Set(written.map(({ modRevision }) => modRevision)).size], [4_000, 1]);
    await target.put('key/3000', 'moved');
    await assert.rejects(writer.write(putAll('second'), 2), { code: 'KVORUM_COMMAND_FAILED' });
    assert.deepEqual(new Set((await readAll()).map(({ value }) => value)), new Set(['first', 'moved']));
  });

  test(`etcd ${version} passes the comparison of users only while it has the source's changes`, async t => {
    const target = await startTarget(t, version, '--bcrypt-cost=4');
    if (target === undefined) return;
    const { client: source } = await startSingle(t, { bcryptCost: 4 });
    for (const client of [source, target]) await client.user.add('ann', 'old');
    await mirrorOnce({ source, target });
    await source.user.changePassword('ann', 'new');
    await assert.rejects(mirrorOnce({ source, target }), { code: 'KVORUM_COMMAND_FAILED' });
    await target.user.changePassword('ann', 'new');
    await mirrorOnce({ source, target });
  });

  for (const flag of ['--max-txn-ops=1', '--max-txn-ops=10', '--max-request-bytes=8192']) {
    test(`etcd ${version} with ${flag} receives all keys and deletions`, async t => {
      const target = await startTarget(t, version, flag);
      if (target === undefined) return;
      const { client: source } = await startSingle(t);
      const success = Array.from({ length: 128 }, (_, index) => ({ put: `key/${index}`, value: 'x'.repeat(8_000) }));
      await source.txn({ success });
      const mirror = startMirror({ source, target });
      await mirror.logged(/^up to date/);
      await source.delete({ prefix: 'key/1' });
      await mirror.stop();
      await assertSameContent(source, target);
    });
  }

  test(`a value above the request limit of etcd ${version} fails with its key and the remedy`, async t => {
    const target = await startTarget(t, version, '--max-request-bytes=8192');
    if (target === undefined) return;
    const { client: source } = await startSingle(t);
    for (const bytes of [10_000, 1_000_000]) {
      await source.put('large', 'x'.repeat(bytes));
      const expected = { code: 'KVORUM_COMMAND_FAILED', message: /"large".*--max-request-bytes/ };
      await assert.rejects(mirrorOnce({ source, target }), expected);
    }
    await source.put('large', 'small');
    await mirrorOnce({ source, target });
    await assertSameContent(source, target);
  });
}

test('listLeases has a new lease although the first endpoint is a partitioned member that lacks it', async t => {
  // The partitioned member rejects reads once it has no leader.
  const cluster = await startTestCluster(t, STABLE_ELECTIONS);
  await waitUntilSettled(cluster);
  const leader = await cluster.waitForLeader();
  const lagging = cluster.members.find(member => member !== leader) as ClusterMember;
  cluster.partition([lagging]);
  const { id } = await connectFor(t, [leader.endpoint]).leaseGrant({ ttlSeconds: 600 });
  const client = connectFor(t, [lagging.endpoint, leader.endpoint]);
  assert.deepEqual(await client.leases(), []);
  // The read fails at the partitioned member, and the client then uses the next endpoint.
  assert.deepEqual([...(await listLeases(client).catch(() => listLeases(client)))], [id]);
});

test("the README's --live command runs unchanged with TLS and users, after the source has compacted", async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const path = temporaryDirectory(t);
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.successor;
  await using cluster = await startCluster({
    members: 1,
    logLevel: 'silent',
    bcryptCost: 4,
    tls: { certFile, keyFile },
  });
  const source = cluster.client();
  await source.put('key', 'old');
  await source.role.add('root');
  await source.user.add('root', 'top-secret');
  await source.user.grantRole('root', 'root');
  await source.auth.enable();
  const sourceCa = join(path, "the source's $CA.pem");
  copyFileSync(ca.certFile, sourceCa);
  const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
  const out = join(path, 'out');
  await runSubcommand(
    migrateCommand,
    '--endpoints',
    cluster.endpoints.join(),
    '--cacert',
    sourceCa,
    '--user',
    'root:top-secret',
    '--hosts',
    'm1=127.0.0.1',
    '--out',
    out,
    '--data-dir',
    join(path, 'data'),
    '--client-port',
    String(clientPort),
    '--peer-port',
    String(peerPort),
    '--cert-file',
    certFile,
    '--key-file',
    keyFile,
    '--trusted-ca-file',
    ca.certFile,
    '--peer-cert-file',
    certFile,
    '--peer-key-file',
    keyFile,
  );
  const readme = readFileSync(join(out, 'README.md'), 'utf8');
  assert.ok(!readme.includes('top-secret'));
  await source.compact((await source.put('key', 'new')).revision);

  writeFileSync(join(path, 'kvorum'), `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`, { mode: 0o755 });
  const PATH = [path, dirname(binaries.server), process.env.PATH].join(delimiter);
  const env = { PATH };
  await readOutput('sh', [join(out, 'm1', 'restore.sh')], { env });
  const unit = readFileSync(join(out, 'm1', 'etcd.service'), 'utf8').replaceAll('\\\n', '');
  const start = `exec ${/^ExecStart=(.*)$/m.exec(unit)?.[1]} --logger=zap`;
  await startServer(t, 'sh', ['-c', start], 'serving client traffic');

  const status = /^ *(ETCDCTL_API=3 etcdctl .*)$/m.exec(readme)?.[1] as string;
  await readOutput('sh', ['-c', status], { env: { ...env, ETCDCTL_PASSWORD: 'top-secret' } });
  const line = /^ *(kvorum migrate --live .*)$/m.exec(readme)?.[1];
  const live = await startServer(t, 'sh', ['-c', `exec ${line}`], /^up to date/, { env, input: 'top-secret\n' });
  assert.equal((await live.stop('SIGINT')).code, 0, live.stderr);
  const tls = { ca: ca.cert, cert: of.client.cert, key: of.client.key };
  using target = connect({
    endpoints: `https://127.0.0.1:${clientPort}`,
    tls,
    username: 'root',
    password: 'top-secret',
  });
  assert.equal((await target.get('key'))?.value, 'new');
});
