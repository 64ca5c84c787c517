/**
 * Backward compatibility: uses every export, option, flag and metric of commit 290981f as it was used then. Never
 * remove or change anything here to make a test pass. Later additions are tested elsewhere.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type AddMemberOptions,
  type AuthStatus,
  type Bytes,
  type CallOptions,
  type ClientCredentials,
  ClosedError,
  type Cluster,
  type ClusterMember,
  type ClusterOptions,
  type ClusterTlsOptions,
  CompactedError,
  type ConnectOptions,
  connect,
  type Election,
  type EtcdClient,
  EtcdError,
  type Faults,
  type KeyValue,
  type Leadership,
  type Lease,
  LeaseLostError,
  type LeaseOptions,
  type Lock,
  type LockOptions,
  type LogFormat,
  type LogLevel,
  OwnershipLostError,
  type Permission,
  type PermissionType,
  type Range,
  type SavedSnapshot,
  type SnapshotPiece,
  StartError,
  startCluster,
  type TlsOptions,
  type Transaction,
  type Watch,
  type WatchBatch,
  type WatchEvent,
  type WatchOptions,
} from 'kvorum';
import { signingKeys } from '../auth/signing-keys.js';
import { certificates } from '../support/certificates.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { READY_MESSAGE, startServer } from '../support/server.js';
import { eventually } from '../support/wait.js';

const { bin } = JSON.parse(await readFile(join(packageRoot, 'package.json'), 'utf8')) as { bin: { kvorum: string } };
const command = join(packageRoot, bin.kvorum);
const anyPort = 'http://127.0.0.1:0';

test('startCluster accepts every released cluster and TLS option', async () => {
  const directory = temporaryDirectory();
  const { ca, crlFile, of } = await certificates();
  const { authToken, remove } = await signingKeys();
  const logLevel: LogLevel = 'error';
  const logFormat: LogFormat = 'json';
  const tls: Required<ClusterTlsOptions> = {
    certFile: of.server.certFile,
    keyFile: of.server.keyFile,
    trustedCaFile: ca.certFile,
    clientCertAuth: true,
    clientCrlFile: crlFile,
    clientCertAllowedHostname: ['alice.test'],
    autoTls: false,
    selfSignedCertValidity: 1,
    cipherSuites: ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256'],
    tlsMinVersion: 'TLS1.2',
    tlsMaxVersion: 'TLS1.3',
  };
  const options = {
    members: 1,
    dataDir: join(directory, 'data'),
    backupDir: join(directory, 'backups'),
    backupIntervalMs: 3_600_000,
    backupRetention: 2,
    listenClientUrls: ['https://127.0.0.1:0'],
    advertiseClientUrls: ['https://kvorum.test:2379'],
    tls,
    token: 'released',
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1_000,
    snapshotCount: 1_000,
    snapshotCatchUpEntries: 500,
    maxTxnOps: 64,
    maxRequestBytes: 1_000_000,
    quotaBackendBytes: 1_000_000_000,
    watchProgressNotifyIntervalMs: 60_000,
    leaseCheckpoint: true,
    strictReconfigCheck: false,
    startAddedMembers: false,
    autoCompactionMode: 'revision',
    autoCompactionRetention: '1000',
    corruptCheckIntervalMs: 60_000,
    compactHashCheck: true,
    compactHashCheckIntervalMs: 60_000,
    stopGrpcServiceOnDefrag: true,
    initialCorruptCheck: true,
    cors: ['https://pages.test'],
    hostWhitelist: ['kvorum.test'],
    metrics: 'extensive',
    listenMetricsUrls: [anyPort],
    enableGrpcGateway: true,
    authToken,
    authTokenTtlSeconds: 60,
    bcryptCost: 4,
    logLevel,
    logFormat,
    logOutputs: [join(directory, 'log')],
    maxConcurrentStreams: 1_000,
    grpcKeepaliveMinTimeMs: 5_000,
    grpcKeepaliveIntervalMs: 60_000,
    grpcKeepaliveTimeoutMs: 20_000,
  } as const satisfies ClusterOptions;
  const cluster = await startCluster(options);
  const credentials: TlsOptions = { ca: ca.cert, cert: of.client.cert, key: of.client.key };
  const { host } = new URL(cluster.endpoints[0] as string);
  const settings: ConnectOptions = { endpoints: `https://${host}`, tls: credentials, connectTimeoutMs: 10_000 };
  const client = connect(settings);
  await client.put('a', '1');
  assert.equal((await client.get('a'))?.value, '1');
  client.close();
  await cluster.snapshot(join(directory, 'snapshot.db'));
  await cluster.close();

  const others: ClusterOptions = {
    ephemeral: true,
    ports: [0],
    fromSnapshot: join(directory, 'snapshot.db'),
    tls: true,
  };
  const restored = await startCluster({ members: 1, ...others });
  const made = restored.tls as ClientCredentials;
  assert.ok(made.ca.includes('CERTIFICATE') && made.files.ca !== '' && made.files.cert !== '' && made.files.key !== '');
  assert.equal((await restored.client().get('a'))?.value, '1');
  await restored.close();
  await remove();
});

test('Cluster keeps its released API for members, faults and snapshots', async () => {
  const directory = temporaryDirectory();
  await using cluster: Cluster = await startCluster();
  const client = cluster.client();
  const [first, second] = cluster.members as readonly [ClusterMember, ClusterMember];
  assert.match(first.id, /^[0-9a-f]+$/);
  assert.deepEqual([first.name, first.running, first.paused, first.metricsUrl], ['m1', true, false, undefined]);
  assert.ok(cluster.endpoints.includes(first.endpoint) && cluster.exposure === undefined && cluster.dataDir !== '');
  assert.equal(typeof cluster.logger.info, 'function');
  assert.ok(cluster.leader()?.running);

  await first.pause();
  first.resume();
  await first.stop();
  await first.start();
  await first.kill();
  await first.start();
  cluster.partition([second]);
  const faults: Partial<Faults> = {
    delayMsMin: 1,
    delayMsMax: 2,
    dropPermille: 1,
    duplicatePermille: 1,
    reorderPermille: 1,
  };
  cluster.disturb(first, second, faults);
  cluster.disturb(first, second, { cut: true });
  cluster.heal();

  const adding: AddMemberOptions = {
    name: 'extra',
    learner: true,
    port: 0,
    peerUrls: ['http://x:1'],
    timeoutMs: 60_000,
  };
  const added = await cluster.addMember(adding);
  await cluster.promoteMember(added.name);
  await cluster.removeMember(added.id);

  await client.put('a', '1');
  const saved: SavedSnapshot = await cluster.snapshot(join(directory, 's.db'), {
    signal: new AbortController().signal,
  });
  assert.ok(saved.bytes > 0 && saved.revision > 0);
  await assert.rejects(startCluster({ members: 99 }), StartError);
});

test('EtcdClient keeps its released API for keys, watches, leases, locks, elections, users and members', async () => {
  await using cluster = await startCluster();
  for (const client of [cluster.client(), connect({ endpoints: cluster.endpoints })]) {
    await useKeys(client);
    await useLeases(client);
    await useWatches(client);
    await useAccess(client);
    await useMaintenance(client);
    client.close();
    await assert.rejects(client.get('a'), ClosedError);
  }
});

async function useKeys(client: EtcdClient): Promise<void> {
  const call: CallOptions = { timeoutMs: 60_000, signal: new AbortController().signal };
  const key: Bytes = 'keys/a';
  const put = await client.put(key, '1', { ...call, previous: true });
  assert.equal(put.previous, undefined);
  await client.put(Buffer.from('keys/b'), new Uint8Array([50]));
  const found = (await client.get(key, { revision: put.revision, serializable: false })) as KeyValue;
  assert.deepEqual(
    [found.key, found.value, found.version, found.lease, found.createRevision, found.modRevision],
    ['keys/a', '1', 1, 0n, put.revision, put.revision],
  );
  assert.deepEqual([found.keyBytes.length, found.valueBytes.length], [6, 1]);
  const range: Range = { prefix: 'keys/' };
  const all = await client.getAll(range, { sortBy: 'modRevision', descending: true, limit: 1 });
  assert.deepEqual([all.count, all.more, all.kvs[0]?.value, all.revision > put.revision], [2, true, '2', true]);
  const filters = { minModRevision: 1, maxModRevision: 1e9, minCreateRevision: 1, maxCreateRevision: 1e9 };
  assert.equal((await client.getAll({ from: 'keys/a', to: 'keys/c' }, { keysOnly: true, ...filters })).kvs.length, 2);
  assert.equal((await client.getAll({ from: 'keys/' }, { countOnly: true })).kvs.length, 0);
  const transaction: Transaction = {
    compare: [
      { key, is: '=', value: '1' },
      { key, version: 1 },
      { key, is: '<', modRevision: 1e9 },
    ],
    success: [{ get: key }, { put: key, value: '3' }, { delete: { prefix: 'keys/b' }, previous: true }],
    failure: [{ txn: {} }],
  };
  const { succeeded, responses } = await client.txn(transaction);
  assert.deepEqual([succeeded, responses.length], [true, 3]);
  const deleted = await client.delete(range, { previous: true });
  assert.deepEqual([deleted.deleted, deleted.previous[0]?.value], [1, '3']);
}

async function useLeases(client: EtcdClient): Promise<void> {
  const granting: LeaseOptions = { ttlSeconds: 60, id: 77n };
  await using lease: Lease = await client.lease(granting);
  assert.deepEqual([lease.id, lease.ttlSeconds, lease.lost.aborted], [77n, 60, false]);
  await client.put('leased', '1', { lease });
  assert.deepEqual((await lease.timeToLive({ keys: true }))?.keys, ['leased']);
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  assert.equal((await client.leaseTimeToLive(id))?.grantedTtlSeconds, 60);
  assert.ok((await client.leases()).includes(id));
  await client.leaseRevoke(id);
  lease.release();

  const locking: LockOptions = { ttlSeconds: 60 };
  const lock: Lock = await client.lock('locks/a', locking);
  assert.ok(lock.key.startsWith('locks/a/') && !lock.lost.aborted && lock.revision > 0 && lock.keyBytes.length > 0);
  await lock.unlock();
  const election: Election = client.election('elections/a');
  const leadership: Leadership = await election.campaign('host-1', { ttlSeconds: 60 });
  await leadership.proclaim('host-2');
  assert.equal((await election.leader())?.value, 'host-2');
  for await (const leader of election.observe()) {
    assert.equal(leader.value, 'host-2');
    break;
  }
  await leadership.resign();
  for (const kind of [LeaseLostError, OwnershipLostError]) assert.ok(kind.prototype instanceof EtcdError);
}

async function useWatches(client: EtcdClient): Promise<void> {
  const { revision } = await client.put('watched/a', '1');
  const options: WatchOptions = { startRevision: revision, previous: true, progressNotify: true, fragment: true };
  const watch: Watch = client.watch({ prefix: 'watched/' }, { ...options, requireLeader: true, filter: 'noDelete' });
  assert.equal(typeof (await watch.created), 'number');
  watch.requestProgress();
  for await (const event of watch) {
    const { type, kv, previous, isCreate }: WatchEvent = event;
    assert.deepEqual(
      [type, kv.value, previous?.value, isCreate, event.revision],
      ['put', '1', undefined, true, revision],
    );
    break;
  }
  using second = client.watch('watched/a', { startRevision: revision });
  for await (const batch of second.batches()) {
    const { events, isProgress, header }: WatchBatch = batch;
    assert.deepEqual([events.length, isProgress, header.revision >= revision], [1, false, true]);
    break;
  }
  await client.delete('watched/a');
  await client.compact((await client.put('b', '1')).revision, { physical: true });
  await assert.rejects(async () => {
    for await (const _ of client.watch('watched/a', { startRevision: 1 })) break;
  }, CompactedError);
}

async function useAccess(client: EtcdClient): Promise<void> {
  const status: AuthStatus = await client.auth.status();
  assert.equal(status.enabled, false);
  await client.user.add('alice', 'secret');
  await client.user.changePassword('alice', 'secret2');
  await client.role.add('reader');
  const type: PermissionType = 'read';
  await client.role.grantPermission('reader', { prefix: 'public/' }, type);
  const [permission] = (await client.role.get('reader')) as [Permission];
  assert.deepEqual([permission.type, Buffer.from(permission.keyBytes).toString()], ['read', 'public/']);
  assert.ok(permission.rangeEndBytes.length > 0);
  await client.user.grantRole('alice', 'reader');
  assert.deepEqual([await client.user.get('alice'), await client.user.list()], [['reader'], ['alice']]);
  await assert.rejects(client.auth.enable(), EtcdError);
  await client.auth.disable();
  await assert.rejects(client.auth.authenticate('alice', 'secret2'), { code: 9 });
  await client.user.revokeRole('alice', 'reader');
  await client.role.revokePermission('reader', { prefix: 'public/' });
  assert.deepEqual(await client.role.list(), ['reader']);
  await client.role.delete('reader');
  await client.user.delete('alice');
}

async function useMaintenance(client: EtcdClient): Promise<void> {
  const status = await client.status();
  assert.ok(status.revision > 0 && status.dbSizeBytes > 0 && status.errors.length === 0);
  let bytes = 0;
  for await (const piece of client.snapshot()) bytes += (piece satisfies SnapshotPiece).bytes.length;
  assert.ok(bytes > 0);
  const members = await client.memberList({ serializable: true });
  assert.equal(members.length, 3);
  await client.memberUpdate(members[2]?.id as bigint, members[2]?.peerUrls as string[]);
  await assert.rejects(client.memberPromote(1n), EtcdError);
  await assert.rejects(client.memberRemove(1n), EtcdError);
  await assert.rejects(client.memberAdd([], { learner: true }), EtcdError);
}

/** Starts the command, calls `use` with the endpoint that it logs, and stops it gracefully. */
async function withServer(
  flags: readonly string[],
  variables: NodeJS.ProcessEnv,
  use: (url: string) => Promise<void>,
): Promise<void> {
  const server = await startServer(undefined, process.execPath, [command, ...flags], READY_MESSAGE, { env: variables });
  try {
    await use(/"endpoint":"([^"]+)"/.exec(await server.waitForLine(READY_MESSAGE))?.[1] as string);
  } finally {
    server.kill('SIGTERM');
  }
  assert.equal((await server.waitForExit()).code, 0, server.stderr);
}

