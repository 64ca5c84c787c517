/**
 * The far end of the local member's rings to one remote member. It copies whole messages between them and the link.
 *
 *     member ──ring──> drain ──> link ──> socket          socket ──> link ──> onFrame ──ring──> member
 *
 * Without a connection, messages are dropped. Memory is bounded in both directions: a slow connection leaves messages
 * in the ring, where the member sees them as it does in one process, and a full ring pauses the connection.
 *
 * A follower goes on standby as in one process (member/batching/standby.ts). While the peer reports that it is, messages
 * that can wait share the system call of the next urgent one, or are sent after HOLD_MS. A remote leader cannot ring the
 * local member's doorbell, so the bridge does that after WAKE_MS.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Doorbell, Wakeup } from '../../transport/doorbell.js';
import { Alive, EnvelopeKind, FLAG_CAN_WAIT } from '../../transport/envelope.js';
import { Receiver } from '../../transport/receiver.js';
import { Sender } from '../../transport/sender.js';
import { Method } from '../../wire/methods.js';
import type { LocalMember } from '../cluster/remote-members.js';
import { serveRemoteQuery } from '../member/renewal-queries.js';
import type { PeerLink, PeerLinkHandler } from './port/types.js';

/** The limits of one round of the main thread, which also serves the clients. */
const RECORDS_PER_ROUND = 1_024;
const BYTES_PER_ROUND = 2 * 1024 * 1024;

const HOLD_MS = 4;
const WAKE_MS = 10;
const HELD_BYTES_MAX = 64 * 1024;

/** The bits of a Raft frame's `aux`. Only `member` reaches the ring. */
const RaftAux = { member: 1, canWait: 2, senderOnStandby: 4 } as const;

/** The events that a bridge reports to its owner. */
interface BridgeEvents {
  readonly connected: () => void;
  readonly detached: () => void;
}

export class Bridge implements PeerLinkHandler {
  readonly link: PeerLink;
  /** The remote member's position in the mesh. */
  readonly position: number;
  readonly #local: LocalMember;
  readonly #events: BridgeEvents;
  readonly #sender: Sender;
  readonly #receiver: Receiver;
  readonly #hostDoorbell: Doorbell;
  readonly #memberDoorbell: Doorbell;
  /** Whether every message of the incoming batch can wait. */
  #canWait = true;
  #isPaused = false;
  #isPeerOnStandby = false;
  /** The size of the unflushed messages; infinite if one of them is urgent. */
  #heldBytes = 0;
  #holdTimer: Timer | undefined;
  #wakeTimer: Timer | undefined;

  /** Adds the remote member to the mesh. */
  constructor(link: PeerLink, local: LocalMember, events: BridgeEvents) {
    const { mesh, hostDoorbell, member } = local;
    this.link = link;
    this.#local = local;
    this.#events = events;
    this.#hostDoorbell = new Doorbell(hostDoorbell);
    this.position = mesh.join(BigInt(`0x${link.id}`), hostDoorbell);
    const rings = mesh.between(this.position, member.handle.position);
    const doorbell = new Doorbell(rings.doorbell);
    this.#memberDoorbell = doorbell;
    this.#sender = new Sender({ link: rings.toPeer, incarnation: 1, doorbell });
    this.#receiver = new Receiver({ link: rings.fromPeer, incarnation: 1, doorbell, borrows: () => true });
    member.handle.connect(mesh.between(member.handle.position, this.position));
  }

  /** Sends what the member has written, and continues a paused connection. Returns whether more is waiting. */
  drain(nowMs: number): boolean {
    if (this.#isPaused) this.#resumeIfFlushed();
    if (this.#receiver.isIdle || this.link.isBackedUp) return false;
    this.#receiver.drain(this.#send, RECORDS_PER_ROUND, nowMs, BYTES_PER_ROUND);
    if (!this.#isPeerOnStandby || this.#heldBytes > HELD_BYTES_MAX) this.#flush();
    else this.#holdTimer ??= realClock.setTimeout(this.#endHold, HOLD_MS).unref();
    return this.#receiver.more;
  }

  onConnect(): void {
    this.onFrame(EnvelopeKind.Alive, Alive.connected, 0, EMPTY_BYTES);
    this.onBatchEnd();
    this.#events.connected();
  }

  onFrame(kind: number, aux: number, id: number, payload: Uint8Array): void {
    if (kind === EnvelopeKind.PeerCall && aux === Method.LeaseLeases) {
      this.#reportRenewals(id);
      return;
    }
    const isRaft = kind === EnvelopeKind.Raft;
    if (isRaft) this.#isPeerOnStandby = (aux & RaftAux.senderOnStandby) !== 0;
    this.#canWait &&= isRaft && (aux & RaftAux.canWait) !== 0;
    this.#sender.send(kind, isRaft ? aux & RaftAux.member : aux, id, payload);
  }

  onBatchEnd(): void {
    this.#sender.flush(this.#canWait ? Wakeup.unlessOnStandby : Wakeup.always);
    this.#canWait = true;
    if (this.#sender.unannouncedBytes > 0) this.#wakeTimer ??= realClock.setTimeout(this.#wakeMember, WAKE_MS).unref();
    if (this.#sender.backlogBytes === 0) return;
    // The member rings the host's doorbell when it has freed space.
    this.#isPaused = true;
    this.link.pause();
  }

  onDrain(): void {
    this.#hostDoorbell.ring();
  }

  onDisconnect(): void {
    this.#isPeerOnStandby = false;
    this.#local.member.handle.port.peerGone(this.position);
    this.#hostDoorbell.ring();
  }

  onDetach(): void {
    this.#local.member.handle.disconnect(this.position);
    this.#local.mesh.leave(this.position);
    this.#events.detached();
  }

  readonly #send = (kind: number, aux: number, id: number, payload: Uint8Array, flags: number): void => {
    const canWait = (flags & FLAG_CAN_WAIT) !== 0;
    const isOnStandby = kind === EnvelopeKind.Raft && this.#memberDoorbell.isOnStandby;
    this.#heldBytes += canWait ? payload.length : Number.POSITIVE_INFINITY;
    this.link.send(
      kind,
      aux | (canWait ? RaftAux.canWait : 0) | (isOnStandby ? RaftAux.senderOnStandby : 0),
      id,
      payload,
    );
  };

  readonly #endHold = (): void => {
    this.#holdTimer = undefined;
    this.#flush();
  };

  readonly #wakeMember = (): void => {
    this.#wakeTimer = undefined;
    this.#sender.announce();
  };

  /** Responds to the remote leader in place of the member, which may be busy (member/background/renewal-query.ts). */
  #reportRenewals(callId: number): void {
    serveRemoteQuery(this.#local.member.handle, response => {
      this.link.send(EnvelopeKind.PeerReply, 0, callId, response);
      this.#flush();
    });
  }

  #flush(): void {
    this.#heldBytes = 0;
    this.link.flush();
  }

  #resumeIfFlushed(): void {
    this.#sender.flush();
    if (this.#sender.backlogBytes > 0) return;
    this.#isPaused = false;
    this.link.resume();
  }
}
