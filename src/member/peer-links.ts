/**
 * A member's rings to its peers. Raft messages may be lost in a full ring or on a cut link, and Raft recovers from
 * that. Proposals are the exception: they are never retried, so they queue while the ring is full. Snapshot chunks
 * share the ring; transfer/snapshots.ts limits their rate.
 *
 * Peers are added and removed while the member runs. The host connects the rings when it has started a peer's thread,
 * and disconnects them when that thread has exited permanently. Raft manages the membership itself.
 *
 * A peer counts as connected while messages arrive from it. Followers have no Raft messages for each other, so every
 * member sends every peer a keep-alive each KEEP_ALIVE_INTERVAL_MS. For a peer in another process, the bridge
 * provides the first message as soon as the connection is open, because etcd counts from that moment.
 *
 * Keep-alives also measure the round-trip time for metrics, like the probes of etcd's rafthttp: the peer responds
 * immediately. A keep-alive's id is the time at which it was sent, so a response may arrive after the next keep-alive.
 *
 * A turn that deletes a million keys takes seconds. etcd applies entries next to its Raft loop, so it sends heartbeats
 * meanwhile. Members therefore see in a peer's doorbell that it is busy, unless a link to or from it is cut. A paused
 * member is not busy, because it is between two turns.
 *
 * The records of a peer in another process pass a PeerValidator first. An invalid one is dropped, and the host closes the
 * connection.
 *
 * Peers are addressed by member id. The host knows them by position.
 */
import { EMPTY_BYTES } from '../base/bytes.js';
import { Prng } from '../base/prng.js';
import type { MemberBoot, PeerConnection } from '../transport/control.js';
import { Doorbell, Wakeup } from '../transport/doorbell.js';
import { Alive, EnvelopeKind, FLAG_CAN_WAIT } from '../transport/envelope.js';
import { LinkFaultCells } from '../transport/faults.js';
import { REMOTE_MESSAGE_BYTES } from '../transport/layout.js';
import { type MetricCells, PeerHistogram, PeerScalar } from '../transport/metric-cells.js';
import { type MessageHandler, Receiver } from '../transport/receiver.js';
import { Sender } from '../transport/sender.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { decodeMessage, MessageEncoder } from './raft/codec.js';
import { type MemberId, type Message, MessageType, totalEntryBytes } from './raft/types.js';
import { RECORDS_PER_TURN, SNAPSHOT_BYTE_WEIGHT, WEIGHT_PER_TURN } from './turn-limits.js';

/** Handles what peers send. `payload` is a view and only valid during the call. */
export interface PeerHandler {
  /** `isOutsideQuorum`: the leader that sends this append has a quorum without this member. */
  raft(message: Message, isOutsideQuorum: boolean): void;
  /** Returns why the chunk is invalid, or undefined. With `isRemote`, the transferred state is checked too. */
  snapshotChunk(
    from: MemberId,
    transferId: number,
    sequence: number,
    payload: Uint8Array,
    isRemote: boolean,
  ): string | undefined;
  snapshotAck(from: MemberId, transferId: number, sequence: number): void;
  peerCall(from: MemberId, method: number, callId: number, payload: Uint8Array): void;
  peerReply(from: MemberId, callId: number, errorCode: number, payload: Uint8Array): void;
  readonly validator: PeerValidator;
}

/** Checks the records of remote peers. A returned string is the reason why the record is invalid. */
export interface PeerValidator {
  /** Decodes a Raft message. */
  admit(from: MemberId, payload: Uint8Array): Message | string;
  /** Checks a record that is neither a Raft message nor a snapshot chunk. */
  check(from: MemberId, kind: number, aux: number, id: number, payload: Uint8Array): string | undefined;
  reject(position: number, reason: string): void;
}

/** The interval of keep-alives, and the silence after which a peer counts as disconnected (etcd: ConnReadTimeout). */
const KEEP_ALIVE_INTERVAL_MS = 1_000;
const SILENCE_MAX_MS = 5_000;

/** After this many election timeouts in one turn, a peer counts as hung and not as busy. */
const BUSY_ELECTION_TIMEOUTS_MAX = 30;

/** How many proposals of a peer are remembered to detect duplicates. A link delays at most 4,096 messages. */
const RECENT_PROPOSALS_MAX = 4_096;

