/**
 * A binary min-heap of a leader's leases, ordered by due time. Each lease stores its position, so that it can be moved
 * or removed without a search.
 *
 * Invariants: no lease is due before its parent. items[lease.heapIndex] is the lease; heapIndex is -1 outside the heap.
 */
import { assert } from '../../base/assert.js';

export interface HeapItem {
  dueMs: number;
  heapIndex: number;
}

export class LeaseHeap<Item extends HeapItem> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  /** Returns the item that is due first. */
  peek(): Item | undefined {
    return this.#items[0];
  }

  /** Adds an item, or updates its `dueMs` and its position. */
  set(item: Item, dueMs: number): void {
    item.dueMs = dueMs;
    if (item.heapIndex === -1) {
      item.heapIndex = this.#items.length;
      this.#items.push(item);
    }
    this.#siftUp(item);
    this.#siftDown(item);
  }

  /** Removes an item, if it is in the heap. */
  delete(item: Item): void {
    const at = item.heapIndex;
    if (at === -1) return;
    item.heapIndex = -1;
    const last = this.#items.pop()!;
    if (last === item) return;
    this.#setAt(last, at);
    this.#siftUp(last);
    this.#siftDown(last);
  }

  clear(): void {
    for (const item of this.#items) item.heapIndex = -1;
    this.#items.length = 0;
  }

  /** Asserts the invariants, for tests. */
  check(): void {
    this.#items.forEach((item, at) => {
      assert(item.heapIndex === at, 'heapIndex must match the position', { at, heapIndex: item.heapIndex });
      assert(at === 0 || this.#items[(at - 1) >> 1]!.dueMs <= item.dueMs, 'parent must not be due after its child', {
        at,
      });
    });
  }

  #siftUp(item: Item): void {
    let at = item.heapIndex;
    while (at > 0) {
      const parent = this.#items[(at - 1) >> 1]!;
      if (parent.dueMs <= item.dueMs) break;
      this.#setAt(parent, at);
      at = (at - 1) >> 1;
    }
    this.#setAt(item, at);
  }

  #siftDown(item: Item): void {
    const { length } = this.#items;
    let at = item.heapIndex;
    for (let child = at * 2 + 1; child < length; child = at * 2 + 1) {
      if (child + 1 < length && this.#items[child + 1]!.dueMs < this.#items[child]!.dueMs) child += 1;
      const least = this.#items[child]!;
      if (item.dueMs <= least.dueMs) break;
      this.#setAt(least, at);
      at = child;
    }
    this.#setAt(item, at);
  }

  #setAt(item: Item, at: number): void {
    this.#items[at] = item;
    item.heapIndex = at;
  }
}
