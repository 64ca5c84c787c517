/**
 * An HTTP request and its response, independent of the transport: HTTP/1 (http1.ts), an HTTP/2 stream (http2.ts) or a
 * websocket (websocket.ts).
 *
 *     read(listener):  onData* onEnd?  |  onGone     gone: nothing more can be received or sent
 *     respond          |  begin write* end           the response, at most one
 *
 * The body is buffered until `read`. `release` signals that the work for the request has stopped.
 */

import { realClock } from '../../runtime/real-clock.js';
import type { CancelReason, Peer } from '../grpc/call.js';

/** A header, spelled as in HTTP/1 for responses. Request header names are lower-case. */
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
  /** Bytes that the listener has buffered of an incomplete object. */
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
  /** Response bytes that are queued for the client's connection. */
  readonly unsentBytes: number;

  read(listener: BodyListener): void;
  /** Adds headers to whichever response is sent. */
  addHeaders(headers: readonly HeaderPair[]): void;
  /** Whether one response may consist of several writes. */
  readonly supportsChunks: boolean;
  /** Sends a complete response. */
  respond(status: number, headers: readonly HeaderPair[], body: string): void;
  /** Sends the head of a streamed response. */
  begin(status: number, headers: readonly HeaderPair[]): void;
  /** Sends `text`, as a separate chunk where the transport has chunks. If it returns false, wait for `onDrain`. */
  write(text: string): boolean;
  end(): void;
  /** Aborts the request. The listener receives no more events. */
  abort(): void;
  release(): void;
}

/** Returns the first value of a request header, or undefined if it was not sent. */
export function headerOf(exchange: Exchange, name: string): string | undefined {
  return exchange.headers.find(([field]) => field === name)?.[1];
}

/** Sends a short plain-text response with the headers that etcd's HTTP server uses. */
export function respondText(
  exchange: Exchange,
  status: number,
  text: string,
  extraHeaders: readonly HeaderPair[] = [],
) {
  const type: HeaderPair = ['Content-Type', 'text/plain; charset=utf-8'];
  exchange.respond(status, [...extraHeaders, type, ['X-Content-Type-Options', 'nosniff']], `${text}\n`);
}

/** How long to wait for a body: for all of it, or for the next complete object once it has begun. */
export const BODY_TIMEOUT_MS = 30_000;

/**
 * High-water mark for unsent response bytes. Beyond `UNSENT_BYTES_MAX` the client is disconnected.
 */
export const DRAIN_BYTES = 64 * 1024;
export const UNSENT_BYTES_MAX = 16 * 1024 * 1024;

/** Reads and drops a body, if it arrives in time. The connection can then carry the next request. */
export function discardBody(exchange: Exchange): void {
  if (exchange.bodyComplete) {
    exchange.release();
    return;
  }
  const timer = realClock.setTimeout(() => {
    exchange.abort();
    exchange.release();
  }, BODY_TIMEOUT_MS);
  const finish = (): void => {
    timer.close();
    exchange.release();
  };
  exchange.read({ onData() {}, onEnd: finish, onGone: finish, onDrain() {}, heldBytes: 0 });
}
