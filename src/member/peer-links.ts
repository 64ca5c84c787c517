/**
 * A member's rings to its peers. Raft messages may get lost in a full ring or a cut link, and Raft repairs that.
 * Proposals are the exception: nobody repeats them, so they wait for room. Pieces of snapshots share the ring;
 * transfer/snapshots.ts limits their pace.
 *
 * Peers come and go while the member runs. The host connects the rings when it has started a peer's thread, and
 * disconnects them when that thread has ended for good. Membership itself is Raft's business.
 *
 * A peer counts as connected while messages arrive from it. Followers have no Raft messages for each other, so every
 * member sends every peer a keep-alive each `aliveEveryMs`.
 *
 * Keep-alives also measure the round trip, like the probes of etcd's rafthttp: the peer answers at once, and metrics
 * show the time that took.
 *
 * Peers are addressed by member id. The host knows them by position.
 */
import { EMPTY_BYTES } from '../base/bytes.js';
import { Prng } from '../base/prng.js';
import type { MemberBoot, PeerConnection } from '../transport/control.js';
import { Doorbell } from '../transport/doorbell.js';
import { EnvelopeKind } from '../transport/envelope.js';
import { type MetricCells, PeerHistogram, PeerScalar } from '../transport/metric-cells.js';
import { type MessageHandler, Receiver } from '../transport/receiver.js';
import { Sender } from '../transport/sender.js';
import { decodeMessage, MessageEncoder } from './raft/codec.js';
import { type MemberId, type Message, MessageType, NO_MEMBER, totalEntryBytes } from './raft/types.js';
import { recordsPerTurn, weightPerTurn } from './turn-limits.js';

/** Handles what peers send. `payload` is a view and only valid during the call. */
export interface PeerHandler {
  /** `isOutsideQuorum`: the leader who sends this append has a quorum without this member. */
  raft(message: Message, isOutsideQuorum: boolean): void;
  snapshotChunk(from: MemberId, transferId: number, sequence: number, payload: Uint8Array): void;
  snapshotAck(from: MemberId, transferId: number, sequence: number): void;
  peerCall(from: MemberId, method: number, callId: number, payload: Uint8Array): void;
  peerReply(from: MemberId, callId: number, errorCode: number, payload: Uint8Array): void;
}

/** The interval of keep-alives, and the silence after which a peer counts as disconnected (etcd: ConnReadTimeout). */
const aliveEveryMs = 1_000;
const silenceMaxMs = 5_000;

/** How many proposals of a peer are remembered to recognise copies. A link delays at most 4,096 messages. */
const proposedMax = 4_096;

/** The `aux` of a keep-alive: a question, or the answer to one. */
const Alive = { asks: 0, answers: 1 } as const;

/** They go with later ones; they are published, and wake the peer unless it dozes; they wake it. */
const Due = { nothing: 0, nudge: 1, ring: 2 } as const;
type Due = (typeof Due)[keyof typeof Due];

interface Peer {
  readonly id: MemberId;
  readonly position: number;
  readonly sender: Sender;
  readonly receiver: Receiver;
  readonly handle: MessageHandler;
  /** What the next flush does for the messages that were sent since the last one. */
  due: Due;
  /** The last index that this member has acknowledged to the peer. */
  acknowledged: number;
  /** The peer has sent something that was taken in this turn. */
  heard: boolean;
  heardMs: number;
  connectedSinceMs: number | undefined;
  /** The peer's block of metric cells; undefined if none was free. */
  readonly cellsAt: number | undefined;
  /** The number and time of the last keep-alive that was sent. */
  askedId: number;
  askedMs: number;
  /** The peer has been silent for so long that what is sent to it counts as failed. */
  silent: boolean;
  /**
   * The numbers of the proposals that it has sent lately, oldest first. A second copy of one would be a second write.
   */
  readonly proposed: Set<number>;
}

