/**
 * The user keys in byte order: a B+tree over the slots of a KeyTable, with a count of live keys in every node.
 *
 *     branch   separators  [ "g",   "p" ]          children[i] holds keys in [separators[i-1], separators[i])
 *              children    [ *,  *,  * ]
 *     leaf     slots       [ a, c, f ]             ascending by key
 *
 * A node is a number. A leaf is >= 0 and addresses a block in `#blocks`; leaves are numerous. A branch is < 0, and its
 * complement is an index into `#branches`; branches are few.
 *
 *     leaf block   [ count, live, newest main, skip, parent, -, -, - | 64 heads | 64 slots of four bytes ]
 *
 * Every node carries two numbers about the keys below it, changed along one path when a key changes:
 *
 *     live         keys that exist at their newest revision
 *     newest main  an upper bound on their main revisions
 *
 * They make counting cheap: a subtree with newest main <= R has exactly `live` keys at revision R, whatever its size.
 * So the count of a range at the current revision takes one path down each edge, and at an older revision only the
 * leaves that changed since are scanned.
 *
 * Searching by comparing keys is slow because every comparison fetches a key from memory. So a node also has heads: the
 * six bytes of each key after the `skip` bytes that all keys of the node share, as one number. Only keys with equal
 * heads are compared byte by byte. The shared prefix is known without reading keys: it is the common prefix of the
 * separators around the node, and changes only when the node is split or joined.
 *
 *     between "/registry/pods/a" and "/registry/pods/c":  skip = 15, "/registry/pods/bob" has the head of "bob"
 *
 * A full node splits in half, or at the insertion point if keys arrive in order, so that they fill the leaves. A node
 * below a quarter full is joined with a sibling if both fit in three quarters.
 *
 * While an index snapshot is copied, leaf blocks are saved before they change. Branches are copied up front.
 */
import { assert } from '../../base/assert.js';
import { compareByteString, toByteString } from '../../base/byte-string.js';
import { compareBytes } from '../../base/bytes.js';
import type { Part, PartReader } from './index-parts.js';
import {
  captureBranches,
  childIndex,
  commonPrefix,
  headOf,
  headOfSeparator,
  KeyBranch,
  NO_PARENT,
  restoreBranch,
} from './key-branch.js';
import type { KeyTable } from './key-table.js';
import type { UndoLog } from './undo-log.js';

const NODE_MAX = 64;
const NODE_SMALL = 16;
const NODE_JOINED_MAX = 48;

const COUNT = 0;
const LIVE = 1;
const NEWEST_MAIN = 2;
const SKIP = 3;
const PARENT = 4;
const HEADS = 8;
const SLOTS = HEADS + NODE_MAX;
const BLOCK_LENGTH = SLOTS + NODE_MAX / 2;
const BLOCK_SHIFT = 6;
const BLOCK_MASK = (1 << BLOCK_SHIFT) - 1;

export class KeyTree {
  /** Set while an index snapshot is copied. */
  undoLog: UndoLog | undefined;
  /** For each leaf of that snapshot, 1 if the undo log has it. Once is enough, and a leaf is large. */
  #isSaved = new Uint8Array();
  readonly #table: KeyTable;
  readonly #blocks: Float64Array[] = [];
  /** The same memory as `#blocks`. */
  readonly #integers: Int32Array[] = [];
  readonly #branches: KeyBranch[] = [];
  readonly #freeLeaves: number[] = [];
  readonly #freeBranches: number[] = [];
  #leaves = 0;
  #root: number;
  #size = 0;
  /** The position after the last inserted key, where the next one goes if keys arrive in order; -1 if unknown. */
  #nextLeaf = -1;
  #nextAt = 0;
  /** Whether the last key was inserted at the predicted position. */
  #isInOrder = false;

  constructor(table: KeyTable) {
    this.#table = table;
    this.#root = this.#newLeaf();
  }

  /** Keys in the tree, deleted but not yet compacted ones included. */
  get size(): number {
    return this.#size;
  }

