/**
 * A copy-on-write B+tree. Each node belongs to one commit and is immutable once that commit is published.
 *
 *     commit 7:   root7 ──> [ a ][ b ][ c ]
 *     commit 8:   root8 ──> [ a ][ b'][ c ]        only the path to the change is copied; root7 is unaffected
 *
 * Views, checkpoints, forks and power cuts all retain, or return to, an older root. Nodes created by the commit in
 * progress (`owner`) are modified in place, so a commit of a thousand puts copies each path once.
 */
import { compareBytes } from '../../base/bytes.js';

/** Children or values of a node. */
const SLOTS = 32;

export interface TreeNode {
  readonly owner: number;
  /** In a branch, the smallest key below each child. The first one is never read. */
  keys: Uint8Array[];
  /** Undefined in branches. */
  values: Uint8Array[] | undefined;
  children: TreeNode[] | undefined;
}

export interface TreeRoot {
  readonly node: TreeNode;
  readonly entries: number;
  /** Total size of the keys and values. */
  readonly bytes: number;
}

export const EMPTY_ROOT: TreeRoot = {
  node: { owner: 0, keys: [], values: [], children: undefined },
  entries: 0,
  bytes: 0,
};

let owners = 0;

/** The first slot whose key is greater than `key`. */
function above(keys: readonly Uint8Array[], key: Uint8Array, from: number): number {
  let low = from;
  let high = keys.length;
  // Most writes go to the end.
  if (high > low && compareBytes(keys[high - 1]!, key) <= 0) return high;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(keys[middle]!, key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function childOf(node: TreeNode, key: Uint8Array): number {
  return above(node.keys, key, 1) - 1;
}

export function treeGet({ node: root }: TreeRoot, key: Uint8Array): Uint8Array | undefined {
  let node = root;
  while (node.children !== undefined) node = node.children[childOf(node, key)]!;
  const at = above(node.keys, key, 0) - 1;
  return at >= 0 && compareBytes(node.keys[at]!, key) === 0 ? node.values![at] : undefined;
}

/** Visits the entries with start <= key < end, until the visitor returns false. */
export function treeScan(
  { node }: TreeRoot,
  start: Uint8Array,
  end: Uint8Array,
  visit: (key: Uint8Array, value: Uint8Array) => boolean,
): void {
  scanNode(node, start, end, visit);
}

function scanNode(
  node: TreeNode,
  start: Uint8Array | undefined,
  end: Uint8Array,
  visit: (key: Uint8Array, value: Uint8Array) => boolean,
): boolean {
  const { keys, values, children } = node;
  if (children !== undefined) {
    const first = start === undefined ? 0 : childOf(node, start);
    for (let at = first; at < children.length; at += 1) {
      if (at > first && compareBytes(keys[at]!, end) >= 0) return false;
      if (!scanNode(children[at]!, at === first ? start : undefined, end, visit)) return false;
    }
    return true;
  }
  let at = start === undefined ? 0 : above(keys, start, 0);
  if (start !== undefined && at > 0 && compareBytes(keys[at - 1]!, start) === 0) at -= 1;
  for (; at < keys.length; at += 1) {
    const key = keys[at]!;
    if (compareBytes(key, end) >= 0 || !visit(key, values![at]!)) return false;
  }
  return true;
}

/** The greatest key below `end`. */
export function treeLast({ node: root }: TreeRoot, end: Uint8Array): Uint8Array | undefined {
  return lastBelow(root, end);
}

function lastBelow(node: TreeNode, end: Uint8Array): Uint8Array | undefined {
  const { keys, children } = node;
  let at = above(keys, end, children === undefined ? 0 : 1) - 1;
  if (children === undefined) {
    if (at >= 0 && compareBytes(keys[at]!, end) === 0) at -= 1;
    return at >= 0 ? keys[at] : undefined;
  }
  for (; at >= 0; at -= 1) {
    const found = lastBelow(children[at]!, end);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Builds the tree of one commit. */
export class TreeWriter {
  readonly #owner: number;
  #node: TreeNode;
  #entries: number;
  #bytes: number;
  /** The right half of the node that was split last. */
  #split: TreeNode | undefined;

  constructor(root: TreeRoot) {
    owners += 1;
    this.#owner = owners;
    this.#node = root.node;
    this.#entries = root.entries;
    this.#bytes = root.bytes;
  }

  finish(): TreeRoot {
    return { node: this.#node, entries: this.#entries, bytes: this.#bytes };
  }

  /** Stores an entry. Retains `key` and `value` without copying them. */
  put(key: Uint8Array, value: Uint8Array): void {
    const left = this.#put(this.#node, key, value);
    const right = this.#split;
    this.#split = undefined;
    this.#node =
      right === undefined
        ? left
        : {
            owner: this.#owner,
            keys: [left.keys[0]!, right.keys[0]!],
            values: undefined,
            children: [left, right],
          };
  }

  /** Whether `key` is greater than every key present. */
  isAfterAll(key: Uint8Array): boolean {
    let node = this.#node;
    while (node.children !== undefined) node = node.children[node.children.length - 1]!;
    return node.keys.length === 0 || compareBytes(node.keys[node.keys.length - 1]!, key) < 0;
  }

  remove(key: Uint8Array): boolean {
    const found = treeGet({ node: this.#node, entries: 0, bytes: 0 }, key);
    if (found === undefined) return false;
    this.#entries -= 1;
    this.#bytes -= key.length + found.length;
    let node = this.#remove(this.#node, key);
    while (node.children !== undefined && node.children.length === 1) node = node.children[0]!;
    this.#node = node.children?.length === 0 ? EMPTY_ROOT.node : node;
    return true;
  }

  #own(node: TreeNode): TreeNode {
    if (node.owner === this.#owner) return node;
    return {
      owner: this.#owner,
      keys: node.keys.slice(),
      values: node.values?.slice(),
      children: node.children?.slice(),
    };
  }

  #put(shared: TreeNode, key: Uint8Array, value: Uint8Array): TreeNode {
    const node = this.#own(shared);
    const { keys, values, children } = node;
    if (children === undefined) {
      const at = above(keys, key, 0);
      if (at > 0 && compareBytes(keys[at - 1]!, key) === 0) {
        this.#bytes += value.length - values![at - 1]!.length;
        values![at - 1] = value;
        return node;
      }
      this.#entries += 1;
      this.#bytes += key.length + value.length;
      insert(keys, at, key);
      insert(values!, at, value);
      if (keys.length > SLOTS) this.#cut(node, at === keys.length - 1);
      return node;
    }
    const at = childOf(node, key);
    const child = this.#put(children[at]!, key, value);
    children[at] = child;
    keys[at] = child.keys[0]!;
    const right = this.#split;
    if (right === undefined) return node;
    this.#split = undefined;
    insert(keys, at + 1, right.keys[0]!);
    insert(children, at + 1, right);
    if (keys.length > SLOTS) this.#cut(node, at + 1 === keys.length - 1);
    return node;
  }

  /** Splits a node: into a full and a new node when keys ascend, otherwise into two halves. */
  #cut(node: TreeNode, atEnd: boolean): void {
    const from = atEnd ? SLOTS : SLOTS >>> 1;
    this.#split = {
      owner: this.#owner,
      keys: node.keys.splice(from),
      values: node.values?.splice(from),
      children: node.children?.splice(from),
    };
  }

  #remove(shared: TreeNode, key: Uint8Array): TreeNode {
    const node = this.#own(shared);
    const { keys, values, children } = node;
    if (children === undefined) {
      const at = above(keys, key, 0) - 1;
      keys.splice(at, 1);
      values!.splice(at, 1);
      return node;
    }
    const at = childOf(node, key);
    const child = this.#remove(children[at]!, key);
    children[at] = child;
    if (child.keys.length === 0) {
      keys.splice(at, 1);
      children.splice(at, 1);
      return node;
    }
    keys[at] = child.keys[0]!;
    if (child.keys.length < SLOTS >>> 2) this.#merge(node, at > 0 ? at - 1 : at);
    return node;
  }

  /** Merges the child at `at` with the next one, if there is one and both fit in a node. */
  #merge({ keys, children }: TreeNode, at: number): void {
    const [left, right] = [children![at], children![at + 1]];
    if (left === undefined || right === undefined || left.keys.length + right.keys.length > SLOTS) return;
    const owned = this.#own(left);
    for (const key of right.keys) owned.keys.push(key);
    for (const value of right.values ?? []) owned.values!.push(value);
    for (const child of right.children ?? []) owned.children!.push(child);
    children![at] = owned;
    children!.splice(at + 1, 1);
    keys.splice(at + 1, 1);
  }
}

function insert<T>(array: T[], at: number, item: T): void {
  if (at === array.length) array.push(item);
  else array.splice(at, 0, item);
}