export class PeerLinks {
  readonly #boot: MemberBoot;
  readonly #handler: PeerHandler;
  readonly #cells: MetricCells;
  #peers: Peer[] = [];
  readonly #byId = new Map<MemberId, Peer>();
  readonly #encoder = new MessageEncoder();
  #aliveMs = Number.NEGATIVE_INFINITY;
  /** The weight of what this turn has taken from the peer whose ring is being drained. */
  #takenBytes = 0;
  /** The number of the last proposal that was sent. Every start begins with another number. */
  #proposalId: number;
  #dueMs = Number.POSITIVE_INFINITY;

  /** `handler` handles everything that `drain` takes from the rings. */
  constructor(boot: MemberBoot, handler: PeerHandler, cells: MetricCells) {
    this.#cells = cells;
    this.#boot = boot;
    this.#handler = handler;
    this.#proposalId = boot.seed >>> 0;
    for (const peer of boot.peers) this.connect(peer);
  }

  /** Connects the rings to a peer. Does nothing if the peer is already connected. */
  connect({ id, position, doorbell: bell, fromPeer, toPeer }: PeerConnection): void {
    if (this.#byId.has(id)) return;
    const doorbell = new Doorbell(bell);
    const { incarnation, seed } = this.#boot;
    const peer: Peer = {
      id,
      position,
      sender: new Sender({ link: toPeer, incarnation, doorbell }),
      receiver: new Receiver({
        link: fromPeer,
        incarnation,
        doorbell,
        prng: new Prng(seed + position),
        borrows: isRaft,
      }),
      handle: (kind, aux, callId, payload) => {
        peer.heard = true;
        if (kind === EnvelopeKind.Raft && callId !== 0 && !isNew(peer.proposed, callId)) return;
        if (kind === EnvelopeKind.Alive) this.#alive(peer, aux, callId);
        else this.#takenBytes += handle(id, this.#handler, kind, aux, callId, payload);
      },
      due: Due.nothing,
      acknowledged: -1,
      heard: false,
      heardMs: 0,
      connectedSinceMs: undefined,
      cellsAt: this.#cells.allocatePeer(id),
      askedId: 0,
      askedMs: 0,
      silent: false,
      proposed: new Set(),
    };
    this.#peers.push(peer);
    this.#byId.set(id, peer);
  }

  /** Disconnects the rings to the peer at `position`. */
  disconnect(position: number): void {
    this.#peers = this.#peers.filter(peer => {
      if (peer.position !== position) return true;
      this.#byId.delete(peer.id);
      if (peer.cellsAt !== undefined) this.#cells.freePeer(peer.cellsAt);
      return false;
    });
  }

  /** The thread of the peer at `position` has ended. Returns the id of that peer. */
  gone(position: number): MemberId {
    const peer = this.#peers.find(other => other.position === position);
    if (peer === undefined) return NO_MEMBER;
    this.#lost(peer);
    return peer.id;
  }

  /** The host's position of a member; -1 for no member or an unknown one. */
  positionOf(id: MemberId): number {
    return id === this.#boot.identity.id ? this.#boot.position : (this.#byId.get(id)?.position ?? -1);
  }

  /** The time since which a peer has been connected without a break; undefined if it is not connected. */
  connectedSinceMs(id: MemberId): number | undefined {
    return this.#byId.get(id)?.connectedSinceMs;
  }

  /** Called each tick: sends keep-alives, and notices peers that have become silent. */
  tick(nowMs: number): void {
    for (const peer of this.#peers) {
      peer.silent = nowMs - peer.heardMs > silenceMaxMs;
      if (peer.silent) this.#lost(peer);
    }
    if (nowMs - this.#aliveMs < aliveEveryMs) return;
    this.#aliveMs = nowMs;
    for (const peer of this.#peers) {
      peer.askedId = (peer.askedId + 1) >>> 0;
      peer.askedMs = performance.now();
      peer.sender.trySend(EnvelopeKind.Alive, Alive.asks, peer.askedId, EMPTY_BYTES);
    }
  }

  /** Publishes the traffic of the rings and which peers are connected. */
  publish(cells: MetricCells): void {
    for (const { cellsAt, sender, receiver, connectedSinceMs } of this.#peers) {
      if (cellsAt === undefined) continue;
      cells.set(cellsAt + PeerScalar.active, connectedSinceMs === undefined ? 0 : 1);
      cells.set(cellsAt + PeerScalar.sentBytes, sender.publishedBytes);
      cells.set(cellsAt + PeerScalar.receivedBytes, receiver.consumedBytes);
      cells.set(cellsAt + PeerScalar.backlogBytes, sender.backlogBytes);
    }
  }

  /** The metric cells of a peer, for counts made elsewhere. */
  cellsOf(id: MemberId): number | undefined {
    return this.#byId.get(id)?.cellsAt;
  }

  /** Whether proposals wait for room in a member's ring. It should then get no more of them. */
  isBackedUp(id: MemberId): boolean {
    return (this.#byId.get(id)?.sender.backlogBytes ?? 0) > 0;
  }

  /**
   * Sends a Raft message. One that `canWait` does not wake a peer that dozes; `isOutsideQuorum` is passed to the peer's handler.
   * Returns false if it was dropped because the ring is full or the member unknown.
   */
  send(message: Message, canWait = false, isOutsideQuorum = false): boolean {
    const peer = this.#byId.get(message.to);
    if (peer === undefined) return false;
    // An empty append would overtake a large one that waits for room. The peer would refuse it, and the large one would
    // be sent again. It is not missed, because heartbeats bring the commit index and their answers start the next
    // append.
    const overtakes = message.type === MessageType.App && peer.sender.backlogBytes > 0;
    if (overtakes && message.entries.length === 0) return true;
    // An acknowledgement without news (of an empty append) waits for the next message. With a single client, waking the
    // leader for it would cost a third of the leader's time.
    const stale = message.type === MessageType.AppResp && !message.reject && message.index === peer.acknowledged;
    if (message.type === MessageType.AppResp) peer.acknowledged = message.reject ? -1 : message.index;
    if (!stale && peer.due !== Due.ring) peer.due = canWait ? Due.nudge : Due.ring;
    const bytes = this.#encoder.encode(message);
    if (message.type === MessageType.Prop) {
      // Other messages have number 0.
      this.#proposalId = (this.#proposalId + 1) >>> 0 || 1;
      peer.sender.send(EnvelopeKind.Raft, 0, this.#proposalId, bytes);
      return true;
    }
    const sent = peer.sender.trySend(EnvelopeKind.Raft, isOutsideQuorum ? 1 : 0, 0, bytes);
    if ((peer.silent || !sent) && peer.cellsAt !== undefined) this.#cells.add(peer.cellsAt + PeerScalar.sendFailures);
    return sent;
  }

  /** Sends a piece of a snapshot. Returns false if the ring has no room now. */
  sendChunk(to: MemberId, transferId: number, sequence: number, payload: Uint8Array): boolean {
    // A short piece would overtake a long one that waits for room, and the peer takes pieces in order only.
    if (this.isBackedUp(to)) return false;
    return this.#sendUrgent(to, EnvelopeKind.SnapshotChunk, sequence & 0xffff, transferId, payload);
  }

  /** Acknowledges a piece of a snapshot. If the acknowledgement is lost, the transfer ends at its timeout. */
  sendAck(to: MemberId, transferId: number, sequence: number): void {
    this.#sendUrgent(to, EnvelopeKind.SnapshotAck, sequence & 0xffff, transferId, EMPTY_BYTES);
  }

  /** Sends a request to a peer (pending/peer-calls.ts). It is lost if the ring has no room. */
  sendCall(to: MemberId, method: number, callId: number, payload: Uint8Array): void {
    this.#sendUrgent(to, EnvelopeKind.PeerCall, method, callId, payload);
  }

  /** Answers a peer's request with an error's number or 0. The answer is lost if the ring has no room. */
  sendReply(to: MemberId, callId: number, errorCode: number, payload: Uint8Array): void {
    this.#sendUrgent(to, EnvelopeKind.PeerReply, errorCode, callId, payload);
  }

  #alive(peer: Peer, aux: number, id: number): void {
    if (aux === Alive.asks) {
      peer.due = Due.ring;
      peer.sender.trySend(EnvelopeKind.Alive, Alive.answers, id, EMPTY_BYTES);
    } else if (id === peer.askedId && peer.cellsAt !== undefined) {
      const seconds = (performance.now() - peer.askedMs) / 1_000;
      this.#cells.observe(PeerHistogram.roundTrip, seconds, peer.cellsAt);
      this.#cells.observe(PeerHistogram.roundTripFine, seconds, peer.cellsAt);
    }
  }

  /** The peer is no longer connected. */
  #lost(peer: Peer): void {
    if (peer.connectedSinceMs === undefined) return;
    peer.connectedSinceMs = undefined;
    if (peer.cellsAt !== undefined) this.#cells.add(peer.cellsAt + PeerScalar.disconnections);
  }

  #sendUrgent(to: MemberId, kind: EnvelopeKind, aux: number, id: number, payload: Uint8Array): boolean {
    const peer = this.#byId.get(to);
    if (peer === undefined) return false;
    peer.due = Due.ring;
    return peer.sender.trySend(kind, aux, id, payload);
  }

  /**
   * Handles what peers have sent, from each as much as one turn may take (turn-limits.ts). Returns true if there may be
   * more.
   */
  drain(nowMs: number): boolean {
    let more = false;
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (let at = 0; at < this.#peers.length; at += 1) {
      const peer = this.#peers[at] as Peer;
      if (peer.receiver.isIdle) continue;
      this.#takenBytes = 0;
      let taken = 0;
      while (taken < recordsPerTurn && this.#takenBytes < weightPerTurn) {
        if (peer.receiver.drain(peer.handle, 1, nowMs) === 0) break;
        taken += 1;
        if (peer.receiver.isIdle) break;
      }
      this.#dueMs = Math.min(this.#dueMs, peer.receiver.dueMs);
      if (taken >= recordsPerTurn || this.#takenBytes >= weightPerTurn) more = true;
      if (!peer.heard) continue;
      peer.heard = false;
      peer.heardMs = nowMs;
      peer.connectedSinceMs ??= nowMs;
    }
    return more;
  }

  /** The time at which a delayed message (a link fault) is due, on the clock of the turns. Infinity without one. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** Publishes what was sent and wakes the peers that wait for it; with `all`, also the others. */
  flush(all = false): void {
    for (let at = 0; at < this.#peers.length; at += 1) {
      const peer = this.#peers[at] as Peer;
      if (peer.due === Due.nothing && !all && peer.sender.backlogBytes === 0) continue;
      peer.sender.flush(peer.due === Due.nudge && !all);
      peer.due = Due.nothing;
    }
  }
}

