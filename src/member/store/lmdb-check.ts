/**
 * Validates the structure of an LMDB data file before LMDB maps it. LMDB has no checksums and trusts every page: a
 * wrong offset crashes the process with a signal, and a wrong count hides keys. This check uses plain, bounds-checked
 * reads.
 *
 *   page    number u64, transaction u64, unused u16, flags u16, lower u16, upper u16 | node offsets u16* | gap | nodes
 *   node    branch: child page u48, key length u16, key
 *           leaf:   value length u32, flags u16, key length u16, key, and the value or a reference to overflow pages
 *
 * The check visits every page of the main tree and of the free list. It verifies that
 *
 *   - each page is inside the file, has its own number and the expected type, and is not newer than its parent;
 *   - the nodes of a page fill its used part exactly;
 *   - keys ascend through the whole tree, and the keys of branch pages separate their children;
 *   - no page is used twice, or is both used and free;
 *   - the totals of pages and entries equal those in the meta page.
 *
 * Values are not checked here. They have checksums, which are verified whenever a value is read.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { type LmdbMeta, META_PAGES, readNewestMeta, readUint64, type TreeSummary } from './lmdb-meta.js';
import { viewOf } from './numbers.js';
import { damagedFile, type StorageError } from './storage-error.js';

const PAGE_HEADER_BYTES = 24;
const PAGE_OFFSET = { transaction: 8, flags: 18, lower: 20, upper: 22, overflowPages: 20 };
const PageType = { Branch: 0x01, Leaf: 0x02, Overflow: 0x04 } as const;
const NODE_HEADER_BYTES = 8;
const NODE_OFFSET = { flags: 4, keyBytes: 6 };
const OVERFLOW_NODE_FLAG = 0x01;
/** A reference to overflow pages: first page u64, transaction u64, number of pages u64. */
const OVERFLOW_REFERENCE_BYTES = 24;
const OVERFLOW_REFERENCE_PAGES_OFFSET = 16;
/** The size of a page number or a transaction id in the free list. */
const ID_BYTES = 8;
/** The depth of an LMDB cursor's stack. */
const DEPTH_MAX = 32;
/** Consecutive leaf pages are read in one call, up to this size. */
const READ_BYTES_MAX = 256 << 10;
/** The file may end before its last free pages. LMDB can also leak pages, which are then neither written nor listed. */
const LEAKED_PAGES_MAX = 4096;

/**
 * Throws StorageError `corrupt` if LMDB cannot safely open and use `file`, once `durableMeta` is restored. Nothing may
 * write to the file meanwhile.
 */
export function checkLmdbFile(file: string, durableMeta?: Uint8Array): void {
  const descriptor = openSync(file, 'r');
  try {
    const meta = readNewestMeta(descriptor, file, durableMeta);
    const pages = new PageFile(file, descriptor, meta);
    const main = new TreeCheck(pages, 'main');
    const freeList = new TreeCheck(pages, 'freeList');
    const newestTransaction = Math.max(main.run(), freeList.run());
    if (meta.main.root !== undefined && newestTransaction !== meta.transaction) {
      throw damagedFile(file, `it has no page of its last transaction, ${meta.transaction}`);
    }
    pages.checkFreePages();
  } finally {
    closeSync(descriptor);
  }
}

/** The pages of the file, and which of them are used or free. */
class PageFile {
  readonly file: string;
  readonly meta: LmdbMeta;
  readonly #descriptor: number;
  /** One byte for each page that the file contains, which is set when the page is found to be used or free. */
  readonly #claimed: Uint8Array;
  /** The ranges of free pages after the end of the file. */
  readonly #unwritten: [first: number, end: number][] = [];

  constructor(file: string, descriptor: number, meta: LmdbMeta) {
    this.file = file;
    this.meta = meta;
    this.#descriptor = descriptor;
    this.#claimed = new Uint8Array(Math.floor(fstatSync(descriptor).size / meta.pageBytes));
  }

