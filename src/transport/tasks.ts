/**
 * The messages to and from task threads (workers/task.ts), and the header of the stream that carries a member's state
 * to one of them.
 *
 *     member --header, frames--> host --header, frames--> task --bytes consumed--> host --credit--> member
 *
 * The frames are those of a state transfer between members. The header only has the fields that the frames lack.
 */
import type { MessagePort } from 'node:worker_threads';
import { utf8Decode, utf8Encode } from '../base/bytes.js';
import type { Stamp } from '../base/format.js';
import type { FileIdentity } from '../runtime/file-identity.js';
import type { Failure } from './failure.js';

/** The storage version in snapshot files. etcd 3.6 rejects files of 3.7, although the format is the same. */
export const STORAGE_VERSION = '3.6.0';

/** The last entry that a state includes, and the other metadata of its snapshot file. */
interface StateHead {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  /** The etcd release whose format the file has, for example `3.6.0`. */
  readonly storageVersion: string;
}

/** Encodes the first message of a state stream; frames follow. */
export function encodeStateHead({ voters, learners, ...rest }: StateHead): Uint8Array {
  return utf8Encode(JSON.stringify({ ...rest, voters: voters.map(String), learners: learners.map(String) }));
}

export function decodeStateHead(bytes: Uint8Array): StateHead {
  const head = JSON.parse(utf8Decode(bytes) ?? '') as StateHead;
  return { ...head, voters: head.voters.map(BigInt), learners: head.learners.map(BigInt) };
}

/** The result of a task, or its failure with a message of one line. */
export type TaskOutcome<Value> = { readonly value: Value } | { readonly failure: Failure };

/** Encodes a member's state as a snapshot file. */
export interface EncodeTask {
  readonly target: EncodeTarget;
  /**
   * Receives the header and the frames (EncodeFeed), and acknowledges each with EncodeAck; the first ack requests them.
   * If the target is a spool file, the last message is an EncodedSnapshot: the file is then complete except for its
   * digest, which needs a second pass.
   */
  readonly port: MessagePort;
}

/**
 * The destination: an empty spool file, which the task has opened when it sends its first ack, or a path at which the
 * file appears once it is synced, read back and verified. A descriptor would not do: Deno's threads do not share them.
 */
export type EncodeTarget = { readonly spoolPath: string } | { readonly path: string };

/** The header, then the frames. `end` follows the last frame; `abort` discards the snapshot. */
export type EncodeFeed = Uint8Array | 'end' | 'abort';

/** Number of bytes that the encoder has consumed. */
export type EncodeAck = number;

export interface EncodedSnapshot {
  /** Size of the file in bytes, including its digest. */
  readonly bytes: number;
  /** Number of key-value records in the file. */
  readonly records: number;
  /** The store's revision at the time of the snapshot. */
  readonly revision: number;
}

/** Creates the stores of a new cluster's members from a snapshot file. */
export interface RestoreTask {
  readonly path: string;
  readonly clusterId: bigint;
  readonly members: readonly { readonly id: bigint; readonly name: string; readonly peerUrls: readonly string[] }[];
  /** The members whose stores are created, each in a directory that does not exist yet. */
  readonly stores: readonly { readonly id: bigint; readonly directory: string }[];
  /** Accepts a file without a digest. The task does not compare the digest; its caller does. */
  readonly skipHashCheck: boolean;
  /** Raises the revision by this number and marks all earlier revisions as compacted. 0 leaves it unchanged. */
  readonly bumpRevision: number;
  /** Whether the stores are synced. */
  readonly durable: boolean;
  /** As in MemberSettings. */
  readonly quotaBackendBytes: number;
  /** Receives RestoreProgress periodically. */
  readonly port: MessagePort;
}

export interface RestoreProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface RestoredSnapshot {
  readonly records: number;
  readonly revision: number;
  readonly bytes: number;
}

