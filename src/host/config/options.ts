/**
 * The options of a cluster with their types, and the command-line flag of each.
 *
 * Each part of the host takes its options from here and checks them; options.ts combines the results. If an option is
 * missing in one of the tables below, the code does not compile.
 */
import type { ConnectOptions } from '../../client/connect.js';

export const logLevels = ['debug', 'info', 'warn', 'error', 'panic', 'fatal', 'silent'] as const;
export type LogLevel = (typeof logLevels)[number];

/** `json` writes a JSON object per line, as etcd does; `console` is for people. */
export const logFormats = ['json', 'console'] as const;
export type LogFormat = (typeof logFormats)[number];

export const threadChoices = ['each', 'one'] as const;

export interface ClusterOptions extends EdgeOptions {
  /** Number of members, 1 to 7; default 3. */
  readonly members?: number;
  /**
   * `each` (the default): every member has a thread. `one`: all members share a thread, which starts faster and takes
   * less memory; a member that is busy or waits for its disk then holds up the others.
   */
  readonly threads?: (typeof threadChoices)[number];
  /** The directory for the data, which survives restarts. Without it the cluster is ephemeral. */
  readonly dataDir?: string;
  /** Use a temporary directory that is removed on close, and do not sync writes to disk. */
  readonly ephemeral?: boolean;
  /**
   * etcd's --unsafe-no-fsync: writes are not synced. The data survives the end of the process but not a crash of the
   * machine.
   */
  readonly unsafeNoFsync?: boolean;
  /**
   * Keep the process alive until the cluster is closed, as for a server. By default (false) the process ends when it
   * has nothing else to do and no call is pending, and the cluster ends with it.
   */
  readonly keepProcessAlive?: boolean;
  /** Start a new cluster from a snapshot file of kvorum or etcd. `dataDir` must not have a cluster yet. */
  readonly fromSnapshot?: string;
  /**
   * Start a new cluster from the present state of a running server, kvorum or etcd: its URL, or the options of
   * `connect`. Ignored if `dataDir` already has a cluster.
   */
  readonly from?: string | ConnectOptions;
  /** The directory for scheduled backups; default: no backups. */
  readonly backupDir?: string;
  /** The time between two backups; default one hour, at least one second. */
  readonly backupIntervalMs?: number;
  /** How many backups are kept; default 24. */
  readonly backupRetention?: number;
  /** The client port of each member on 127.0.0.1; 0 means a free one, which is also the default. */
  readonly ports?: readonly number[];
  /** If one of `ports` is in use, take the next free one; default false. */
  readonly nextFreePorts?: boolean;
  /**
   * The client URL of each member (http://host:port, https://host:port), or one with port 0 for all; replaces `ports`.
   */
  readonly listenClientUrls?: readonly string[];
  /** The client URL that each member publishes; default: where it listens. */
  readonly advertiseClientUrls?: readonly string[];
  /**
   * The members with names and addresses of their own, as with etcd's flags. Replaces `members`, `ports` and the URLs
   * above.
   */
  readonly founders?: readonly Founder[];
  /**
   * TLS for all client endpoints, or with `listenClientUrls` for those with https. `true` makes certificates
   * (`Cluster.tls`).
   */
  readonly tls?: boolean | ClusterTlsOptions;
  /** etcd's --initial-cluster-token, which determines the ids of cluster and members. Default `etcd-cluster`. */
  readonly token?: string;
  readonly heartbeatIntervalMs?: number;
  readonly electionTimeoutMs?: number;
  /** After how many applied entries the log is compacted; default 10000. */
  readonly snapshotCount?: number;
  /** How many compacted entries are kept for slow followers; default 5000. */
  readonly snapshotCatchUpEntries?: number;
  readonly maxTxnOps?: number;
  readonly maxRequestBytes?: number;
  /** etcd's --quota-backend-bytes: 0 means the default of 2 GiB, a negative number no quota. */
  readonly quotaBackendBytes?: number;
  /** etcd's --watch-progress-notify-interval; default 10 minutes, at least 100 ms. */
  readonly watchProgressNotifyIntervalMs?: number;
  /** Replicate the remaining time of long leases, so that a new leader does not restart them. Default false. */
  readonly leaseCheckpoint?: boolean;
  /** Refuse membership changes that could cost the quorum; default true, as in etcd. */
  readonly strictReconfigCheck?: boolean;
  /** etcd's --max-learners: the most learners at a time; default 1. */
  readonly maxLearners?: number;
  /**
   * Start a thread on a free port for a member that a client has added (`etcdctl member add`); default true. Otherwise
   * that member stays "unstarted", as in etcd until its process is started. `addMember` always starts its member.
   */
  readonly startAddedMembers?: boolean;
  /** etcd's --auto-compaction-mode; default `periodic`. */
  readonly autoCompactionMode?: 'periodic' | 'revision';
  /** etcd's --auto-compaction-retention: hours or a duration like `30m`, or revisions; default `0`, never. */
  readonly autoCompactionRetention?: string;
  /** etcd's --corrupt-check-time: how often the leader compares the members' hashes; default 0, never. */
  readonly corruptCheckIntervalMs?: number;
  /**
   * etcd's gate CompactHashCheck: the leader compares the hashes that members compute during compactions. Default
   * false.
   */
  readonly compactHashCheck?: boolean;
  /** etcd's --compact-hash-check-time: how often these hashes are compared; default one minute. */
  readonly compactHashCheckIntervalMs?: number;
  /** etcd's gate StopGRPCServiceOnDefrag: gRPC health reports NOT_SERVING during a defragmentation. Default false. */
  readonly stopGrpcServiceOnDefrag?: boolean;
  /** etcd's gate InitialCorruptCheck: a starting member compares its hash with the others'. Default false. */
  readonly initialCorruptCheck?: boolean;
  /** The web origins whose scripts may use the HTTP API, `*` for any; default none, unlike etcd, which allows any. */
  readonly cors?: readonly string[];
  /** The host names allowed in HTTP requests without TLS; default any. */
  readonly hostWhitelist?: readonly string[];
  /** `extensive` adds the durations of calls to the metrics; default `basic`. */
  readonly metrics?: 'basic' | 'extensive';
  /**
   * An additional URL for each member that only serves its metrics and health checks. An added member gets one on the
   * first member's host, with a free port that it keeps.
   */
  readonly listenMetricsUrls?: readonly string[];
  /** etcd's JSON gateway under /v3/; default true. */
  readonly enableGrpcGateway?: boolean;
  /** etcd's --auth-token: `simple` (default), or `jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m`. */
  readonly authToken?: string;
  /** etcd's --auth-token-ttl: how many seconds after its last use a simple token expires; default 300. */
  readonly authTokenTtlSeconds?: number;
  /** etcd's --bcrypt-cost of passwords, 4 to 31; default 10. */
  readonly bcryptCost?: number;
  /** `debug`, `info`, `warn`, `error` or `silent`; default `warn` for the library, `info` for the command. */
  readonly logLevel?: LogLevel;
  /** etcd's --log-format; default `console` for terminals, `json` for everything else. */
  readonly logFormat?: LogFormat;
  /** etcd's --log-outputs: `stderr`, `stdout` or file paths; default stderr. */
  readonly logOutputs?: readonly string[];
}

