/**
 * What the host and a member's thread exchange besides ring records: the boot message, control calls and status cells.
 *
 * Control calls use comlink and are rare (start, campaign, stop, pause). Clients' requests never use them.
 */

import type { KeySpan } from '../base/key-ranges.js';
import type { FileIdentity } from '../runtime/file-identity.js';
import type { EtcdErrorCode } from '../wire/errors.js';
import type { UndeliveredRevisions } from '../wire/watch.js';
import { Cells } from './cells.js';
import type { DoorbellBuffer } from './doorbell.js';
import type { Failure } from './failure.js';
import type { LinkBuffers } from './layout.js';
import { LOG_SUMMARY_CELLS } from './log-summary.js';

/** Position of each number in a member's status cells. */
export const Cell = {
  role: 0,
  term: 1,
  leaderPosition: 2,
  alarms: 3,
  publishedAttributes: 4,
  /** Position of the member that this member voted for in its current term; -1 for none. */
  votePosition: 5,
  /** The cluster version as major * 1000 + minor; 0 until it is decided. */
  clusterVersion: 12,
  /** 1 if auth is on. */
  authEnabled: 15,
  /** The end of the member's log (log-summary.ts). */
  logSummary: 16,
  count: 16 + LOG_SUMMARY_CELLS,
} as const;

/** Values of Cell.role. */
export const Role = { follower: 0, preCandidate: 1, candidate: 2, leader: 3 } as const;

/** Bits of Cell.alarms, one per alarm type of etcdserverpb.AlarmType (1 = NOSPACE, 2 = CORRUPT). */
export function alarmBit(alarmType: number): number {
  return 1 << alarmType;
}

/** Status numbers of one member, shared between its thread (writer) and the host (reader). */
export class StatusCells extends Cells {
  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(Cell.count * 8)) {
    super(buffer);
  }
}

