/**
 * `kvorum migrate --out` generates files that start real etcd members with all data, and `--from` reads a real etcd.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { migrateCommand } from '../../../src/cli/migrate/command.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { type Credentials, certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { type EtcdBinaries, requireEtcd, startEtcd } from '../../support/etcd.js';
import { startKvorumServer, startServer } from '../../support/server.js';
import { runSubcommand } from '../../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../../support/timeouts.js';
import { podCommand, unitCommand } from './mirror-support.js';

const user = ['--user', 'root:secret'];

test('migrate generates files that start three etcd members with every key, revision, lease and user', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const path = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const [endpoint] = source.endpoints as [string];
  const leases = await fill(source.client());

  const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
  const out = join(path, 'production');
  const { code, out: printed } = await runSubcommand(
    migrateCommand,
    '--hosts',
    'm1=127.0.0.1,m2=127.0.0.2,m3=127.0.0.3',
    '--out',
    out,
    '--endpoints',
    endpoint,
    ...user,
    '--data-dir',
    join(path, 'data'),
    '--client-port',
    String(clientPort),
    '--peer-port',
    String(peerPort),
  );
  assert.equal(code, 0);
  assert.match(printed, /revision \d+, for m1, m2, m3\n.*README\.md\n$/);

  for (const name of ['m1', 'm2', 'm3']) {
    await readOutput('sh', [join(out, name, 'restore.sh')]);
    await assert.rejects(readOutput('sh', [join(out, name, 'restore.sh')]), /already exists; nothing was changed/);
  }
  const commands = [unitCommand(join(out, 'm1')), unitCommand(join(out, 'm2')), podCommand(join(out, 'm3'))];
  await Promise.all(commands.map(command => startEtcdWith(t, command)));

  const wanted = await hashOf(binaries, endpoint);
  for (const host of ['127.0.0.1', '127.0.0.2', '127.0.0.3']) {
    const member = `http://${host}:${clientPort}`;
    assert.equal(await hashOf(binaries, member), wanted, 'HashKV covers every key at every revision');
    const client = connect({ endpoints: member, username: 'root', password: 'secret' });
    t.after(() => client.close());
    assert.equal((await client.memberList()).length, 3);
    assert.deepEqual((await client.leases()).sort(), leases);
    assert.equal((await client.leaseTimeToLive(leases[0] as bigint, { keys: true }))?.keys[0], 'leased');
    assert.deepEqual(await client.user.list(), ['ann', 'root']);
    const ann = connect({ endpoints: member, username: 'ann', password: 'hers' });
    t.after(() => ann.close());
    assert.equal((await ann.get('a/7'))?.value, 'again');
    await assert.rejects(ann.get('b'), /permission denied/);
  }
});

test("restore.sh creates readable directories under umask 027, and leaves another etcd's data alone", async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const path = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  const [out, dataDir] = [join(path, 'out'), join(path, 'lib', 'etcd')];
  const umask = process.umask(0o027);
  t.after(() => process.umask(umask));
  const flags = ['--hosts', 'm1=127.0.0.1', '--out', out, '--data-dir', dataDir];
  await runSubcommand(migrateCommand, ...flags, '--endpoints', source.endpoints.join());
  const modeOf = (...parts: string[]) => statSync(join(...parts)).mode & 0o777;
  const restore = () => readOutput('sh', [join(out, 'm1', 'restore.sh')]);
  await restore();
  assert.deepEqual([modeOf(path, 'lib'), modeOf(dataDir)], [0o755, 0o755]);
  renameSync(join(dataDir, 'm1', 'member'), join(dataDir, 'member'));
  rmSync(join(dataDir, 'm1'), { recursive: true });
  await assert.rejects(restore(), /is the data directory of another etcd/);
});

test('--from seeds a cluster from a running etcd, and a restart no longer needs that etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const path = temporaryDirectory(t);
  const etcd = await startEtcd({ members: 1, parentDirectory: path });
  t.after(() => etcd.stop());
  const [endpoint] = etcd.endpoints as [string];
  const source = connect({ endpoints: endpoint });
  t.after(() => source.close());
  await source.put('k', 'old');
  const { revision } = await source.put('k', 'new');
  await source.role.add('root');
  await source.user.add('root', 'secret');
  await source.user.grantRole('root', 'root');
  await source.auth.enable();

  const dataDir = join(path, 'data');
  const flags = ['--data-dir', dataDir, '--members', '1', '--port', '0', '--from', `http://${endpoint}`];
  const start = (env: NodeJS.ProcessEnv) => startKvorumServer(t, flags, { env });
  await assert.rejects(start({}), /kvorum: cannot start from .*: etcdserver: user name is empty/);
  const left = readdirSync(path).filter(name => name.startsWith('data'));
  assert.deepEqual(left, [], 'a failed start leaves no files');

  const { command: server, endpoints } = await start({ ETCDCTL_USER: 'root:secret' });
  const credentials = { username: 'root', password: 'secret' };
  const client = connect({ endpoints, ...credentials });
  t.after(() => client.close());
  const kv = await client.get('k');
  assert.deepEqual([kv?.value, kv?.modRevision, kv?.version], ['new', revision, 2]);
  assert.equal((await client.get('k', { revision: revision - 1 }))?.value, 'old');
  await client.put('k', 'its own');
  await server.stop();
  await etcd.stop();

  const again = await startTestCluster(t, { dataDir, members: 1, from: endpoint });
  assert.equal((await again.client().get('k'))?.value, 'its own');
});

/** Creates history, leases and users. Returns the lease IDs. */
async function fill(client: EtcdClient): Promise<bigint[]> {
  for (let at = 0; at < 50; at++) await client.put(`a/${at}`, `value ${at}`);
  await client.put('a/7', 'again');
  await client.compact(20);
  await client.delete({ from: 'a/30', to: 'a/40' });
  const { id } = await client.leaseGrant({ ttlSeconds: 3600 });
  await client.put('leased', 'x', { lease: id });
  const { id: unused } = await client.leaseGrant({ ttlSeconds: 7200 });
  await client.role.add('root');
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.role.add('reader');
  await client.role.grantPermission('reader', { prefix: 'a/' }, 'read');
  await client.user.add('ann', 'hers');
  await client.user.grantRole('ann', 'reader');
  await client.auth.enable();
  return [id, unused].sort();
}

