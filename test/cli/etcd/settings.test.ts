/** The cluster options that etcd's flags produce: by default one member, with etcd's defaults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CURRENT_FLAGS } from '../../../src/cli/args/etcd-flags.js';
import { argumentsForEtcd } from '../../../src/cli/etcd/arguments.js';
import { readArguments } from '../../../src/cli/etcd/command-line.js';
import { parseInitialCluster, resolveSettings } from '../../../src/cli/etcd/settings.js';
import { resolveWithVariables } from '../../../src/cli/etcd/variables.js';
import { resolveOptions } from '../../../src/host/resolve-options.js';

const settings = (line = '') => resolveSettings(readArguments(line.split(' ').filter(word => word !== '')));

test("without flags, kvorum-etcd has etcd's default member", () => {
  const { options, warnings } = settings();
  assert.deepEqual(options.initialMembers, [
    {
      name: 'default',
      peerUrls: ['http://localhost:2380'],
      listenClientUrls: ['http://localhost:2379'],
      advertiseClientUrls: ['http://localhost:2379'],
    },
  ]);
  assert.equal(options.dataDir, 'default.etcd');
  assert.deepEqual(resolveOptions(options).http.cors, []);
  assert.equal(options.logFormat, 'json');
  assert.deepEqual(warnings, []);
});

test('names, addresses and feature gates become options, and ignored flags cause no warning', () => {
  const { options, warnings } = settings(
    '-name s1 --listen-client-urls HTTP://LocalHost:0,unix:///s --advertise-client-urls http://a:1 ' +
      '--listen-client-http-urls http://127.0.0.1:5 --initial-advertise-peer-urls http://10.0.0.1:2380 ' +
      '--initial-cluster s1=http://10.0.0.1:2380 --initial-cluster-token t --experimental-initial-corrupt-check ' +
      '--unsafe-no-fsync --snapshot-count 0 --log-outputs systemd/journal --max-wals 3 --enable-pprof=false',
  );
  const [member] = options.initialMembers ?? [];
  assert.deepEqual(member, {
    name: 's1',
    peerUrls: ['http://10.0.0.1:2380'],
    listenClientUrls: ['HTTP://LocalHost:0', 'unix:///s', 'http://127.0.0.1:5'],
    advertiseClientUrls: ['http://a:1'],
  });
  assert.equal(options.dataDir, 's1.etcd');
  assert.equal(options.token, 't');
  assert.equal(options.unsafeNoFsync, true);
  assert.equal(options.initialCorruptCheck, true);
  assert.equal(options.snapshotCount, undefined);
  assert.deepEqual(options.logOutputs, ['stderr']);
  assert.deepEqual(warnings, []);
});

test('flags without effect cause one warning, and unsupported flags are rejected with the alternative', () => {
  const { warnings } = settings('--enable-v2=true --wal-dir w --enable-pprof');
  assert.deepEqual(warnings, ['these flags have no effect: --enable-v2, --wal-dir, --enable-pprof']);
  assert.throws(() => settings('--discovery-srv example.com'), /--discovery-srv is not supported.*--members N/);
});

test('a process runs one member with a peer port, unless a flag needs all members in it', () => {
  for (const flag of ['--members 3', '--lab', '--start-added-members']) {
    assert.equal(settings(flag).peers, undefined, flag);
    for (const other of ['--force-new-cluster', '--initial-cluster-state existing']) {
      assert.throws(() => settings(`${flag} ${other}`), { code: 'KVORUM_INVALID_OPTION' }, `${flag} ${other}`);
    }
  }
  const { joins, forcesNewCluster } = settings('--force-new-cluster --initial-cluster-state existing').peers ?? {};
  assert.deepEqual([joins, forcesNewCluster], [true, true]);
  const two = '--initial-cluster default=http://localhost:2380,b=http://localhost:2381';
  assert.throws(() => settings(`${two} --lab`), { code: 'KVORUM_INVALID_OPTION' });
});

test('without --listen-peer-urls, a member listens only on loopback and only once it has a peer', () => {
  const listening = (line: string) => [settings(line).peers?.listenUrls, settings(line).peers?.listensOnDemand];
  assert.deepEqual(listening('--initial-advertise-peer-urls http://127.0.0.1:7'), [['http://127.0.0.1:7'], true]);
  assert.deepEqual(listening('--initial-advertise-peer-urls http://10.0.0.1:7'), [['http://localhost:2380'], true]);
  assert.deepEqual(listening('--listen-peer-urls http://0.0.0.0:7'), [['http://0.0.0.0:7'], false]);
});

test('without the gateway, --listen-client-http-urls serve only metrics and health checks', () => {
  const flags = '--listen-client-http-urls=http://h:1 --listen-metrics-urls=http://h:2 --enable-grpc-gateway=false';
  const [member] = settings(flags).options.initialMembers ?? [];
  assert.deepEqual(member?.listenClientUrls, ['http://localhost:2379']);
  assert.deepEqual(member?.listenMetricsUrls, ['http://h:2', 'http://h:1']);
});

test('kvorum-etcd accepts the flags that only kvorum has', () => {
  const { options } = settings('--members 3 --port 0 --enable-v2');
  assert.equal(options.members, 3);
  assert.deepEqual(options.ports, [0, 0, 0]);
  assert.equal(settings('--ephemeral').options.dataDir, undefined);
  assert.deepEqual(settings('--port 4000').options.initialMembers?.[0]?.listenClientUrls, ['http://127.0.0.1:4000']);
});

test("etcd's variables set flags and must not conflict with them; unknown ones cause a warning", () => {
  const values = readArguments(['--name', 'a']);
  const variables = {
    ETCD_DATA_DIR: 'd',
    ETCD_PORT: 'tcp://10.0.0.1:2379',
    ETCD_VERSION: 'v3',
    ETCD_WAL_DIR: '',
    PATH: 'p',
  };
  const { options, warnings } = resolveWithVariables(values, variables);
  assert.equal(options.dataDir, 'd');
  assert.deepEqual(
    warnings,
    ['ETCD_PORT', 'ETCD_VERSION'].map(name => `unrecognized environment variable ${name}`),
  );
  assert.throws(() => resolveWithVariables(values, { ETCD_NAME: 'b' }), /conflicting environment variable "ETCD_NAME"/);
  assert.throws(() => resolveWithVariables(values, { ETCD_EXPERIMENTAL_MAX_LEARNERS: 'x' }), /invalid value "x"/);
});

test('a variable that etcd does not have is ignored with a warning if it is unusable', () => {
  const values = readArguments(['--name=a', '--data-dir=d', '--threads=one']);
  const expected = resolveWithVariables(values, {}).options;
  const unusable = [
    { ETCD_MEMBERS: 'a,b,c' },
    { ETCD_MEMBERS: '0' },
    { ETCD_SNAPSHOT: 'backup.db' },
    { ETCD_BACKUP_INTERVAL: '3600' },
    { ETCD_BACKUP_RETENTION: '7' },
    { ETCD_EPHEMERAL: 'true' },
    { ETCD_THREADS: '4' },
    { ETCD_EXPERIMENTAL_NAME: 'b' },
  ];
  for (const variables of unusable) {
    const { options, warnings } = resolveWithVariables(values, variables);
    assert.deepEqual(options, expected);
    assert.match(warnings.join(), new RegExp(`(ignoring|variable) ${Object.keys(variables)[0]}`));
  }
});

test('a variable that etcd does not have is named in a warning if it takes effect', () => {
  const variables = { ETCD_BACKUP_RETENTION: '7', ETCD_BACKUP_DIR: 'b', ETCD_MEMBERS: 'x' };
  const { options, warnings } = resolveWithVariables(new Map(), variables);
  assert.deepEqual([options.backupDir, options.backupRetention], ['b', 7]);
  assert.deepEqual(
    warnings.map(warning => warning.split(/ is not|,/)[0]),
    ['ignoring ETCD_MEMBERS', 'ETCD_BACKUP_DIR', 'ETCD_BACKUP_RETENTION'],
  );
});

test('values that etcd accepts are converted, with a warning where their meaning may surprise', () => {
  const silent = settings('--log-level=INFO --snapshot-count=1_000 --max-txn-ops=010 --quota-backend-bytes=0x100000');
  const { logLevel, snapshotCount, maxTxnOps, quotaBackendBytes } = silent.options;
  assert.deepEqual(
    [logLevel, snapshotCount, maxTxnOps, quotaBackendBytes, silent.warnings],
    ['info', 1_000, 8, 2 ** 20, []],
  );
  const { options, warnings } = settings(
    '--auto-compaction-mode=revision --auto-compaction-retention=1s --watch-progress-notify-interval=10ms --auto-tls ' +
      '--cipher-suites=TLS_RSA_WITH_RC4_128_SHA,TLS_RSA_WITH_AES_128_GCM_SHA256 --listen-client-urls=http://h:1,http://h:1',
  );
  assert.deepEqual([options.autoCompactionRetention, options.watchProgressNotifyIntervalMs], ['1000000000', 100]);
  assert.deepEqual(options.tls, { autoTls: true, cipherSuites: ['TLS_RSA_WITH_AES_128_GCM_SHA256'] });
  assert.deepEqual(options.initialMembers?.[0]?.listenClientUrls, ['http://h:1']);
  assert.equal(warnings.length, 3);
});

test('a peer TLS flag that restricts access is rejected where it cannot be enforced', () => {
  const https = '--listen-peer-urls=https://127.0.0.1:1';
  const pair = '--peer-cert-file=c --peer-key-file=k';
  const restrictions = [
    'client-cert-auth',
    'trusted-ca-file=f',
    'crl-file=f',
    'cert-allowed-cn=n',
    'cert-allowed-hostname=n',
  ];
  const rejects = (line: string, message: RegExp) =>
    assert.throws(() => settings(line), { code: 'KVORUM_INVALID_OPTION', message });
  for (const flag of restrictions.map(name => `--peer-${name}`)) {
    rejects(`${pair} ${flag}`, /cannot be enforced on http:/);
    rejects(`${https},unix://s ${pair} ${flag}`, /cannot be enforced on unix:/);
    rejects(`${https} --peer-auto-tls ${flag}`, /cannot be enforced with --peer-auto-tls/);
  }
  rejects(`${https} ${pair} --peer-cert-allowed-cn=n`, /while peers need no certificate/);
  rejects(
    `${https} ${pair} --peer-client-cert-auth --peer-cert-allowed-cn=n --peer-cert-allowed-hostname=n`,
    /exclusive/,
  );
  rejects(`${https} ${pair} --peer-client-cert-file=c`, /must both be present/);
  const { peers, warnings } = settings(`${https} ${pair} --peer-trusted-ca-file=f --peer-cert-allowed-cn=a,b`);
  assert.deepEqual([peers?.tls.trustedCaFile, peers?.tls.allowedCommonNames, warnings], ['f', ['a', 'b'], []]);
  assert.match(
    settings('--members=3 --peer-client-cert-auth').warnings.join(),
    /no peer port.*--peer-client-cert-auth/,
  );
});

test('parseInitialCluster groups peer URLs by member name', () => {
  const members = parseInitialCluster('a=http://h:1,b=http://h:2,a=http://h:3');
  assert.deepEqual(
    [...members],
    [
      ['a', ['http://h:1', 'http://h:3']],
      ['b', ['http://h:2']],
    ],
  );
  assert.throws(() => parseInitialCluster('a=http://h:1,b'), /error setting up initial cluster: URL scheme must be/);
});

test('argumentsForEtcd detects the program names etcd and kvorum-etcd, and --name', () => {
  for (const program of ['/usr/bin/etcd', 'C:\\bin\\kvorum-etcd.js', 'etcd', '/lib/kvorum-etcd.js', 'ETCD.exe']) {
    assert.deepEqual(argumentsForEtcd(program, ['start']), ['start'], program);
  }
  const kvorum = '/usr/bin/kvorum';
  assert.deepEqual(argumentsForEtcd(kvorum, ['start', '--name', 'a']), ['--name', 'a']);
  assert.deepEqual(argumentsForEtcd(kvorum, ['-name=a']), ['-name=a']);
  for (const args of [[], ['start'], ['put', '--name'], ['--members', '3'], ['exec', '--', 'x', '--name', 'a']]) {
    assert.equal(argumentsForEtcd(kvorum, args), undefined, args.join(' '));
  }
});

test("kvorum-etcd has etcd's 113 flags, without duplicates", () => {
  assert.equal(new Set(CURRENT_FLAGS.map(({ name }) => name)).size, 113);
  assert.equal(CURRENT_FLAGS.length, 113);
});

test('values with which etcd starts become valid options, with a warning if their meaning may surprise', () => {
  const jwt = 'jwt,sign-method=HS256,priv-key=k';
  const cases = [
    ['--bcrypt-cost=0', 'bcryptCost', undefined, 1],
    ['--bcrypt-cost=32', 'bcryptCost', undefined, 1],
    ['--bcrypt-cost=4', 'bcryptCost', 4, 0],
    ['--metrics=all', 'metrics', undefined, 1],
    ['--max-learners=0', 'maxLearners', 1, 1],
    ['--quota-backend-bytes=9223372036854775807', 'quotaBackendBytes', Number.MAX_SAFE_INTEGER, 0],
    ['--grpc-keepalive-interval=-1s', 'grpcKeepaliveIntervalMs', 0, 0],
    ['--corrupt-check-time=1500us', 'corruptCheckIntervalMs', 2, 0],
    ['--auto-compaction-retention=+1', 'autoCompactionRetention', '1', 0],
    ['--auto-compaction-retention=-1h', 'autoCompactionRetention', '0', 1],
    ['--feature-gates=AllBeta=true, InitialCorruptCheck = true', 'initialCorruptCheck', true, 0],
    [`--auth-token=${jwt},issuer=me,ttl=5m`, 'authToken', `${jwt},ttl=5m`, 1],
    [`--auth-token=${jwt},ttl=0s`, 'authToken', `${jwt},ttl=1000ms`, 1],
    ['--peer-client-key-file=k', 'tls', undefined, 1],
  ] as const;
  for (const [flag, name, value, warningCount] of cases) {
    const { options, warnings } = resolveSettings(readArguments([flag]));
    assert.doesNotThrow(() => resolveOptions(options), flag);
    assert.deepEqual([options[name], warnings.length], [value, warningCount], flag);
  }
});

test("URLs in Go's other spellings are accepted, and an unusable one is not advertised", () => {
  const { options, warnings } = settings(
    '--listen-client-urls=http://127.0.0.1:,unix:a.sock --advertise-client-urls=http://u:p@a:1,http://a:99999',
  );
  const [member] = options.initialMembers ?? [];
  assert.deepEqual(member?.listenClientUrls, ['http://127.0.0.1:0', 'unix://a.sock']);
  assert.deepEqual([member?.advertiseClientUrls, warnings.length], [['http://a:1'], 1]);
});
