/** The limits of a page of a lab response: a number of items, and a size in bytes. */

const ITEMS_DEFAULT = 100;
export const ITEMS_MAX = 1_000;
/** Maximum size of a response. A single item may exceed it; etcd's request limit bounds that item. */
export const PAGE_BYTES_MAX = 4 << 20;
/** Space for the fields around the items, such as `next`. */
const ENVELOPE_BYTES = 8 << 10;

/** Returns the number of items that a page may have. */
export function clampLimit(limit = ITEMS_DEFAULT): number {
  return Math.min(Math.max(1, limit), ITEMS_MAX);
}

/** Returns the size of a value as an element of a JSON array. */
function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value)) + 1;
}

/** Counts the bytes of a page's items. */
export class PageBudget {
  #remainingBytes: number;
  #isEmpty = true;

  /** @param fields - Other fields of the response that may be large. */
  constructor(fields: object = {}) {
    this.#remainingBytes = PAGE_BYTES_MAX - ENVELOPE_BYTES - jsonBytes(fields);
  }

  /** Counts an item and returns true if it fits. The first item always fits, so that paging makes progress. */
  take(item: unknown): boolean {
    const bytes = jsonBytes(item);
    if (bytes > this.#remainingBytes && !this.#isEmpty) return false;
    this.#remainingBytes -= bytes;
    this.#isEmpty = false;
    return true;
  }

  /** Returns the leading items that fit. */
  takeFrom<Item>(items: readonly Item[]): Item[] {
    const end = items.findIndex(item => !this.take(item));
    return items.slice(0, end === -1 ? items.length : end);
  }
}
