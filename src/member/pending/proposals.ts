/**
 * The proposals of this member, from the request until the entry is applied. Some are made for clients, some by the
 * member itself.
 *
 * A proposal keeps its entry until Raft accepts it. Raft refuses entries while there is no leader, the leader's ring is
 * full, a leadership transfer is running, too much is uncommitted, or the disk lacks room. A refused entry is offered
 * again every turn. An accepted entry is never offered again: it may already be in the log, and a second copy would be
 * a second write. Either way the proposal fails at the request timeout.
 *
 * Request ids are built as in etcd: the low 16 bits of the member id above a 48-bit counter that starts at the boot
 * time. This file identifies proposals by the counter alone, which is a safe integer.
 *
 * Invariant (B2): every proposal is removed exactly once: when its entry is applied, at its timeout, or when its call
 * is over.
 */
import { assert } from '../../base/assert.js';
import { crc32c } from '../../base/crc32c.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { Raft } from '../raft/raft.js';
import { EntryType, entryBytes, type Proposal as RaftProposal } from '../raft/types.js';
import { proposedPerTurn } from '../turn-limits.js';
import type { WriteProbe } from '../write-probe.js';
import type { CallHandler, OpenCall } from './open-calls.js';

/** From this size on, one checksum for all members costs less than their own (raft/types.ts). */
const summedBytesMin = 16 * 1024;

class Proposal implements CallHandler {
  readonly counter: number;
  readonly startedMs: number;
  /** The call that waits for the outcome; undefined if the member made the proposal by itself. */
  readonly call: OpenCall | undefined;
  /** Only for a login: the auth revision at which the password was compared. */
  readonly authRevision: number | undefined;
  readonly bytes: number;
  /** The encoded entry; undefined once Raft has accepted it or the proposal was withdrawn. */
  data: Uint8Array | undefined;
  readonly checksum: number | undefined;
  readonly #proposals: Proposals;

  constructor(
    proposals: Proposals,
    counter: number,
    data: Uint8Array,
    startedMs: number,
    call: OpenCall | undefined,
    authRevision: number | undefined,
  ) {
    this.#proposals = proposals;
    this.counter = counter;
    this.data = data;
    this.bytes = data.length;
    this.checksum = data.length < summedBytesMin ? undefined : crc32c(data);
    this.startedMs = startedMs;
    this.call = call;
    this.authRevision = authRevision;
  }

  ended(): void {
    this.#proposals.withdraw(this);
  }
}

export type { Proposal };

const counterModulus = 2 ** 48;

export class Proposals {
  /** By counter, oldest first. */
  readonly #waiting = new Map<number, Proposal>();
  /** Proposals that Raft has not accepted yet. Withdrawn ones stay here until the next tick and have no `data`. */
  #unsent: Proposal[] = [];
  /** The bytes of all proposals that are not applied, and of those among them that Raft has accepted. */
  #bytes = 0;
  #sentBytes = 0;
  #counter: number;
  /** The number of proposals that timed out or whose call ended before they were applied. */
  failed = 0;
  /** Measures the steps of some of the writes. */
  readonly #probe: Pick<WriteProbe, 'begin'> | undefined;

