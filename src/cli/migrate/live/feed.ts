/** Reads the source's changes in the largest steps possible, because each step costs a round trip to the target. */
import { setTimeout as delay, setImmediate as nextIteration } from 'node:timers/promises';
import type { EtcdClient, WatchEvent } from '../../../client/client.js';
import { ALL_KEYS, isBookmark } from './comparison.js';
import { migrationError } from './errors.js';

/** The longest time for which a reader is blocked, and so the longest until a stop request is noticed. */
const WAIT_MS = 100;

interface FeedOptions {
  readonly sourceId: bigint;
  /** The revision after which the feed begins. */
  readonly revision: number;
  /** Whether events have the previous state of their key. */
  readonly previous: boolean;
}

export class ChangeFeed implements Disposable {
  /** The revision up to which all changes have been taken. */
  revision: number;
  readonly #sourceId: bigint;
  readonly #watch;
  readonly #batches;
  #next;

  constructor(source: EtcdClient, { sourceId, revision, previous }: FeedOptions) {
    this.revision = revision;
    this.#sourceId = sourceId;
    this.#watch = source.watch(ALL_KEYS, { startRevision: revision + 1, fragment: true, previous });
    this.#batches = this.#watch.batches();
    this.#next = this.#requestBatch();
  }

  /** Returns the events of all revisions that have arrived, which the watch's queue limits. There may be none. */
  async take(): Promise<WatchEvent[]> {
    const taken: WatchEvent[] = [];
    let batch = await Promise.race([this.#next, delay(WAIT_MS)]);
    // A queued batch resolves within this iteration of the event loop.
    const drained = nextIteration();
    for (; batch !== undefined; batch = await Promise.race([this.#next, drained])) {
      if (batch.done === true) throw new Error('the watch ended');
      const { events, header } = batch.value;
      if (header.clusterId !== this.#sourceId) throw migrationError('a different cluster now responds at --endpoints');
      for (const event of events) if (!isBookmark(event.kv.keyBytes)) taken.push(event);
      this.revision = events.at(-1)?.revision ?? this.revision;
      this.#next = this.#requestBatch();
    }
    return taken;
  }

  [Symbol.dispose](): void {
    this.#watch.cancel();
  }

  #requestBatch() {
    const next = this.#batches.next();
    // The rejection is handled when the batch is awaited.
    next.catch(() => {});
    return next;
  }
}