  /** Fills the first `bytes` of `target`, starting at the beginning of `page`. */
  read(target: Uint8Array, page: number, bytes: number): void {
    const position = page * this.meta.pageBytes;
    for (let done = 0; done < bytes; ) {
      const count = readSync(this.#descriptor, target, done, bytes - done, position + done);
      if (count === 0) throw this.#truncated(page);
      done += count;
    }
  }

  /** Records that a tree uses `count` pages from `first` on. */
  claimUsed(first: number, count: number): void {
    this.#checkRange(first, count);
    if (first + count > this.#claimed.length) throw this.#truncated(first + count - 1);
    this.#claim(first, first + count);
  }

  /** Records that the free list has `count` pages from `first` on. */
  claimFree(first: number, count: number): void {
    this.#checkRange(first, count);
    const filePages = this.#claimed.length;
    this.#claim(first, Math.min(first + count, filePages));
    if (first + count > filePages) this.#unwritten.push([Math.max(first, filePages), first + count]);
  }

  /** Checks the pages between the end of the file and the last page. To be called after both trees were checked. */
  checkFreePages(): void {
    let missing = this.meta.lastPage + 1 - this.#claimed.length;
    let previousEnd = 0;
    for (const [first, end] of this.#unwritten.sort(([left], [right]) => left - right)) {
      if (first < previousEnd) throw this.damaged(first, 'is referenced twice');
      missing -= end - first;
      previousEnd = end;
    }
    if (missing > LEAKED_PAGES_MAX) throw this.#truncated(this.meta.lastPage);
  }

  damaged(page: number, problem: string): StorageError {
    return damagedFile(this.file, `page ${page} ${problem}`);
  }

  #checkRange(first: number, count: number): void {
    if (first < META_PAGES || first + count > this.meta.lastPage + 1) {
      throw damagedFile(this.file, `it refers to page ${first + count - 1}, which is out of range`);
    }
  }

  #claim(first: number, end: number): void {
    for (let page = first; page < end; page += 1) {
      if (this.#claimed[page] !== 0) throw this.damaged(page, 'is referenced twice');
      this.#claimed[page] = 1;
    }
  }

  #truncated(page: number): StorageError {
    return damagedFile(this.file, `it ends before page ${page}`);
  }
}

/** A depth-first walk through one tree. */
class TreeCheck {
  readonly #pages: PageFile;
  readonly #summary: TreeSummary;
  readonly #isFreeList: boolean;
  readonly #pageBytes: number;
  readonly #found = { branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };
  /** The buffer for leaf pages. Branch pages are few, and each gets its own. */
  readonly #leaves: Uint8Array;
  readonly #leavesView: DataView;
  readonly #overflowHeader = new Uint8Array(PAGE_HEADER_BYTES);
  readonly #overflowHeaderView = viewOf(this.#overflowHeader);
  /** The last key that the walk has passed, and whether it is from a branch page: then the next key may be equal. */
  #lastKey: DataView | undefined;
  #lastKeyIsSeparator = false;

  constructor(pages: PageFile, tree: 'main' | 'freeList') {
    this.#pages = pages;
    this.#summary = pages.meta[tree];
    this.#isFreeList = tree === 'freeList';
    this.#pageBytes = pages.meta.pageBytes;
    this.#leaves = new Uint8Array(this.#summary.depth > 1 ? READ_BYTES_MAX : this.#pageBytes);
    this.#leavesView = viewOf(this.#leaves);
  }

