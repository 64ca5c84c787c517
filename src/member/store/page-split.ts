/**
 * A workaround for OpenLDAP's ITS#9806, whose fix the package lmdb 3.5.9 lacks.
 *
 * If a full page has 32 nodes or more, and the new node takes at most a sixteenth of a page, LMDB splits the page by
 * the number of nodes and ignores their sizes. If one half has all the large nodes, the new one may not fit there, and
 * the commit fails with MDB_PAGE_FULL. A replay of the log fails in the same way.
 *
 * So such a key first gets a filler value, which is large enough that LMDB checks the sizes. The real value then either
 * fits in the filler's place, or is larger and is checked too. Appends are not affected: they start a new page.
 *
 * Branch pages have only keys, so the length of keys is limited instead. A removal can split a branch page too, when it
 * replaces a key there by a longer one.
 */

/**
 * Length of the longest key that fits after any split of a branch page. A split moves at least 16 nodes away. The first
 * may have no key and take 10 bytes, and each of the others takes at least 12. That leaves 190 bytes for the new node.
 */
export const SAFE_KEY_BYTES_MAX = 180;

/** A node's header, and the pointer to it. */
const NODE_OVERHEAD_BYTES = 10;
/** A node of this size always fits: a split moves at least 16 nodes away, and each has a key and a checksum. */
const SAFE_NODE_BYTES = 256;

export function needsFiller(key: Uint8Array, value: Uint8Array): boolean {
  return NODE_OVERHEAD_BYTES + key.length + value.length > SAFE_NODE_BYTES;
}

export function createFiller(pageBytes: number): Uint8Array {
  return new Uint8Array(pageBytes / 16);
}
