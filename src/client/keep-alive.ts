/**
 * Keeps the leases of one client alive, all over one stream.
 *
 *   lease:  asked at t0 ---- TTL/3 ----> asked ---- TTL/3 ----> asked ...      lost at: last asked with success + TTL
 *
 * A lease counts from the moment of the request that renewed it, not of the answer: the server cannot let it expire
 * earlier than this side says it is lost. All times are of a clock that goes on while the machine sleeps
 * (sleepless-clock.ts); a program that was suspended or blocked for longer than the TTL finds its leases lost when it
 * goes on.
 * An answer that takes longer than TTL/3 means that the server is of no use: the stream is opened anew, elsewhere if
 * there is an elsewhere.
 *
 * `cluster.advance()` spares every lease that an open stream has renewed, and the protocol cannot take a lease off a
 * stream. Releasing a lease therefore replaces the stream with one that renews only the remaining leases.
 */
import { type Clock, defer, TIMER_MS_MAX, type Timer } from '../runtime/clock.js';
import { Method } from '../wire/methods.js';
import { decode, encode } from '../wire/schema.js';
import { type Channel, type ClientStream, clockOf } from './channel.js';
import { ClosedError } from './errors.js';
import { backoffMs } from './scope.js';
import { SleeplessClock } from './sleepless-clock.js';

/** One lease's part in it. */
export interface Kept {
  readonly id: bigint;
  /** Heard once, and nothing is renewed after it. */
  lost(how: string, cause?: Error): void;
}

interface Entry {
  readonly kept: Kept;
  ttlMs: number;
  /** When the request was sent that last renewed it. */
  renewedAtMs: number;
  /** When the request was sent that has no answer yet. */
  askedAtMs: number | undefined;
  /** When the first request without a response was sent, on this stream or an earlier one. */
  waitingSinceMs: number;
  timer: Timer | undefined;
}

/** Requests a TTL. */
const renewalsPerTtl = 3;
/** How often one looks whether the machine has slept: timers do not ring earlier for it. */
const lookEveryMs = 500;

export class LeaseKeeper {
  readonly #channel: Channel;
  readonly #entries = new Map<bigint, Entry>();
  #stream: ClientStream | undefined;
  /** True if the stream has renewed a lease that was released since. */
  #isStreamStale = false;
  #isReplacementScheduled = false;
  #retry: Timer | undefined;
  #attempt = 0;
  readonly #clock: Clock;
  readonly #leaseClock: SleeplessClock;
  #looking: Timer | undefined;

  constructor(channel: Channel) {
    this.#channel = channel;
    this.#clock = clockOf(channel);
    this.#leaseClock = new SleeplessClock(this.#clock);
  }

  /** The time that leases are kept by. */
  nowMs(): number {
    return this.#leaseClock.nowMs();
  }

  /** Keeps a lease that was granted by a request sent at `grantedAtMs` of `nowMs()`. */
  keep(kept: Kept, ttlSeconds: number, grantedAtMs: number): void {
    const ttlMs = ttlSeconds * 1000;
    const entry: Entry = {
      kept,
      ttlMs,
      renewedAtMs: grantedAtMs,
      askedAtMs: undefined,
      waitingSinceMs: 0,
      timer: undefined,
    };
    this.#entries.set(kept.id, entry);
    // At once, as etcd's Go client does: the server knows then that somebody holds the lease.
    this.#ask(entry, this.#leaseClock.nowMs());
    this.#schedule(entry, grantedAtMs + ttlMs / renewalsPerTtl);
    // The leases' own timers keep the process alive, as long as there are any.
    this.#looking ??= this.#clock.setInterval(() => this.#look(), lookEveryMs).unref();
  }

  /** Stops renewing a lease that still exists, and makes the server see that this client no longer keeps it alive. */
  release(id: bigint): void {
    this.drop(id);
    this.#isStreamStale = true;
    this.#scheduleReplacement();
  }

  /** Stops renewing a lease that is gone or about to be revoked. */
  drop(id: bigint): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.timer?.close();
    this.#entries.delete(id);
    if (this.#entries.size > 0) return;
    this.#looking?.close();
    this.#looking = undefined;
    this.#retry?.close();
    this.#retry = undefined;
    this.#stream?.cancel();
    this.#stream = undefined;
  }

