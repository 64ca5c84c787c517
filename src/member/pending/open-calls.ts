/**
 * This folder holds everything in a member that waits for something: the open calls of its clients, its proposals, the
 * reads that wait for a ReadIndex, and its questions to other members. calls/ and upkeep/ add them; the member's turn
 * (member.ts) advances them.
 *
 * This file is the table of open calls. A call ends exactly once, here and nowhere else (B2): it is answered, it fails,
 * or its client cancels it.
 *
 *     the host opens a call ─> OpenCall ─┬─ reply, end, finish   the member has done what was asked, or cannot
 *                                        ├─ cancel               the client has given up
 *                                        └─ endAll               the member stops
 *
 * Other parts of the member hold the OpenCall object itself and are not told when it ends: an answer to a call that is
 * over is dropped, and a part that finds such a call in a queue skips it. A part that must free memory or stop work
 * when the call ends registers itself as the call's handler, whose `ended` is then called.
 *
 * Call ids come from the host and are slot numbers with a generation. The table is therefore an array: a Map entry for
 * every read would be too expensive.
 */
import { assert } from '../../base/assert.js';
import { CALLS_MAX } from '../../transport/envelope.js';
import type { Principal } from '../../transport/principal.js';
import type { EtcdErrorCode } from '../../wire/errors.js';
import { EtcdErrorCode as ErrorCode } from '../../wire/errors.js';
import { ProtoError } from '../../wire/proto.js';
import type { HostLink } from '../host-link.js';

/**
 * The receiver of an answer: a client of this member, or another member that asks on behalf of its client
 * (peer-calls.ts).
 */
export interface Waiter {
  /** True once the receiver has been answered or has given up. Later answers are dropped. */
  readonly over: boolean;
  /** Answers with a response message, status OK. The bytes are copied. */
  reply(message: Uint8Array): void;
  end(error: EtcdErrorCode, detail?: string): void;
}

/** The part of the member that is told what else happens to a call. */
export interface CallHandler {
  /**
   * The client sent another message on the stream. `payload` is only valid during the call. A ProtoError ends the
   * stream.
   */
  message?(payload: Uint8Array, nowMs: number): void;
  /** The stream's client has sent its last message. */
  halfClose?(): void;
  /** The client has read this many bytes of the stream. */
  credit?(bytes: number): void;
  /** The call is over, however it ended. */
  ended?(): void;
}

export class OpenCall implements Waiter {
  /** The id that the host gave the call. */
  readonly id: number;
  /** The client's identity, as determined by the host; undefined for an anonymous client. */
  readonly principal: Principal | undefined;
  /** The connection, or group of connections, with which this call's reads are queued (transport/envelope.ts). */
  readonly source: number;
  /** The time at which the member took the call from the ring. */
  readonly startedMs: number;
  handler: CallHandler | undefined = undefined;
  over = false;
  /** The stream ends with an error when the member has had no leader for a while. */
  requiresLeader = false;
  readonly #calls: OpenCalls;

  constructor(calls: OpenCalls, id: number, principal: Principal | undefined, source: number, startedMs: number) {
    this.#calls = calls;
    this.id = id;
    this.principal = principal;
    this.source = source;
    this.startedMs = startedMs;
  }

  reply(message: Uint8Array): void {
    if (this.#calls.close(this)) this.#calls.host.reply(this.id, message);
  }

  /**
   * Sends a part of the answer; `reply` sends the last one. With `begins` the host discards the parts sent before. The
   * bytes are copied.
   */
  part(piece: Uint8Array, begins: boolean): void {
    if (!this.over) this.#calls.host.part(this.id, piece, begins);
  }

  end(error: EtcdErrorCode, detail?: string): void {
    if (this.#calls.close(this)) this.#calls.host.end(this.id, error, detail);
  }

  /**
   * Ends the call because its request cannot be decoded. Errors other than ProtoError are defects and are thrown again.
   */
  endUndecodable(error: unknown): void {
    if (!(error instanceof ProtoError)) throw error;
    this.end(ErrorCode.Undecodable, error.message);
  }

  /** Ends a stream with status OK. */
  finish(): void {
    if (this.#calls.close(this)) this.#calls.host.endStream(this.id);
  }

  /** Sends one message of a stream. The bytes are copied. */
  message(message: Uint8Array): void {
    if (!this.over) this.#calls.host.message(this.id, message);
  }
}

const slotMask = CALLS_MAX - 1;

/** The part of the host's ring that carries answers. */
export type AnswerLink = Pick<HostLink, 'reply' | 'part' | 'message' | 'end' | 'endStream'>;

export class OpenCalls {
  readonly host: AnswerLink;
  readonly #slots: (OpenCall | undefined)[] = [];
  /** The number of open calls. */
  size = 0;

  constructor(host: AnswerLink) {
    this.host = host;
  }

  /** Adds a call that the host has opened. */
  open(id: number, principal: Principal | undefined, source: number, nowMs: number): OpenCall {
    const slot = id & slotMask;
    assert(this.#slots[slot] === undefined, 'the host gives a slot away when its last call is over', { id });
    const call = new OpenCall(this, id, principal, source, nowMs);
    this.#slots[slot] = call;
    this.size += 1;
    return call;
  }

  /** The open call with this id; undefined if the call is over. */
  get(id: number): OpenCall | undefined {
    const call = this.#slots[id & slotMask];
    return call?.id === id ? call : undefined;
  }

  /** The client has cancelled. Work begun for the call may continue, but its result is dropped. */
  cancel(id: number): void {
    const call = this.get(id);
    if (call !== undefined) this.close(call);
  }

  /** Ends every call that `isMeant` selects with an error; by default all of them. */
  endAll(error: EtcdErrorCode, isMeant: (call: OpenCall) => boolean = () => true): void {
    for (const call of this.#slots) if (call !== undefined && isMeant(call)) call.end(error);
  }

  /** Removes a call from the table. Returns false if the call was over before. Only OpenCall and `cancel` use it. */
  close(call: OpenCall): boolean {
    if (call.over) return false;
    call.over = true;
    this.size -= 1;
    this.#slots[call.id & slotMask] = undefined;
    call.handler?.ended?.();
    return true;
  }
}