async function startEtcdWith(t: TestContext, command: string): Promise<void> {
  await startServer(t, 'sh', ['-c', `exec ${command} --logger=zap`], /serving client traffic (in)?securely/);
}

async function hashOf({ control }: EtcdBinaries, endpoint: string): Promise<string> {
  const args = ['--endpoints', endpoint, ...user, ...ETCDCTL_TIMEOUT_FLAGS, 'endpoint', 'hashkv', '-w', 'fields'];
  const stdout = await readOutput(control, args);
  return /"Hash" : (\d+)/.exec(stdout)?.[1] as string;
}

test("etcd starts with the source's restrictions, and enforces them", async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const [dataDir, path] = [temporaryDirectory(t), temporaryDirectory(t)];
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.successor;
  await startTestCluster(t, {
    members: 1,
    dataDir,
    maxTxnOps: 16,
    grpcKeepaliveMinTimeMs: 1_500,
    tls: { certFile, keyFile, trustedCaFile: ca.certFile, clientCertAllowedHostname: ['x.test', 'alice.test'] },
  });
  const [clientPort, peerPort] = await freePorts(2);
  const files = { 'cert-file': certFile, 'key-file': keyFile, 'trusted-ca-file': ca.certFile };
  await runSubcommand(
    migrateCommand,
    '--hosts=m1=127.0.0.1',
    `--client-port=${clientPort}`,
    `--peer-port=${peerPort}`,
    `--out=${join(path, 'out')}`,
    `--from-data-dir=${dataDir}`,
    `--data-dir=${join(path, 'data')}`,
    `--cacert=${ca.certFile}`,
    `--cert=${of.client.certFile}`,
    `--key=${of.client.keyFile}`,
    ...Object.entries(files).flatMap(([flag, file]) => [`--${flag}=${file}`, `--peer-${flag}=${file}`]),
    '--peer-cert-allowed-cn=successor',
  );
  await readOutput('sh', [join(path, 'out', 'm1', 'restore.sh')]);
  await startEtcdWith(t, unitCommand(join(path, 'out', 'm1')));
  const requestVersion = async ({ cert, key }: Credentials) => {
    const headers = { origin: 'https://page.test' };
    const options = { host: '127.0.0.1', port: clientPort, path: '/version', ca: ca.cert, cert, key, headers };
    const [response] = await once(get({ ...options, agent: false }), 'response');
    return response.resume().headers['access-control-allow-origin'];
  };
  assert.equal(await requestVersion(of.client), undefined);
  await assert.rejects(requestVersion(of.other));
});
