/**
 * Every flag of etcd, with its default as etcd's help shows it. Flags that `kvorum start` also has come from the option
 * schema; only their differences are stated here. A flag is handled in one of four ways:
 *
 *     honor     it has the same meaning as in etcd
 *     ignore    it is accepted silently, because it could make no difference
 *     warn      it is accepted with a warning, because kvorum lacks the feature
 *     reject    it is an error, whose message names the alternative
 */
import { findStartFlag, formatDefault, type StartFlag } from '../flag-table.js';

/** `list`: items between commas; `urls`: such a list of URLs; `choice`: one of `choices`. */
export type Kind = 'text' | 'number' | 'duration' | 'boolean' | 'list' | 'urls' | 'choice';

export interface EtcdFlag {
  readonly name: string;
  readonly kind: Kind;
  /** Empty: none. */
  readonly initial: string;
  readonly does: 'honour' | 'ignore' | 'warn' | { readonly refuse: string };
  readonly help: string;
  readonly choices?: readonly string[];
}

type Row = readonly [name: string, kind: Kind | readonly string[], initial: string, help: string];

const honour = (...rows: readonly Row[]) => rows.map(row => flagOf(row, 'honour'));
const ignore = (...rows: readonly Row[]) => rows.map(row => flagOf(row, 'ignore'));
const warn = (...rows: readonly Row[]) => rows.map(row => flagOf(row, 'warn'));
const refuse = (text: string, ...rows: readonly Row[]) =>
  rows.map(row => flagOf(row, { refuse: `--${row[0]}${text}` }));

/** Declares a flag of `kvorum start` as a flag of etcd. */
function shared(name: string, differences: Partial<EtcdFlag> = {}): EtcdFlag {
  const spec = findStartFlag(name) as StartFlag;
  return { name, kind: spec.kind, initial: formatDefault(spec), does: 'honour', help: spec.help, ...differences };
}

function flagOf([name, kind, initial, help]: Row, does: EtcdFlag['does']): EtcdFlag {
  if (typeof kind === 'string') return { name, kind, initial, does, help };
  return { name, kind: 'choice', choices: kind, initial, does, help };
}

const elsewhere = ' finds members in other processes; kvorum runs all in one: --members N';
const v2Steps = ['', 'not-yet', 'write-only', 'write-only-skip-check', 'write-only-drop-data', 'gone'];

