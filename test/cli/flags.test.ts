import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOptions, evenSizeWarning, readFlags, unknownVariables } from '../../src/cli/args/cluster-options.js';
import { parseArguments } from '../../src/cli/args/parse.js';
import { KUBERNETES_FLAGS, START_FLAGS } from '../../src/cli/args/start-flags.js';
import { readTlsOptions, tlsFlags } from '../../src/cli/connect/tls.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from '../../src/host/config/schema.js';

test("readFlags accepts all of etcd's flag syntaxes", () => {
  const values = readFlags(['--members', '5', '-data-dir=x', '--ephemeral=false', '--log-level', 'warn'], {});
  assert.deepEqual(
    [...values],
    [
      ['members', '5'],
      ['data-dir', 'x'],
      ['ephemeral', 'false'],
      ['log-level', 'warn'],
    ],
  );
});

test('readFlags reads environment variables, and rejects a flag whose variable is also set', () => {
  const environment = { ETCD_ELECTION_TIMEOUT: '2000', ETCD_MAX_TXN_OPS: '7', HOME: '/' };
  const options = clusterOptions(readFlags([], environment), [1, 2, 3]);
  assert.equal(options.electionTimeoutMs, 2000);
  assert.equal(options.maxTxnOps, 7);
  const auth = { ETCD_AUTH_TOKEN: 'simple', ETCD_AUTH_TOKEN_TTL: '5', ETCD_BCRYPT_COST: '4' };
  const { authToken, authTokenTtlSeconds, bcryptCost } = clusterOptions(readFlags([], auth), [1, 2, 3]);
  assert.deepEqual([authToken, authTokenTtlSeconds, bcryptCost], ['simple', 5, 4]);
  assert.throws(() => readFlags(['--election-timeout=1'], environment), /conflicting environment variable/);
  assert.deepEqual(unknownVariables({ ...environment, ETCD_NONSENSE: '1' }), ['ETCD_NONSENSE']);
});

test('an empty environment variable counts as unset, as in etcd', () => {
  const environment = { ETCD_LOG_LEVEL: '', ETCD_MAX_TXN_OPS: '', ETCD_AUTO_TLS: '', ETCD_LISTEN_CLIENT_URLS: '' };
  assert.deepEqual([...readFlags(['--log-level=warn'], environment)], [['log-level', 'warn']]);
  assert.deepEqual(unknownVariables(environment), []);
  const empty = { ETCDCTL_CACERT: '', ETCDCTL_INSECURE_SKIP_TLS_VERIFY: '' };
  assert.equal(readTlsOptions(parseArguments([], tlsFlags, { environment: empty }).values), undefined);
});

test('an invalid flag is rejected with a remedy', () => {
  assert.throws(() => readFlags(['--datadir', 'x'], {}), /unknown flag --datadir/);
  assert.throws(() => readFlags(['--client-urls', 'x'], {}), /did you mean --listen-client-urls/);
  assert.throws(() => readFlags(['--members'], {}), /--members needs a value/);
  assert.throws(() => readFlags(['extra'], {}), /unexpected argument extra/);
  assert.throws(() => clusterOptions(readFlags(['--members=three'], {}), []), /--members must be an integer/);
  assert.throws(
    () => clusterOptions(readFlags(['--log-level=loud'], {}), []),
    /--log-level must be one of .*, got loud/,
  );
  assert.throws(() => clusterOptions(readFlags(['--ephemeral=maybe'], {}), []), /true or false/);
});

test('clusterOptions applies the defaults of the command', () => {
  const options = clusterOptions(new Map(), [2379, 22379, 32379, 42379]);
  const ports = { ports: [2379, 22379, 32379], nextFreePorts: true };
  assert.deepEqual(options, { members: 3, dataDir: 'kvorum.data', ...ports, logLevel: 'info' });
  const ephemeral = clusterOptions(readFlags(['--ephemeral', '--listen-client-urls=http://a:1,http://a:2'], {}), []);
  assert.deepEqual(ephemeral, {
    members: 2,
    ephemeral: true,
    listenClientUrls: ['http://a:1', 'http://a:2'],
    logLevel: 'info',
  });
});

