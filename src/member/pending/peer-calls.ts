/**
 * Requests from one member to another (etcd sends them over HTTP on the peer port). Most go to the leader, on behalf of
 * a client that called another member. Requests to a member regardless of its role (`anyRole`) are not affected by a
 * leader change.
 *
 *     call(leader, method, payload) --PeerCall--> leader confirms its leadership --PeerReply--> onResponse | onError
 *
 * Requests and responses can get lost, like all messages between members. If no response arrives in time, or the leader
 * changes, `onLost` is called and the caller retries.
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
  readonly caller: PeerCaller;
  readonly deadlineMs: number;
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
    const deadlineMs = nowMs + (options?.timeoutMs ?? this.#timeoutMs);
    this.#outstanding.set(id, { to, method, caller, deadlineMs, isToLeader: options === undefined });
    // If the ring is full, the request is lost like any other message, and `onLost` is called at its timeout.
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

  /** Treats requests that have timed out as lost. Called each tick. */
  tick(nowMs: number): void {
    this.#dropLost(({ deadlineMs }) => nowMs >= deadlineMs);
  }

  #dropLost(isLost: (outstanding: OutstandingCall) => boolean): void {
    for (const [id, outstanding] of this.#outstanding) {
      if (!isLost(outstanding)) continue;
      this.#outstanding.delete(id);
      outstanding.caller.onLost();
    }
  }
}
