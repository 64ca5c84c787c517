/**
 * Wakes only the members that a write or a read needs. A wakeup with cold caches costs more than the messages that it
 * handles, so the other messages wait in their rings for the receiver's next turn.
 *
 *     message                                        wakes its receiver
 *     new entries for a follower of the quorum       always
 *     new entries for another follower               never: it handles them together with their commit index
 *     a commit index, an acknowledgement             unless the receiver is on standby
 *     the heartbeat that confirms a read             a follower of the quorum; the others' is held back
 *
 * A member that waits for nothing is on standby, and says so in its doorbell: a follower without clients during a series
 * of writes, and a leader that needs no response.
 *
 * The leader bounds the delay. It wakes all followers when the quorum has not responded for STALL_MS, and one that
 * responds first then takes the slow one's place. Otherwise it wakes them after LAG_MS. To Raft all this is a slow link,
 * so no guarantee depends on it.
 *
 * On a slow disk a wakeup costs little beside an fsync. Every follower is then woken for new entries, and none goes on
 * standby, so that each can time their commit (commit-timer.ts).
 *
 * Messages in a ring outlive their sender, so a follower on standby still gets every entry if the leader is killed.
 * After a partition, its log may be shorter; raft/election.ts keeps that from slowing the failover.
 *
 * Invariant: a follower with an open call is not on standby. One that was spends a turn on its peers' messages before it
 * accepts a call.
 */
import { Doorbell, Wakeup } from '../../transport/doorbell.js';
import type { SyncTimer } from '../log/sync-timer.js';
import type { OpenMember } from '../open.js';
import type { PeerLinks } from '../peer-links.js';
import type { Raft } from '../raft/raft.js';
import { type Message, MessageType, type Ready, Role } from '../raft/types.js';
import { BurstDetector } from './burst-detector.js';

const STALL_MS = 10;
const LAG_MS = 100;
/** With this much in its ring a follower is woken after STALL_MS, so that it can catch up in one turn. */
const LAG_BYTES = 64 << 10;
const NEVER = Number.POSITIVE_INFINITY;

/** The kind of the current turn (server/scheduler.ts). */
export interface TurnKind {
  readonly isTick: boolean;
  readonly runsBackground: boolean;
}

export class Standby {
  /** When the leader must wake its followers, on the clock of the turns. */
  dueMs = NEVER;
  readonly #raft: Raft;
  readonly #syncTimer: SyncTimer;
  readonly #peers: PeerLinks;
  readonly #turn: TurnKind;
  readonly #doorbell: Doorbell;
  readonly #stallMs: number;
  readonly #lagMs: number;
  /** A follower's turns with new entries since its last call. */
  readonly #writes: BurstDetector;
  #isOn = false;
  /** The heartbeats of the last read that were not sent. */
  #heldHeartbeats: Message[] = [];
  /** Since when the leader has left a follower asleep. */
  #laggingSinceMs = NEVER;
  /** Since when it has also waited for a response without interruption. */
  #waitingSinceMs = NEVER;

  constructor({ raft, boot, limits, syncTimer }: OpenMember, peers: PeerLinks, turn: TurnKind) {
    this.#raft = raft;
    this.#syncTimer = syncTimer;
    this.#peers = peers;
    this.#turn = turn;
    this.#doorbell = new Doorbell(boot.doorbell);
    this.#stallMs = limits.standbyStallMs ?? STALL_MS;
    this.#lagMs = limits.standbyLagMs ?? LAG_MS;
    this.#writes = new BurstDetector(limits.burstWrites, 2 * this.#lagMs);
    // The flag is in shared memory, and is still set if the member was killed on standby.
    this.#doorbell.setStandby(false);
  }

  /** Whether this member is a follower on standby, which may be behind the leader's messages. */
  get isLagging(): boolean {
    return this.#isOn && !this.#raft.isLeader;
  }

  /** Counts the turn that began at `nowMs` and has appended the leader's entries. */
  appended(nowMs: number): void {
    this.#writes.appended(nowMs);
  }

