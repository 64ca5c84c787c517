/**
 * The proposals of this member, from the request until the entry is applied. Some are made for clients, some by the
 * member itself.
 *
 * A proposal keeps its entry until Raft accepts it. Raft drops entries while there is no leader, the leader's ring is
 * full, a leadership transfer is in progress, too much is uncommitted, or the disk is full. A dropped entry is retried
 * every turn. An accepted entry is never retried: it may already be in the log, and a second copy would be a second
 * write. Either way, a proposal that is not applied fails at the request timeout.
 *
 * This file identifies a proposal by the counter in its request ID (request-ids.ts), which is a safe integer.
 *
 * Invariant (B2): every proposal is removed exactly once: when its entry is applied, at its timeout, or when its call
 * closes.
 */
import { assert } from '../../base/assert.js';
import { crc32c } from '../../base/crc32c.js';
import { InFlightMap } from '../../base/in-flight-map.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { Raft } from '../raft/raft.js';
import { EntryType, entryBytes, type Proposal as RaftProposal } from '../raft/types.js';
import { PROPOSED_WEIGHT_PER_TURN } from '../turn-limits.js';
import type { WriteProbe } from '../write-probe.js';
import type { CallHandler, OpenCall } from './open-calls.js';

/** Entry size from which one shared checksum is cheaper than each member computing its own (raft/types.ts). */
const CHECKSUM_BYTES_MIN = 16 * 1024;

/** The check of a proposal that may store much more than its entry has. */
export interface Admission {
  /** The most that the proposal may store. */
  readonly reservedBytes: number;
  /** Decides whether Raft gets the proposal now. `inFlightBytes` are reserved by proposals that are not applied yet. */
  decide(inFlightBytes: number): 'admit' | 'wait' | 'reject';
}

/** The properties that few proposals have. */
export interface ProposalOptions {
  /** Only for a login: the auth revision at which the password was compared. */
  readonly authRevision?: number | undefined;
  readonly admission?: Admission;
}

class Proposal implements CallHandler {
  readonly counter: number;
  readonly startedMs: number;
  /** The time from which its timeout counts. */
  waitingSinceMs: number;
  /** The call that waits for the outcome; undefined for an internal proposal of the member. */
  readonly call: OpenCall | undefined;
  /** Only for a login: the auth revision at which the password was compared. */
  readonly authRevision: number | undefined;
  readonly admission: Admission | undefined;
  readonly bytes: number;
  /** The encoded entry; undefined once Raft has accepted it or the proposal was withdrawn. */
  data: Uint8Array | undefined;
  /** The term in which Raft has accepted the entry. */
  term = 0;
  readonly checksum: number | undefined;
  readonly #proposals: Proposals;

  constructor(
    proposals: Proposals,
    counter: number,
    data: Uint8Array,
    startedMs: number,
    call: OpenCall | undefined,
    options: ProposalOptions | undefined,
  ) {
    this.#proposals = proposals;
    this.counter = counter;
    this.data = data;
    this.bytes = data.length;
    this.checksum = data.length < CHECKSUM_BYTES_MIN ? undefined : crc32c(data);
    this.startedMs = startedMs;
    this.waitingSinceMs = startedMs;
    this.call = call;
    this.authRevision = options?.authRevision;
    this.admission = options?.admission;
  }

  ended(): void {
    this.#proposals.withdraw(this);
  }
}

export type { Proposal };

export class Proposals {
  /** By counter, oldest first. */
  readonly #waiting = new InFlightMap<Proposal>();
  /** Proposals that Raft has not accepted yet. Withdrawn ones stay here until the next tick and have no `data`. */
  #unsent: Proposal[] = [];
  /** Total size of all unapplied proposals, and of those among them that Raft has accepted. */
  #bytes = 0;
  #sentBytes = 0;
  /** The reserved bytes of the proposals that Raft has accepted in `#term`. Older ones may be lost with their leader. */
  #reservedBytes = 0;
  #term = 0;
  /** Whether the last offer has left proposals that wait for earlier ones to be applied. */
  waitsForApply = false;
  /** The counter of the last proposal with reserved bytes, if it was applied since the last tick. */
  #releasedCounter: number | undefined;
  /** The number of proposals that timed out or whose call ended before they were applied. */
  failed = 0;
  /** Samples the latency of each stage of a write. */
  readonly #probe: Pick<WriteProbe, 'begin'> | undefined;

