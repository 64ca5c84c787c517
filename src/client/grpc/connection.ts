/**
 * An established HTTP/2 connection and its calls.
 *
 *     ready ── GOAWAY, or replaced ──> no new calls ── last call ends ──> destroyed
 *
 * A socket error, a missed ping and `destroy()` lead to `destroyed` from both other states. A replaced connection can
 * become ready again.
 */

import { InFlightMap } from '../../base/in-flight-map.js';
import { ErrorCode } from '../../http2/error-codes.js';
import type { Clock } from '../../runtime/clock.js';
import { GrpcCode } from '../../wire/errors.js';
import type { MessageLimits } from '../connect-options.js';
import type { Session } from '../http2/session.js';
import { type CallListener, type CallOwner, GrpcCall } from './call.js';
import { Keepalive } from './keepalive.js';
import { type CallHeaders, type Origin, RequestHeaders } from './request-headers.js';
import { PING_TIMED_OUT, RECYCLED, REFUSED, type Status } from './status.js';

const DROPPED: Status = { code: GrpcCode.Unavailable, message: 'Connection dropped' };

interface ConnectionSettings extends Origin {
  readonly clock: Clock;
  readonly messageLimits?: MessageLimits | undefined;
  readonly pingIntervalMs: number;
  /** Called if the server closes the connection because the pings are too frequent. */
  onTooManyPings(): void;
  /** Called when `isReady` or `hasFreeStream` may have changed because of the server or the end of a call. */
  onChange(): void;
  onDestroyed(connection: Connection): void;
}

export class Connection implements CallOwner {
  readonly session: Session;
  readonly messageLimits: MessageLimits | undefined;
  readonly #headers: RequestHeaders;
  readonly #settings: ConnectionSettings;
  readonly #keepalive: Keepalive;
  readonly #calls = new InFlightMap<GrpcCall>();
  /** The last stream that the server may have processed, according to its GOAWAY. */
  #lastStreamId = Number.POSITIVE_INFINITY;
  /** The status of the streams after that one. */
  #refusal = REFUSED;
  #isReplaced = false;
  #isDestroyed = false;

  constructor(session: Session, settings: ConnectionSettings) {
    this.session = session;
    this.messageLimits = settings.messageLimits;
    this.#headers = new RequestHeaders(settings);
    this.#settings = settings;
    this.#keepalive = new Keepalive(settings.clock, session, settings.pingIntervalMs, () =>
      this.destroy(PING_TIMED_OUT),
    );
    session.listener = {
      onGoaway: (code, lastStreamId, debugText) => {
        if (code === ErrorCode.EnhanceYourCalm && debugText === 'too_many_pings') settings.onTooManyPings();
        this.#lastStreamId = lastStreamId;
        this.#refusal = code === ErrorCode.NoError && lastStreamId > 0 ? RECYCLED : REFUSED;
        this.#destroyIfUnused();
        settings.onChange();
      },
      onSettings: () => settings.onChange(),
      // A paused call whose response is complete outlives the session.
      onClose: () => {
        this.#destroyIfUnused();
        settings.onChange();
      },
    };
  }

  /** True if the connection accepts new calls. */
  get isReady(): boolean {
    return !this.#isReplaced && this.isUsable;
  }

  /** True if the server would accept new calls. */
  get isUsable(): boolean {
    return !this.#isDestroyed && this.session.acceptsRequests;
  }

  /** False if a new call would exceed the server's limit. One call always starts, so that pings notice a dead server. */
  get hasFreeStream(): boolean {
    return this.#calls.size < Math.max(this.session.streamsMax, 1);
  }

  /** Starts a call. The connection must be usable. */
  startCall(headers: CallHeaders, listener: CallListener): GrpcCall {
    const call = new GrpcCall(this, this.#headers.build(headers), listener);
    this.#calls.set(call.streamId, call);
    if (this.#calls.size === 1) this.#keepalive.setHasCalls(true);
    return call;
  }

  statusOfLostStream(streamId: number): Status | undefined {
    if (streamId > this.#lastStreamId) return this.#refusal;
    return this.session.isClosed ? DROPPED : undefined;
  }

  release(call: GrpcCall): void {
    this.#calls.delete(call.streamId);
    if (this.#calls.size === 0) this.#keepalive.setHasCalls(false);
    this.#destroyIfUnused();
    this.#settings.onChange();
  }

  /** Closes the socket without waiting for the server, and ends the open calls with `status`. */
  destroy(status = DROPPED): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.#keepalive.stop();
    this.#settings.onDestroyed(this);
    for (const call of [...this.#calls.values()]) call.finish(status);
    this.session.destroy();
  }

  /** A replaced connection accepts no calls, and closes its socket after the last one. */
  setReplaced(isReplaced: boolean): void {
    this.#isReplaced = isReplaced;
    if (isReplaced) this.#destroyIfUnused();
  }

  #destroyIfUnused(): void {
    if (this.#calls.size === 0 && !this.isReady) this.destroy();
  }
}
