/**
 * An HTTP request with its answer, independent of what carries it: HTTP/1 (http1.ts), a stream of HTTP/2 (http2.ts) or
 * a websocket (websocket.ts).
 *
 *     read(listener):  onData* onEnd?  |  onGone     gone: nothing more is heard, and nothing can be sent
 *     respond          |  begin write* end           the answer, at most one
 *
 * The body is kept until `read`. `release` tells that the work for the request has stopped.
 */

import { realClock } from '../../runtime/real-clock.js';
import type { CancelReason, Peer } from '../grpc/call.js';

/** A header of an answer, spelled as in HTTP/1. The names of request headers are lower-case. */
export type HeaderPair = readonly [name: string, value: string];

/** Receives a request's body and its end. */
export interface BodyListener {
  /** The bytes are only valid during the call. */
  onData(bytes: Uint8Array): void;
  /** The body is complete. */
  onEnd(): void;
  /** The client has disconnected. Called at most once, possibly after `onEnd`. */
  onGone(reason: CancelReason): void;
  /** Called after a `write` that returned false, when most of the queued data has been sent. */
  onDrain(): void;
  /** The bytes that the listener keeps until something is complete. */
  readonly heldBytes: number;
}

export interface Exchange {
  readonly method: string;
  /** The path and query as sent: `/v3/kv/range?x=y`. */
  readonly target: string;
  /** The Host header or `:authority`. */
  readonly host: string;
  /** The headers of the request, with names in lower case. */
  readonly headers: readonly HeaderPair[];
  readonly peer: Peer;
  /** Whether the request came over TLS. */
  readonly secure: boolean;
  /** Whether the body has arrived completely, or there is none. */
  readonly bodyComplete: boolean;
  /** The bytes of the answer that still wait for the client's connection. */
  readonly unsentBytes: number;

  read(listener: BodyListener): void;
  /** Headers to add to the answer, whatever it will be. */
  addHeaders(headers: readonly HeaderPair[]): void;
  /** Whether one answer may be made of several writes. */
  readonly takesPieces: boolean;
  /** The whole answer. */
  respond(status: number, headers: readonly HeaderPair[], body: string): void;
  /** The head of an answer that comes in pieces. */
  begin(status: number, headers: readonly HeaderPair[]): void;
  /** One piece; it travels as a chunk of its own where chunks exist. False: enough is queued, wait for the drain. */
  write(text: string): boolean;
  end(): void;
  /** Cuts the request off; nothing more is heard of it. */
  abort(): void;
  release(): void;
}

/** The first value of a request's field; undefined: not sent. */
export function headerOf(exchange: Exchange, name: string): string | undefined {
  return exchange.headers.find(([field]) => field === name)?.[1];
}

/** A short answer for people, worded and labelled as etcd's HTTP server does it. */
export function respondText(exchange: Exchange, status: number, text: string, further: readonly HeaderPair[] = []) {
  const type: HeaderPair = ['Content-Type', 'text/plain; charset=utf-8'];
  exchange.respond(status, [...further, type, ['X-Content-Type-Options', 'nosniff']], `${text}\n`);
}

/** How long to wait for a body: for all of it, or for the next complete object once it has begun. */
export const bodyTimeoutMs = 30_000;

/**
 * With this many unsent bytes the sender of an answer is told to wait. Beyond `unsentBytesMax` the client is
 * disconnected.
 */
export const drainBytes = 64 * 1024;
export const unsentBytesMax = 16 * 1024 * 1024;

/** Reads and drops a body, if it arrives in time. The connection can then carry the next request. */
export function discardBody(exchange: Exchange): void {
  if (exchange.bodyComplete) {
    exchange.release();
    return;
  }
  const timer = realClock.setTimeout(() => {
    exchange.abort();
    exchange.release();
  }, bodyTimeoutMs);
  const over = (): void => {
    timer.close();
    exchange.release();
  };
  exchange.read({ onData() {}, onEnd: over, onGone: over, onDrain() {}, heldBytes: 0 });
}
