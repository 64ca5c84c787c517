/**
 * Reads the two meta pages at the start of an LMDB data file, without LMDB.
 *
 * The layout is that of the LMDB fork in the lmdb package (MDB_meta in mdb.c), on 64-bit little-endian machines.
 * Transaction N writes meta page N % 2, so the two pages always describe consecutive transactions.
 */
import { readSync } from 'node:fs';
import { viewOf } from './numbers.js';
import { damagedFile } from './storage-error.js';

/** The root and the totals of one B+tree. */
export interface TreeSummary {
  readonly depth: number;
  readonly branchPages: number;
  readonly leafPages: number;
  readonly overflowPages: number;
  readonly entries: number;
  /** Undefined if the tree is empty. */
  readonly root: number | undefined;
}

/** The snapshot that one meta page describes. */
export interface LmdbMeta {
  readonly pageBytes: number;
  readonly transaction: number;
  readonly lastPage: number;
  readonly freeList: TreeSummary;
  readonly main: TreeSummary;
}

export const META_PAGES = 2;
/** Commits change a meta page from this offset on. */
export const META_START = 40;

const META_BYTES = 160;
export const META_OFFSET = {
  pageFlags: 18,
  magic: 24,
  version: 28,
  freeList: 48,
  main: 96,
  lastPage: 144,
  transaction: 152,
};
const TREE_OFFSET = { flags: 4, depth: 6, branchPages: 8, leafPages: 16, overflowPages: 24, entries: 32, root: 40 };
const META_PAGE_FLAG = 0x08;
const MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;
const NO_PAGE = 2n ** 64n - 1n;
export const PAGE_SIZES = [4096, 8192, 16_384, 32_768, 65_536];
/** The flags of the free list: MDB_INTEGERKEY, and the environment's MDB_SAFE_RESTORE, which has no effect in a file. */
const INTEGER_KEYS = 0x08;
const SAFE_RESTORE = 0x800;

/** Returns whether any meta page of the file, whatever its page size, shows a committed transaction. */
export function hasCommit(descriptor: number): boolean {
  return [0, ...PAGE_SIZES].some(position => {
    const view = readMetaBytes(descriptor, position);
    return view?.getUint32(META_OFFSET.magic, true) === MAGIC && view.getBigUint64(META_OFFSET.transaction, true) > 0n;
  });
}

/**
 * Returns the meta page that LMDB will use. Throws StorageError `corrupt` if either page is invalid, because an invalid
 * page may have been the newer one. `durable` is the file's durable meta, which will replace that of both pages.
 */
export function readNewestMeta(descriptor: number, file: string, durable?: Uint8Array): LmdbMeta {
  const even = readMeta(descriptor, file, 0, 0, durable);
  const odd = readMeta(descriptor, file, 1, even.pageBytes, durable);
  if (durable !== undefined) return even;
  const isConsecutive = even.transaction % 2 === 0 && Math.abs(even.transaction - odd.transaction) === 1;
  if (!isConsecutive || even.pageBytes !== odd.pageBytes) throw damagedFile(file, 'its meta pages do not match');
  return even.transaction > odd.transaction ? even : odd;
}

/** Reads a u64 that may be damaged. A value above 2 ** 53 is rounded, and fails every range check. */
export function readUint64(view: DataView, at: number): number {
  return view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32;
}

function readMeta(descriptor: number, file: string, page: number, position: number, durable?: Uint8Array): LmdbMeta {
  const view = readMetaBytes(descriptor, position);
  if (view === undefined) throw damagedFile(file, `it ends before meta page ${page}`);
  if (durable !== undefined) new Uint8Array(view.buffer).set(durable, META_START);
  const pageBytes = view.getUint32(META_OFFSET.freeList, true);
  const isValid =
    view.getUint16(META_OFFSET.pageFlags, true) === META_PAGE_FLAG &&
    view.getUint32(META_OFFSET.magic, true) === MAGIC &&
    view.getUint16(META_OFFSET.version, true) === DATA_VERSION &&
    PAGE_SIZES.includes(pageBytes) &&
    (view.getUint16(META_OFFSET.freeList + TREE_OFFSET.flags, true) & ~SAFE_RESTORE) === INTEGER_KEYS &&
    view.getUint16(META_OFFSET.main + TREE_OFFSET.flags, true) === 0;
  if (!isValid) throw damagedFile(file, `meta page ${page} is invalid`);
  return {
    pageBytes,
    transaction: readUint64(view, META_OFFSET.transaction),
    lastPage: readUint64(view, META_OFFSET.lastPage),
    freeList: readTreeSummary(view, META_OFFSET.freeList),
    main: readTreeSummary(view, META_OFFSET.main),
  };
}

function readMetaBytes(descriptor: number, position: number): DataView | undefined {
  const bytes = new Uint8Array(META_BYTES);
  return readSync(descriptor, bytes, 0, META_BYTES, position) === META_BYTES ? viewOf(bytes) : undefined;
}

function readTreeSummary(view: DataView, at: number): TreeSummary {
  const isEmpty = view.getBigUint64(at + TREE_OFFSET.root, true) === NO_PAGE;
  return {
    depth: view.getUint16(at + TREE_OFFSET.depth, true),
    branchPages: readUint64(view, at + TREE_OFFSET.branchPages),
    leafPages: readUint64(view, at + TREE_OFFSET.leafPages),
    overflowPages: readUint64(view, at + TREE_OFFSET.overflowPages),
    entries: readUint64(view, at + TREE_OFFSET.entries),
    root: isEmpty ? undefined : readUint64(view, at + TREE_OFFSET.root),
  };
}
