/**
 * One stream of a server connection: its state, its windows, and the data to be sent on it.
 *
 *               request HEADERS
 *     (idle) ---------------------> Open --- END_STREAM received ---> HalfClosedRemote
 *        |                           |  \                                 |
 *        |        END_STREAM sent    |   `--- RST either way ---.         | END_STREAM sent
 *        |                           v                           v        v
 *        |                    HalfClosedLocal -- END_STREAM --> Closed <--'
 *        `---- request HEADERS with END_STREAM ----> HalfClosedRemote
 *
 * Idle streams have no object, and closed ones are not in the connection's table. This server never pushes, so it has
 * no reserved states (RFC 9113 §5.1).
 *
 * Invariants: `sendWindow` may be negative (the peer can reduce it, §6.9.2), `receiveWindow` may not. Nothing is queued
 * on a stream whose local side has ended. `receiver` gets `onReset` at most once, and nothing after it.
 */
import type { HeaderSet } from './hpack/encoder.js';
import type { HeaderField } from './hpack/field.js';
import type { RequestHead } from './request-head.js';

export const StreamState = { Open: 0, HalfClosedRemote: 1, HalfClosedLocal: 2, Closed: 3 } as const;
export type StreamState = (typeof StreamState)[keyof typeof StreamState];

/** How far a stream's receive window may open (receive-windows.ts). */
export const Width = { Narrow: 0, Waiting: 1, Wide: 2 } as const;
export type Width = (typeof Width)[keyof typeof Width];

/** Why a stream was reset: by the peer, for a protocol error, for a slow reader, or because the connection closed. */
export type ResetCause = 'peer' | 'protocol' | 'slow-reader' | 'connection';

/** Implemented by the layer above to handle the events of a stream. */
export interface StreamReceiver {
  /** The payload `bytes[from, to)`, which is not empty. It is a view and only valid during the call. */
  onData(bytes: Uint8Array, from: number, to: number): void;
  /** The peer's side has ended, usually without trailers. */
  onEnd(trailers: readonly HeaderField[]): void;
  /** The stream was reset before both sides had ended. Nothing can be sent. Called at most once. */
  onReset(cause: ResetCause, code: number): void;
  /** Called after a `sendData` that returned false, when most of the queued data has been sent. */
  onWritable(): void;
  /** Bytes buffered for a message that is incomplete or has no response yet. Decreases only during `onData`. */
  readonly heldBytes: number;
  /**
   * Bytes missing from the incomplete message, or 0. A receiver that does not know may report an estimate between half
   * a stream window and a full one.
   */
  readonly missingBytes: number;
}

/** The connection operations that a stream delegates to. */
export interface StreamOwner {
  respond(
    stream: Stream,
    headers: HeaderSet,
    head: Uint8Array,
    body: Uint8Array,
    trailers: HeaderSet,
    owned: boolean,
  ): void;
  respondInParts(stream: Stream, headers: HeaderSet, parts: readonly Uint8Array[], trailers: HeaderSet): void;
  sendHeaders(stream: Stream, headers: HeaderSet, endStream: boolean): void;
  sendData(stream: Stream, head: Uint8Array, body: Uint8Array, owned: boolean): boolean;
  end(stream: Stream, trailers: HeaderSet): void;
  reset(stream: Stream, code: number): void;
  released(stream: Stream): void;
}

export class Stream {
  readonly id: number;
  readonly owner: StreamOwner;
  state: StreamState;
  /** Undefined while the request is being accepted. A reset during that time is reported afterwards. */
  receiver: StreamReceiver | undefined = undefined;
  pendingReset: { readonly cause: ResetCause; readonly code: number } | undefined = undefined;

  /** The bytes that the peer may still send. */
  receiveWindow: number;
  /** The window state, the receiver's buffered bytes at the last check, and the full size of its current message. */
  width: Width = Width.Narrow;
  heldBytes = 0;
  messageBytes = 0;
  /** Size of the request head, as counted against the quota. */
  readonly headBytes: number;
  nextWaiting: Stream | undefined = undefined;
  previousWaiting: Stream | undefined = undefined;
  /** The bytes of the request's `content-length` that are still missing; -1 without one. */
  contentLeft: number;

  /** The bytes that we may still send. Negative after the peer has reduced the window. */
  sendWindow: number;
  /** The unsent parts in order. The first `queueFirst` are sent, and `queueOffset` bytes of the next. */
  queue: Uint8Array[] = [];
  queueFirst = 0;
  queueOffset = 0;
  queuedBytes = 0;
  /** The trailers that follow the queue and end our side. */
  trailers: HeaderSet | undefined = undefined;
  /** Whether the stream is in the connection's round-robin list. */
  inRound = false;
  nextInRound: Stream | undefined = undefined;
  /** `sendData` has returned false, so `onWritable` has to be called. */
  needsDrain = false;
  /** The handler has ended. Once the stream is closed, it no longer counts as concurrent. */
  handlerEnded = false;

  constructor(id: number, owner: StreamOwner, endStream: boolean, head: RequestHead, windows: InitialWindows) {
    this.id = id;
    this.owner = owner;
    this.state = endStream ? StreamState.HalfClosedRemote : StreamState.Open;
    this.contentLeft = head.contentLength;
    this.headBytes = head.listBytes;
    this.receiveWindow = windows.receive;
    this.sendWindow = windows.send;
  }

  get remoteEnded(): boolean {
    return this.state === StreamState.HalfClosedRemote || this.state === StreamState.Closed;
  }

  get localEnded(): boolean {
    return this.state === StreamState.HalfClosedLocal || this.state === StreamState.Closed;
  }

  /** Sends a complete response. See `sendData` for `owned`. Has no effect on a closed stream. */
  respond(headers: HeaderSet, head: Uint8Array, body: Uint8Array, trailers: HeaderSet, owned: boolean): void {
    this.owner.respond(this, headers, head, body, trailers, owned);
  }

  /** Like `respond`, for a body in parts, of which the stream takes ownership. */
  respondInParts(headers: HeaderSet, parts: readonly Uint8Array[], trailers: HeaderSet): void {
    this.owner.respondInParts(this, headers, parts, trailers);
  }

  /** Sends response headers. With `endStream` they are the whole response. */
  sendHeaders(headers: HeaderSet, endStream: boolean): void {
    this.owner.sendHeaders(this, headers, endStream);
  }

  /**
   * Sends data in two parts. If `owned` is true, the stream takes ownership of `body`; otherwise `body` is copied if it
   * has to be queued. Returns false above the high-water mark; the caller should then wait for `onWritable`.
   */
  sendData(head: Uint8Array, body: Uint8Array, owned: boolean): boolean {
    return this.owner.sendData(this, head, body, owned);
  }

  /** Sends the trailers after everything queued, and ends our side. */
  end(trailers: HeaderSet): void {
    this.owner.end(this, trailers);
  }

  /** Sends RST_STREAM. The receiver is not notified, because it is the caller. */
  reset(code: number): void {
    this.owner.reset(this, code);
  }

  /** Signals that the handler has finished with this stream. */
  release(): void {
    if (this.handlerEnded) return;
    this.handlerEnded = true;
    this.owner.released(this);
  }
}

interface InitialWindows {
  receive: number;
  send: number;
}