/** The limits for clients, named as in etcd. Durations are in milliseconds. */
export interface EdgeOptions {
  /**
   * etcd's --max-concurrent-streams: the most concurrent calls of a connection; the default, 4294967295, is also meant
   * by 0.
   */
  readonly maxConcurrentStreams?: number;
  /**
   * etcd's --grpc-keepalive-min-time: a client that pings more often gets too_many_pings and is disconnected; default
   * 5000. As in etcd, 0 means gRPC's own default of 5 minutes.
   */
  readonly grpcKeepaliveMinTimeMs?: number;
  /**
   * etcd's --grpc-keepalive-interval: a connection that is silent for this long is pinged; default 2 hours, 0 for
   * never.
   */
  readonly grpcKeepaliveIntervalMs?: number;
  /**
   * etcd's --grpc-keepalive-timeout: how long to wait for the answer to such a ping; default 20000, which is also meant
   * by 0.
   */
  readonly grpcKeepaliveTimeoutMs?: number;
}

/** etcd's TLS flags for client endpoints, with the same names. */
export interface ClusterTlsOptions {
  /**
   * PEM files of the server's certificate, followed by its intermediates, and of its key. Read again when they change.
   */
  readonly certFile?: string;
  readonly keyFile?: string;
  /** PEM file of the authorities whose client certificates are accepted. If given, every client needs a certificate. */
  readonly trustedCaFile?: string;
  /** Require a certificate from every client. Default: if `trustedCaFile` is given. */
  readonly clientCertAuth?: boolean;
  /** A revocation list (DER or PEM) of client certificates that are no longer accepted. */
  readonly clientCrlFile?: string;
  /** Only accept client certificates for one of these host names or addresses. */
  readonly clientCertAllowedHostname?: readonly string[];
  /**
   * Make an authority, a server certificate and a client certificate, and keep them in the data directory. Default: if
   * neither `certFile` nor `keyFile` is given.
   */
  readonly autoTls?: boolean;
  /** How many years certificates made by kvorum are valid; default 1. */
  readonly selfSignedCertValidity?: number;
  /** The cipher suites of TLS 1.2, by Go's names; default: all secure ones. */
  readonly cipherSuites?: readonly string[];
  /** `TLS1.2` (the default) or `TLS1.3`. */
  readonly tlsMinVersion?: string;
  /** `TLS1.2` or `TLS1.3`; default: the newest version. */
  readonly tlsMaxVersion?: string;
}

/** A founding member with its own name and addresses. */
export interface Founder {
  /** Must be unique. */
  readonly name: string;
  /** They determine the member's id, as in etcd; nothing listens there. */
  readonly peerUrls: readonly string[];
  /** Where it listens: any number of TCP ports or unix sockets. The first is its `endpoint`. */
  readonly listenClientUrls: readonly string[];
  /** The client URLs that it publishes; default: where it listens. */
  readonly advertiseClientUrls?: readonly string[];
  /** Additional URLs that only serve its metrics and health checks; replaces the cluster's `listenMetricsUrls`. */
  readonly listenMetricsUrls?: readonly string[];
  /** The member stays down until its `start` is called; default false. The others must be a majority. */
  readonly startsLater?: boolean;
}
