/**
 * This folder holds a member's in-flight work: the open calls of its clients, its proposals, the reads that wait for a
 * ReadIndex, and its requests to other members. The call handlers and background tasks add them, and each turn of the
 * member advances them.
 *
 * This file is the table of open calls. A call is closed exactly once, and only here (B2): by a response, by an error,
 * or by its client canceling it.
 *
 *     the host opens a call ─> OpenCall ─┬─ reply, end, finish   the member responds or fails the call
 *                                        ├─ cancel               the client has canceled
 *                                        └─ endAll               the member stops
 *
 * Other components hold the OpenCall object itself and are not notified when it closes: a response to a closed call is
 * dropped, and a component that finds a closed call in a queue skips it. A component that must free memory or stop work
 * at that point registers itself as the call's handler, whose `ended` is then called.
 *
 * Call ids come from the host and are slot numbers with a generation. The table is therefore an array: a Map entry for
 * every read would be too expensive.
 */
import { assert } from '../../base/assert.js';
import { ProtoError } from '../../base/proto.js';
import { CALLS_MAX } from '../../transport/envelope.js';
import type { Principal } from '../../transport/principal.js';
import type { EtcdErrorCode } from '../../wire/errors.js';
import { EtcdErrorCode as ErrorCode } from '../../wire/errors.js';
import type { HostLink } from '../host-link.js';

/**
 * The receiver of a response: a client of this member, or another member that has forwarded its client's request
 * (peer-calls.ts).
 */
export interface Waiter {
  /** True once the receiver has been sent a response or has canceled. Later responses are dropped. */
  readonly closed: boolean;
  /** Responds with a message and status OK. The bytes are copied. */
  reply(message: Uint8Array): void;
  end(error: EtcdErrorCode, detail?: string): void;
}

/** Receives the stream events of a call and is notified when it closes. */
export interface CallHandler {
  /**
   * Called when the client sends another message. `payload` is valid only during this invocation. A ProtoError ends the
   * stream.
   */
  message?(payload: Uint8Array, nowMs: number): void;
  /** Called when the client has sent its last message. */
  halfClose?(): void;
  /** Called when the client has read `bytes` of the stream. */
  credit?(bytes: number): void;
  /** Called once when the call closes, for any reason. */
  ended?(): void;
}

export class OpenCall implements Waiter {
  /** The id that the host assigned to the call. */
  readonly id: number;
  /** The client's identity, as determined by the host; undefined for an anonymous client. */
  readonly principal: Principal | undefined;
  /** The connection, or group of connections, with which this call's reads are queued (transport/envelope.ts). */
  readonly source: number;
  /** The time at which the member took the call from the ring. */
  readonly startedMs: number;
  handler: CallHandler | undefined = undefined;
  closed = false;
  /** Whether the stream fails when the member has had no leader for a while. */
  requiresLeader = false;
  /** Set by OpenCalls.markLongLived. */
  isLongLived = false;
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
   * Sends a chunk of the response; `reply` sends the last one. With `isFirst` the host discards any earlier chunks. The
   * bytes are copied.
   */
  part(chunk: Uint8Array, isFirst: boolean): void {
    if (!this.closed) this.#calls.host.part(this.id, chunk, isFirst);
  }

  end(error: EtcdErrorCode, detail?: string): void {
    if (this.#calls.close(this)) this.#calls.host.end(this.id, error, detail);
  }

  /** Fails the call because its request cannot be decoded. Errors other than ProtoError are bugs and are rethrown. */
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
    if (!this.closed) this.#calls.host.message(this.id, message);
  }
}

const SLOT_MASK = CALLS_MAX - 1;

/** The methods of HostLink that send responses. */
export type ResponseLink = Pick<HostLink, 'reply' | 'part' | 'message' | 'end' | 'endStream'>;

export class OpenCalls {
  readonly host: ResponseLink;
  readonly #slots: (OpenCall | undefined)[] = [];
  /** The number of open calls. */
  size = 0;
  /** The number of open calls that wait for their client and have no timeout: watch and keep-alive streams. */
  longLived = 0;

  constructor(host: ResponseLink) {
    this.host = host;
  }

  /** Adds a call that the host has opened. */
  open(id: number, principal: Principal | undefined, source: number, nowMs: number): OpenCall {
    const slot = id & SLOT_MASK;
    assert(this.#slots[slot] === undefined, 'slot is still in use by an open call', { id });
    const call = new OpenCall(this, id, principal, source, nowMs);
    this.#slots[slot] = call;
    this.size += 1;
    return call;
  }

  /** Counts an open call in `longLived` until it closes. */
  markLongLived(call: OpenCall): void {
    call.isLongLived = true;
    this.longLived += 1;
  }

  /** Returns the open call with this id, or undefined if it is closed. */
  get(id: number): OpenCall | undefined {
    const call = this.#slots[id & SLOT_MASK];
    return call?.id === id ? call : undefined;
  }

  /**
   * Closes a call that its client has canceled. Work already started for it may continue, but its result is dropped.
   */
  cancel(id: number): void {
    const call = this.get(id);
    if (call !== undefined) this.close(call);
  }

  /** Fails every call that matches `predicate`, by default all of them. */
  endAll(error: EtcdErrorCode, predicate: (call: OpenCall) => boolean = () => true): void {
    for (const call of this.#slots) if (call !== undefined && predicate(call)) call.end(error);
  }

  /** Removes a call from the table. Returns false if it was already closed. Used only by OpenCall and `cancel`. */
  close(call: OpenCall): boolean {
    if (call.closed) return false;
    call.closed = true;
    this.size -= 1;
    if (call.isLongLived) this.longLived -= 1;
    this.#slots[call.id & SLOT_MASK] = undefined;
    call.handler?.ended?.();
    return true;
  }
}