/** The identity of a member. IDs are uint64, carried as bigint (structured clone keeps them). */
export interface MemberIdentity {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/**
 * How much larger than --max-request-bytes a request or watch response may be on the wire (etcd: grpcOverheadBytes).
 */
export const GRPC_OVERHEAD_BYTES = 512 * 1024;

/** The settings of a member. Their defaults and ranges are declared in host/config/schema.ts. */
export interface MemberSettings {
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly snapshotCount: number;
  readonly snapshotCatchUpEntries: number;
  readonly maxTxnOps: number;
  readonly maxRequestBytes: number;
  /** 0 = etcd's default of 2 GiB, negative = no quota. */
  readonly quotaBackendBytes: number;
  /** How often an idle watcher gets a progress notification, if it requested them. */
  readonly watchProgressNotifyIntervalMs: number;
  /** How often the remaining time of long leases is replicated; 0 for never (etcd's gate LeaseCheckpoint). */
  readonly leaseCheckpointIntervalMs: number;
  /** Reject membership changes that could lose the quorum (etcd's --strict-reconfig-check). */
  readonly strictReconfigCheck: boolean;
  /** The history that auto-compaction retains, in milliseconds or revisions; 0 for never. */
  readonly autoCompaction: { readonly mode: 'periodic' | 'revision'; readonly retention: number };
  /** How often the leader compares the members' hashes; 0 for never. */
  readonly corruptCheckIntervalMs: number;
  /** How often the leader compares the hashes of compactions; 0 for never (etcd's gate CompactHashCheck). */
  readonly compactHashCheckIntervalMs: number;
  /** Whether health reports NOT_SERVING during a defragmentation (etcd's gate StopGRPCServiceOnDefrag). */
  readonly stopGrpcServiceOnDefrag: boolean;
  readonly reportedFeatureGates: readonly string[];
  /** Whether a member compares its hash with the others' before it is ready. */
  readonly initialCorruptCheck: boolean;
  /** The kind of token that a login returns (etcd's --auth-token). Only the host knows tokens of kind `jwt`. */
  readonly authToken: 'simple' | 'jwt';
  /** How long a simple token lives after its last use (etcd's --auth-token-ttl). */
  readonly authTokenTtlSeconds: number;
  /** How many members may be learners at a time (etcd's --max-learners). */
  readonly maxLearners: number;
  /** The member reports a read or an apply that takes longer (etcd's --warning-apply-duration). */
  readonly warningApplyDurationMs: number;
  /** False for --ephemeral, whose directory is removed on exit, and for --unsafe-no-fsync: no fsync. */
  readonly durable: boolean;
}

/** Returns how long a request may wait for Raft: 5 s and two election timeouts, as in etcd. */
export function requestTimeoutMs({ electionTimeoutMs }: Pick<MemberSettings, 'electionTimeoutMs'>): number {
  return 5_000 + 2 * electionTimeoutMs;
}

/** Returns the election timeout in heartbeats, rounded down as in etcd. */
export function electionTicksOf({
  electionTimeoutMs,
  heartbeatIntervalMs,
}: Pick<MemberSettings, 'electionTimeoutMs' | 'heartbeatIntervalMs'>): number {
  return Math.floor(electionTimeoutMs / heartbeatIntervalMs);
}

/** The links between a member and one of its peers. */
export interface PeerConnection {
  readonly position: number;
  readonly id: bigint;
  readonly doorbell: DoorbellBuffer;
  readonly fromPeer: LinkBuffers;
  readonly toPeer: LinkBuffers;
  /** Whether the peer runs in another process. Its messages are then untrusted. */
  readonly isRemote?: boolean;
}

/** Each start has 2^32 read contexts, and a context must be a safe integer. */
export const START_NUMBER_MAX = 2 ** 21 - 1;

/** Everything that a member's thread needs to start. */
export interface MemberBoot {
  /** The member's position in its host. It is small and never reused while the host runs. */
  readonly position: number;
  readonly clusterId: bigint;
  readonly identity: MemberIdentity;
  /** The members of the initial cluster, including this one. Empty for a member that joins a running cluster. */
  readonly initialMembers: readonly MemberIdentity[];
  readonly directory: string;
  /** The lock of a permanent data directory. The member changes no path once this file is lost. */
  readonly lockFile?: FileIdentity | undefined;
  /** False if this member was bootstrapped before. An empty directory then means that its data was lost. */
  readonly mayBootstrap: boolean;
  readonly settings: MemberSettings;
  /** The number of this run of the cluster. Checkpoints are only valid within one run. */
  readonly session: bigint;
  /** How often this member was started in this process, from 1. Every record that it sends carries this number. */
  readonly incarnation: number;
  /**
   * A number up to START_NUMBER_MAX that no earlier start has had, if peers outlive this process. They may still
   * respond to its predecessor's requests. Otherwise `incarnation` is that number.
   */
  readonly startNumber?: number | undefined;
  /** --force-new-cluster: the member removes all others when it opens its log. */
  readonly forcesNewCluster?: boolean;
  /** The member's election timeout does not run before `allowElections` or `campaign`. It still votes and follows. */
  readonly defersElections?: boolean;
  /** 64 random bits, from which the request IDs of this start are counted. */
  readonly requestIdSeed: bigint;
  readonly seed: number;
  readonly doorbell: DoorbellBuffer;
  readonly hostDoorbell: DoorbellBuffer;
  readonly cells: SharedArrayBuffer;
  /** The cluster's ClockOffset. Absent if the clock cannot be advanced. */
  readonly clockOffset?: SharedArrayBuffer;
  /** The cluster's RejectedWrites. Absent if the member has no real disk. */
  readonly rejectedWrites?: SharedArrayBuffer;
  /** The cluster's SharedFlush. Absent unless the other members run in this process. */
  readonly sharedFlush?: SharedArrayBuffer | undefined;
  /** DiskFaultCells. */
  readonly diskFaults: SharedArrayBuffer;
  /** This start's MetricCells. */
  readonly metrics: SharedArrayBuffer;
  readonly fromHost: LinkBuffers;
  readonly toHost: LinkBuffers;
  /** The current peers. Later ones are added by `connect`. */
  readonly peers: readonly PeerConnection[];
}

/** What a member reports once its store is open. */
export interface MemberReport {
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** Whether this start has bootstrapped the member's log. */
  readonly didBootstrap: boolean;
  /** Whether the member may be elected, according to its store. */
  readonly isVoter: boolean;
}

/** A log entry, as the lab reports it. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  /** EntryType of raft/types.ts. */
  readonly type: number;
  /** The beginning of the entry's data. */
  readonly data: Uint8Array;
}

/** A revision of a key. */
export interface KeyRevision {
  readonly revision: number;
  readonly isDeletion: boolean;
}