test('kvorum start accepts every released flag, on the command line and in the environment', async () => {
  const directory = temporaryDirectory();
  const { ca, crlFile, of } = await certificates();
  const values: Readonly<Record<string, string>> = {
    members: '1',
    'data-dir': join(directory, 'data'),
    'listen-client-urls': 'https://127.0.0.1:0',
    'advertise-client-urls': 'https://127.0.0.1:2379',
    'initial-cluster-token': 'released',
    'heartbeat-interval': '100',
    'election-timeout': '1000',
    'snapshot-count': '10000',
    'snapshot-catchup-entries': '5000',
    'max-txn-ops': '128',
    'max-request-bytes': '1572864',
    'quota-backend-bytes': '0',
    'watch-progress-notify-interval': '10m',
    'feature-gates':
      'LeaseCheckpoint=true,InitialCorruptCheck=true,CompactHashCheck=true,StopGRPCServiceOnDefrag=true,AllAlpha=false',
    'auto-compaction-mode': 'periodic',
    'auto-compaction-retention': '1h',
    'corrupt-check-time': '1m',
    'compact-hash-check-time': '1m',
    'strict-reconfig-check': 'true',
    'start-added-members': 'true',
    cors: 'https://pages.test',
    'host-whitelist': '*',
    'max-concurrent-streams': '1000',
    'grpc-keepalive-min-time': '5s',
    'grpc-keepalive-interval': '2h',
    'grpc-keepalive-timeout': '20s',
    'enable-grpc-gateway': 'true',
    metrics: 'extensive',
    'listen-metrics-urls': anyPort,
    'cert-file': of.server.certFile,
    'key-file': of.server.keyFile,
    'client-cert-auth': 'true',
    'trusted-ca-file': ca.certFile,
    'client-crl-file': crlFile,
    'client-cert-allowed-hostname': 'alice.test',
    'auto-tls': 'false',
    'self-signed-cert-validity': '1',
    'cipher-suites': 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256',
    'tls-min-version': 'TLS1.2',
    'tls-max-version': 'TLS1.3',
    'backup-dir': join(directory, 'backups'),
    'backup-interval': '1h',
    'backup-retention': '24',
    'auth-token': 'simple',
    'auth-token-ttl': '300',
    'bcrypt-cost': '4',
    'log-level': 'info',
    'log-format': 'json',
    'log-outputs': 'stderr',
  };
  const answers = async (url: string): Promise<void> => {
    const client = connect({ endpoints: url, tls: { ca: ca.cert, cert: of.client.cert, key: of.client.key } });
    await client.put('a', '1');
    client.close();
    // On a busy machine, canceling the first backup could exceed the time limit of the shutdown.
    await eventually(
      () => readdirSync(join(directory, 'backups')),
      names => names.some(name => name.endsWith('.db')),
    );
  };
  const flags = Object.entries(values).map(([name, value]) => `--${name}=${value}`);
  await withServer(flags, {}, answers);
  const variables = Object.entries(values).map(([name, value]) => [
    `ETCD_${name.toUpperCase().replaceAll('-', '_')}`,
    value,
  ]);
  await withServer(['start'], Object.fromEntries(variables), answers);
  const printed = await Promise.all(
    [['--help'], ['--version']].map(args => readOutput(process.execPath, [command, ...args])),
  );
  assert.match(String(printed[0]), /usage: kvorum/);
  assert.match(String(printed[1]), /^kvorum \d.*\netcd API 3\./);
});