interface Peer {
  readonly id: MemberId;
  readonly position: number;
  readonly isRemote: boolean;
  readonly doorbell: Doorbell;
  /** The faults of the links from and to the peer. */
  readonly faults: LinkFaultCells;
  readonly faultsToPeer: LinkFaultCells;
  readonly sender: Sender;
  readonly receiver: Receiver;
  readonly handle: MessageHandler;
  /** The most urgent wakeup of the messages since the last flush; undefined if they may stay unpublished. */
  due: Wakeup | undefined;
  /** The last index that this member has acknowledged to the peer. */
  acknowledged: number;
  /** Whether a record from the peer was consumed in this turn. */
  received: boolean;
  receivedMs: number;
  connectedSinceMs: number | undefined;
  /** The peer's block of metric cells; undefined if none was free. */
  readonly cellsAt: number | undefined;
  /** The number of keep-alives that were sent since the peer's last response. */
  unansweredPings: number;
  /** Whether the peer is gone, or has been silent for so long that sends to it count as failed. */
  silent: boolean;
  /** Ids of the peer's recent proposals, oldest first. A duplicate would be applied as a second write. */
  readonly proposed: Set<number>;
  /** Why the first invalid record of this turn was dropped. */
  rejection: string | undefined;
}

export class PeerLinks {
  readonly #boot: MemberBoot;
  readonly #handler: PeerHandler;
  readonly #cells: MetricCells;
  #peers: Peer[] = [];
  readonly #byId = new Map<MemberId, Peer>();
  readonly #encoder = new MessageEncoder();
  #aliveMs = Number.NEGATIVE_INFINITY;
  /** Weight of the records that this turn has consumed from the ring being drained. */
  #consumedBytes = 0;
  /** Id of the last proposal that was sent. Each start begins with a different id. */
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
  connect({ id, position, doorbell: bell, fromPeer, toPeer, isRemote = false }: PeerConnection): void {
    if (this.#byId.has(id)) return;
    const doorbell = new Doorbell(bell);
    const { incarnation, seed } = this.#boot;
    const peer: Peer = {
      id,
      position,
      isRemote,
      doorbell,
      faults: new LinkFaultCells(fromPeer),
      faultsToPeer: new LinkFaultCells(toPeer),
      sender: new Sender({ link: toPeer, incarnation, doorbell }),
      receiver: new Receiver({
        link: fromPeer,
        incarnation,
        doorbell,
        prng: new Prng(seed + position),
        borrows: isRaft,
      }),
      handle: (kind, aux, callId, payload) => {
        peer.received = true;
        if (kind === EnvelopeKind.Raft && callId !== 0 && !isNew(peer.proposed, callId)) return;
        if (kind === EnvelopeKind.Alive) this.#handleKeepAlive(peer, aux, callId);
        else if (isRemote) this.#handleRemote(peer, kind, aux, callId, payload);
        else this.#consumedBytes += handle(id, this.#handler, kind, aux, callId, payload);
      },
      due: undefined,
      acknowledged: -1,
      received: false,
      receivedMs: 0,
      connectedSinceMs: undefined,
      cellsAt: this.#cells.allocatePeer(id),
      unansweredPings: 0,
      silent: false,
      proposed: new Set(),
      rejection: undefined,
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

  /** Marks the peer at `position` as disconnected after its thread exited or its connection closed. */
  gone(position: number): void {
    const peer = this.#peers.find(other => other.position === position);
    if (peer === undefined) return;
    peer.receivedMs = Number.NEGATIVE_INFINITY;
    peer.silent = true;
    this.#markDisconnected(peer);
  }

  /** The host's position of a member; -1 for no member or an unknown one. */
  positionOf(id: MemberId): number {
    return id === this.#boot.identity.id ? this.#boot.position : (this.#byId.get(id)?.position ?? -1);
  }

  /** The time since which a peer has been connected continuously; undefined if it is not connected. */
  connectedSinceMs(id: MemberId): number | undefined {
    return this.#byId.get(id)?.connectedSinceMs;
  }

  /** Whether a peer responds to keep-alives, which requires both directions of its link. */
  isReachable(id: MemberId): boolean {
    const peer = this.#byId.get(id);
    return peer !== undefined && peer.unansweredPings * KEEP_ALIVE_INTERVAL_MS <= SILENCE_MAX_MS;
  }

  /** Whether every peer is in this process, responds, and has a link without faults or queued messages. */
  get areHealthy(): boolean {
    return this.#peers.every(
      ({ isRemote, silent, unansweredPings, faults, sender }) =>
        !isRemote && !silent && unansweredPings <= 1 && !faults.isFaulty && sender.backlogBytes === 0,
    );
  }

  /** Requests ticks from the peers in this process (server/ticker.ts). */
  requestTicks(): void {
    for (const { isRemote, doorbell } of this.#peers) if (!isRemote) doorbell.requestTicks();
  }

  /** Returns the peers whose current turn has taken longer than a heartbeat interval, except behind a cut link. */
  listBusyPeers(nowMs: number): { readonly id: MemberId; readonly isLeader: boolean }[] {
    const { heartbeatIntervalMs, electionTimeoutMs } = this.#boot.settings;
    const isBusy = (peer: Peer): boolean => {
      const turnMs = peer.doorbell.measureTurnMs(nowMs);
      return turnMs > heartbeatIntervalMs && turnMs < BUSY_ELECTION_TIMEOUTS_MAX * electionTimeoutMs && !isCut(peer);
    };
    return this.#peers.filter(isBusy).map(({ id, doorbell }) => ({ id, isLeader: doorbell.isLeader }));
  }

  /** Returns the positions of this member and of the peers that no cut link separates from it. */
  listUncutPositions(): number[] {
    return [this.#boot.position, ...this.#peers.filter(peer => !isCut(peer)).map(({ position }) => position)];
  }

  listConnectedRemotePeers(): MemberId[] {
    return this.#peers.filter(peer => peer.isRemote && peer.connectedSinceMs !== undefined).map(({ id }) => id);
  }

  /** Called each tick: sends keep-alives, and detects peers that have become silent. */
  tick(nowMs: number): void {
    for (const peer of this.#peers) {
      peer.silent = nowMs - peer.receivedMs > SILENCE_MAX_MS;
      if (peer.silent) this.#markDisconnected(peer);
    }
    if (nowMs - this.#aliveMs < KEEP_ALIVE_INTERVAL_MS) return;
    this.#aliveMs = nowMs;
    for (const peer of this.#peers) {
      peer.unansweredPings += 1;
      this.#sendUrgent(peer.id, EnvelopeKind.Alive, Alive.ping, readPingClock(), EMPTY_BYTES);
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

  /** Whether a member runs in another process. */
  isRemote(id: MemberId): boolean {
    return this.#byId.get(id)?.isRemote === true;
  }

  get hasRemotePeer(): boolean {
    return this.#peers.some(({ isRemote }) => isRemote);
  }

  /** Whether proposals are queued because a member's ring is full. No more should be sent to it then. */
  isBackedUp(id: MemberId): boolean {
    return (this.#byId.get(id)?.sender.backlogBytes ?? 0) > 0;
  }

  /**
   * Sends a Raft message. `isOutsideQuorum` is passed to the peer's handler. Returns false if the message was dropped
   * because the ring is full or the member is unknown.
   */
  send(message: Message, wakeup: Wakeup = Wakeup.always, isOutsideQuorum = false): boolean {
    const peer = this.#byId.get(message.to);
    if (peer === undefined) return false;
    // An empty append would overtake a large one that is queued. The peer would reject it, and the large one would be
    // sent again. Dropping it is harmless: heartbeats carry the commit index, and their responses trigger the next
    // append.
    const overtakes = message.type === MessageType.App && peer.sender.backlogBytes > 0;
    if (overtakes && message.entries.length === 0) return true;
    // An acknowledgement of an unchanged index (from an empty append) waits for the next message. With a single client,
    // waking the leader for it would cost a third of the leader's time.
    const stale = message.type === MessageType.AppResp && !message.reject && message.index === peer.acknowledged;
    if (message.type === MessageType.AppResp) peer.acknowledged = message.reject ? -1 : message.index;
    if (!stale && (peer.due === undefined || peer.due < wakeup)) peer.due = wakeup;
    const bytes = this.#encoder.encode(message);
    if (message.type === MessageType.Prop) {
      // Other messages have id 0.
      this.#proposalId = (this.#proposalId + 1) >>> 0 || 1;
      peer.sender.send(EnvelopeKind.Raft, 0, this.#proposalId, bytes);
      return true;
    }
    const flags = wakeup === Wakeup.always ? 0 : FLAG_CAN_WAIT;
    const sent = peer.sender.trySend(EnvelopeKind.Raft, isOutsideQuorum ? 1 : 0, 0, bytes, EMPTY_BYTES, flags);
    if ((peer.silent || !sent) && peer.cellsAt !== undefined) this.#cells.add(peer.cellsAt + PeerScalar.sendFailures);
    return sent;
  }

  /** Sends a snapshot chunk. Returns false if the ring is full. */
  sendChunk(to: MemberId, transferId: number, sequence: number, payload: Uint8Array): boolean {
    // A short chunk would overtake a long one that is queued, which would then be taken for lost.
    if (this.isBackedUp(to)) return false;
    return this.#sendUrgent(to, EnvelopeKind.SnapshotChunk, sequence, transferId, payload);
  }

  /** Acknowledges a snapshot chunk. If the acknowledgement is lost, the chunk is sent again. */
  sendAck(to: MemberId, transferId: number, sequence: number): void {
    this.#sendUrgent(to, EnvelopeKind.SnapshotAck, sequence, transferId, EMPTY_BYTES);
  }

  /** Sends a request to a peer (pending/peer-calls.ts). It is lost if the ring is full. */
  sendCall(to: MemberId, method: number, callId: number, payload: Uint8Array): void {
    this.#sendUrgent(to, EnvelopeKind.PeerCall, method, callId, payload);
  }

  /** Responds to a peer's request with an error code or 0. The response is lost if the ring is full. */
  sendReply(to: MemberId, callId: number, errorCode: number, payload: Uint8Array): void {
    // The peer would close the connection, and ask again.
    if (payload.length > REMOTE_MESSAGE_BYTES && this.isRemote(to))
      this.sendReply(to, callId, EtcdErrorCode.ResponseTooLarge, EMPTY_BYTES);
    else this.#sendUrgent(to, EnvelopeKind.PeerReply, errorCode, callId, payload);
  }

  #handleRemote(peer: Peer, kind: number, aux: number, id: number, payload: Uint8Array): void {
    const handler = this.#handler;
    let problem: string | undefined;
    if (kind === EnvelopeKind.Raft) {
      const message = handler.validator.admit(peer.id, payload);
      if (typeof message !== 'string') {
        handler.raft(message, aux === 1);
        this.#consumedBytes += totalEntryBytes(message.entries);
        return;
      }
      problem = message;
    } else if (kind === EnvelopeKind.SnapshotChunk) {
      problem = handler.snapshotChunk(peer.id, id, aux, payload, true);
    } else {
      problem = handler.validator.check(peer.id, kind, aux, id, payload);
      if (problem === undefined) handle(peer.id, handler, kind, aux, id, payload);
    }
    this.#consumedBytes += weighRecord(kind, payload);
    peer.rejection ??= problem;
  }

  #handleKeepAlive(peer: Peer, aux: number, id: number): void {
    if (aux === Alive.connected) return;
    if (aux === Alive.ping) {
      peer.due = Wakeup.always;
      peer.sender.trySend(EnvelopeKind.Alive, Alive.pong, id, EMPTY_BYTES);
      return;
    }
    peer.unansweredPings = 0;
    if (peer.cellsAt !== undefined) {
      const seconds = ((readPingClock() - id) >>> 0) / 1e6;
      this.#cells.observe(PeerHistogram.roundTrip, seconds, peer.cellsAt);
      this.#cells.observe(PeerHistogram.roundTripFine, seconds, peer.cellsAt);
    }
  }

  /** Marks a peer as disconnected. */
  #markDisconnected(peer: Peer): void {
    if (peer.connectedSinceMs === undefined) return;
    peer.connectedSinceMs = undefined;
    if (peer.cellsAt !== undefined) this.#cells.add(peer.cellsAt + PeerScalar.disconnections);
  }

  #sendUrgent(to: MemberId, kind: EnvelopeKind, aux: number, id: number, payload: Uint8Array): boolean {
    const peer = this.#byId.get(to);
    if (peer === undefined) return false;
    peer.due = Wakeup.always;
    return peer.sender.trySend(kind, aux, id, payload);
  }

  /**
   * Handles incoming records, up to the per-turn limits for each peer (turn-limits.ts). Returns true if there may be
   * more.
   */
  drain(nowMs: number): boolean {
    let more = false;
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (let at = 0; at < this.#peers.length; at += 1) {
      const peer = this.#peers[at] as Peer;
      if (peer.receiver.isIdle) continue;
      this.#consumedBytes = 0;
      let consumed = 0;
      while (consumed < RECORDS_PER_TURN && this.#consumedBytes < WEIGHT_PER_TURN) {
        if (peer.receiver.drain(peer.handle, 1, nowMs) === 0) break;
        consumed += 1;
        if (peer.receiver.isIdle) break;
      }
      this.#dueMs = Math.min(this.#dueMs, peer.receiver.dueMs);
      if (consumed >= RECORDS_PER_TURN || this.#consumedBytes >= WEIGHT_PER_TURN) more = true;
      if (!peer.received) continue;
      peer.received = false;
      peer.receivedMs = nowMs;
      peer.silent = false;
      peer.connectedSinceMs ??= nowMs;
      if (peer.rejection === undefined) continue;
      this.#handler.validator.reject(peer.position, peer.rejection);
      peer.rejection = undefined;
    }
    return more;
  }

  /** The time at which a delayed message (a link fault) is due, on the clock of the turns. Infinity without one. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** Publishes what was sent and wakes the peers that wait for it. `all` includes the stale acknowledgements. */
  flush(all = false): void {
    for (let at = 0; at < this.#peers.length; at += 1) {
      const peer = this.#peers[at] as Peer;
      if (peer.due === undefined && !all && peer.sender.backlogBytes === 0) continue;
      peer.sender.flush(peer.due ?? Wakeup.unlessOnStandby);
      peer.due = undefined;
    }
  }

  /** The most bytes that were published to one peer since it was last woken. */
  get unannouncedBytesMax(): number {
    let bytes = 0;
    for (let at = 0; at < this.#peers.length; at += 1) {
      bytes = Math.max(bytes, (this.#peers[at] as Peer).sender.unannouncedBytes);
    }
    return bytes;
  }

  /** Publishes what was sent, and wakes every peer that may not have received it. */
  wakeAll(): void {
    this.flush();
    for (const { sender } of this.#peers) sender.announce();
  }

  /** Whether a drain would find nothing to do. */
  get isIdle(): boolean {
    return this.#peers.every(({ receiver }) => receiver.isIdle);
  }
}

/** Returns the time in microseconds, modulo 2^32. That is enough for round trips of up to 71 minutes. */
function readPingClock(): number {
  return (performance.now() * 1_000) >>> 0;
}

function isCut({ faults, faultsToPeer }: Peer): boolean {
  return faults.isCut || faultsToPeer.isCut;
}

/** The entries of a Raft message are copied when it is decoded. */
function isRaft(kind: number): boolean {
  return kind === EnvelopeKind.Raft;
}

/** Records a proposal id. Returns false for a duplicate, which a faulty link can produce. */
function isNew(proposed: Set<number>, id: number): boolean {
  if (proposed.has(id)) return false;
  proposed.add(id);
  if (proposed.size > RECENT_PROPOSALS_MAX) proposed.delete(proposed.values().next().value!);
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
  if (kind === EnvelopeKind.SnapshotChunk) handler.snapshotChunk(from, id, aux, payload, false);
  else if (kind === EnvelopeKind.SnapshotAck) handler.snapshotAck(from, id, aux);
  else if (kind === EnvelopeKind.PeerCall) handler.peerCall(from, aux, id, payload);
  else if (kind === EnvelopeKind.PeerReply) handler.peerReply(from, id, aux, payload);
  return weighRecord(kind, payload);
}

function weighRecord(kind: number, { length }: Uint8Array): number {
  return kind === EnvelopeKind.SnapshotChunk ? length * SNAPSHOT_BYTE_WEIGHT : length;
}