/** The keys that a principal may read. */
export interface UserPermissions {
  /** Undefined if authentication is disabled, and for the server itself. */
  readonly user: string | undefined;
  readonly readable: readonly KeySpan[];
  readonly writable: readonly KeySpan[];
  /** Whether the principal's token was signed before the last change of a user or role. */
  readonly isOutdated: boolean;
}

/** The watchers that the lab asks for, and what only the host knows about them. */
export interface WatcherQuery {
  /** The position of the first watcher to describe, in the order of decreasing lag. */
  readonly from: number;
  readonly limit: number;
  /** The revision of the cluster, which may be ahead of the member's. */
  readonly revision: number;
  /** Only watchers within these keys are listed. */
  readonly readable: readonly KeySpan[];
  /** Only watchers of these streams are listed. */
  readonly streams: ReadonlyMap<number, UndeliveredRevisions>;
}

export interface WatcherList {
  /** The `behind` of every watcher, including those outside the page, in decreasing order. */
  readonly lags: Float64Array;
  /** Ordered by decreasing lag. */
  readonly views: readonly WatcherView[];
}

/** A watcher, as the lab reports it. */
export interface WatcherView {
  readonly streamId: number;
  readonly key: Uint8Array;
  /** As in a request: empty for a single key, one zero byte for no end. */
  readonly rangeEnd: Uint8Array;
  /** The start revision that the client requested; 0 means from the watcher's creation on. */
  readonly startRevision: number;
  /** The client has everything up to this revision. */
  readonly revision: number;
  /** Number of later revisions in the cluster, from the start revision on, whichever keys they change. */
  readonly behind: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/** The control calls of one member. */
export interface MemberControl {
  /** Opens the store and starts the loop. If it throws, the result of `run` has the failure. */
  start(boot: MemberBoot): MemberReport;
  /** Connects a member that was added to the host. Does nothing if the peer is already connected. */
  connect(peer: PeerConnection): void;
  /** Disconnects the member at `position` after it was removed and its thread has exited. */
  disconnect(position: number): void;
  /** Tells the member to campaign at once, in a new cluster or after all members were restarted. */
  campaign(): void;
  /** Starts the election timeout of a member that was started with `defersElections`. */
  allowElections(): void;
  /**
   * Commits and closes the store. With `handOver` a leader first transfers its leadership to the best follower, for at
   * most one election timeout.
   */
  stop(handOver: boolean): void;
  /** Stops the member after the current turn without a commit, like kill -9. */
  crash(): void;
  /** Returns the log entries [from, to), newest first; fewer when they are large. */
  entries(from: number, to: number): LogEntry[];
  /** Returns the last revisions of a key below `before`, newest first. */
  revisions(key: Uint8Array, before: number, limit: number): KeyRevision[];
  /** Returns the watchers that lag the most. */
  watchers(query: WatcherQuery): WatcherList;
  /** Returns how many of the revisions that each watcher is behind have an event for it, where that is known. */
  countMissedRevisions(watchers: readonly WatcherView[]): (number | undefined)[];
  /** Returns the ids of the leases whose keys all lie within `readable`. */
  leases(readable: readonly KeySpan[]): bigint[];
  /** Returns the permissions of an encoded principal, or the error that rejects it; undefined if not known yet. */
  permissions(principal: Uint8Array | undefined): UserPermissions | EtcdErrorCode | undefined;
  /** Suspends the member's loop until it is resumed, stopped or crashed. Calls are served between two turns. */
  pause(): void;
  resume(): void;
}

/** How the run of a member has ended. */
export interface RunEnd {
  readonly failure: Failure | undefined;
  /** Whether the thread is about to exit, because the member's files are still open. */
  readonly exits: boolean;
}

/** The control calls of a thread that runs members. */
export interface ThreadControl {
  /** The members that the thread runs, by the numbers given to `run`. */
  readonly members: Readonly<Record<number, MemberControl>>;
  /**
   * Adds a member to `members`, and resolves when it has ended. After a crash or a failure, only a thread that
   * `isShared` closes the member's files.
   */
  run(number: number, isShared: boolean): Promise<RunEnd>;
  /** Returns whether the thread uses little enough memory to be kept for another cluster. */
  isReusable(): boolean;
  /** Terminates a thread that runs no member. */
  end(): void;
}

/** The control calls as the host uses them: each returns a promise. */
export type RemoteMemberControl = {
  readonly [Method in keyof MemberControl]: (
    ...args: Parameters<MemberControl[Method]>
  ) => Promise<Awaited<ReturnType<MemberControl[Method]>>>;
};
