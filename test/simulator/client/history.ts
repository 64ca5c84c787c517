/** Every change of the store, from a watch that bypasses the simulated network. It is the reference of the checks. */

import type { WatchEvent } from '../../../src/client/client.js';
import { sleep } from '../../../src/runtime/clock.js';
import type { World } from './world.js';

export class History {
  readonly events: WatchEvent[] = [];
  /** The highest revision at which a compaction was requested. */
  compactedRevision = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** The last recorded revision. */
  get revision(): number {
    return this.events.at(-1)?.revision ?? 1;
  }

  /** Records until the client is closed. */
  async record(): Promise<void> {
    for await (const { events } of this.#world.direct.watch({ prefix: '' }, { startRevision: 1 }).batches()) {
      this.events.push(...events);
    }
  }

  /** Waits until every acknowledged write is recorded. */
  async catchUp(): Promise<void> {
    const { clock, direct } = this.#world;
    const { revision } = await this.#world.retry(options => direct.getAll('any', options));
    while (this.revision < revision) await sleep(clock, 100);
  }

  under(prefix: string): WatchEvent[] {
    return this.events.filter(({ kv }) => kv.key.startsWith(prefix));
  }
}

/** Returns the put that each existing key had at `revision`, in the order in which the keys were created. */
export function stateAt(events: readonly WatchEvent[], revision: number): Map<string, WatchEvent['kv']> {
  const state = new Map<string, WatchEvent['kv']>();
  for (const event of events) {
    if (event.revision > revision) break;
    if (event.type === 'put') state.set(event.kv.key, event.kv);
    else state.delete(event.kv.key);
  }
  return state;
}
