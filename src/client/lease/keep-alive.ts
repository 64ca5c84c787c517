/**
 * Keeps the leases of one client alive.
 *
 *   request at t0 -- TTL/3 --> request -- TTL/3 --> request ...      lost at: last confirmed request + TTL
 *
 * The TTL is counted from the time a renewal was sent, not from its response, so the server cannot expire a lease
 * before the client reports it as lost. A renewal does not wait for the response to the previous one, so a round trip
 * may take up to two thirds of the TTL. Times come from a suspend-aware clock: a program that was suspended or blocked
 * for longer than the TTL finds its leases lost when it resumes.
 *
 * All leases share a stream, which has one failover timer. When the server is silent for too long, another stream is
 * opened at the next endpoint. The server may only be slow, so both streams stay open until one of them responds.
 *
 * `cluster.advance()` skips every lease that an open stream has renewed, so a release is sent on the open streams.
 *
 * Invariants: streams are open only while there is a lease, only an open stream confirms a renewal, and a failed renewal
 * is retried until its lease is lost.
 */

import { assert } from '../../base/assert.js';
import { type Clock, TIMER_MS_MAX, type Timer } from '../../runtime/clock.js';
import { Method } from '../../wire/methods.js';
import { type Channel, clockOf, type LeaseHolder } from '../channel.js';
import { ClosedError, streamEndedError } from '../errors.js';
import { Attempts } from '../retry/attempts.js';
import { type Renewal, RenewalStream } from './renewal-stream.js';
import { SuspendAwareClock } from './suspend-aware-clock.js';

/** A lease to keep alive. */
interface LeaseHandle {
  readonly id: bigint;
  /** Called whenever the server confirms a renewal. */
  renewed?(): void;
  /** Called once when the lease is lost. It is not renewed afterward. */
  lost(reason: string, cause?: Error): void;
}

/** The server keeps a lease for at least `ttlMs` after `renewedAtMs`, unless it is revoked. */
export interface LeaseValidity {
  ttlMs: number;
  /** When the last confirmed renewal was sent. */
  renewedAtMs: number;
}

interface Entry extends LeaseValidity {
  readonly lease: LeaseHandle;
  renewAtMs: number;
  timer: Timer | undefined;
}

export const RENEWALS_PER_TTL = 3;
/**
 * The silence that causes a failover, as a part of the shortest TTL. The minimum leaves time for three other endpoints.
 * The maximum applies to a slow link, whose responses are one renewal interval apart.
 */
const SILENCE = { minPart: 1 / 6, maxPart: 0.4, minMs: 500, roundTrips: 1.5 } as const;
/** How often to check whether the machine was suspended. Timers do not count the time in suspension. */
const SUSPEND_CHECK_INTERVAL_MS = 500;

export class LeaseKeeper implements LeaseHolder {
  readonly #channel: Channel;
  readonly #clock: Clock;
  readonly #leaseClock: SuspendAwareClock;
  readonly #entries = new Map<bigint, Entry>();
  /** One stream, or several during a failover. The newest is last. */
  #streams: RenewalStream[] = [];
  /** Set while a renewal awaits its response. */
  #failover: { readonly timer: Timer; readonly ttlMs: number } | undefined;
  #roundTripMs = 0;
  #retry: Timer | undefined;
  readonly #attempts: Attempts;
  #suspendTimer: Timer | undefined;

  constructor(channel: Channel) {
    this.#channel = channel;
    this.#clock = clockOf(channel);
    this.#attempts = new Attempts(this.#clock, 'outage', Method.LeaseKeepAlive);
    this.#leaseClock = new SuspendAwareClock(this.#clock);
  }

  /** Returns the current time on the clock that lease deadlines use. */
  nowMs(): number {
    return this.#leaseClock.nowMs();
  }

