/**
 * Every flag of etcd, what it does here, and its default as etcd's help shows it.
 *
 *     honour    it means what it means to etcd
 *     ignore    taken in silence: nothing here could differ
 *     warn      taken, and named in a warning: etcd would do something that is missing here
 *     refuse    there is another way, which the message names
 */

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
      ['data-dir', 'text', `\${name}.etcd`, 'where its data lives'],
      ['snapshot-count', 'number', '10000', 'entries between compactions of the log'],
      ['snapshot-catchup-entries', 'number', '5000', 'entries that are kept for slow members'],
      ['heartbeat-interval', 'number', '100', 'milliseconds between heartbeats'],
      ['election-timeout', 'number', '1000', 'milliseconds without a leader before an election'],
      ['listen-peer-urls', 'urls', 'http://localhost:2380', 'checked; nothing listens there'],
      ['listen-client-urls', 'urls', 'http://localhost:2379', 'where clients are served: http, https, unix or unixs'],
      ['listen-client-http-urls', 'urls', '', 'where clients are served besides'],
      [
        'quota-backend-bytes',
        'number',
        '0',
        'size of the store that raises the alarm NOSPACE; 0: 2 GiB, negative: none',
      ],
      ['max-txn-ops', 'number', '128', 'operations in one transaction'],
      ['max-request-bytes', 'number', '1572864', 'largest write'],
      ['max-concurrent-streams', 'number', '4294967295', 'calls one connection may have at a time'],
      ['grpc-keepalive-min-time', 'duration', '5s', 'a client that pings more often is disconnected'],
      ['grpc-keepalive-interval', 'duration', '2h', 'a client silent for so long is pinged; 0: never'],
      ['grpc-keepalive-timeout', 'duration', '20s', 'how long such a ping may stay unanswered'],
      ['watch-progress-notify-interval', 'duration', '0s', 'how often a quiet watcher hears of the revision; 0: 10m'],
      ['feature-gates', 'text', '', 'NAME=true,…'],
      ['config-file', 'text', '', 'YAML file with the flags; all other flags and variables are ignored then'],
      ['version', 'boolean', 'false', 'print the release that is followed'],
    ),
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
      ['initial-cluster-token', 'text', 'etcd-cluster', 'enters the ids of cluster and members'],
      ['advertise-client-urls', 'urls', 'http://localhost:2379', 'what this member tells clients'],
      ['strict-reconfig-check', 'boolean', 'true', 'refuse membership changes that could cost the quorum'],
      ['max-learners', 'number', '1', 'learners at a time'],
      ['auto-compaction-mode', 'text', 'periodic', 'periodic or revision'],
      ['auto-compaction-retention', 'text', '0', 'history that is kept: hours, a duration or revisions; 0: everything'],
    ),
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
    ...honour(
      ['cert-file', 'text', '', 'certificate of the client endpoints, PEM'],
      ['key-file', 'text', '', 'its key'],
      ['client-cert-auth', 'boolean', 'false', 'require a certificate from every client'],
      ['client-crl-file', 'text', '', 'list of revoked client certificates'],
      ['client-cert-allowed-hostname', 'list', '', 'only accept client certificates for one of these names'],
      ['trusted-ca-file', 'text', '', 'authorities that sign client certificates, PEM'],
      ['auto-tls', 'boolean', 'false', 'make certificates, kept in the data directory'],
      ['self-signed-cert-validity', 'number', '1', 'years that those are valid'],
      ['cipher-suites', 'list', '', "TLS 1.2 suites by Go's names"],
      ['tls-min-version', 'text', 'TLS1.2', 'TLS1.2 or TLS1.3'],
      ['tls-max-version', 'text', '', 'TLS1.2 or TLS1.3'],
      ['cors', 'list', '*', 'web origins whose scripts may use the HTTP API'],
      ['host-whitelist', 'list', '*', 'hosts that a cleartext HTTP request may be for'],
    ),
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
  Auth: honour(
    ['auth-token', 'text', 'simple', 'simple, or jwt,sign-method=RS256,pub-key=FILE,…'],
    ['bcrypt-cost', 'number', '10', 'cost of hashing a password, 4 to 31'],
    ['auth-token-ttl', 'number', '300', 'seconds a simple token lives after its last use'],
  ),
  'Profiling and Monitoring': [
    ...honour(
      ['metrics', 'text', 'basic', 'basic, or extensive: with how long calls take'],
      ['listen-metrics-urls', 'urls', '', 'where metrics and health checks are besides'],
      ['enable-grpc-gateway', 'boolean', 'true', 'the JSON API under /v3/'],
      ['corrupt-check-time', 'duration', '0s', "how often the members' hashes are compared; 0: never"],
      [
        'compact-hash-check-time',
        'duration',
        '1m0s',
        'how often those of compactions are, with the gate CompactHashCheck',
      ],
    ),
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
    ...honour(
      ['log-level', 'text', 'info', 'debug, info, warn, error, panic or fatal'],
      ['log-format', 'text', 'json', 'json or console'],
      ['log-outputs', 'list', 'default', 'stderr, stdout or files'],
      ['logger', 'text', 'zap', 'zap is the only one'],
    ),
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
    ...honour(['unsafe-no-fsync', 'boolean', 'false', 'sync nothing: data survive the end of the process only']),
    ...refuse(
      ": use 'kvorum snapshot restore FILE --data-dir DIR --members 1', or after a lost quorum 'kvorum member recover --data-dir DIR'",
      [...(['force-new-cluster', 'boolean', 'false', 'refused: see kvorum member recover'] as const)],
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