  /** Deferred, so that releasing many leases in a loop replaces the stream once. */
  #scheduleReplacement(): void {
    if (this.#isReplacementScheduled) return;
    this.#isReplacementScheduled = true;
    defer(() => {
      this.#isReplacementScheduled = false;
      if (!this.#isStreamStale || this.#stream === undefined) return;
      // A replacement discards the responses in flight, so a steady flow of releases could starve the other leases.
      const nowMs = this.#leaseClock.nowMs();
      for (const entry of this.#entries.values()) if (isOverdue(entry, nowMs)) return;
      this.#reopen(false);
    });
  }

  /** After a sleep every lease is lost, or to be renewed at once. */
  #look(): void {
    if (this.#leaseClock.hasSlept()) for (const entry of [...this.#entries.values()]) this.#due(entry);
  }

  #schedule(entry: Entry, atMs: number): void {
    entry.timer?.close();
    const dueMs = Math.min(atMs, entry.renewedAtMs + entry.ttlMs);
    const delayMs = Math.min(Math.max(dueMs - this.#leaseClock.nowMs(), 0), TIMER_MS_MAX);
    entry.timer = this.#timer(() => this.#due(entry), delayMs);
  }

  #due(entry: Entry): void {
    const nowMs = this.#leaseClock.nowMs();
    // A timer may ring a fraction of a millisecond early.
    if (nowMs + 1 >= entry.renewedAtMs + entry.ttlMs) {
      this.release(entry.kept.id);
      return entry.kept.lost('it could not be renewed in time');
    }
    if (entry.askedAtMs === undefined) this.#ask(entry, nowMs);
    else if (isOverdue(entry, nowMs)) this.#reopen(true);
    this.#schedule(entry, nowMs + entry.ttlMs / renewalsPerTtl);
  }

  #ask(entry: Entry, nowMs: number): void {
    if (entry.askedAtMs === undefined) entry.waitingSinceMs = nowMs;
    entry.askedAtMs = nowMs;
    if (this.#retry !== undefined) return;
    if (this.#stream === undefined) this.#reopen(false);
    else this.#stream.send(encode('etcdserverpb.LeaseKeepAliveRequest', { ID: entry.kept.id }));
  }

  /** Opens a new stream and asks there for every lease: the server of now is to know who holds it. */
  #reopen(elsewhere: boolean): void {
    this.#retry?.close();
    this.#retry = undefined;
    this.#isStreamStale = false;
    const previous = this.#stream;
    const nowMs = this.#leaseClock.nowMs();
    const listener = {
      message: (bytes: Uint8Array): void => this.#answer(bytes),
      end: (error: Error | undefined): void => this.#ended(error),
    };
    this.#stream = this.#channel.stream(Method.LeaseKeepAlive, listener, { requireLeader: true, elsewhere });
    for (const entry of this.#entries.values()) this.#ask(entry, nowMs);
    // Last, so that the leases are on an open stream at every moment.
    previous?.cancel();
  }

  #answer(bytes: Uint8Array): void {
    const { ID: id, TTL: ttl } = decode('etcdserverpb.LeaseKeepAliveResponse', bytes);
    this.#attempt = 0;
    if (this.#isStreamStale) this.#scheduleReplacement();
    const entry = this.#entries.get(id);
    if (entry?.askedAtMs === undefined) return;
    if (ttl <= 0n) return this.#lose(entry, 'the server does not know it any more');
    entry.renewedAtMs = entry.askedAtMs;
    entry.askedAtMs = undefined;
    entry.ttlMs = Number(ttl) * 1000;
    this.#schedule(entry, entry.renewedAtMs + entry.ttlMs / renewalsPerTtl);
  }

  #ended(error: Error | undefined): void {
    this.#stream = undefined;
    if (error instanceof ClosedError) {
      for (const entry of [...this.#entries.values()]) this.#lose(entry, 'the client is closed', error);
      return;
    }
    const delayMs = backoffMs(this.#clock, this.#attempt);
    this.#attempt += 1;
    this.#retry = this.#timer(() => this.#reopen(false), delayMs);
  }

  #timer(ring: () => void, delayMs: number): Timer {
    const timer = this.#clock.setTimeout(ring, delayMs);
    return this.#channel.awaited === undefined ? timer : timer.unref();
  }

  #lose(entry: Entry, how: string, cause?: Error): void {
    this.drop(entry.kept.id);
    entry.kept.lost(how, cause);
  }
}

/** Returns true if a lease has waited for a response for half of its renewal interval. */
function isOverdue({ askedAtMs, waitingSinceMs, ttlMs }: Entry, nowMs: number): boolean {
  return askedAtMs !== undefined && nowMs - waitingSinceMs >= ttlMs / renewalsPerTtl / 2;
}