  /**
   * Starts renewing a lease. Without a confirmed renewal, it is lost one TTL after the `nowMs()` of `validFromMs`. Each
   * confirmed renewal updates the result.
   */
  keep(lease: LeaseHandle, ttlSeconds: number, validFromMs: number): Readonly<LeaseValidity> {
    const entry: Entry = { lease, ttlMs: ttlSeconds * 1000, renewedAtMs: validFromMs, renewAtMs: 0, timer: undefined };
    this.#entries.get(lease.id)?.timer?.close();
    this.#entries.set(lease.id, entry);
    this.#channel.leaseHolders?.add(this);
    // Renew immediately, as etcd's Go client does, so that the server knows that a client keeps the lease alive.
    this.#renew(entry);
    // The renewal timers keep the process alive as long as there are leases.
    this.#suspendTimer ??= this.#clock.setInterval(() => this.#checkSuspend(), SUSPEND_CHECK_INTERVAL_MS).unref();
    return entry;
  }

  /** Sends the next renewal of a lease now, unless the lease is lost. */
  renewNow(id: bigint): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.renewAtMs = 0;
    this.#onDue(entry);
  }

  /** Stops renewing a lease that still exists, and makes the server see that this client no longer keeps it alive. */
  release(id: bigint): void {
    this.drop(id);
    for (const stream of this.#streams) stream.release(id);
  }

  /** Stops renewing a lease that is gone or about to be revoked. */
  drop(id: bigint): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.timer?.close();
    this.#entries.delete(id);
    if (this.#entries.size > 0) return;
    this.#channel.leaseHolders?.delete(this);
    this.#suspendTimer?.close();
    this.#suspendTimer = undefined;
    this.#retry?.close();
    this.#retry = undefined;
    this.#stopFailoverTimer();
    this.#cancelStreams(() => true);
  }

  get leaseIds(): bigint[] {
    return [...this.#entries.keys()];
  }

  advance(durationMs: number, unrenewed: ReadonlySet<bigint>): void {
    this.#leaseClock.advance(durationMs);
    for (const entry of [...this.#entries.values()]) {
      if (!unrenewed.has(entry.lease.id)) {
        entry.renewedAtMs += durationMs;
        entry.renewAtMs += durationMs;
      } else if (this.#entries.has(entry.lease.id)) this.#onDue(entry);
    }
  }

  /** After a suspension, reports each lease as lost or renews it immediately. */
  #checkSuspend(): void {
    if (!this.#leaseClock.consumeSuspended()) return;
    for (const id of this.leaseIds) this.renewNow(id);
  }

  #schedule(entry: Entry): void {
    entry.timer?.close();
    const dueMs = Math.min(entry.renewAtMs, entry.renewedAtMs + entry.ttlMs);
    entry.timer = this.#startTimer(() => this.#onDue(entry), dueMs - this.nowMs());
  }

  #onDue(entry: Entry): void {
    // A timer may fire a fraction of a millisecond early.
    const nowMs = this.nowMs() + 1;
    if (nowMs >= entry.renewedAtMs + entry.ttlMs) {
      this.release(entry.lease.id);
      entry.lease.lost('it could not be renewed in time');
    } else if (nowMs >= entry.renewAtMs) this.#renew(entry);
    else this.#schedule(entry);
  }

  #renew(entry: Entry): void {
    const nowMs = this.nowMs();
    entry.renewAtMs = nowMs + entry.ttlMs / RENEWALS_PER_TTL;
    this.#schedule(entry);
    for (const stream of this.#streams) stream.renew(entry.lease.id, nowMs);
    if (this.#streams.length === 0 && this.#retry === undefined) this.#openStream(false);
    this.#startFailoverTimer(entry.ttlMs);
  }

  /** Opens another stream and renews every lease on it, so that the new server knows which leases are kept alive. */
  #openStream(failover: boolean): void {
    assert(this.#entries.size > 0, 'a renewal stream is opened only for a lease');
    this.#retry?.close();
    this.#retry = undefined;
    const stream: RenewalStream = new RenewalStream(this.#channel, failover, {
      response: renewal => this.#onResponse(stream, renewal),
      end: error => this.#onEnd(stream, error),
    });
    this.#streams.push(stream);
    const nowMs = this.nowMs();
    let shortestTtlMs = Number.POSITIVE_INFINITY;
    for (const { lease, ttlMs } of this.#entries.values()) {
      stream.renew(lease.id, nowMs);
      shortestTtlMs = Math.min(shortestTtlMs, ttlMs);
    }
    this.#startFailoverTimer(shortestTtlMs);
  }

  #cancelStreams(isCanceled: (stream: RenewalStream) => boolean): void {
    for (const stream of this.#streams.filter(isCanceled)) stream.cancel();
    this.#streams = this.#streams.filter(stream => !isCanceled(stream));
  }

  /** Starts the timer for a lease with `ttlMs`, unless it already runs for one whose TTL is not longer. */
  #startFailoverTimer(ttlMs: number): void {
    if (this.#failover !== undefined && this.#failover.ttlMs <= ttlMs) return;
    this.#stopFailoverTimer();
    const { minPart, maxPart, minMs, roundTrips } = SILENCE;
    const silenceMs = Math.min(Math.max(ttlMs * minPart, minMs, this.#roundTripMs * roundTrips), ttlMs * maxPart);
    this.#failover = { timer: this.#startTimer(() => this.#failOver(), silenceMs), ttlMs };
  }

  #stopFailoverTimer(): void {
    this.#failover?.timer.close();
    this.#failover = undefined;
  }

  #failOver(): void {
    this.#failover = undefined;
    // If calls have already left the stream's server, another failover could lead back to it.
    this.#openStream(this.#streams.at(-1)?.isCurrent === true);
  }

  #onResponse(stream: RenewalStream, { id, ttlSeconds, requestedAtMs }: Renewal): void {
    assert(this.#streams.includes(stream), 'only an open stream confirms a renewal');
    this.#attempts.noteResponse();
    this.#retry?.close();
    this.#retry = undefined;
    if (this.#streams.length > 1) this.#cancelStreams(other => other !== stream);
    if (requestedAtMs !== undefined) this.#roundTripMs = this.nowMs() - requestedAtMs;
    const awaitedTtlMs = this.#failover?.ttlMs;
    this.#stopFailoverTimer();
    if (stream.isWaiting && awaitedTtlMs !== undefined) this.#startFailoverTimer(awaitedTtlMs);
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    // After `cluster.advance()`, this response may come without a request.
    if (ttlSeconds <= 0) return this.#markLost(entry, 'it has expired or was revoked');
    if (requestedAtMs === undefined) return;
    entry.renewedAtMs = Math.max(entry.renewedAtMs, requestedAtMs);
    entry.ttlMs = ttlSeconds * 1000;
    entry.renewAtMs = Math.min(entry.renewAtMs, this.nowMs() + entry.ttlMs / RENEWALS_PER_TTL);
    this.#schedule(entry);
    entry.lease.renewed?.();
  }

  #onEnd(stream: RenewalStream, error: Error | undefined): void {
    const wasNewest = this.#streams.at(-1) === stream;
    this.#streams = this.#streams.filter(other => other !== stream);
    if (error instanceof ClosedError) {
      for (const entry of [...this.#entries.values()]) this.#markLost(entry, 'the client is closed', error);
    } else if (wasNewest && this.#retry === undefined) {
      // The channel has failed over by itself if the server was unavailable.
      this.#stopFailoverTimer();
      const delayMs = this.#attempts.fail(error ?? streamEndedError());
      assert(delayMs !== undefined, 'renewals are retried until their leases are lost');
      this.#retry = this.#startTimer(() => this.#openStream(false), delayMs);
    }
  }

  #startTimer(callback: () => void, delayMs: number): Timer {
    const timer = this.#clock.setTimeout(callback, Math.min(Math.max(delayMs, 0), TIMER_MS_MAX));
    return this.#channel.hasBackgroundStreams === true ? timer.unref() : timer;
  }

  #markLost(entry: Entry, reason: string, cause?: Error): void {
    this.drop(entry.lease.id);
    entry.lease.lost(reason, cause);
  }
}
