/**
 * An interval tree that finds all ranges containing a key. It is queried for every change.
 *
 * It is a balanced (AVL) tree, ordered by (from, to). Each node stores the greatest end in its subtree, so that a
 * search skips the subtrees that end before the key:
 *
 *          [d, f) ..k                 ".." is the greatest end in the subtree
 *         /         \                 stab('h'): the left subtree ends at g and is skipped;
 *    [a, g) ..g    [e, k) ..k         [d, f) does not contain h, [e, k) does
 *
 * A range is [from, to), in byte strings; it is unbounded if `to` is null. Adding and removing take O(log n).
 *
 * Invariants: heights of siblings differ by at most one; `maxEnd` is the greatest `to` of the subtree.
 */
import { compareByteString } from '../../base/byte-string.js';

class RangeNode<Value> {
  height = 1;
  left: RangeNode<Value> | undefined;
  right: RangeNode<Value> | undefined;
  /** The greatest `to` of this subtree. */
  maxEnd: string | null;

  constructor(
    readonly from: string,
    readonly to: string | null,
    public value: Value,
  ) {
    this.maxEnd = to;
  }
}

type Tree<Value> = RangeNode<Value> | undefined;

export class IntervalTree<Value> {
  #root: Tree<Value>;

  get height(): number {
    return heightOf(this.#root);
  }

  /** Returns the node with exactly this range. */
  find(from: string, to: string | null): RangeNode<Value> | undefined {
    let node = this.#root;
    while (node !== undefined) {
      const order = compareRanges(from, to, node);
      if (order === 0) return node;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** Adds a range, which must not be in the tree yet. */
  add(from: string, to: string | null, value: Value): void {
    this.#root = insert(this.#root, new RangeNode(from, to, value));
  }

  /** Removes exactly this range, if present. */
  remove(from: string, to: string | null): void {
    this.#root = erase(this.#root, from, to);
  }

  /** Appends the values of all ranges that contain `key` to `found`. */
  stab(key: Uint8Array, found: Value[]): void {
    collect(this.#root, key, found);
  }
}

function collect<Value>(start: Tree<Value>, key: Uint8Array, found: Value[]): void {
  let node = start;
  while (node !== undefined && endsAfter(node.maxEnd, key)) {
    collect(node.left, key, found);
    if (compareByteString(node.from, key) > 0) return;
    if (endsAfter(node.to, key)) found.push(node.value);
    node = node.right;
  }
}

function endsAfter(end: string | null, key: Uint8Array): boolean {
  return end === null || compareByteString(end, key) > 0;
}

function insert<Value>(tree: Tree<Value>, node: RangeNode<Value>): RangeNode<Value> {
  if (tree === undefined) return node;
  if (compareRanges(node.from, node.to, tree) < 0) tree.left = insert(tree.left, node);
  else tree.right = insert(tree.right, node);
  return balance(tree);
}

function erase<Value>(tree: Tree<Value>, from: string, to: string | null): Tree<Value> {
  if (tree === undefined) return undefined;
  const order = compareRanges(from, to, tree);
  if (order < 0) {
    tree.left = erase(tree.left, from, to);
  } else if (order > 0) {
    tree.right = erase(tree.right, from, to);
  } else {
    if (tree.left === undefined) return tree.right;
    if (tree.right === undefined) return tree.left;
    const next = leftmost(tree.right);
    next.right = withoutLeftmost(tree.right);
    next.left = tree.left;
    return balance(next);
  }
  return balance(tree);
}

function leftmost<Value>(tree: RangeNode<Value>): RangeNode<Value> {
  let node = tree;
  while (node.left !== undefined) node = node.left;
  return node;
}

function withoutLeftmost<Value>(tree: RangeNode<Value>): Tree<Value> {
  if (tree.left === undefined) return tree.right;
  tree.left = withoutLeftmost(tree.left);
  return balance(tree);
}

/** Restores the balance of a subtree after one of its children has changed its height by one. */
function balance<Value>(tree: RangeNode<Value>): RangeNode<Value> {
  const balanceFactor = heightOf(tree.left) - heightOf(tree.right);
  if (balanceFactor > 1) {
    const left = tree.left!;
    if (heightOf(left.left) < heightOf(left.right)) tree.left = rotateLeft(left);
    return rotateRight(tree);
  }
  if (balanceFactor < -1) {
    const right = tree.right!;
    if (heightOf(right.right) < heightOf(right.left)) tree.right = rotateRight(right);
    return rotateLeft(tree);
  }
  refresh(tree);
  return tree;
}

function rotateRight<Value>(tree: RangeNode<Value>): RangeNode<Value> {
  const top = tree.left!;
  tree.left = top.right;
  top.right = tree;
  refresh(tree);
  refresh(top);
  return top;
}

function rotateLeft<Value>(tree: RangeNode<Value>): RangeNode<Value> {
  const top = tree.right!;
  tree.right = top.left;
  top.left = tree;
  refresh(tree);
  refresh(top);
  return top;
}

/** Recomputes a node's height and reach from its children. */
function refresh<Value>(node: RangeNode<Value>): void {
  const { left, right } = node;
  node.height = 1 + Math.max(heightOf(left), heightOf(right));
  let maxEnd = node.to;
  if (left !== undefined) maxEnd = maxOfEnds(maxEnd, left.maxEnd);
  if (right !== undefined) maxEnd = maxOfEnds(maxEnd, right.maxEnd);
  node.maxEnd = maxEnd;
}

function heightOf<Value>(tree: Tree<Value>): number {
  return tree === undefined ? 0 : tree.height;
}

function maxOfEnds(left: string | null, right: string | null): string | null {
  if (left === null || right === null) return null;
  return left < right ? right : left;
}

function compareBounds(left: string | null, right: string | null): number {
  if (left === right) return 0;
  return right === null || (left !== null && left < right) ? -1 : 1;
}

function compareRanges<Value>(from: string, to: string | null, node: RangeNode<Value>): number {
  return compareBounds(from, node.from) || compareBounds(to, node.to);
}