  /** Adds a slot whose key is not in the tree. Its revisions count from the next `changed` on. */
  insert(slot: number, key: Uint8Array): void {
    const isNext = this.#isInOrder && this.#belongsAt(this.#nextLeaf, this.#nextAt, key);
    let leaf = isNext ? this.#nextLeaf : this.#leafOf(key);
    let at = isNext ? this.#nextAt : this.#lowerBound(leaf, key);
    this.#isInOrder = leaf === this.#nextLeaf && at === this.#nextAt;
    if (this.#block(leaf)[this.#offset(leaf) + COUNT] === NODE_MAX) {
      leaf = this.#splitLeaf(leaf, at, key);
      at = this.#lowerBound(leaf, key);
    }
    this.#save(leaf);
    const block = this.#block(leaf);
    const offset = this.#offset(leaf);
    const count = block[offset + COUNT]!;
    if (at < count) this.#shift(leaf, at + 1, at, count);
    block[offset + HEADS + at] = headOf(key, block[offset + SKIP]!);
    this.#setSlot(leaf, at, slot);
    block[offset + COUNT] = count + 1;
    this.#table.setLeaf(slot, leaf);
    this.#nextLeaf = leaf;
    this.#nextAt = at + 1;
    this.#size += 1;
  }

  /** Removes a deleted key. */
  remove(slot: number): void {
    assert(!this.#table.live(slot), 'only a deleted key leaves the tree');
    const leaf = this.#table.leaf(slot);
    this.#save(leaf);
    const block = this.#block(leaf);
    const offset = this.#offset(leaf);
    const count = block[offset + COUNT]! - 1;
    // Comparing the slots of a leaf is faster than comparing a few keys.
    let at = 0;
    while (at <= count && this.#slot(leaf, at) !== slot) at += 1;
    assert(at <= count, 'the leaf holds the key', { slot, leaf, at });
    this.#shift(leaf, at, at + 1, count + 1);
    block[offset + COUNT] = count;
    this.#size -= 1;
    this.#nextLeaf = -1;
    this.#isInOrder = false;
    if (count < NODE_SMALL) this.#join(leaf);
  }

  /**
   * Updates the ancestors of a slot that got a revision at `main`, which is at least as new as any other in the tree.
   * `liveChange` is 1 if the key was created, -1 if it was deleted, otherwise 0.
   */
  changed(slot: number, main: number, liveChange: number): void {
    const leaf = this.#table.leaf(slot);
    const block = this.#block(leaf);
    const offset = this.#offset(leaf);
    this.undoLog?.save(block, offset + LIVE, 2);
    block[offset + NEWEST_MAIN] = main;
    block[offset + LIVE]! += liveChange;
    for (let node = block[offset + PARENT]!; node !== NO_PARENT; ) {
      const branch = this.#branch(node);
      branch.newestMain = main;
      branch.live += liveChange;
      node = branch.parent;
    }
  }

  /** Calls `visit` for the slots in [from, to) in key order until it returns false; `to` null: no upper bound. */
  visit(from: Uint8Array, to: Uint8Array | null, visit: (slot: number) => boolean): void {
    if (to === null || compareBytes(to, from) > 0) this.#visit(this.#root, from, to, visit);
  }

  /** Number of keys in [from, to) that exist at revision `atMain`. */
  countLive(from: Uint8Array, to: Uint8Array | null, atMain: number): number {
    return to === null || compareBytes(to, from) > 0 ? this.#count(this.#root, from, to, atMain) : 0;
  }

  /** Asserts the invariants of every node. Visits the whole tree, so it is meant for tests. */
  check(): void {
    const counted = this.#check(this.#root, null, null);
    assert(counted === this.#size, 'the tree size matches its number of keys', { counted, size: this.#size });
  }

  /** Adds the tree to an index snapshot. Returns the branch parts, which follow all others. */
  capture(parts: Part[]): Iterable<Part> {
    parts.push(new Float64Array([this.#blocks.length, this.#branches.length, this.#leaves, this.#root, this.#size]));
    parts.push(new Int32Array(this.#freeLeaves), new Int32Array(this.#freeBranches), ...this.#blocks);
    this.#isSaved = new Uint8Array(this.#blocks.length << BLOCK_SHIFT);
    return captureBranches(this.#branches);
  }

  /** Restores the parts that `capture` added. The tree must be new, and its table already restored. */
  restore(parts: PartReader): void {
    const numbers = parts.numbers() as unknown as [number, number, number, number, number];
    const [blocks, branches, leaves, root, size] = numbers;
    this.#leaves = leaves;
    this.#root = root;
    this.#size = size;
    for (const leaf of parts.integers()) this.#freeLeaves.push(leaf);
    for (const branch of parts.integers()) this.#freeBranches.push(branch);
    for (let block = 0; block < blocks; block += 1) this.#setBlock(block, parts.numbers());
    for (let branch = 0; branch < branches; branch += 1) this.#branches.push(restoreBranch(parts));
  }

  /** Must be called before a leaf's block changes. */
  #save(leaf: number): void {
    if (this.undoLog === undefined || leaf >= this.#isSaved.length || this.#isSaved[leaf] === 1) return;
    this.#isSaved[leaf] = 1;
    this.undoLog.save(this.#block(leaf), this.#offset(leaf), BLOCK_LENGTH);
  }

  #block(leaf: number): Float64Array {
    return this.#blocks[leaf >>> BLOCK_SHIFT]!;
  }

  #offset(leaf: number): number {
    return (leaf & BLOCK_MASK) * BLOCK_LENGTH;
  }

  #setBlock(block: number, numbers: Float64Array): void {
    this.#blocks[block] = numbers;
    this.#integers[block] = new Int32Array(numbers.buffer, numbers.byteOffset, numbers.length * 2);
  }

  #slot(leaf: number, at: number): number {
    return this.#integers[leaf >>> BLOCK_SHIFT]![(this.#offset(leaf) + SLOTS) * 2 + at]!;
  }

  #setSlot(leaf: number, at: number, slot: number): void {
    this.#integers[leaf >>> BLOCK_SHIFT]![(this.#offset(leaf) + SLOTS) * 2 + at] = slot;
  }

  /** Moves the heads and slots of a leaf at the positions [from, end) to position `to`. */
  #shift(leaf: number, to: number, from: number, end: number): void {
    const heads = this.#offset(leaf) + HEADS;
    const slots = (this.#offset(leaf) + SLOTS) * 2;
    this.#block(leaf).copyWithin(heads + to, heads + from, heads + end);
    this.#integers[leaf >>> BLOCK_SHIFT]!.copyWithin(slots + to, slots + from, slots + end);
  }

  #branch(node: number): KeyBranch {
    return this.#branches[~node]!;
  }

  #newLeaf(): number {
    const leaf = this.#freeLeaves.pop() ?? this.#leaves++;
    const block = leaf >>> BLOCK_SHIFT;
    if (block === this.#blocks.length) this.#setBlock(block, new Float64Array(BLOCK_LENGTH << BLOCK_SHIFT));
    this.#save(leaf);
    this.#block(leaf).fill(0, this.#offset(leaf), this.#offset(leaf) + HEADS);
    return leaf;
  }

  #newBranch(): number {
    const index = this.#freeBranches.pop() ?? this.#branches.length;
    this.#branches[index] = new KeyBranch();
    return ~index;
  }

  #leafOf(key: Uint8Array): number {
    let node = this.#root;
    while (node < 0) {
      const branch = this.#branch(node);
      node = branch.children[childIndex(branch, key)]!;
    }
    return node;
  }

  /** Whether `key` belongs at position `at` > 0 of a leaf. Takes two comparisons, where a search takes twenty. */
  #belongsAt(leaf: number, at: number, key: Uint8Array): boolean {
    if (this.#table.compareKey(this.#slot(leaf, at - 1), key) > 0) return false;
    if (at < this.#sizeOf(leaf)) return this.#table.compareKey(this.#slot(leaf, at), key) > 0;
    const upper = this.#separatorAfter(leaf);
    return upper === undefined || compareByteString(upper, key) > 0;
  }

  /** Position of the first slot of the leaf whose key is >= key. */
  #lowerBound(leaf: number, key: Uint8Array): number {
    const block = this.#block(leaf);
    const offset = this.#offset(leaf);
    const head = headOf(key, block[offset + SKIP]!);
    const heads = offset + HEADS;
    let low = 0;
    let high = block[offset + COUNT]!;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = block[heads + middle]!;
      if (other < head || (other === head && this.#table.compareKey(this.#slot(leaf, middle), key) < 0))
        low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Splits a full leaf before `key` is inserted at `at`. Returns the half that the key belongs to. */
  #splitLeaf(leaf: number, at: number, key: Uint8Array): number {
    this.#save(leaf);
    const right = this.#newLeaf();
    const staysFull = (this.#isInOrder && at > NODE_MAX >>> 1) || (at === NODE_MAX && this.#isRightmost(leaf));
    const kept = staysFull ? at : NODE_MAX >>> 1;
    this.#moveSlots(leaf, kept, right);
    const separator = toByteString(kept === NODE_MAX ? key : this.#table.key(this.#slot(right, 0)));
    this.#insertChild(leaf, separator, right);
    return compareByteString(separator, key) > 0 ? leaf : right;
  }

  /** Moves the slots of a leaf from `first` on to the end of another. The caller saves and then refreshes both. */
  #moveSlots(source: number, first: number, target: number): void {
    let count = this.#sizeOf(target);
    for (let at = first; at < this.#sizeOf(source); at += 1) {
      const slot = this.#slot(source, at);
      this.#setSlot(target, count++, slot);
      this.#table.setLeaf(slot, target);
    }
    this.#block(source)[this.#offset(source) + COUNT] = first;
    this.#block(target)[this.#offset(target) + COUNT] = count;
  }

  #splitBranch(node: number): void {
    const branch = this.#branch(node);
    const rightNode = this.#newBranch();
    const right = this.#branch(rightNode);
    const middle = this.#isRightmost(node) ? NODE_MAX - 1 : NODE_MAX >>> 1;
    right.children.push(...branch.children.splice(middle));
    right.separators.push(...branch.separators.splice(middle));
    const separator = branch.separators.pop()!;
    for (const child of right.children) this.#setParent(child, rightNode);
    this.#insertChild(node, separator, rightNode);
  }

  /** Inserts `right`, which was split from `left`, after it. Splits ancestors as needed. */
  #insertChild(left: number, separator: string, right: number): void {
    let parent = this.#parent(left);
    if (parent === NO_PARENT) {
      parent = this.#newBranch();
      const root = this.#branch(parent);
      root.children.push(left);
      root.live = this.#live(left);
      root.newestMain = this.#newestMain(left);
      this.#setParent(left, parent);
      this.#root = parent;
    }
    const branch = this.#branch(parent);
    const at = branch.children.indexOf(left);
    branch.children.splice(at + 1, 0, right);
    branch.separators.splice(at, 0, separator);
    branch.heads.splice(at, 0, headOfSeparator(separator, branch.skip));
    this.#setParent(right, parent);
    this.#refresh(left);
    this.#refresh(right);
    if (branch.children.length > NODE_MAX) this.#splitBranch(parent);
  }

  /** Joins a small node with a sibling that is small enough. A root with one child is replaced by that child. */
  #join(node: number): void {
    const parent = this.#parent(node);
    if (parent === NO_PARENT) {
      if (node >= 0 || this.#branch(node).children.length > 1) return;
      this.#root = this.#branch(node).children[0]!;
      this.#setParent(this.#root, NO_PARENT);
      this.#freeBranches.push(~node);
      return;
    }
    const branch = this.#branch(parent);
    const at = this.#leftOfPair(branch, node);
    if (at === -1) return;
    const left = branch.children[at]!;
    const right = branch.children[at + 1]!;
    if (left >= 0) this.#absorbLeaf(left, right);
    else this.#absorbBranch(left, branch.separators[at]!, right);
    branch.children.splice(at + 1, 1);
    branch.separators.splice(at, 1);
    branch.heads.splice(at, 1);
    this.#refresh(left);
    if (branch.children.length < NODE_SMALL) this.#join(parent);
  }

  #absorbLeaf(left: number, right: number): void {
    this.#save(left);
    this.#save(right);
    this.#moveSlots(right, 0, left);
    this.#freeLeaves.push(right);
  }

  #absorbBranch(leftNode: number, separator: string, rightNode: number): void {
    const left = this.#branch(leftNode);
    const right = this.#branch(rightNode);
    left.separators.push(separator, ...right.separators);
    left.children.push(...right.children);
    for (const child of right.children) this.#setParent(child, leftNode);
    this.#freeBranches.push(~rightNode);
  }

  /** Returns the left position of the siblings to join, or -1 if both are too large. Empty nodes are always joined. */
  #leftOfPair(branch: KeyBranch, node: number): number {
    const { children } = branch;
    const at = children.indexOf(node);
    const size = this.#sizeOf(node);
    const sizeMax = size === 0 ? NODE_MAX : NODE_JOINED_MAX - size;
    if (at + 1 < children.length && this.#sizeOf(children[at + 1]!) <= sizeMax) return at;
    if (at > 0 && this.#sizeOf(children[at - 1]!) <= sizeMax) return at - 1;
    return -1;
  }

  #sizeOf(node: number): number {
    return node >= 0 ? this.#block(node)[this.#offset(node) + COUNT]! : this.#branch(node).children.length;
  }

  #parent(node: number): number {
    return node >= 0 ? this.#block(node)[this.#offset(node) + PARENT]! : this.#branch(node).parent;
  }

