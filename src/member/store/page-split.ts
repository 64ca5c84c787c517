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
 * Branch pages have no such workaround. They are at risk only with many keys of several hundred bytes each, which in
 * the state would have to be the names of users or roles.
 */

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
