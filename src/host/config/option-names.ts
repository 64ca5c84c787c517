import type { ClusterOptions, ClusterTlsOptions } from './options.js';

type OptionName = keyof ClusterOptions | keyof ClusterTlsOptions;
type FlagNames<Options> = { readonly [Name in keyof Required<Options>]: string | undefined };

/** Undefined if there is no such flag, or if the flag has another meaning. */
export const clusterFlags = {
  members: 'members',
  dataDir: 'data-dir',
  ephemeral: 'ephemeral',
  unsafeNoFsync: 'unsafe-no-fsync',
  threads: 'threads',
  keepProcessAlive: undefined,
  fromSnapshot: undefined,
  from: 'from',
  backupDir: 'backup-dir',
  backupIntervalMs: 'backup-interval',
  backupRetention: 'backup-retention',
  ports: 'port',
  nextFreePorts: undefined,
  listenClientUrls: 'listen-client-urls',
  advertiseClientUrls: 'advertise-client-urls',
  founders: undefined,
  tls: undefined,
  token: 'initial-cluster-token',
  heartbeatIntervalMs: 'heartbeat-interval',
  electionTimeoutMs: 'election-timeout',
  snapshotCount: 'snapshot-count',
  snapshotCatchUpEntries: 'snapshot-catchup-entries',
  maxTxnOps: 'max-txn-ops',
  maxRequestBytes: 'max-request-bytes',
  quotaBackendBytes: 'quota-backend-bytes',
  watchProgressNotifyIntervalMs: 'watch-progress-notify-interval',
  leaseCheckpoint: undefined,
  strictReconfigCheck: 'strict-reconfig-check',
  maxLearners: 'max-learners',
  startAddedMembers: 'start-added-members',
  autoCompactionMode: 'auto-compaction-mode',
  autoCompactionRetention: 'auto-compaction-retention',
  corruptCheckIntervalMs: 'corrupt-check-time',
  compactHashCheck: undefined,
  compactHashCheckIntervalMs: 'compact-hash-check-time',
  stopGrpcServiceOnDefrag: undefined,
  initialCorruptCheck: undefined,
  cors: 'cors',
  hostWhitelist: 'host-whitelist',
  maxConcurrentStreams: 'max-concurrent-streams',
  grpcKeepaliveMinTimeMs: 'grpc-keepalive-min-time',
  grpcKeepaliveIntervalMs: 'grpc-keepalive-interval',
  grpcKeepaliveTimeoutMs: 'grpc-keepalive-timeout',
  metrics: 'metrics',
  listenMetricsUrls: 'listen-metrics-urls',
  enableGrpcGateway: 'enable-grpc-gateway',
  authToken: 'auth-token',
  authTokenTtlSeconds: 'auth-token-ttl',
  bcryptCost: 'bcrypt-cost',
  logLevel: 'log-level',
  logFormat: 'log-format',
  logOutputs: 'log-outputs',
} as const satisfies FlagNames<ClusterOptions>;

export const tlsFlags = {
  certFile: 'cert-file',
  keyFile: 'key-file',
  trustedCaFile: 'trusted-ca-file',
  clientCertAuth: 'client-cert-auth',
  clientCrlFile: 'client-crl-file',
  clientCertAllowedHostname: 'client-cert-allowed-hostname',
  autoTls: 'auto-tls',
  selfSignedCertValidity: 'self-signed-cert-validity',
  cipherSuites: 'cipher-suites',
  tlsMinVersion: 'tls-min-version',
  tlsMaxVersion: 'tls-max-version',
} as const satisfies FlagNames<ClusterTlsOptions>;

const flagNames: Readonly<Record<OptionName, string | undefined>> = { ...clusterFlags, ...tlsFlags };

let speaksOfFlags = false;

/** Called once by the command at its start: messages then name flags instead of options. */
export function speakOfFlags(): void {
  speaksOfFlags = true;
}

/** The name of an option in messages. */
export function nameOf(option: OptionName): string {
  const flag = flagNames[option];
  return speaksOfFlags && flag !== undefined ? `--${flag}` : option;
}