/** The files of a member that is not running. */
export interface StoredMember {
  /** The lock of the data directory. A migration changes no path once this file is lost. */
  readonly lockFile?: FileIdentity | undefined;
  /** False if a migration needs no fsync. */
  readonly durable?: boolean;
  readonly clusterId: bigint;
  readonly id: bigint;
  readonly name: string;
  readonly directory: string;
}

/** The current term of a member, and the end of its log. */
export interface LogEnd {
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  /** The log may have lost acknowledged entries of terms up to this one; 0 for none. */
  readonly uncertainTerm: number;
}

/** A member in a member table. Its name is empty until it has started. */
interface ListedMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The log of a member whose files can be opened. */
export interface IntactMember extends LogEnd {
  readonly appliedIndex: number;
  readonly voterIds: readonly bigint[];
  /** The members at the end of the log. */
  readonly members: readonly (ListedMember & { readonly isLearner: boolean })[];
  /** The members that are removed at the end of the log. */
  readonly removedIds: readonly bigint[];
}

/** A member whose files cannot be opened. */
export interface DamagedMember {
  readonly damage: Failure;
  /** Undefined if the log is unreadable too. */
  readonly log?: LogEnd | undefined;
}

export type InspectedMember = IntactMember | DamagedMember;

/** A configuration change that is committed without a quorum. */
export interface MembershipChange {
  readonly kind: 'promote' | 'remove' | 'addLearner';
  readonly member: ListedMember;
}

/** Copies one member's state and log to other members. */
export interface RebuildTask {
  readonly source: StoredMember;
  /** The directories must not exist. */
  readonly targets: readonly { readonly id: bigint; readonly directory: string }[];
  /** Committed in the source's log before the copy, in `term`, which must then be a new one. */
  readonly changes: readonly MembershipChange[];
  /** The term in which the copies start. */
  readonly term: number;
}

/** The owner of a member's files. */
export interface FoundStamp extends Stamp {
  /** Set if the file `stamp` had to be restored from another file. */
  readonly damage?: Failure;
}

/** Builds a member that opens from the disposable copy of a damaged one. */
export interface SalvageTask {
  readonly member: StoredMember;
  /** The members with which the cluster was created; empty if they are unknown. */
  readonly initialMembers: readonly ListedMember[];
  /** The directory to create. */
  readonly target: string;
}

/** Saves a member's state and whole log as a snapshot file. All members are disposable copies. */
export interface ExportTask {
  readonly member: StoredMember;
  /** Members with a more recent log and a damaged state, the most recent first. The first log that fits is used. */
  readonly newerLogs: readonly StoredMember[];
  /** The final name of the file, for error messages. */
  readonly path: string;
  /** The file to write. The caller renames it, if it accepts the result. */
  readonly partPath: string;
}

/** The log from which a snapshot file was written, and the state in that file. */
export interface ExportedMember extends LogEnd {
  readonly revision: number;
  readonly voterIds: readonly bigint[];
  /** Describes the entry that cannot be applied, if there is one. The file has the entries before it. */
  readonly failure: string | undefined;
}

/** A certificate and its key, in PEM. */
export interface CredentialsPem {
  readonly cert: string;
  readonly key: string;
}

/** Certificates for a server and its clients. */
export interface CertificateTask {
  /** The signing CA; if undefined, a new one is created. */
  readonly authority: CredentialsPem | undefined;
  /** The host names and IP addresses in the server's certificate. */
  readonly hosts: readonly string[];
  /** Expiry times, in milliseconds since the epoch. */
  readonly untilMs: number;
  readonly authorityUntilMs: number;
}

export interface IssuedCertificates {
  readonly authority: CredentialsPem;
  readonly server: CredentialsPem;
  readonly client: CredentialsPem;
}

/** Hashes a password with bcrypt. */
export interface HashPasswordTask {
  readonly password: string;
  /** Base-2 logarithm of the number of rounds, from 4 to 31. */
  readonly cost: number;
}

/** Checks a password against a bcrypt hash. */
export interface ComparePasswordTask {
  readonly password: string;
  readonly hash: string;
}
