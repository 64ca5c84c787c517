/**
 * All watcher groups of a member, indexed by key.
 *
 *   one key   a map by the key's bytes         ranges   an interval tree
 *
 * Only one group per key or range is indexed. Groups with other filters or prev_kv are linked to it as siblings.
 *
 * Invariant: a group is reachable here if and only if it has references.
 */
import { assert } from '../../base/assert.js';
import { toByteString } from '../../base/byte-string.js';
import type { RangeEnd } from '../mvcc/key-index.js';
import { IntervalTree } from './interval-tree.js';
import { WatcherGroup } from './watcher.js';

export class WatcherGroups {
  readonly #exact = new Map<string, WatcherGroup>();
  readonly #ranges = new IntervalTree<WatcherGroup>();

  /** Returns the group and adds a reference to it. */
  acquire(keyBytes: Uint8Array, end: RangeEnd, noPut: boolean, noDelete: boolean, prevKv: boolean): WatcherGroup {
    const key = toByteString(keyBytes);
    const to = end && toByteString(end);
    const head = this.#head(key, to);
    let group = head;
    while (group !== undefined) {
      if (group.noPut === noPut && group.noDelete === noDelete && group.prevKv === prevKv) break;
      group = group.sibling;
    }
    if (group === undefined) {
      group = new WatcherGroup(key, to, noPut, noDelete, prevKv);
      if (head === undefined) {
        this.#addToIndex(group);
      } else {
        group.sibling = head.sibling;
        head.sibling = group;
      }
    }
    group.references += 1;
    return group;
  }

  /** Removes a reference. The last one removes the group. */
  release(group: WatcherGroup): void {
    group.references -= 1;
    if (group.references > 0) return;
    assert(group.watchers.length === 0, 'released group must have no watchers');
    const head = this.#head(group.key, group.to);
    assert(head !== undefined, 'released group must be indexed');
    if (head !== group) {
      let previous = head;
      while (previous.sibling !== group) previous = previous.sibling!;
      previous.sibling = group.sibling;
    } else {
      this.#removeFromIndex(group);
      if (group.sibling !== undefined) this.#addToIndex(group.sibling);
    }
    group.sibling = undefined;
  }

  /** Appends all groups whose range contains `key` to `found`. Groups of the same range follow as siblings. */
  find(key: Uint8Array, found: WatcherGroup[]): void {
    if (this.#exact.size > 0) {
      const exact = this.#exact.get(toByteString(key));
      if (exact !== undefined) found.push(exact);
    }
    this.#ranges.stab(key, found);
  }

  #head(key: string, to: WatcherGroup['to']): WatcherGroup | undefined {
    return to === undefined ? this.#exact.get(key) : this.#ranges.find(key, to)?.value;
  }

  #addToIndex(group: WatcherGroup): void {
    const { key, to } = group;
    if (to === undefined) this.#exact.set(key, group);
    else this.#ranges.add(key, to, group);
  }

  #removeFromIndex({ key, to }: WatcherGroup): void {
    if (to === undefined) this.#exact.delete(key);
    else this.#ranges.remove(key, to);
  }
}