  /** Checks the tree. Returns the transaction that wrote its root; 0 if the tree is empty. */
  run(): number {
    const { root, depth } = this.#summary;
    const name = this.#isFreeList ? 'free list' : 'main tree';
    if (depth > DEPTH_MAX || (depth === 0) !== (root === undefined)) {
      throw damagedFile(this.#pages.file, `its ${name} cannot have depth ${depth}`);
    }
    let transaction = 0;
    if (root !== undefined && depth > 1) transaction = this.#checkBranch(root, depth, this.#pages.meta.transaction);
    else if (root !== undefined) {
      this.#readLeaves(root, 1);
      transaction = this.#checkLeaf(root, 0, this.#pages.meta.transaction);
    }
    for (const total of ['entries', 'branchPages', 'leafPages', 'overflowPages'] as const) {
      const [found, expected] = [this.#found[total], this.#summary[total]];
      if (found === expected) continue;
      const unit = total.replace('Pages', ' pages');
      throw damagedFile(this.#pages.file, `its ${name} has ${found} ${unit} instead of ${expected}`);
    }
    return transaction;
  }

  /** Checks the subtree of a branch page; `height` is 2 if its children are leaves. Returns the page's transaction. */
  #checkBranch(page: number, height: number, parentTransaction: number): number {
    this.#pages.claimUsed(page, 1);
    const bytes = new Uint8Array(this.#pageBytes);
    const view = viewOf(bytes);
    this.#pages.read(bytes, page, bytes.length);
    const transaction = this.#checkHeader(view, 0, page, PageType.Branch, parentTransaction);
    this.#found.branchPages += 1;
    const nodes = this.#readBranchNodes(view, page);
    // The children in [bufferedFrom, bufferedEnd) are in the buffer for leaves.
    let [bufferedFrom, bufferedEnd] = [0, 0];
    for (const [index, { child, key }] of nodes.entries()) {
      // LMDB never reads the key of the first node.
      if (index > 0) this.#passKey(page, key, 0, key.byteLength, true);
      if (height > 2) {
        this.#checkBranch(child, height - 1, transaction);
        continue;
      }
      if (index === bufferedEnd) {
        const pagesMax = this.#leaves.length / this.#pageBytes;
        let count = 1;
        while (count < pagesMax && nodes[index + count]?.child === child + count) count += 1;
        this.#readLeaves(child, count);
        [bufferedFrom, bufferedEnd] = [index, index + count];
      }
      this.#checkLeaf(child, (index - bufferedFrom) * this.#pageBytes, transaction);
    }
    return transaction;
  }

  #readBranchNodes(view: DataView, page: number): { child: number; key: DataView }[] {
    const count = this.#countNodes(view, 0, page);
    const first = PAGE_HEADER_BYTES + view.getUint16(PAGE_OFFSET.upper, true);
    const nodes = [];
    let usedBytes = 0;
    for (let index = 0; index < count; index += 1) {
      const node = PAGE_HEADER_BYTES + view.getUint16(PAGE_HEADER_BYTES + 2 * index, true);
      const keyAt = node + NODE_HEADER_BYTES;
      if (node < first || node % 2 !== 0 || keyAt > this.#pageBytes) throw this.#invalidNode(page);
      const keyBytes = view.getUint16(node + NODE_OFFSET.keyBytes, true);
      if (keyAt + keyBytes > this.#pageBytes) throw this.#invalidNode(page);
      usedBytes += roundUpToEven(NODE_HEADER_BYTES + keyBytes);
      const child = view.getUint32(node, true) + view.getUint16(node + NODE_OFFSET.flags, true) * 2 ** 32;
      nodes.push({ child, key: new DataView(view.buffer, keyAt, keyBytes) });
    }
    if (first + usedBytes !== this.#pageBytes) throw this.#invalidNode(page);
    return nodes;
  }

  #readLeaves(first: number, count: number): void {
    this.#pages.claimUsed(first, count);
    this.#pages.read(this.#leaves, first, count * this.#pageBytes);
  }

  /** Checks the leaf page that begins at `start` in the buffer. Returns its transaction. This is the hot loop. */
  #checkLeaf(page: number, start: number, parentTransaction: number): number {
    const view = this.#leavesView;
    const transaction = this.#checkHeader(view, start, page, PageType.Leaf, parentTransaction);
    const count = this.#countNodes(view, start, page);
    const base = start + PAGE_HEADER_BYTES;
    const first = base + view.getUint16(start + PAGE_OFFSET.upper, true);
    const end = start + this.#pageBytes;
    let usedBytes = 0;
    let previousAt = 0;
    let previousBytes = 0;
    for (let index = 0; index < count; index += 1) {
      const node = base + view.getUint16(base + 2 * index, true);
      const keyAt = node + NODE_HEADER_BYTES;
      if (node < first || node % 2 !== 0 || keyAt > end) throw this.#invalidNode(page);
      const valueBytes = view.getUint32(node, true);
      const flags = view.getUint16(node + NODE_OFFSET.flags, true);
      const keyBytes = view.getUint16(node + NODE_OFFSET.keyBytes, true);
      const valueAt = keyAt + keyBytes;
      const nodeEnd = valueAt + (flags === OVERFLOW_NODE_FLAG ? OVERFLOW_REFERENCE_BYTES : valueBytes);
      if (flags > OVERFLOW_NODE_FLAG || keyBytes === 0 || nodeEnd > end) throw this.#invalidNode(page);
      usedBytes += roundUpToEven(nodeEnd - node);
      if (index === 0 || this.#isFreeList) this.#passKey(page, view, keyAt, keyBytes, false);
      else if (compareKeys(view, previousAt, previousBytes, view, keyAt, keyBytes) >= 0) throw this.#unordered(page);
      previousAt = keyAt;
      previousBytes = keyBytes;
      if (flags === OVERFLOW_NODE_FLAG) this.#checkOverflow(page, valueAt, valueBytes, transaction);
      else if (this.#isFreeList) this.#checkFreeRecord(page, new DataView(view.buffer, valueAt, valueBytes));
    }
    if (first + usedBytes !== end) throw this.#invalidNode(page);
    this.#keepKey(view, previousAt, previousBytes, false);
    this.#found.leafPages += 1;
    this.#found.entries += count;
    return transaction;
  }

  /**
   * Checks the overflow pages of a value. `referenceAt` is the position of their reference in the buffer for leaves.
   */
  #checkOverflow(leaf: number, referenceAt: number, valueBytes: number, leafTransaction: number): void {
    const page = readUint64(this.#leavesView, referenceAt);
    const count = readUint64(this.#leavesView, referenceAt + OVERFLOW_REFERENCE_PAGES_OFFSET);
    if (PAGE_HEADER_BYTES + valueBytes > count * this.#pageBytes) throw this.#invalidNode(leaf);
    this.#pages.claimUsed(page, count);
    this.#pages.read(this.#overflowHeader, page, PAGE_HEADER_BYTES);
    const header = this.#overflowHeaderView;
    this.#checkHeader(header, 0, page, PageType.Overflow, leafTransaction);
    if (header.getUint32(PAGE_OFFSET.overflowPages, true) !== count) throw this.#invalidHeader(page);
    this.#found.overflowPages += count;
    if (!this.#isFreeList) return;
    const bytes = new Uint8Array(PAGE_HEADER_BYTES + valueBytes);
    this.#pages.read(bytes, page, bytes.length);
    this.#checkFreeRecord(page, new DataView(bytes.buffer, PAGE_HEADER_BYTES));
  }

  /**
   * Checks a value of the free list: a count, and that many slots of i64. A slot is 0 (empty), a page number, or the
   * negated length of a range whose first page is in the next slot (mdb_midl_xmerge in midl.c).
   */
  #checkFreeRecord(page: number, record: DataView): void {
    const slots = Math.floor(record.byteLength / ID_BYTES);
    const slotAt = (index: number): number => {
      if (index >= slots) throw this.#pages.damaged(page, 'has an invalid list of free pages');
      return record.getUint32(index * ID_BYTES, true) + record.getInt32(index * ID_BYTES + 4, true) * 2 ** 32;
    };
    const count = slots === 0 ? 1 : readUint64(record, 0);
    for (let index = 1; index <= count; index += 1) {
      const slot = slotAt(index);
      if (slot > 0) this.#pages.claimFree(slot, 1);
      else if (slot < 0) this.#pages.claimFree(slotAt(++index), -slot);
    }
  }

  /** Checks the header of the page that begins at `start`. Returns the transaction that wrote the page. */
  #checkHeader(view: DataView, start: number, page: number, type: number, parentTransaction: number): number {
    const transaction = readUint64(view, start + PAGE_OFFSET.transaction);
    const isValid =
      readUint64(view, start) === page &&
      view.getUint16(start + PAGE_OFFSET.flags, true) === type &&
      transaction <= parentTransaction;
    if (!isValid) throw this.#invalidHeader(page);
    return transaction;
  }

  #countNodes(view: DataView, start: number, page: number): number {
    const lower = view.getUint16(start + PAGE_OFFSET.lower, true);
    const upper = view.getUint16(start + PAGE_OFFSET.upper, true);
    if (lower === 0 || lower % 2 !== 0 || lower > upper || PAGE_HEADER_BYTES + upper > this.#pageBytes) {
      throw this.#invalidHeader(page);
    }
    return lower / 2;
  }

  /** Checks that a key follows the last one, and makes it the last one. */
  #passKey(page: number, view: DataView, at: number, bytes: number, isSeparator: boolean): void {
    const last = this.#lastKey;
    let order: number;
    if (this.#isFreeList) {
      // The keys of the free list are transaction ids, which are compared as numbers.
      const id = bytes === ID_BYTES ? readUint64(view, at) : 0;
      if (id === 0 || id > this.#pages.meta.transaction) throw this.#invalidNode(page);
      order = last === undefined ? -1 : readUint64(last, 0) - id;
    } else {
      order = last === undefined ? -1 : compareKeys(last, 0, last.byteLength, view, at, bytes);
    }
    if (order > 0 || (order === 0 && !this.#lastKeyIsSeparator)) throw this.#unordered(page);
    this.#keepKey(view, at, bytes, isSeparator);
  }

  /**
   * Makes a key the last one. It needs no copy: the next separator replaces it before the buffer is read into again.
   */
  #keepKey(view: DataView, at: number, bytes: number, isSeparator: boolean): void {
    this.#lastKey = new DataView(view.buffer, view.byteOffset + at, bytes);
    this.#lastKeyIsSeparator = isSeparator;
  }

  #invalidHeader(page: number): StorageError {
    return this.#pages.damaged(page, 'has an invalid header');
  }

  #invalidNode(page: number): StorageError {
    return this.#pages.damaged(page, 'has an invalid node');
  }

  #unordered(page: number): StorageError {
    return this.#pages.damaged(page, 'has a key that is out of order');
  }
}

/** Compares two keys as memcmp does, four bytes at a time. A key precedes every longer key that begins with it. */
function compareKeys(
  left: DataView,
  leftAt: number,
  leftBytes: number,
  right: DataView,
  rightAt: number,
  rightBytes: number,
): number {
  const common = Math.min(leftBytes, rightBytes);
  let offset = 0;
  while (offset + 4 <= common && left.getInt32(leftAt + offset) === right.getInt32(rightAt + offset)) offset += 4;
  for (; offset < common; offset += 1) {
    const difference = left.getUint8(leftAt + offset) - right.getUint8(rightAt + offset);
    if (difference !== 0) return difference;
  }
  return leftBytes - rightBytes;
}

function roundUpToEven(bytes: number): number {
  return (bytes + 1) & ~1;
}