/** As etcd's help groups them. */
export const flagGroups: Readonly<Record<string, readonly EtcdFlag[]>> = {
  Member: [
    ...honour(
      ['name', 'text', 'default', 'name of this member'],
      ['listen-peer-urls', 'urls', 'http://localhost:2380', 'checked; nothing listens there'],
      ['listen-client-http-urls', 'urls', '', 'where clients are served besides'],
      ['config-file', 'text', '', 'YAML file with the flags; all other flags and variables are ignored then'],
      ['version', 'boolean', 'false', 'print the release that is followed'],
    ),
    shared('data-dir', { initial: `\${name}.etcd` }),
    shared('snapshot-count'),
    shared('snapshot-catchup-entries'),
    shared('heartbeat-interval'),
    shared('election-timeout'),
    shared('listen-client-urls', {
      kind: 'urls',
      initial: 'http://localhost:2379',
      help: 'URLs to listen on for clients: http, https, unix or unixs',
    }),
    shared('quota-backend-bytes'),
    shared('max-txn-ops'),
    shared('max-request-bytes'),
    shared('max-concurrent-streams'),
    shared('grpc-keepalive-min-time'),
    shared('grpc-keepalive-interval'),
    shared('grpc-keepalive-timeout'),
    shared('watch-progress-notify-interval', {
      initial: '0s',
      help: 'interval of progress notifications to idle watchers; 0: 10m',
    }),
    shared('feature-gates'),
    ...warn(
      ['wal-dir', 'text', '', 'the log is kept in the data directory'],
      ['memory-mlock', 'boolean', 'false', 'no memory is locked'],
      ['socket-reuse-port', 'boolean', 'false', 'ports are not shared'],
      ['socket-reuse-address', 'boolean', 'false', 'addresses are not shared'],
    ),
    ...ignore(
      ['initial-election-tick-advance', 'boolean', 'true', 'the first election is at once'],
      ['max-snapshots', 'number', '5', 'there are no such files'],
      ['max-wals', 'number', '5', 'there are no such files'],
      ['backend-bbolt-freelist-type', 'text', '', 'the store is LMDB'],
      ['backend-batch-interval', 'duration', '0s', 'the store finds its own pace'],
      ['backend-batch-limit', 'number', '0', 'the store finds its own pace'],
      ['bootstrap-defrag-threshold-megabytes', 'number', '0', 'a start does not defragment'],
      ['raft-read-timeout', 'duration', '5s', 'members share memory'],
      ['raft-write-timeout', 'duration', '5s', 'members share memory'],
    ),
  ],
  Clustering: [
    ...honour(
      ['initial-advertise-peer-urls', 'urls', 'http://localhost:2380', "this member's peer URLs: they enter its id"],
      ['initial-cluster', 'text', `\${name}=http://localhost:2380`, 'NAME=URL,…: members of a new cluster'],
      ['initial-cluster-state', ['new', 'existing'], 'new', 'existing is for members that have data'],
    ),
    shared('initial-cluster-token'),
    shared('advertise-client-urls', {
      kind: 'urls',
      initial: 'http://localhost:2379',
      help: 'client URLs that this member publishes',
    }),
    shared('strict-reconfig-check'),
    shared('max-learners'),
    shared('auto-compaction-mode'),
    shared('auto-compaction-retention'),
    ...refuse(
      elsewhere,
      ['discovery-endpoints', 'list', '', 'refused: members are in one process'],
      ['discovery-token', 'text', '', 'refused: members are in one process'],
      ['discovery-srv', 'text', '', 'refused: members are in one process'],
    ),
    ...ignore(
      ['discovery-srv-name', 'text', '', 'there is no discovery'],
      ['discovery-dial-timeout', 'duration', '2s', 'there is no discovery'],
      ['discovery-request-timeout', 'duration', '5s', 'there is no discovery'],
      ['discovery-keepalive-time', 'duration', '2s', 'there is no discovery'],
      ['discovery-keepalive-timeout', 'duration', '6s', 'there is no discovery'],
      ['discovery-insecure-transport', 'boolean', 'true', 'there is no discovery'],
      ['discovery-insecure-skip-tls-verify', 'boolean', 'false', 'there is no discovery'],
      ['discovery-cert', 'text', '', 'there is no discovery'],
      ['discovery-key', 'text', '', 'there is no discovery'],
      ['discovery-cacert', 'text', '', 'there is no discovery'],
      ['discovery-user', 'text', '', 'there is no discovery'],
      ['discovery-password', 'text', '', 'there is no discovery'],
      ['discovery-fallback', ['exit', 'proxy'], 'exit', 'there is no discovery'],
      ['pre-vote', 'boolean', 'true', 'members always ask before an election'],
      ['v2-deprecation', v2Steps, 'write-only', 'there is no v2 store'],
    ),
  ],
  Security: [
    shared('cert-file'),
    shared('key-file'),
    shared('client-cert-auth'),
    shared('client-crl-file'),
    shared('client-cert-allowed-hostname'),
    shared('trusted-ca-file'),
    shared('auto-tls'),
    shared('self-signed-cert-validity'),
    shared('cipher-suites'),
    shared('tls-min-version'),
    shared('tls-max-version'),
    shared('cors', { initial: '*', help: 'web origins that may use the HTTP API' }),
    shared('host-whitelist'),
    ...ignore(
      ['client-cert-file', 'text', '', 'the server is nobody’s client'],
      ['client-key-file', 'text', '', 'the server is nobody’s client'],
    ),
    ...warn(
      ['peer-cert-file', 'text', '', 'no peer connection to protect'],
      ['peer-key-file', 'text', '', 'no peer connection to protect'],
      ['peer-client-cert-file', 'text', '', 'no peer connection to protect'],
      ['peer-client-key-file', 'text', '', 'no peer connection to protect'],
      ['peer-client-cert-auth', 'boolean', 'false', 'no peer connection to protect'],
      ['peer-trusted-ca-file', 'text', '', 'no peer connection to protect'],
      ['peer-cert-allowed-cn', 'list', '', 'no peer connection to protect'],
      ['peer-cert-allowed-hostname', 'list', '', 'no peer connection to protect'],
      ['peer-auto-tls', 'boolean', 'false', 'no peer connection to protect'],
      ['peer-crl-file', 'text', '', 'no peer connection to protect'],
      ['peer-skip-client-san-verification', 'boolean', 'false', 'no peer connection to protect'],
    ),
  ],
  Auth: [shared('auth-token'), shared('bcrypt-cost'), shared('auth-token-ttl')],
  'Profiling and Monitoring': [
    shared('metrics'),
    shared('listen-metrics-urls', { kind: 'urls', help: 'additional URLs for /metrics and health checks' }),
    shared('enable-grpc-gateway'),
    shared('corrupt-check-time'),
    shared('compact-hash-check-time', { initial: '1m0s' }),
    ...warn(
      ['enable-pprof', 'boolean', 'false', 'there are no profiles of Go'],
      ['enable-distributed-tracing', 'boolean', 'false', 'nothing is traced'],
      ['distributed-tracing-address', 'text', 'localhost:4317', 'nothing is traced'],
      ['distributed-tracing-service-name', 'text', 'etcd', 'nothing is traced'],
      ['distributed-tracing-instance-id', 'text', '', 'nothing is traced'],
      ['distributed-tracing-sampling-rate', 'number', '0', 'nothing is traced'],
    ),
    ...ignore(
      ['warning-apply-duration', 'duration', '100ms', 'slow entries are in the metrics'],
      ['warning-unary-request-duration', 'duration', '300ms', 'slow calls are in the metrics'],
      ['compaction-batch-limit', 'number', '0', 'compactions find their own pace'],
      ['compaction-sleep-interval', 'duration', '0s', 'compactions find their own pace'],
      ['downgrade-check-time', 'duration', '5s', 'all members are of one version'],
    ),
  ],
  Logging: [
    ...honour(['logger', 'text', 'zap', 'zap is the only one']),
    shared('log-level'),
    shared('log-format', { initial: 'json' }),
    shared('log-outputs'),
    ...warn(
      ['enable-log-rotation', 'boolean', 'false', 'log files are not rotated'],
      [
        'log-rotation-config-json',
        'text',
        '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
        'log files are not rotated',
      ],
    ),
  ],
  'Unsafe feature': [
    shared('unsafe-no-fsync'),
    ...refuse(
      ": use 'kvorum snapshot restore FILE --data-dir DIR --members 1', or after a lost quorum 'kvorum member recover --data-dir DIR'",
      ['force-new-cluster', 'boolean', 'false', 'refused: see kvorum member recover'],
    ),
  ],
};

