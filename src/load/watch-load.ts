/**
 * Watch fan-out load: puts on one connection and watchers on many. They run in one process, so one clock times both.
 *
 * Each event is a result, and its latency counts from the start of its put. A put keeps its slot until it is
 * acknowledged and every watcher of its key has the event, so a missing event ends as an error.
 */
import { GrpcCode } from '../wire/errors.js';
import { type Calls, LoadConnection } from './connection.js';
import type { Driver, Load } from './driver.js';
import { numberedPutTemplate } from './request-templates.js';
import type { ClusterAccess } from './route.js';
import { Senders } from './senders.js';
import { openWatchers, type WatchShape } from './watchers.js';

interface Put {
  readonly startMs: number;
  missingEvents: number;
  /** A failed put has no slot, but may have been applied, so its events are still accepted. */
  state: 'sent' | 'acknowledged' | 'failed';
}

/** Matches events with their puts. */
class PutTracker {
  readonly #driver: Driver;
  readonly #watchersPerKey: number;
  readonly #puts = new Map<number, Put>();
  #started = 0;

  constructor(driver: Driver, watchersPerKey: number) {
    this.#driver = driver;
    this.#watchersPerKey = watchersPerKey;
  }

  /** Starts a put and returns its number. */
  start(nowMs: number): number {
    this.#puts.set(this.#started, {
      startMs: this.#driver.start(nowMs),
      missingEvents: this.#watchersPerKey,
      state: 'sent',
    });
    return this.#started++;
  }

  end(number: number, status: number, message: string, nowMs: number): void {
    const put = this.#puts.get(number)!;
    put.state = status === GrpcCode.Ok ? 'acknowledged' : 'failed';
    if (put.state === 'failed') this.#driver.end(put.startMs, status, message, nowMs);
    this.#settle(number, put, nowMs);
  }

  event(number: number, nowMs: number): void {
    const put = this.#puts.get(number);
    if (put === undefined || put.missingEvents === 0) {
      return this.#driver.abort(new Error(`unexpected event for put ${number}; is another client writing these keys?`));
    }
    this.#driver.recorder.succeed(put.startMs, nowMs);
    put.missingEvents--;
    this.#settle(number, put, nowMs);
  }

  /** Fails the acknowledged puts whose events are missing. */
  expire(status: number, nowMs: number): void {
    for (const [number, { state }] of this.#puts) {
      if (state === 'acknowledged') this.end(number, status, 'an event did not reach every watcher', nowMs);
    }
  }

  #settle(number: number, put: Put, nowMs: number): void {
    if (put.missingEvents > 0 || put.state === 'sent') return;
    this.#puts.delete(number);
    if (put.state === 'acknowledged') this.#driver.release(nowMs);
  }
}

/** Opens the watchers and the connection for the puts. */
export async function openWatchLoad(driver: Driver, access: ClusterAccess, shape: WatchShape): Promise<Load> {
  const puts = new PutTracker(driver, shape.watchers / shape.keys);
  const calls: Calls = {
    templates: [numberedPutTemplate(shape.keys, shape)],
    tokens: access.tokens,
    start: nowMs => puts.start(nowMs),
    nextKey: number => number,
    end: (number, status, message, nowMs) => puts.end(number, status, message, nowMs),
  };
  const writer = await Senders.open(driver, access, 1, (context, refill) => new LoadConnection(context, calls, refill));
  const watchers = await openWatchers(access, shape, {
    event: (number, nowMs) => puts.event(number, nowMs),
    // The events of one read may have taken long to process, which must not count for the next put.
    readEnd: () => writer.pump(performance.now()),
    lost: (status, message) => driver.recorder.fail(status, message, performance.now()),
    abort: error => driver.abort(error),
  });
  return {
    connections: shape.connections,
    pump: nowMs => writer.pump(nowMs),
    expire: (status, message) => {
      writer.expire(status, message);
      puts.expire(status, performance.now());
    },
    close: () => {
      writer.close();
      watchers.close();
    },
  };
}
