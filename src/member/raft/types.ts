/**
 * The types of the Raft core: its input (messages, proposals, configuration changes), its output (Ready) and the
 * storage that it reads (LogStorage). Field names and numbers are raftpb's, so that log entries are compatible with
 * etcd's; only the encoding between members is our own (codec.ts).
 *
 * Indexes and terms are safe integers starting at 1; 0 means "none". Member ids are uint64 as bigint; 0n means "none".
 *
 * The loop that drives the core must follow this order:
 *
 *     while (raft.hasReady()) {
 *       const ready = raft.ready();
 *       send(ready.sendNow);                                         // needs nothing on disk (thesis §10.2.1)
 *       storeUncertainTerm(raft.uncertainTerm);                      // durable, if it has changed
 *       if (ready.snapshot) installSnapshot(ready.snapshot);         // log and state both restart at its index
 *       log.append(ready.entries, ready.hardState, ready.mustSync);  // durable on return when mustSync
 *       send(ready.sendAfterPersist);                                // depends on what is now on disk
 *       apply(ready.committedEntries);                               // calls raft.applyConfChange for each conf change
 *       raft.advance(ready);
 *     }
 *
 * The only exception: if all committed entries are older than `entries`, they may be applied before the append.
 */

/** A member of the cluster. 0n = none. */
export type MemberId = bigint;
export const NO_MEMBER: MemberId = 0n;

export const EntryType = { Normal: 0, ConfChange: 1, ConfChangeV2: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

/** One log entry. Empty `data` means a no-op (Normal) or leaving a joint configuration (ConfChangeV2). */
export interface Entry extends Proposal {
  readonly term: number;
  readonly index: number;
}

/** A proposed entry, which has no term or index yet. */
export interface Proposal {
  readonly type: EntryType;
  readonly data: Uint8Array;
  /**
   * The CRC-32C of large data. The proposing member computes it once, and every log and state store derives its own
   * checksum from it. Raft only passes it on. An entry that was read from disk has none.
   */
  readonly checksum?: number | undefined;
}

/** Creates the entry for a proposal at the given term and index. */
export function entryOf({ type, data, checksum }: Proposal, term: number, index: number): Entry {
  return checksum === undefined ? { type, term, index, data } : { type, term, index, data, checksum };
}

/**
 * Bytes charged per entry, in addition to its data, wherever a byte limit applies. This accounts for the memory and CPU
 * time of an entry, so that byte limits also bound the number of small entries. At least the size of an entry's header
 * in a message.
 */
export const ENTRY_OVERHEAD_BYTES = 256;

/** Returns the size of an entry for `bytesMax` limits (messages, committed batches, LogStorage.entries). */
export function entryBytes(entry: Proposal): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}

/** Returns the sum of entryBytes() over `entries`. */
export function totalEntryBytes(entries: readonly Entry[]): number {
  let bytes = entries.length * ENTRY_OVERHEAD_BYTES;
  for (let i = 0; i < entries.length; i++) bytes += entries[i]!.data.length;
  return bytes;
}

/**
 * Durable per-member state. `term` and `vote` must be on disk before a message that depends on them is sent; `commit`
 * may lag.
 */
export interface HardState {
  readonly term: number;
  readonly vote: MemberId;
  readonly commit: number;
}

/** A leader that has committed another entry at an index which this member has committed. */
export interface CommittedConflict {
  readonly leader: MemberId;
  readonly term: number;
}

/** Volatile state that is reported to the member and never persisted. */
export interface SoftState {
  readonly leader: MemberId;
  readonly role: Role;
}

export const Role = { Follower: 0, PreCandidate: 1, Candidate: 2, Leader: 3 } as const;
export type Role = (typeof Role)[keyof typeof Role];

/**
 * A configuration as data. Ids ascend in every list. `votersOutgoing` is non-empty exactly while the configuration is
 * joint; `learnersNext` are outgoing voters that become learners when the joint configuration is left.
 */
export interface ConfState {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];
  readonly votersOutgoing: readonly MemberId[];
  readonly learnersNext: readonly MemberId[];
  readonly autoLeave: boolean;
}

/**
 * What a snapshot covers: all entries up to `index`, the last of them of `term`, and the configuration at that point.
 */
export interface SnapshotMetadata {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
}

export const ConfChangeType = { AddNode: 0, RemoveNode: 1, UpdateNode: 2, AddLearnerNode: 3 } as const;
export type ConfChangeType = (typeof ConfChangeType)[keyof typeof ConfChangeType];

/**
 * Auto: one change is simple, more go through a joint configuration that is left automatically.
 * JointImplicit: always joint, left automatically. JointExplicit: always joint, left by an empty change.
 */
export const ConfChangeTransition = { Auto: 0, JointImplicit: 1, JointExplicit: 2 } as const;
export type ConfChangeTransition = (typeof ConfChangeTransition)[keyof typeof ConfChangeTransition];

export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  /** 0n means no change, which is how a rejected change is applied. */
  readonly nodeId: MemberId;
}

/** A change as raft applies it. An Auto transition without changes leaves a joint configuration. */
export interface ConfChange {
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChangeSingle[];
}