  /** `startTimeMs` is the Unix time of this start. It keeps the request ids of successive starts distinct. */
  constructor(startTimeMs: number, probe?: Pick<WriteProbe, 'begin'>) {
    this.#probe = probe;
    this.#counter = (startTimeMs % 2 ** 40) * 256;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** Whether there may be proposals that Raft has not accepted yet. */
  get hasUnsent(): boolean {
    return this.#unsent.length > 0;
  }

  /** The total size of the proposals that are not applied yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The next request id's counter (low 48 bits). */
  nextCounter(): number {
    this.#counter = (this.#counter + 1) % counterModulus;
    return this.#counter;
  }

  /**
   * Queues an encoded InternalRaftRequest whose header carries `counter`. `call` is the client's call that waits for
   * the outcome. `authRevision` is only for a login: the auth revision at which the password was compared.
   */
  add(counter: number, data: Uint8Array, startedMs: number, call?: OpenCall, authRevision?: number): void {
    assert(!this.#waiting.has(counter), 'request ids are unique', { counter });
    const proposal = new Proposal(this, counter, data, startedMs, call, authRevision);
    this.#waiting.set(counter, proposal);
    this.#bytes += proposal.bytes;
    this.#unsent.push(proposal);
    if (call === undefined) return;
    call.handler = proposal;
    this.#probe?.begin(counter, data, startedMs);
  }

  /**
   * Offers Raft the proposals that it has not accepted, oldest first, up to the limit of one turn. Returns true if Raft
   * accepted them all and more are waiting. At most `sentBytesMax` bytes may be accepted but not applied at a time; the
   * proposals beyond that wait. A proposal that is larger than `sentBytesMax` by itself fails with NoSpace.
   */
  offer(raft: Raft, sentBytesMax = Number.POSITIVE_INFINITY): boolean {
    const entries: RaftProposal[] = [];
    let end = 0;
    let isFull = false;
    let sentBytes = this.#sentBytes;
    for (let bytes = 0; end < this.#unsent.length && bytes < proposedPerTurn; end += 1) {
      const proposal = this.#unsent[end] as Proposal;
      const { data, checksum } = proposal;
      if (data === undefined) continue;
      if (data.length > sentBytesMax) {
        this.withdraw(proposal);
        proposal.call?.end(EtcdErrorCode.NoSpace);
        continue;
      }
      isFull = sentBytes + data.length > sentBytesMax;
      if (isFull) break;
      sentBytes += data.length;
      const entry =
        checksum === undefined ? { type: EntryType.Normal, data } : { type: EntryType.Normal, data, checksum };
      entries.push(entry);
      bytes += entryBytes(entry);
    }
    if (entries.length > 0 && raft.propose(entries) === 'dropped') return false;
    for (let at = 0; at < end; at += 1) (this.#unsent[at] as Proposal).data = undefined;
    this.#sentBytes = sentBytes;
    this.#unsent = end === this.#unsent.length ? [] : this.#unsent.slice(end);
    return this.#unsent.length > 0 && !isFull;
  }

  /** Removes and returns the proposal whose entry was applied; undefined if it was withdrawn before. */
  applied(counter: number): Proposal | undefined {
    const proposal = this.#waiting.get(counter);
    if (proposal !== undefined) this.#leave(proposal);
    return proposal;
  }

  /**
   * Gives a proposal up. If Raft has already accepted its entry, the entry may still be committed; otherwise it never
   * is.
   */
  withdraw(proposal: Proposal): void {
    if (!this.#leave(proposal)) return;
    this.failed += 1;
    proposal.data = undefined;
  }

  #leave(proposal: Proposal): boolean {
    if (!this.#waiting.delete(proposal.counter)) return false;
    this.#bytes -= proposal.bytes;
    if (proposal.data === undefined) this.#sentBytes -= proposal.bytes;
    return true;
  }

  /**
   * Called each tick: fails the proposals that are older than `timeoutMs`. As in etcd, the error tells whether Raft had
   * accepted the entry, and whether a failed leader explains the delay.
   */
  tick(nowMs: number, timeoutMs: number, leader: { electedMs: number; electionTimeoutMs: number }): void {
    if (this.#unsent.length > 0) this.#unsent = this.#unsent.filter(({ data }) => data !== undefined);
    for (const proposal of this.#waiting.values()) {
      // The map is ordered by age, so the first proposal that is young enough ends the loop.
      if (nowMs - proposal.startedMs < timeoutMs) break;
      const isUnsent = proposal.data !== undefined;
      this.withdraw(proposal);
      const lostFromMs = leader.electedMs - 2 * leader.electionTimeoutMs;
      const dueToLeader = proposal.startedMs > lostFromMs && proposal.startedMs < leader.electedMs;
      if (isUnsent) proposal.call?.end(EtcdErrorCode.ContextDeadlineExceeded);
      else proposal.call?.end(dueToLeader ? EtcdErrorCode.TimeoutDueToLeaderFail : EtcdErrorCode.Timeout);
    }
  }
}