  constructor(probe?: Pick<WriteProbe, 'begin'>) {
    this.#probe = probe;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** The number of proposals that Raft has not accepted yet. It may include withdrawn ones. */
  get unsentCount(): number {
    return this.#unsent.length;
  }

  /** The total size of the proposals that Raft has not accepted yet. */
  get unsentBytes(): number {
    return this.#bytes - this.#sentBytes;
  }

  /** The total size of the proposals that are not applied yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Queues an encoded InternalRaftRequest whose header carries `counter`. `call` is the client's call that waits for
   * the outcome.
   */
  add(counter: number, data: Uint8Array, startedMs: number, call?: OpenCall, options?: ProposalOptions): void {
    assert(!this.#waiting.has(counter), 'request id must be unique', { counter });
    const proposal = new Proposal(this, counter, data, startedMs, call, options);
    this.#waiting.set(counter, proposal);
    this.#bytes += proposal.bytes;
    this.#unsent.push(proposal);
    if (call === undefined) return;
    call.handler = proposal;
    this.#probe?.begin(counter, data, startedMs);
  }

  /**
   * Offers Raft the proposals that it has not accepted yet, oldest first, up to the limit of one turn. Returns true if
   * Raft accepted them all and more are waiting. At most `sentBytesMax` bytes may be accepted but unapplied at a time;
   * further proposals wait. A single proposal that is larger than `sentBytesMax` fails with NoSpace.
   */
  offer(raft: Raft, sentBytesMax = Number.POSITIVE_INFINITY): boolean {
    const entries: RaftProposal[] = [];
    let end = 0;
    let isFull = false;
    let sentBytes = this.#sentBytes;
    if (raft.term !== this.#term) this.#reservedBytes = 0;
    this.#term = raft.term;
    let reservedBytes = this.#reservedBytes;
    for (let bytes = 0; end < this.#unsent.length && bytes < PROPOSED_WEIGHT_PER_TURN; end += 1) {
      const proposal = this.#unsent[end] as Proposal;
      const { data, checksum, admission } = proposal;
      if (data === undefined) continue;
      const decision = admission?.decide(reservedBytes);
      if (data.length > sentBytesMax || decision === 'reject') {
        this.withdraw(proposal);
        proposal.call?.end(EtcdErrorCode.NoSpace);
        continue;
      }
      isFull = sentBytes + data.length > sentBytesMax || decision === 'wait';
      if (isFull) break;
      proposal.term = this.#term;
      sentBytes += data.length;
      reservedBytes += admission?.reservedBytes ?? 0;
      const entry =
        checksum === undefined ? { type: EntryType.Normal, data } : { type: EntryType.Normal, data, checksum };
      entries.push(entry);
      bytes += entryBytes(entry);
    }
    this.waitsForApply = isFull;
    if (entries.length > 0 && raft.propose(entries) === 'dropped') return false;
    for (let at = 0; at < end; at += 1) (this.#unsent[at] as Proposal).data = undefined;
    this.#sentBytes = sentBytes;
    this.#reservedBytes = reservedBytes;
    this.#unsent = end === this.#unsent.length ? [] : this.#unsent.slice(end);
    return this.#unsent.length > 0 && !isFull;
  }

  /** Removes and returns the proposal whose entry was applied; undefined if it was withdrawn before. */
  applied(counter: number): Proposal | undefined {
    const proposal = this.#waiting.get(counter);
    if (proposal !== undefined) this.#remove(proposal);
    if (proposal?.admission !== undefined) this.#releasedCounter = counter;
    return proposal;
  }

  /** Abandons a proposal. Its entry may still be committed if Raft has already accepted it, and never is otherwise. */
  withdraw(proposal: Proposal): void {
    if (!this.#remove(proposal)) return;
    this.failed += 1;
    proposal.data = undefined;
  }

  #remove(proposal: Proposal): boolean {
    if (!this.#waiting.delete(proposal.counter)) return false;
    this.#bytes -= proposal.bytes;
    if (proposal.data !== undefined) return true;
    this.#sentBytes -= proposal.bytes;
    if (proposal.term === this.#term) this.#reservedBytes -= proposal.admission?.reservedBytes ?? 0;
    return true;
  }

  /**
   * Restarts the timeouts of the proposals behind one with reserved bytes that was just applied. Their queue is making
   * progress, and large requests would have waited in the ring without a timeout, too.
   */
  #extendTimeouts(nowMs: number): void {
    const released = this.#releasedCounter;
    if (released === undefined) return;
    this.#releasedCounter = undefined;
    for (const proposal of this.#waiting.values()) if (proposal.counter > released) proposal.waitingSinceMs = nowMs;
  }

  /**
   * Fails the proposals that are older than `timeoutMs`. Called each tick. As in etcd, the error shows whether Raft had
   * accepted the entry, and whether a leader failure explains the delay.
   */
  tick(nowMs: number, timeoutMs: number, leader: { electedMs: number; electionTimeoutMs: number }): void {
    if (this.#unsent.length > 0) this.#unsent = this.#unsent.filter(({ data }) => data !== undefined);
    this.#extendTimeouts(nowMs);
    for (const proposal of this.#waiting.values()) {
      // The map is ordered by age, so no later proposal has timed out either.
      if (nowMs - proposal.waitingSinceMs < timeoutMs) break;
      const isUnsent = proposal.data !== undefined;
      this.withdraw(proposal);
      const lostFromMs = leader.electedMs - 2 * leader.electionTimeoutMs;
      const dueToLeader = proposal.startedMs > lostFromMs && proposal.startedMs < leader.electedMs;
      if (isUnsent) proposal.call?.end(EtcdErrorCode.ContextDeadlineExceeded);
      else proposal.call?.end(dueToLeader ? EtcdErrorCode.TimeoutDueToLeaderFail : EtcdErrorCode.Timeout);
    }
  }
}
