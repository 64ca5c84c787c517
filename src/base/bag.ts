/**
 * An unordered collection whose items know their position. A Set with one addition and removal per request leaves a chain
 * of old tables, which keeps finished requests alive until a full garbage collection.
 */

export interface BagItem {
  /** The item's position while it is in a bag. */
  bagIndex: number;
}

export class Bag<Item extends BagItem> {
  readonly #items: Item[] = [];

  add(item: Item): void {
    item.bagIndex = this.#items.push(item) - 1;
  }

  /** Removes an item, which must be in the bag. */
  delete(item: Item): void {
    const last = this.#items.pop() as Item;
    if (last === item) return;
    last.bagIndex = item.bagIndex;
    this.#items[last.bagIndex] = last;
  }

  toArray(): Item[] {
    return [...this.#items];
  }
}