/** The messages between members, numbered as in raftpb.MessageType. raftpb's local messages are method calls here. */
export const MessageType = {
  Prop: 2,
  App: 3,
  AppResp: 4,
  Vote: 5,
  VoteResp: 6,
  Snap: 7,
  Heartbeat: 8,
  HeartbeatResp: 9,
  TransferLeader: 13,
  TimeoutNow: 14,
  ReadIndex: 15,
  ReadIndexResp: 16,
  PreVote: 17,
  PreVoteResp: 18,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/**
 * A message between members. Every field is always present, so that all messages share one object shape. See raftpb for
 * the fields that each type uses.
 */
export interface Message {
  readonly type: MessageType;
  readonly to: MemberId;
  readonly from: MemberId;
  /** 0 in forwarded requests (Prop, ReadIndex), which are independent of the term. */
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  /** Vote requests and rejections only: the term of the entry at `commit`. */
  readonly commitTerm: number;
  readonly reject: boolean;
  readonly rejectHint: number;
  /**
   * The leader's read position in Heartbeat and HeartbeatResp; the requesting member's context in ReadIndex and
   * ReadIndexResp; the last term that the candidate has led since its start in Vote and PreVote; 0 for none.
   */
  readonly context: number;
  /** Vote only: the leader requested this election for a transfer, so its lease does not apply. */
  readonly campaignTransfer: boolean;
  /** Granted votes and pre-votes only: the voter may have lost entries that the candidate lacks (uncertain-log.ts). */
  readonly uncertain: boolean;
  /**
   * Snap only. The state itself is transferred outside Raft and is complete before the message is stepped. The receiver
   * keeps it until Ready.snapshot has its index; if the Ready has another snapshot or none, it can be discarded.
   */
  readonly snapshot: SnapshotMetadata | undefined;
}

/** A linearizable read may be served from the state machine once `index` is applied. */
export interface ReadState {
  readonly index: number;
  readonly context: number;
}

/**
 * One batch of work for the member, to be done in the order of the loop above. Entries in `committedEntries` are never
 * newer than what is persisted once `entries` of the same Ready are.
 */
export interface Ready {
  readonly softState: SoftState | undefined;
  /** Present if it has changed since the last Ready. Must go into the same durable write as `entries`. */
  readonly hardState: HardState | undefined;
  /** The entries to append. If the first index is not above the log's end, the log is truncated there first. */
  readonly entries: readonly Entry[];
  /** To be installed before anything else. It empties the log, and its state replaces the current one. */
  readonly snapshot: SnapshotMetadata | undefined;
  readonly committedEntries: readonly Entry[];
  readonly sendNow: readonly Message[];
  readonly sendAfterPersist: readonly Message[];
  readonly readStates: readonly ReadState[];
  /** If false, the write needs no fsync: only `commit` has changed, which is safe to lose in a crash. */
  readonly mustSync: boolean;
}

/** The persisted log as the core reads it. All calls are synchronous and see every completed append. */
export interface LogStorage {
  initialState(): { readonly hardState: HardState; readonly confState: ConfState };
  /** Index of the first entry available; one more than the snapshot's index (1 for a log that was never compacted). */
  firstIndex(): number;
  /** Index of the last entry, or firstIndex() - 1 for a log without entries. */
  lastIndex(): number;
  /** Term of an entry in [firstIndex() - 1, lastIndex()]; undefined outside (compacted or beyond the end). */
  term(index: number): number | undefined;
  /**
   * Returns the longest prefix of entries [lo, hi) within `bytesMax` by entryBytes(), but at least `atLeast` (default
   * 1). Asserts firstIndex() <= lo < hi <= lastIndex() + 1. The caller must not modify the array. Entries that are not
   * returned are not read.
   */
  entries(lo: number, hi: number, bytesMax: number, atLeast?: 0 | 1): readonly Entry[];
  /**
   * Describes a snapshot that this member can send now: index >= firstIndex() - 1. The state that is sent may be newer,
   * but never older; its MsgSnap then carries the newer metadata.
   */
  snapshotMetadata(): SnapshotMetadata;
  /**
   * Returns how many of `entries`, from the first, fit into the next append in addition to `pending`, which is already
   * part of it. Usually all do. On a full disk only leading entries without data fit, which elections need.
   */
  countAppendable(pending: readonly Proposal[], entries: readonly Proposal[]): number;
}

/** The core's source of randomness, implemented by base/prng.ts. The same seed gives the same elections. */
export interface RandomSource {
  /** A uniform integer in [0, limit). */
  nextBelow(limit: number): number;
}

export interface RaftOptions {
  readonly id: MemberId;
  readonly storage: LogStorage;
  /** A follower campaigns after [electionTicks, 2 * electionTicks - 1] ticks of silence. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /** Maximum size of the entries (entryBytes) in one MsgApp. A larger entry is sent alone. */
  readonly messageBytesMax: number;
  /** Maximum size of the entries in one Ready.committedEntries; default messageBytesMax. */
  readonly committedBytesMax?: number;
  /** Maximum number of in-flight MsgApps with entries per follower. */
  readonly inflightMessagesMax: number;
  /** Maximum size of the in-flight entries per follower; default unlimited. */
  readonly inflightBytesMax?: number;
  /** Maximum size of the unapplied entry data on a leader, beyond which it drops proposals. */
  readonly uncommittedBytesMax: number;
  /** The state machine's last applied index at start. */
  readonly appliedIndex: number;
  /** The configuration at appliedIndex, if it is stored with the applied state; default: the storage's. */
  readonly confState?: ConfState;
  /** The log may have lost acknowledged entries of terms up to this one (uncertain-log.ts); default 0, for none. */
  readonly uncertainTerm?: number;
  readonly prng: RandomSource;
}

/** accepted: in the leader's log or queue. forwarded: sent to the leader, but may get lost. dropped: had no effect. */
export type ProposalResult = 'accepted' | 'forwarded' | 'dropped';