/** Of older releases. etcd 3.6 and later refuse `enable-v2`, and test harnesses give it still. */
const olderFlags: readonly EtcdFlag[] = [
  ...warn(['enable-v2', 'boolean', 'false', 'there is no v2 API']),
  ...ignore(
    ...['cluster-active-size', 'cluster-remove-delay', 'cluster-sync-interval', 'config', 'max-result-buffer'].map(
      silent,
    ),
    ...['max-retry-attempts', 'peer-heartbeat-interval', 'peer-election-timeout', 'retry-interval'].map(silent),
    ...['force', 'snapshot', 'v', 'vv'].map(name => [name, 'boolean', '', 'of etcd 2'] as const),
  ),
];

function silent(name: string): Row {
  return [name, 'text', '', 'of etcd 2'];
}

/** Flags of etcd 3.5 and 3.6 that have become feature gates. */
export const gateFlags: Readonly<Record<string, string>> = {
  'experimental-compact-hash-check-enabled': 'CompactHashCheck',
  'experimental-initial-corrupt-check': 'InitialCorruptCheck',
  'experimental-enable-lease-checkpoint': 'LeaseCheckpoint',
  'experimental-enable-lease-checkpoint-persist': 'LeaseCheckpointPersist',
  'experimental-stop-grpc-service-on-defrag': 'StopGRPCServiceOnDefrag',
  'experimental-txn-mode-write-with-shared-buffer': 'TxnModeWriteWithSharedBuffer',
};

export const currentFlags: readonly EtcdFlag[] = Object.values(flagGroups).flat();

const byName = new Map([...olderFlags, ...currentFlags].map(flag => [flag.name, flag]));

/** The flag that a name means, the names of earlier releases among them; undefined: there is none. */
export function findFlag(name: string): EtcdFlag | undefined {
  if (gateFlags[name] !== undefined) return { name, kind: 'boolean', initial: 'false', does: 'honour', help: '' };
  return byName.get(name) ?? byName.get(name.replace(/^experimental-/, ''));
}
