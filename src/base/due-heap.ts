/**
 * A binary min-heap, ordered by due time. Each item stores its position, so that it can be moved or removed without a
 * search.
 *
 * Invariants: no item is due before its parent. items[item.heapIndex] is the item; heapIndex is -1 outside the heap.
 */
import { assert } from './assert.js';

export interface HeapItem {
  dueMs: number;
  heapIndex: number;
  /** Orders the items that are due at the same time. */
  readonly order?: number;
}

export class DueHeap<Item extends HeapItem> {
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
      assert(at === 0 || !isBefore(item, this.#items[(at - 1) >> 1]!), 'parent must not be due after its child', {
        at,
      });
    });
  }

  #siftUp(item: Item): void {
    let at = item.heapIndex;
    while (at > 0) {
      const parent = this.#items[(at - 1) >> 1]!;
      if (!isBefore(item, parent)) break;
      this.#setAt(parent, at);
      at = (at - 1) >> 1;
    }
    this.#setAt(item, at);
  }

  #siftDown(item: Item): void {
    const { length } = this.#items;
    let at = item.heapIndex;
    for (let child = at * 2 + 1; child < length; child = at * 2 + 1) {
      if (child + 1 < length && isBefore(this.#items[child + 1]!, this.#items[child]!)) child += 1;
      const least = this.#items[child]!;
      if (!isBefore(least, item)) break;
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

function isBefore(a: HeapItem, b: HeapItem): boolean {
  return a.dueMs === b.dueMs ? (a.order ?? 0) < (b.order ?? 0) : a.dueMs < b.dueMs;
}
