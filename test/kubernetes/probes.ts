/**
 * Continuously creates and cancels watches of every shape on one stream: single keys, prefixes and all keys; starting
 * before and after the current revision; filtered; and with client-chosen ids.
 *
 * Their events are only recorded for the validators.
 */
import type { Prng } from '../../src/base/prng.js';
import { KINDS, kindRange, REGISTRY } from './api-server.js';
import type { Ledger } from './ledger.js';
import { type KeyRange, prefixRange, type WatchRequest } from './records.js';
import type { WatchClient, Watcher } from './watch-client.js';

const PROBES_MAX = 12;
const EVERY_MS = 100;
/** Maximum distance of a start revision from the current revision, in either direction. */
const START_OFFSET = 150;
const FIRST_OWN_ID = 1_000_000;

export class Probes {
  readonly client: WatchClient;
  readonly #prng: Prng;
  readonly #ledger: Ledger;
  readonly #atCompaction: boolean;
  readonly #watchers: Watcher[] = [];
  #ids = FIRST_OWN_ID;

  /** With `atCompaction`, some watches start at or next to the compacted revision. */
  constructor(client: WatchClient, prng: Prng, ledger: Ledger, atCompaction: boolean) {
    this.client = client;
    this.#prng = prng;
    this.#ledger = ledger;
    this.#atCompaction = atCompaction;
  }

  async run(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      const watcher = this.client.add(this.#request(), { events: () => {}, compacted: () => {} });
      this.#watchers.push(watcher);
      if (this.#watchers.length > PROBES_MAX) this.client.remove(this.#watchers.shift()!);
      await new Promise(resolve => setTimeout(resolve, EVERY_MS));
    }
  }

  #request(): WatchRequest {
    const prng = this.#prng;
    const chance = (percent: number) => prng.nextBelow(100) < percent;
    return {
      ...this.#range(),
      startRevision: this.#start(),
      prevKv: chance(60),
      progressNotify: chance(50),
      fragment: chance(30),
      noPut: chance(20),
      noDelete: chance(20),
      watchId: chance(30) ? ++this.#ids : 0,
    };
  }

  /** Picks a start revision: none, at or next to the compacted revision, or near the current one. */
  #start(): number {
    const prng = this.#prng;
    const { compactionRequested, floor } = this.#ledger;
    const choice = prng.nextBelow(8);
    if (choice < 2) return 0;
    if (choice < 4 && this.#atCompaction) return Math.max(1, compactionRequested + prng.nextBelow(3) - 1);
    return Math.max(1, floor + prng.nextBelow(2 * START_OFFSET + 1) - START_OFFSET);
  }

  #range(): KeyRange {
    const prng = this.#prng;
    const kind = KINDS[prng.nextBelow(KINDS.length)]!;
    switch (prng.nextBelow(5)) {
      case 0:
        return { key: '\0', rangeEnd: '\0' };
      case 1:
        return { key: `${REGISTRY}${kind}/`, rangeEnd: '\0' };
      case 2:
        return { key: `${REGISTRY}${kind}/ns-0/${kind}-00${prng.nextBelow(6)}0`, rangeEnd: '' };
      case 3:
        return prefixRange(`${REGISTRY}${kind}/ns-${prng.nextBelow(4)}/`);
      default:
        return kindRange(kind);
    }
  }
}
