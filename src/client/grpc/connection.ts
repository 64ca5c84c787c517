/**
 * An established HTTP/2 connection and its calls.
 *
 *     ready ── GOAWAY, or replaced ──> no new calls ── last call ends ──> destroyed
 *
 * A socket error, a missed ping and `destroy()` lead to `destroyed` from both other states. A replaced connection can
 * become ready again.
 */

import type { ClientHttp2Session, OutgoingHttpHeaders } from 'node:http2';
import type { Socket } from 'node:net';
import type { Clock } from '../../runtime/clock.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { GrpcCode } from '../../wire/errors.js';
import {
  encodeLockName,
  INTERNAL_METADATA,
  LOCK_NAME_METADATA,
  PROMPT_RENEWALS_METADATA,
  REVISION_FIRST_METADATA,
  type RequestHints,
} from '../../wire/request-hints.js';
import type { MessageLimits } from '../connect-options.js';
import { type CallListener, type CallOwner, GrpcCall } from './call.js';
import { Keepalive } from './keepalive.js';
import type { Dialed } from './network.js';
import { openStream } from './open-stream.js';
import { Http2Code, RECYCLED, REFUSED, type Status } from './status.js';

/** Stream ids have 31 bits and are never reused, so a connection is replaced before they run out. */
const STREAM_ID_MAX = 2 ** 31 - 3;
/** `grpc-timeout` has at most eight digits. */
const TIMEOUT_VALUE_MAX = 99_999_999;
const LEASE_SERVICE_PATH = '/etcdserverpb.Lease/';

const DROPPED: Status = { code: GrpcCode.Unavailable, message: 'Connection dropped' };
const PING_TIMED_OUT: Status = { code: GrpcCode.Unavailable, message: 'Connection dropped: no response to a ping' };

/** The headers that differ between calls. */
export interface CallHeaders {
  readonly path: string;
  /** Empty for none. */
  readonly token: string;
  readonly requireLeader?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  readonly hints?: RequestHints | undefined;
}

interface ConnectionSettings {
  readonly clock: Clock;
  readonly authority: string;
  readonly isInternal?: boolean | undefined;
  readonly messageLimits?: MessageLimits | undefined;
  readonly pingIntervalMs: number;
  /** Called if the server closes the connection because the pings are too frequent. */
  onTooManyPings(): void;
  onDestroyed(connection: Connection): void;
}

export class Connection implements CallOwner {
  readonly clock: Clock;
  readonly #session: ClientHttp2Session;
  readonly #socket: Socket;
  readonly #settings: ConnectionSettings;
  readonly #keepalive: Keepalive;
  readonly #calls = new Set<GrpcCall>();
  /** The last stream that the server may have processed, according to its GOAWAY. */
  #lastStreamId = Number.POSITIVE_INFINITY;
  /** The status of the streams after that one. */
  #refusal = REFUSED;
  #isDraining = false;
  #isReplaced = false;
  #isDestroyed = false;

  constructor({ session, socket }: Dialed, settings: ConnectionSettings) {
    this.clock = settings.clock;
    this.#session = session;
    this.#socket = socket;
    this.#settings = settings;
    this.#keepalive = new Keepalive(this.clock, session, settings.pingIntervalMs, () => this.destroy(PING_TIMED_OUT));
    session.on('goaway', (code: number, lastStreamId: number, data?: Buffer) => {
      if (code === Http2Code.EnhanceYourCalm && data?.toString() === 'too_many_pings') settings.onTooManyPings();
      this.#lastStreamId = lastStreamId;
      this.#refusal = code === Http2Code.NoError && lastStreamId > 0 ? RECYCLED : REFUSED;
      this.#drain();
    });
    // Node has closed the streams by then, and each call finds its own status.
    session.on('close', () => this.#drain());
  }

  /** True if the connection accepts new calls. */
  get isReady(): boolean {
    return !this.#isReplaced && this.isUsable;
  }

  /** True if the server would accept new calls. */
  get isUsable(): boolean {
    return !(this.#isDraining || this.#session.closed || this.#session.destroyed);
  }

  /** Starts a call. The connection must be ready. */
  startCall({ path, token, requireLeader, timeoutMs, hints }: CallHeaders, listener: CallListener): GrpcCall {
    keepNodeTicksRunning();
    const headers: OutgoingHttpHeaders = {
      ':method': 'POST',
      ':path': path,
      ':authority': this.#settings.authority,
      'content-type': 'application/grpc',
      te: 'trailers',
    };
    if (token !== '') headers.token = token;
    if (requireLeader === true) headers.hasleader = 'true';
    if (this.#settings.isInternal === true || hints?.isInternal === true) headers[INTERNAL_METADATA] = 'true';
    if (hints?.wantsRevisionFirst === true) headers[REVISION_FIRST_METADATA] = 'true';
    if (path.startsWith(LEASE_SERVICE_PATH)) headers[PROMPT_RENEWALS_METADATA] = 'true';
    if (hints?.lockName !== undefined) headers[LOCK_NAME_METADATA] = encodeLockName(hints.lockName);
    if (timeoutMs !== undefined && timeoutMs < TIMEOUT_VALUE_MAX * 1000)
      headers['grpc-timeout'] = formatTimeout(timeoutMs);
    const stream = openStream(this.#session, headers);
    const call = new GrpcCall(stream, this, listener, this.#settings.messageLimits);
    this.#calls.add(call);
    if (this.#calls.size === 1) this.#keepalive.setHasCalls(true);
    if ((stream.id ?? 0) >= STREAM_ID_MAX) this.#drain();
    return call;
  }

  statusOfLostStream(streamId: number): Status | undefined {
    if (streamId > this.#lastStreamId) return this.#refusal;
    return this.#session.destroyed || this.#socket.destroyed ? DROPPED : undefined;
  }

  release(call: GrpcCall): void {
    this.#calls.delete(call);
    if (this.#calls.size > 0) return;
    this.#keepalive.setHasCalls(false);
    if (this.#isDraining || this.#isReplaced) this.destroy();
  }

  /** Closes the socket in the next immediate, without waiting for the server, and ends the open calls with `status`. */
  destroy(status = DROPPED): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.#isDraining = true;
    this.#keepalive.stop();
    // The caller may be running inside a callback of nghttp2, where destroying the session corrupts the heap.
    this.clock.setImmediate(() => {
      keepNodeTicksRunning();
      this.#session.destroy();
      this.#socket.destroy();
    });
    this.#settings.onDestroyed(this);
    for (const call of [...this.#calls]) call.finish(status);
  }

  /** A replaced connection accepts no calls, and closes its socket after the last one. */
  setReplaced(isReplaced: boolean): void {
    this.#isReplaced = isReplaced;
    if (isReplaced && this.#calls.size === 0) this.destroy();
  }

  /** Accepts no more calls, and closes the socket after the last one. */
  #drain(): void {
    this.#isDraining = true;
    if (this.#calls.size === 0) this.destroy();
  }
}

function formatTimeout(timeoutMs: number): string {
  return timeoutMs <= TIMEOUT_VALUE_MAX ? `${Math.ceil(timeoutMs)}m` : `${Math.ceil(timeoutMs / 1000)}S`;
}
