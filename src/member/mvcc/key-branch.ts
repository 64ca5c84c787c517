/**
 * The inner nodes of the key tree (key-tree.ts), and heads: keys shortened to a number that orders like them.
 */
import { compareByteString, fromByteString, toByteString, writeByteString } from '../../base/byte-string.js';
import type { Part, PartReader } from './index-parts.js';

const HEAD_BYTES = 6;

/** Cannot collide with a branch's node number, which is negative. */
export const NO_PARENT = 0;

export class KeyBranch {
  /** The node number of the parent branch, or NO_PARENT. */
  parent = NO_PARENT;
  /** Number of keys in the subtree that exist at their newest revision. */
  live = 0;
  /** Upper bound on the main revisions in the subtree. */
  newestMain = 0;
  /** Length of the prefix that all keys in the subtree share. */
  skip = 0;
  /** The head of each separator. */
  readonly heads: number[] = [];
  /** Byte strings. There is one for each leaf, and as typed arrays they would dominate every full garbage collection. */
  readonly separators: string[] = [];
  /** Node numbers: one more than separators. */
  readonly children: number[] = [];
}

/** Number of separators <= key: the child that holds it. */
export function childIndex(branch: KeyBranch, key: Uint8Array): number {
  const { heads, separators } = branch;
  const head = headOf(key, branch.skip);
  let low = 0;
  let high = heads.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = heads[middle]!;
    if (other < head || (other === head && compareByteString(separators[middle]!, key) <= 0)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * The bytes of `key` from `skip` on as a number that orders like them, an absent byte below any other: six digits to
 * base 257 fit in 49 bits. The half keeps the engine from storing some heads as integers and others as doubles.
 */
export function headOf(key: Uint8Array, skip: number): number {
  const length = key.length;
  if (skip + HEAD_BYTES <= length) {
    const high = ((key[skip]! + 1) * 257 + key[skip + 1]! + 1) * 257 + key[skip + 2]! + 1;
    const low = ((key[skip + 3]! + 1) * 257 + key[skip + 4]! + 1) * 257 + key[skip + 5]! + 1;
    return high * 16_974_593 + low + 0.5;
  }
  let head = 0;
  for (let at = skip; at < skip + HEAD_BYTES; at += 1) head = head * 257 + (at < length ? key[at]! + 1 : 0);
  return head + 0.5;
}

export function headOfSeparator(separator: string, skip: number): number {
  return headOf(fromByteString(separator.slice(skip, skip + HEAD_BYTES)), 0);
}

/** Returns the length of the common prefix. */
export function commonPrefix(left: string, right: string): number {
  let shared = 0;
  while (shared < left.length && left[shared] === right[shared]) shared += 1;
  return shared;
}

/**
 * Captures the branches for an index snapshot. Each branch yields two parts, built lazily: its numbers and its
 * separator bytes. Separators are immutable, so a shallow copy of the lists is enough.
 */
export function captureBranches(branches: readonly KeyBranch[]): Iterable<Part> {
  const captured = branches.map(({ parent, live, newestMain, skip, children, separators }) => {
    return { numbers: [parent, live, newestMain, skip, ...children], separators: separators.slice() };
  });
  return partsOf(captured);
}

function* partsOf(captured: readonly { numbers: number[]; separators: readonly string[] }[]): Generator<Part> {
  for (const { numbers, separators } of captured) {
    let length = 0;
    for (const separator of separators) {
      numbers.push(separator.length);
      length += separator.length;
    }
    yield new Float64Array(numbers);
    const bytes = new Uint8Array(length);
    let at = 0;
    for (const separator of separators) {
      writeByteString(bytes, at, separator);
      at += separator.length;
    }
    yield bytes;
  }
}

/** Reads a branch from an index snapshot. */
export function restoreBranch(parts: PartReader): KeyBranch {
  const numbers = parts.numbers();
  const bytes = parts.bytes();
  const branch = new KeyBranch();
  branch.parent = numbers[0]!;
  branch.live = numbers[1]!;
  branch.newestMain = numbers[2]!;
  branch.skip = numbers[3]!;
  // A branch has one more child than separators. A freed branch has neither.
  const lengthsAt = 4 + Math.ceil((numbers.length - 4) / 2);
  for (let at = 4; at < lengthsAt; at += 1) branch.children.push(numbers[at]!);
  let from = 0;
  for (let at = lengthsAt; at < numbers.length; at += 1) {
    const separator = bytes.subarray(from, from + numbers[at]!);
    branch.separators.push(toByteString(separator));
    branch.heads.push(headOf(separator, branch.skip));
    from += separator.length;
  }
  return branch;
}
