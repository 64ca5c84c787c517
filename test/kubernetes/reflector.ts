/**
 * A cache of one prefix, maintained as in Kubernetes: list, watch from the list's revision, and relist only when
 * compaction has overtaken the watch.
 *
 * Each list starts a cycle. A cycle's events, across all streams that it used, must equal the history's from the list
 * on, each once and in order. The resulting cache must equal the store.
 */
import { describe, type History, sameChange } from './history.js';
import { differences } from './ledger.js';
import {
  isWanted,
  type KeyRange,
  type KeyValue,
  type Violation,
  type WatchEvent,
  type WatchRequest,
} from './records.js';
import type { WatchClient } from './watch-client.js';

export interface Listing {
  readonly revision: number;
  readonly pairs: readonly KeyValue[];
}

interface Cycle {
  readonly listed: Listing;
  readonly events: WatchEvent[];
}

interface ReflectorOptions {
  readonly name: string;
  readonly range: KeyRange;
  readonly client: WatchClient;
  /** Lists the range. Returns undefined on failure, and is then retried. */
  readonly list: () => Promise<Listing | undefined>;
  readonly watch?: Partial<WatchRequest>;
}

const RELIST_DELAY_MS = 50;

export class Reflector {
  readonly cache = new Map<string, KeyValue>();
  readonly cycles: Cycle[] = [];
  readonly #options: ReflectorOptions;
  readonly #request: WatchRequest;
  #seen = 0;
  #isStopped = false;

  constructor(options: ReflectorOptions) {
    this.#options = options;
    this.#request = {
      ...options.range,
      startRevision: 0,
      prevKv: true,
      progressNotify: true,
      fragment: false,
      noPut: false,
      noDelete: false,
      watchId: 0,
      ...options.watch,
    };
  }

  get name(): string {
    return this.#options.name;
  }

  get range(): KeyRange {
    return this.#options.range;
  }

  /** The last revision that reached the cache. */
  get seen(): number {
    return this.#seen;
  }

  /** Lists until a list succeeds, then watches. */
  async start(): Promise<void> {
    let listed: Listing | undefined;
    while (listed === undefined) {
      if (this.#isStopped) return;
      listed = await this.#options.list();
      if (listed === undefined) await new Promise(resolve => setTimeout(resolve, RELIST_DELAY_MS));
    }
    this.cache.clear();
    for (const pair of listed.pairs) this.cache.set(pair.key, pair);
    const cycle: Cycle = { listed, events: [] };
    this.cycles.push(cycle);
    this.#advance(listed.revision);
    this.#options.client.add(
      { ...this.#request, startRevision: listed.revision + 1 },
      {
        events: events => this.#apply(cycle, events),
        compacted: () => void this.start(),
      },
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Checks every cycle and the cache, which must have seen `revision`. */
  check(history: History, revision: number): Violation[] {
    const violations: Violation[] = [];
    const add = (text: string) => violations.push({ rule: 'reflector', where: this.name, text });
    for (const cycle of this.cycles) {
      const mismatch = this.#findMismatch(cycle, history);
      if (mismatch !== undefined) add(mismatch);
    }
    for (const text of differences(history.stateAt(revision, this.range), [...this.cache.values()], 'cache')) add(text);
    return violations;
  }

  /** Describes the first difference between a cycle's events and the history. */
  #findMismatch({ listed, events }: Cycle, history: History): string | undefined {
    let at = 0;
    for (const change of history.between(listed.revision + 1, events.at(-1)?.kv.modRevision ?? 0)) {
      if (!isWanted(change, this.#request)) continue;
      const event = events[at++];
      if (event === undefined || !sameChange(event, change))
        return `event ${at} after the list of ${listed.revision} is ${event && describe(event)}, not ${describe(change)}`;
    }
    return at === events.length ? undefined : `${events.length - at} extra events after ${describe(events[at]!)}`;
  }

  #apply(cycle: Cycle, events: readonly WatchEvent[]): void {
    for (const event of events) {
      cycle.events.push(event);
      if (event.type === 'put') this.cache.set(event.kv.key, event.kv);
      else this.cache.delete(event.kv.key);
    }
    this.#advance(events.at(-1)?.kv.modRevision ?? 0);
  }

  #advance(revision: number): void {
    this.#seen = Math.max(this.#seen, revision);
  }
}
