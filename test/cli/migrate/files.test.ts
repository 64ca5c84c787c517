/**
 * `kvorum migrate --out`: the generated files start real etcd members with all data, and invalid flags are rejected.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { connect, type EtcdClient, startCluster } from 'kvorum';
import { parse } from 'yaml';
import { migrateCommand, moveOutCommand } from '../../../src/cli/migrate/command.js';
import { liveCommand, sourceAccess } from '../../../src/cli/migrate/commands.js';
import { createPlan } from '../../../src/cli/migrate/plan.js';
import { posixQuote } from '../../../src/host/data/files.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { StartError } from '../../../src/host/start-error.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { type EtcdBinaries, requireEtcd } from '../../support/etcd.js';
import { needsPosix } from '../../support/platform.js';
import { environmentWithout, startServer } from '../../support/server-process.js';
import { runSubcommand } from '../../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../../support/timeouts.js';

const run = promisify(execFile);
const user = ['--user', 'root:secret'];

test('migrate generates files that start three etcd members with every key, revision, lease and user', async t => {
  const binaries = await requireEtcd(t, '3.4');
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
    await run('sh', [join(out, name, 'restore.sh')], { env: environmentWithout('ETCDCTL_') });
    await assert.rejects(run('sh', [join(out, name, 'restore.sh')]), /already exists; nothing was changed/);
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

test('migrate with certificates generates https URLs and mounts the certificate directories in the pods', async t => {
  const path = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  const out = join(path, 'production');
  const args = [
    '--hosts',
    'a=etcd-1.example,b=[fd00::2],c=10.0.0.3',
    '--out',
    out,
    '--endpoints',
    source.endpoints[0] as string,
    '--cert-file',
    '/etc/etcd/server.crt',
    '--key-file',
    '/etc/etcd/server.key',
    '--trusted-ca-file',
    '/etc/etcd/ca.crt',
    '--client-cert-auth',
    '--initial-cluster-token',
    'mine',
    '--peer-cert-file',
    '/etc/peer/peer.crt',
    '--peer-key-file',
    '/etc/peer/peer.key',
  ];
  await runSubcommand(migrateCommand, ...args);
  const members = 'a=https://etcd-1.example:2380,b=https://[fd00::2]:2380,c=https://10.0.0.3:2380';
  const flags = [
    '--name=a',
    '--data-dir=/var/lib/etcd/a',
    '--listen-client-urls=https://0.0.0.0:2379',
    '--advertise-client-urls=https://etcd-1.example:2379',
    '--listen-peer-urls=https://0.0.0.0:2380',
    '--initial-advertise-peer-urls=https://etcd-1.example:2380',
    `--initial-cluster=${members}`,
    '--initial-cluster-token=mine',
    '--initial-cluster-state=existing',
    '--cert-file=/etc/etcd/server.crt',
    '--key-file=/etc/etcd/server.key',
    '--trusted-ca-file=/etc/etcd/ca.crt',
    '--client-cert-auth',
    '--peer-cert-file=/etc/peer/peer.crt',
    '--peer-key-file=/etc/peer/peer.key',
  ];
  assert.deepEqual(unitCommand(join(out, 'a')).split(/ +/), ['etcd', ...flags]);
  assert.deepEqual(podCommand(join(out, 'a')).split(' '), [
    'etcd',
    ...flags,
    '--listen-metrics-urls=http://127.0.0.1:2381',
  ]);
  assert.match(unitCommand(join(out, 'b')), /--listen-client-urls=https:\/\/\[fd00::2\]:2379 /);
  const pod = readFileSync(join(out, 'a', 'etcd.yaml'), 'utf8');
  for (const folder of ['/var/lib/etcd/a', '/etc/etcd', '/etc/peer']) assert.ok(pod.includes(`path: ${folder}\n`), pod);
  assert.match(readFileSync(join(out, 'a', 'restore.sh'), 'utf8'), /--initial-cluster-token=mine/);

  writeFileSync(join(out, 'README.md'), 'notes of mine');
  await assert.rejects(
    runSubcommand(migrateCommand, ...args),
    /is not empty; choose another --out, or .* with --overwrite/,
  );
  assert.equal(readFileSync(join(out, 'README.md'), 'utf8'), 'notes of mine');
  await runSubcommand(migrateCommand, ...args, '--overwrite');
  assert.match(readFileSync(join(out, 'README.md'), 'utf8'), /--cacert=\/etc\/etcd\/ca\.crt/);
});

test(
  "the generated files leave kubeadm's etcd alone, and work under umask 027",
  needsPosix('checks file modes'),
  async t => {
    const path = temporaryDirectory(t);
    await using source = await startCluster({ members: 1, logLevel: 'silent' });
    const [out, dataDir] = [join(path, 'out'), join(path, 'lib', 'etcd')];
    const umask = process.umask(0o027);
    t.after(() => process.umask(umask));
    const flags = ['--hosts', 'm1=127.0.0.1', '--out', out, '--data-dir', dataDir];
    await runSubcommand(migrateCommand, ...flags, '--endpoints', source.endpoints.join());
    const modeOf = (...parts: string[]) => statSync(join(...parts)).mode & 0o777;
    const modes = ['m1', 'm1/restore.sh', 'm1/etcd.service', 'm1/etcd.yaml', 'snapshot.db'].map(name =>
      modeOf(out, name),
    );
    assert.deepEqual(modes, [0o755, 0o755, 0o644, 0o644, 0o600]);

    const copies = [...readFileSync(join(out, 'README.md'), 'utf8').matchAll(/\bcp .* (\S+)$/gm)].map(([, to]) => to);
    assert.deepEqual(copies, [
      '/etc/systemd/system/etcd-migrated.service',
      '/etc/kubernetes/manifests/etcd-migrated.yaml',
    ]);
    const { metadata } = parse(readFileSync(join(out, 'm1', 'etcd.yaml'), 'utf8')) as { metadata: object };
    assert.deepEqual(metadata, {
      name: 'etcd-migrated',
      namespace: 'kube-system',
      labels: { component: 'etcd-migrated' },
    });

    if ((await requireEtcd(t, '3.4')) === undefined) return;
    const restore = () => run('sh', [join(out, 'm1', 'restore.sh')], { env: environmentWithout('ETCDCTL_') });
    await restore();
    assert.deepEqual([modeOf(path, 'lib'), modeOf(dataDir)], [0o755, 0o755]);
    renameSync(join(dataDir, 'm1', 'member'), join(dataDir, 'member'));
    rmSync(join(dataDir, 'm1'), { recursive: true });
    await assert.rejects(restore(), /is the data directory of another etcd/);
  },
);

test('the --live command repeats TLS settings from the environment as variables, with absolute paths', () => {
  const settings = { hosts: 'm1=[::1]', token: 't', dataDir: '/d', clientPort: 1, peerPort: 2 };
  const plan = createPlan({ ...settings, clientTls: undefined, peerTls: undefined });
  const server = { endpoints: ['https://a:1'], username: '-ann', password: 'secret' };
  const source = sourceAccess(server, { cert: 'c.pem', key: '/k k' }, { ETCDCTL_CACERT: '/ca.pem' });
  const quotePath = (path: string): string => posixQuote(resolve(path));
  assert.equal(
    liveCommand(plan, source, 7),
    `ETCDCTL_CACERT=${quotePath('/ca.pem')} kvorum migrate --live --endpoints https://a:1 --to 'http://[::1]:1' ` +
      `--cert ${quotePath('c.pem')} --key ${quotePath('/k k')} --user=-ann --snapshot-revision 7`,
  );
});

const to = ['--out', join(tmpdir(), 'kvorum-never-written')];
const rejections: [args: string[], pattern: RegExp][] = [
  [['--out', 'x'], /requires the new hosts: --hosts m1=/],
  [['--hosts', 'm1=10.0.0.1'], /requires an output directory: --out DIR/],
  [['--hosts', '10.0.0.1,10.0.0.2', ...to], /"10\.0\.0\.1" is not NAME=ADDRESS; use m1=/],
  [['--hosts', 'm1=10.0.0.1:2379', ...to], /is not NAME=ADDRESS/],
  [['--hosts', 'm1=$(id)', ...to], /is not NAME=ADDRESS/],
  [['--hosts', '../m1=10.0.0.1', ...to], /is not NAME=ADDRESS/],
  [['--hosts', 'a=10.0.0.1,a=10.0.0.2', ...to], /--hosts has a twice/],
  [['--hosts', 'a=10.0.0.1,b=10.0.0.1', ...to], /--hosts has 10\.0\.0\.1 twice/],
  [['--hosts', 'a=10.0.0.1,A=10.0.0.2', ...to], /--hosts has a twice/],
  [['--hosts', 'README.md=h', ...to], /README\.md is a generated file/],
  [['--hosts', 'a=h', '--snapshot-revision', '5', ...to], /--snapshot-revision requires --live/],
  [['--live', '--to', '127.0.0.1:1', '--snapshot-revision', 'x'], /--snapshot-revision must be an integer/],
  [['--hosts', 'a=h', '--cert-file', '/a', ...to], /--cert-file and --key-file are both required/],
  [['--hosts', 'a=h', '--cert-file', 'a.crt', '--key-file', '/k', ...to], /--cert-file must be an absolute path/],
  [['--hosts', 'a=h', '--data-dir', '/a b', ...to], /--data-dir must be an absolute path/],
  [['--hosts', 'a=h', '--client-port', '0', ...to], /--client-port must be a port from 1 to 65534, got 0/],
  [['--hosts', 'a=h', '--client-port', '2380', ...to], /--client-port and --peer-port must differ/],
  [['--hosts', 'a=h', '--initial-cluster-token', 'a b', ...to], /--initial-cluster-token must consist of letters/],
];

for (const [args, pattern] of rejections) {
  test(`migrate rejects ${args.join(' ')}`, async () => {
    await assert.rejects(runSubcommand(migrateCommand, ...args), (error: Error) => {
      assert.ok(error instanceof StartError, error.stack);
      assert.match(error.message, pattern);
      return true;
    });
    assert.ok(!existsSync(to[1] as string));
  });
}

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

/** Returns the command line of the systemd unit. */
function unitCommand(folder: string): string {
  const unit = readFileSync(join(folder, 'etcd.service'), 'utf8').replaceAll('\\\n', '');
  return /^ExecStart=(.*)$/m.exec(unit)?.[1] as string;
}

