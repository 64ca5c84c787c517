/**
 * Packs changes into the operations of one transaction. Pure.
 *
 * etcd's `--max-txn-ops` of 128 would limit a flat transaction to 2,500 changes per second at a round trip of 50 ms. It
 * applies to the sum of the lengths of nested lists, so 63 nested transactions of 64 changes each, and the bookmark,
 * fit into one request.
 */
import type { Operation } from '../../../client/client.js';
import { BOOKMARK_KEY, type Change } from './comparison.js';

export interface BatchLimits {
  /** The number of changes in a nested transaction: half of the target's `--max-txn-ops`, or less. */
  readonly groupSize: number;
  readonly bytes: number;
}

/** The limits for an etcd with default flags. */
export const DEFAULT_LIMITS: BatchLimits = { groupSize: 64, bytes: 1024 * 1024 };

/** An upper bound of the encoding overhead of one comparison and one operation. */
const CHANGE_OVERHEAD_BYTES = 64;

/** Makes the server reject the whole request with `FutureRev`. A failed nested comparison alone would not. */
const ABORT: Operation = { get: BOOKMARK_KEY, revision: Number.MAX_SAFE_INTEGER };

/**
 * Returns the changes from `start` on that fit into one transaction, which may be none. A revision of the source is
 * split only if it does not fit alone.
 */
export function nextBatch(changes: readonly Change[], start: number, limits: BatchLimits): Change[] {
  const limit = Math.min(changes.length, start + limits.groupSize * (limits.groupSize - 1));
  let end = start;
  let revisionEnd = start;
  for (let bytes = 0; end < limit; ) {
    const change = changes[end] as Change;
    bytes += sizeOf(change);
    if (bytes > limits.bytes) break;
    end += 1;
    if (end === changes.length || changes[end]?.revision !== change.revision) revisionEnd = end;
  }
  return changes.slice(start, revisionEnd > start ? revisionEnd : end);
}

/** Returns operations that apply all of `batch`, or fail with `FutureRev` if one of its keys is newer than `revision`. */
export function toOperations(batch: readonly Change[], revision: number, { groupSize }: BatchLimits): Operation[] {
  // A transaction may write a key only once.
  const latest = [...new Map(batch.map(change => [Buffer.from(keyOf(change)).toString('latin1'), change])).values()];
  const operations: Operation[] = [];
  for (let start = 0; start < latest.length; start += groupSize) {
    const group = latest.slice(start, start + groupSize);
    const compare = group.map(change => ({ key: keyOf(change), is: '<' as const, modRevision: revision + 1 }));
    operations.push({ txn: { compare, success: group.map(toOperation), failure: [ABORT] } });
  }
  return operations;
}

export function keyOf(change: Change): Uint8Array {
  return 'put' in change ? change.put.keyBytes : change.delete;
}

/** A transaction has the key twice: in the comparison and in the operation. */
export function sizeOf(change: Change): number {
  return CHANGE_OVERHEAD_BYTES + keyOf(change).length * 2 + ('put' in change ? change.put.valueBytes.length : 0);
}

function toOperation(change: Change): Operation {
  if ('delete' in change) return { delete: change.delete };
  const { keyBytes, valueBytes, lease } = change.put;
  return { put: keyBytes, value: valueBytes, lease };
}
