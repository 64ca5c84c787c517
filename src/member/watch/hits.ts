/**
 * The changes that match each watcher group, for the batch that is being sent.
 *
 *   group -> firstHit -> ... -> lastHit       linked lists in two arrays, so that a group without a hit costs nothing
 */
import type { WatcherGroup } from './watcher.js';

const NONE = -1;

export class Hits {
  /** The groups with at least one hit, in the order of their first hits. */
  readonly touched: WatcherGroup[] = [];
  readonly #change: number[] = [];
  readonly #next: number[] = [];

  /** The number of hits of all groups. */
  get size(): number {
    return this.#change.length;
  }

  /** Adds the change at position `at` to the group's list. */
  add(group: WatcherGroup, at: number): void {
    const hit = this.#change.push(at) - 1;
    this.#next.push(NONE);
    if (group.firstHit === NONE) {
      group.firstHit = hit;
      this.touched.push(group);
    } else {
      this.#next[group.lastHit] = hit;
    }
    group.lastHit = hit;
  }

  /** Copies the group's changes to `changes`, ascending. */
  read(group: WatcherGroup, changes: number[]): void {
    changes.length = 0;
    for (let hit = group.firstHit; hit !== NONE; hit = this.#next[hit]!) changes.push(this.#change[hit]!);
  }

  /** Resets the lists. */
  clear(): void {
    for (const group of this.touched) group.firstHit = NONE;
    this.touched.length = 0;
    this.#change.length = 0;
    this.#next.length = 0;
  }
}