  /** Sends a message of `ready`, or a deferred one. Returns false if it was dropped. */
  send(message: Message, ready?: Ready): boolean {
    const { type, to } = message;
    if (type === MessageType.App) {
      // A probe or a leadership transfer must not wait for a deferred write (deferred-append.ts).
      const isAwaited = this.#raft.awaitsResponseOf(to);
      const isOutsideQuorum = this.#raft.isOutsideQuorum(to) && !isAwaited;
      const wakeup = isAwaited ? Wakeup.always : this.#chooseWakeup(message, isOutsideQuorum, ready);
      return this.#peers.send(message, wakeup, isOutsideQuorum);
    }
    if (type === MessageType.Heartbeat && this.#mayHold(message)) {
      this.#heldHeartbeats = [...this.#heldHeartbeats.filter(held => held.to !== to), message];
      return true;
    }
    // A response without an index tells a deposed leader of the new term.
    const isAcknowledgement = type === MessageType.AppResp && !message.reject && message.index > 0;
    return this.#peers.send(message, isAcknowledgement ? Wakeup.unlessOnStandby : Wakeup.always);
  }

  /** Called when a turn's messages are sent. Wakes the followers, or sets `dueMs`. */
  wakeIfDue(nowMs: number): void {
    const raft = this.#raft;
    if (this.#heldHeartbeats.length > 0 && !raft.hasUnconfirmedReads) this.#heldHeartbeats = [];
    const bytes = raft.isLeader ? this.#peers.unannouncedBytesMax : 0;
    if (bytes > 0 || this.#heldHeartbeats.length > 0) {
      const isWaiting = raft.awaitsQuorum;
      this.#laggingSinceMs = Math.min(this.#laggingSinceMs, nowMs);
      this.#waitingSinceMs = isWaiting ? Math.min(this.#waitingSinceMs, nowMs) : NEVER;
      const lagMs = bytes < LAG_BYTES ? this.#lagMs : this.#stallMs;
      this.dueMs = Math.min(this.#laggingSinceMs + lagMs, this.#waitingSinceMs + this.#stallMs);
      // The host may wait for the effect of anything but a write to keys on every member.
      if (nowMs < this.dueMs && (isWaiting || !this.#turn.runsBackground)) return;
      for (const heartbeat of this.#heldHeartbeats.splice(0)) this.#peers.send(heartbeat);
      this.#peers.wakeAll();
    }
    this.#laggingSinceMs = NEVER;
    this.#waitingSinceMs = NEVER;
    this.dueMs = NEVER;
  }

  /** Called at the end of a turn. Returns whether messages have arrived for which no doorbell will ring. */
  endTurn(nowMs: number, hasWaiters: boolean): boolean {
    const raft = this.#raft;
    const wasOn = this.#isOn;
    if (hasWaiters || raft.role !== Role.Follower) this.#writes.end();
    // A bridge reports the flag late, and its peer would then hold an acknowledgement that the leader needs.
    if (raft.isLeader) this.#isOn = !raft.awaitsQuorum && !raft.awaitsFollower && !this.#peers.hasRemotePeer;
    else this.#isOn = this.#writes.continuesAt(nowMs) && !this.#syncTimer.isSlow;
    if (this.#isOn === wasOn) return false;
    this.#doorbell.setStandby(this.#isOn);
    return wasOn && !this.#peers.isIdle;
  }

  #chooseWakeup({ index, commit, entries }: Message, isOutsideQuorum: boolean, ready: Ready | undefined): Wakeup {
    if (entries.length > 0 && !isOutsideQuorum) return Wakeup.always;
    const hasNewCommit = entries.length === 0 || index < commit || ready?.hardState !== undefined;
    return hasNewCommit || this.#syncTimer.isSlow ? Wakeup.unlessOnStandby : Wakeup.never;
  }

  /** During a write the followers of the quorum are in an fsync, so any other may respond first. */
  #mayHold({ to, context }: Message): boolean {
    const raft = this.#raft;
    return context > 0 && !this.#turn.isTick && !raft.hasUncommittedEntries && raft.isOutsideReadQuorum(to);
  }
}