  #setParent(node: number, parent: number): void {
    if (node < 0) {
      this.#branch(node).parent = parent;
      return;
    }
    const block = this.#block(node);
    const at = this.#offset(node) + PARENT;
    this.undoLog?.save(block, at, 1);
    block[at] = parent;
  }

  #isRightmost(node: number): boolean {
    return this.#separatorAfter(node) === undefined;
  }

  /** The upper bound of a node's keys; undefined at the right edge of the tree. */
  #separatorAfter(node: number): string | undefined {
    for (let child = node; ; ) {
      const parent = this.#parent(child);
      if (parent === NO_PARENT) return undefined;
      const { children, separators } = this.#branch(parent);
      const at = children.indexOf(child);
      if (at < separators.length) return separators[at];
      child = parent;
    }
  }

  /** Recomputes the derived fields of a node: counts, skip and heads. */
  #refresh(node: number): void {
    const skip = this.#sharedBytes(node);
    if (node >= 0) {
      this.#refreshLeaf(node, skip);
      return;
    }
    const branch = this.#branch(node);
    branch.skip = skip;
    branch.live = 0;
    branch.newestMain = 0;
    for (const child of branch.children) {
      branch.live += this.#live(child);
      branch.newestMain = Math.max(branch.newestMain, this.#newestMain(child));
    }
    branch.heads.length = 0;
    for (const separator of branch.separators) branch.heads.push(headOfSeparator(separator, skip));
  }

  #refreshLeaf(leaf: number, skip: number): void {
    this.#save(leaf);
    const block = this.#block(leaf);
    const offset = this.#offset(leaf);
    let live = 0;
    let newestMain = 0;
    for (let index = 0; index < block[offset + COUNT]!; index += 1) {
      const slot = this.#slot(leaf, index);
      if (this.#table.live(slot)) live += 1;
      newestMain = Math.max(newestMain, this.#table.newestMain(slot));
      block[offset + HEADS + index] = headOf(this.#table.key(slot), skip);
    }
    block[offset + LIVE] = live;
    block[offset + NEWEST_MAIN] = newestMain;
    block[offset + SKIP] = skip;
  }

  #live(node: number): number {
    return node >= 0 ? this.#block(node)[this.#offset(node) + LIVE]! : this.#branch(node).live;
  }

  #newestMain(node: number): number {
    return node >= 0 ? this.#block(node)[this.#offset(node) + NEWEST_MAIN]! : this.#branch(node).newestMain;
  }

  /** Length of the common prefix of the separators left and right of a node: 0 at the edges of the tree. */
  #sharedBytes(node: number): number {
    let lower: string | undefined;
    let upper: string | undefined;
    for (let child = node; ; ) {
      const parent = this.#parent(child);
      if (parent === NO_PARENT) return 0;
      const branch = this.#branch(parent);
      const at = branch.children.indexOf(child);
      lower ??= branch.separators[at - 1];
      upper ??= branch.separators[at];
      if (lower !== undefined && upper !== undefined) return commonPrefix(lower, upper);
      child = parent;
    }
  }

  /** Returns false if `visit` stopped the iteration. null bounds are open: the whole node lies inside. */
  #visit(node: number, from: Uint8Array | null, to: Uint8Array | null, visit: (slot: number) => boolean): boolean {
    if (node >= 0) {
      const end = to === null ? this.#sizeOf(node) : this.#lowerBound(node, to);
      for (let at = from === null ? 0 : this.#lowerBound(node, from); at < end; at += 1) {
        if (!visit(this.#slot(node, at))) return false;
      }
      return true;
    }
    const branch = this.#branch(node);
    const first = from === null ? 0 : childIndex(branch, from);
    const last = to === null ? branch.children.length - 1 : childIndex(branch, to);
    for (let at = first; at <= last; at += 1) {
      if (!this.#visit(branch.children[at]!, at === first ? from : null, at === last ? to : null, visit)) return false;
    }
    return true;
  }

  #count(node: number, from: Uint8Array | null, to: Uint8Array | null, atMain: number): number {
    if (from === null && to === null && this.#newestMain(node) <= atMain) return this.#live(node);
    let count = 0;
    if (node >= 0) {
      const end = to === null ? this.#sizeOf(node) : this.#lowerBound(node, to);
      for (let at = from === null ? 0 : this.#lowerBound(node, from); at < end; at += 1) {
        if (this.#table.liveAt(this.#slot(node, at), atMain)) count += 1;
      }
      return count;
    }
    const branch = this.#branch(node);
    const first = from === null ? 0 : childIndex(branch, from);
    const last = to === null ? branch.children.length - 1 : childIndex(branch, to);
    for (let at = first; at <= last; at += 1) {
      count += this.#count(branch.children[at]!, at === first ? from : null, at === last ? to : null, atMain);
    }
    return count;
  }

  /** Returns the number of keys below the node, all of which must lie in [lower, upper). */
  #check(node: number, lower: string | null, upper: string | null): number {
    if (node < 0) return this.#checkBranch(node, lower, upper);
    const block = this.#block(node);
    const offset = this.#offset(node);
    const count = block[offset + COUNT]!;
    let live = 0;
    for (let at = 0; at < count; at += 1) {
      const slot = this.#slot(node, at);
      const key = this.#table.key(slot);
      assert(at === 0 || this.#table.compareKey(this.#slot(node, at - 1), key) < 0, 'keys ascend');
      assert(lower === null || compareByteString(lower, key) <= 0, 'keys are at or above the separator');
      assert(upper === null || compareByteString(upper, key) > 0, 'keys are below the separator');
      assert(block[offset + HEADS + at] === headOf(key, block[offset + SKIP]!), 'heads match the keys');
      assert(this.#table.leaf(slot) === node, 'a slot points to its leaf');
      assert(
        this.#table.newestMain(slot) <= block[offset + NEWEST_MAIN]!,
        'no key is newer than the bound of its leaf',
      );
      if (this.#table.live(slot)) live += 1;
    }
    assert(live === block[offset + LIVE], 'a leaf counts its live keys', { live, counted: block[offset + LIVE] });
    return count;
  }

  #checkBranch(node: number, lower: string | null, upper: string | null): number {
    const branch = this.#branch(node);
    const last = branch.separators.length;
    assert(branch.children.length === last + 1 && last < NODE_MAX, 'a branch has a separator between children');
    let count = 0;
    let live = 0;
    branch.children.forEach((child, at) => {
      const childLower = at === 0 ? lower : branch.separators[at - 1]!;
      const childUpper = at === last ? upper : branch.separators[at]!;
      assert(this.#parent(child) === node, 'a node points to its parent');
      assert(this.#newestMain(child) <= branch.newestMain, 'no node is newer than the bound of its parent');
      count += this.#check(child, childLower, childUpper);
      live += this.#live(child);
    });
    assert(live === branch.live, 'a branch counts its live keys', { live, counted: branch.live });
    return count;
  }
}
