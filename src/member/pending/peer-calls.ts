/**
 * Requests from one member to another (etcd sends them over HTTP on the peer port). Most go to the leader, on behalf of
 * a client that called another member. Requests to a member regardless of its role (`anyRole`) are not affected by a
 * leader change.
 *
 *     call(leader, method, payload) --PeerCall--> leader confirms its leadership --PeerReply--> onResponse | onError
 *
 * Requests and responses can get lost, like all messages between members, and a slow link looks the same. At its
 * timeout, a request whose caller still waits is therefore sent again with the same id, and the first response to any
 * copy completes the call. The peer may serve several copies, as after a link has duplicated one. If the caller no
 * longer waits, or the leader changes, `onLost` is called.
 *
 * Invariant: every call completes exactly once, with `onResponse`, `onError` or `onLost`.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import type { EtcdErrorCode } from '../../wire/errors.js';
import { isEtcdErrorCode } from '../../wire/errors.js';
import type { PeerLinks } from '../peer-links.js';
import type { MemberId } from '../raft/types.js';
import type { Waiter } from './open-calls.js';

/** Callbacks for the outcome of a request. `payload` is a view that is valid only during the callback. */
export interface PeerCaller {
  onResponse(payload: Uint8Array): void;
  onError(error: EtcdErrorCode): void;
  onLost(): void;
  /** Returns whether to send the request again at its timeout. Without this method, it is sent once. */
  isWaiting?(): boolean;
}

/** An incoming request from another member. */
export class PeerRequest implements Waiter {
  closed = false;
  readonly #peers: Pick<PeerLinks, 'sendReply'>;
  readonly #from: MemberId;
  readonly #callId: number;

  constructor(peers: Pick<PeerLinks, 'sendReply'>, from: MemberId, callId: number) {
    this.#peers = peers;
    this.#from = from;
    this.#callId = callId;
  }

  reply(message: Uint8Array): void {
    this.#respond(0, message);
  }

  end(error: EtcdErrorCode): void {
    this.#respond(error, EMPTY_BYTES);
  }

  #respond(errorCode: EtcdErrorCode | 0, payload: Uint8Array): void {
    if (this.closed) return;
    this.closed = true;
    this.#peers.sendReply(this.#from, this.#callId, errorCode, payload);
  }
}

interface OutstandingCall {
  readonly to: MemberId;
  readonly method: number;
  readonly payload: Uint8Array;
  readonly caller: PeerCaller;
  readonly timeoutMs: number;
  sentMs: number;
  readonly isToLeader: boolean;
}

/** Options for a request to a member regardless of its role. It has a separate timeout, because it may take longer. */
interface AnyRoleOptions {
  readonly anyRole: true;
  readonly timeoutMs: number;
}

export class PeerCalls {
  readonly #peers: PeerLinks;
  readonly #timeoutMs: number;
  /** By id, oldest first. */
  readonly #outstanding = new Map<number, OutstandingCall>();
  #nextId: number;

  /** `startNumber` separates the ids of this thread from those of its predecessor, whose responses may still arrive. */
  constructor(peers: PeerLinks, startNumber: number, timeoutMs: number) {
    this.#peers = peers;
    this.#timeoutMs = timeoutMs;
    this.#nextId = (startNumber * 2 ** 20) >>> 0;
  }

  /** Sends a request. `payload` must not change until the call completes. */
  call(
    to: MemberId,
    method: number,
    payload: Uint8Array,
    caller: PeerCaller,
    nowMs: number,
    options?: AnyRoleOptions,
  ): void {
    const id = this.#nextId;
    this.#nextId = (id + 1) >>> 0;
    const timeoutMs = options?.timeoutMs ?? this.#timeoutMs;
    const isToLeader = options === undefined;
    this.#outstanding.set(id, { to, method, payload, caller, timeoutMs, sentMs: nowMs, isToLeader });
    // If the ring is full, the request is lost like any other message.
    this.#peers.sendCall(to, method, id, payload);
  }

  /** Returns the method of the call that awaits this reply, or undefined. */
  methodOf(from: MemberId, id: number): number | undefined {
    const outstanding = this.#outstanding.get(id);
    return outstanding?.to === from ? outstanding.method : undefined;
  }

  reply(from: MemberId, id: number, errorCode: number, payload: Uint8Array): void {
    const outstanding = this.#outstanding.get(id);
    if (outstanding === undefined || outstanding.to !== from) return;
    this.#outstanding.delete(id);
    if (isEtcdErrorCode(errorCode)) outstanding.caller.onError(errorCode);
    else outstanding.caller.onResponse(payload);
  }

  /** Treats requests to the previous leader as lost, after the leader has changed or become unknown. */
  leaderChanged(leader: MemberId): void {
    this.#dropLost(({ to, isToLeader }) => isToLeader && to !== leader);
  }

  /** Treats the requests of `method` as lost, because a fault that has just ended may have dropped them. */
  abandon(method: number): void {
    this.#dropLost(outstanding => outstanding.method === method);
  }

  /** Sends the requests that have timed out again, or treats them as lost. Called each tick. */
  tick(nowMs: number): void {
    const isTimedOut = ({ sentMs, timeoutMs }: OutstandingCall): boolean => nowMs >= sentMs + timeoutMs;
    for (const [id, outstanding] of this.#outstanding) {
      if (!isTimedOut(outstanding) || outstanding.caller.isWaiting?.() !== true) continue;
      outstanding.sentMs = nowMs;
      this.#peers.sendCall(outstanding.to, outstanding.method, id, outstanding.payload);
    }
    this.#dropLost(isTimedOut);
  }

  #dropLost(isLost: (outstanding: OutstandingCall) => boolean): void {
    for (const [id, outstanding] of this.#outstanding) {
      if (!isLost(outstanding)) continue;
      this.#outstanding.delete(id);
      outstanding.caller.onLost();
    }
  }
}