test("durations use Go's syntax, and feature gates use etcd's names", () => {
  const read = (...args: string[]) => clusterOptions(readFlags(args, {}), [1, 2, 3]);
  const intervalMs = (text: string) => read(`--watch-progress-notify-interval=${text}`).watchProgressNotifyIntervalMs;
  assert.deepEqual(['100ms', '1m30s', '2h', '1.5s', '0'].map(intervalMs), [100, 90_000, 7_200_000, 1_500, 0]);
  assert.throws(() => intervalMs('5'), /must be a duration such as 500ms, 10s or 1m30s, got 5/);
  assert.throws(() => intervalMs('5s!'), /must be a duration/);
  assert.equal(read('--feature-gates=AllBeta=false,LeaseCheckpoint=true').leaseCheckpoint, true);
  assert.equal(read('--feature-gates=LeaseCheckpoint=false').leaseCheckpoint, false);
  assert.equal(read('--feature-gates=AllAlpha=true').leaseCheckpoint, true);
  assert.equal(read('--feature-gates=LeaseCheckpoint=false,AllAlpha=true').leaseCheckpoint, false);
  assert.equal(read('--feature-gates=StopGRPCServiceOnDefrag=true').stopGrpcServiceOnDefrag, true);
  assert.throws(() => read('--feature-gates=Nonsense=true'), /unrecognized feature gate: Nonsense/);
  assert.throws(() => read('--feature-gates=LeaseCheckpoint'), /LeaseCheckpoint must be true or false, got no value/);
});

test('every flag except those of the command itself sets an option', () => {
  const known = new Set(Object.values({ ...OPTIONS, ...TLS_OPTIONS } as OptionSpecs).map(({ flag }) => flag));
  const others = Object.keys(START_FLAGS).filter(name => !known.has(name));
  const ofKubernetes = Object.keys(KUBERNETES_FLAGS);
  assert.deepEqual(others, ['feature-gates', 'lab', 'no-lab', ...ofKubernetes, 'help', 'help-all', 'version']);
  const names = Object.keys(START_FLAGS);
  assert.deepEqual(
    [...known].filter(name => name !== undefined && !names.includes(name)),
    [],
  );
});

test('evenSizeWarning explains the quorum of an even number of members', () => {
  assert.equal(evenSizeWarning(3), undefined);
  assert.equal(
    evenSizeWarning(4),
    '4 members need 3 for a quorum and survive 1 failure, no more than 3 members do; use 3 or 5',
  );
  assert.match(evenSizeWarning(2) as string, /survive 0 failures/);
});

test('--cors, --host-whitelist and --enable-grpc-gateway set their options', () => {
  const read = (...args: string[]) => {
    const { cors, hostWhitelist, enableGrpcGateway } = clusterOptions(readFlags(args, {}), [1, 2, 3]);
    return { cors, hostWhitelist, enableGrpcGateway };
  };
  assert.deepEqual(read('--cors=*', '--host-whitelist=a.example, b.example', '--enable-grpc-gateway=false'), {
    cors: ['*'],
    hostWhitelist: ['a.example', 'b.example'],
    enableGrpcGateway: false,
  });
  assert.deepEqual(read('--cors', '', '--enable-grpc-gateway'), {
    cors: [],
    hostWhitelist: undefined,
    enableGrpcGateway: true,
  });
});

test('--strict-reconfig-check and --start-added-members set their options', () => {
  const read = (...args: string[]) => {
    const { strictReconfigCheck, startAddedMembers } = clusterOptions(readFlags(args, {}), [1, 2, 3]);
    return [strictReconfigCheck, startAddedMembers];
  };
  assert.deepEqual(read(), [undefined, undefined]);
  assert.deepEqual(read('--strict-reconfig-check=false', '--start-added-members=false'), [false, false]);
});

test('the flags for auto-compaction and corruption checks set their options', () => {
  const read = (...args: string[]) => clusterOptions(readFlags(args, {}), [1, 2, 3]);
  const options = read('--auto-compaction-mode=revision', '--auto-compaction-retention=500', '--corrupt-check-time=4h');
  assert.equal(options.autoCompactionMode, 'revision');
  assert.equal(options.autoCompactionRetention, '500');
  assert.equal(options.corruptCheckIntervalMs, 4 * 3_600_000);
  assert.equal(options.initialCorruptCheck, undefined);
  assert.equal(read('--feature-gates=InitialCorruptCheck=true').initialCorruptCheck, true);
  const { compactHashCheck, compactHashCheckIntervalMs } = read(
    '--feature-gates=CompactHashCheck=true',
    '--compact-hash-check-time=30s',
  );
  assert.deepEqual([compactHashCheck, compactHashCheckIntervalMs], [true, 30_000]);
});