/** The entries of a Raft message are copied when it is decoded. */
function isRaft(kind: number): boolean {
  return kind === EnvelopeKind.Raft;
}

/** Remembers a proposal. Returns false if it came before, as on a link that duplicates messages. */
function isNew(proposed: Set<number>, id: number): boolean {
  if (proposed.has(id)) return false;
  proposed.add(id);
  if (proposed.size > proposedMax) proposed.delete(proposed.values().next().value!);
  return true;
}

/** Passes a record of the peer `from` to the handler. Returns its weight. */
function handle(
  from: MemberId,
  handler: PeerHandler,
  kind: number,
  aux: number,
  id: number,
  payload: Uint8Array,
): number {
  if (kind === EnvelopeKind.Raft) {
    const message = decodeMessage(payload);
    handler.raft(message, aux === 1);
    return totalEntryBytes(message.entries);
  }
  if (kind === EnvelopeKind.SnapshotChunk) handler.snapshotChunk(from, id, aux, payload);
  else if (kind === EnvelopeKind.SnapshotAck) handler.snapshotAck(from, id, aux);
  else if (kind === EnvelopeKind.PeerCall) handler.peerCall(from, aux, id, payload);
  else if (kind === EnvelopeKind.PeerReply) handler.peerReply(from, id, aux, payload);
  return payload.length;
}