/** Returns the command line of the static pod. */
function podCommand(folder: string): string {
  const { spec } = parse(readFileSync(join(folder, 'etcd.yaml'), 'utf8')) as {
    spec: { containers: { command: string[] }[] };
  };
  return spec.containers[0]?.command.join(' ') as string;
}

async function startEtcdWith(t: TestContext, command: string): Promise<void> {
  const isReady = (line: string) => /serving client traffic (in)?securely/.test(line) || undefined;
  const { server } = await startServer('etcd', 'sh', ['-c', `exec ${command} --logger=zap`], isReady);
  t.after(() => server.end());
}

async function hashOf({ control }: EtcdBinaries, endpoint: string): Promise<string> {
  const args = ['--endpoints', endpoint, ...user, ...ETCDCTL_TIMEOUT_FLAGS, 'endpoint', 'hashkv', '-w', 'fields'];
  const { stdout } = await run(control, args, { env: { ...environmentWithout('ETCDCTL_'), ETCDCTL_API: '3' } });
  return /"Hash" : (\d+)/.exec(stdout)?.[1] as string;
}

test('the README repeats the name by which the command was called', async t => {
  const { endpoints } = await startTestCluster(t, { members: 1 });
  const path = temporaryDirectory(t);
  for (const [name, command] of Object.entries({ migrate: migrateCommand, 'move-out': moveOutCommand })) {
    const out = join(path, name);
    await runSubcommand(command, '--hosts', 'm1=127.0.0.1', '--out', out, '--endpoints', endpoints.join());
    assert.equal(/kvorum (\S+) --live/.exec(readFileSync(join(out, 'README.md'), 'utf8'))?.[1], name);
  }
});