test('the other subcommands accept every released flag, and every released metric is served', async () => {
  const directory = temporaryDirectory();
  const { ca } = await certificates();
  const at = (name: string): string => join(directory, name);
  const kvorum = async (...args: string[]): Promise<string> => {
    return await readOutput(process.execPath, [command, ...args]);
  };
  const urls = [anyPort, anyPort, anyPort].join(',');
  const server = ['--ephemeral', '--metrics', 'extensive', '--listen-client-urls', urls, '--log-format', 'json'];
  await withServer(server, {}, async url => {
    const endpoint = ['--endpoints', new URL(url).host];
    const access = ['--user', 'root:x', '--insecure-skip-tls-verify'];
    assert.match(await kvorum('member', 'list', ...endpoint), /^[0-9a-f]+ {2}m1 {2}http/m);
    await kvorum('snapshot', 'save', at('s.db'), ...endpoint);
    await assert.rejects(
      kvorum('snapshot', 'save', at('t.db'), ...endpoint, ...access, '--cacert', ca.certFile),
      /cannot save/,
    );
    assert.match(await kvorum('snapshot', 'status', at('s.db'), '-w', 'json'), /"totalKey":/);
    assert.match(await kvorum('snapshot', 'status', at('s.db'), '--write-out=table'), /TOTAL KEYS/);
    await kvorum('snapshot', 'check', at('s.db'));
    const restoring = [
      '--initial-cluster-token',
      'x',
      '--bump-revision',
      '10',
      '--mark-compacted',
      '--skip-hash-check',
    ];
    await kvorum('snapshot', 'restore', at('s.db'), '--data-dir', at('r1'), '--members', '1', ...restoring);
    const peer = 'http://127.0.0.1:2380';
    const place = ['--name', 'a', '--initial-cluster', `a=${peer}`, '--initial-advertise-peer-urls', peer];
    await kvorum('snapshot', 'restore', at('s.db'), '--data-dir', at('r2'), ...place);
    await kvorum('dashboards', '--out', at('dashboards'), ...endpoint);

    const load = ['--target', url, '--clients', '2', '--conns', '1', '--warmup', '0', '--seconds', '1', '--rate', '50'];
    const keys = ['--key-size', '16', '--val-size', '16', '--key-space-size', '100', '--sequential-keys'];
    const files = ['--json', at('bench.json'), '--svg', at('bench.svg')];
    await kvorum('bench', 'put', ...load, ...keys, ...files, '--vs', url);
    await kvorum('bench', 'range', 'a', 'b', ...load, '--consistency', 's', '--limit', '1', '--count-only');
    await kvorum('bench', 'txn-put', ...load, ...keys, '--txn-ops', '2');
    await kvorum('bench', 'txn-mixed', ...load, '--rw-ratio', '2', '--total', '10');
    const watchers = ['--streams', '1', '--watch-per-stream', '2', '--watched-key-total', '1'];
    await kvorum('bench', 'watch', ...load, ...watchers);
    await kvorum('bench', 'watch-latency', ...load, ...watchers);
    await kvorum('bench', 'lease-keepalive', ...load, '--leases', '10');

    // As in etcd, a member can only be added after the members have been connected for five seconds.
    const added = await kvorum('member', 'add', '--learner', '--peer-urls', 'http://127.0.0.1:9', ...endpoint);
    const id = /\b[0-9a-f]{12,16}\b/.exec(added)?.[0] as string;
    const promoting = ['member', 'promote', id, ...endpoint, '--user', 'root', '--password', 'x'];
    const inSync = () =>
      kvorum(...promoting).then(
        () => true,
        error => !/in sync/.test(String(error)) && error,
      );
    for (let answer = await inSync(); answer !== true; answer = await inSync()) {
      assert.equal(answer, false);
      await delay(1_000);
    }
    await kvorum('member', 'remove', id, ...endpoint);

    const served = await (await fetch(`${url}/metrics`)).text();
    const released = await readFile(join(packageRoot, 'test', 'package', 'released-metrics.txt'), 'utf8');
    const missing = released
      .trim()
      .split('\n')
      .filter(line => !served.includes(`# TYPE ${line}\n`));
    assert.deepEqual(missing, []);
  });
});
