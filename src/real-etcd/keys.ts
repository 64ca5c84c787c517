/** Plans the writes that return the keys of a real etcd to a saved state. Only their revisions differ afterward. Pure. */
import { compareBytes, equalBytes, successorKey } from '../base/bytes.js';
import type { Operation } from '../client/client.js';

export interface SavedKey {
  readonly keyBytes: Uint8Array;
  readonly valueBytes: Uint8Array;
  readonly version: number;
  readonly lease: bigint;
}

export interface TxnLimits {
  readonly maxTxnOps: number;
  readonly maxRequestBytes: number;
}

/** The bytes that an operation takes besides its keys and its value, and that a request takes besides its operations. */
const OPERATION_BYTES = 64;
const REQUEST_BYTES = 1_024;

/** Compares the current keys, one at a time and in their order, with the saved ones. */
export class KeyDifference {
  readonly #saved: readonly SavedKey[];
  /** The position of the first saved key that was not compared yet. */
  #next = 0;
  readonly #missing: SavedKey[] = [];
  /** The runs of current keys that must be deleted. No key that stays lies within one. */
  readonly #ranges: { readonly from: Uint8Array; to: Uint8Array }[] = [];
  #isInRun = false;

  /** `saved` must be sorted. */
  constructor(saved: readonly SavedKey[]) {
    this.#saved = saved;
  }

  add(current: SavedKey): void {
    let saved = this.#saved[this.#next];
    while (saved !== undefined && compareBytes(saved.keyBytes, current.keyBytes) < 0) {
      this.#missing.push(saved);
      saved = this.#saved[++this.#next];
    }
    if (saved !== undefined && isSame(saved, current)) {
      this.#next += 1;
      this.#isInRun = false;
      return;
    }
    const to = successorKey(current.keyBytes);
    const run = this.#isInRun ? this.#ranges.at(-1) : undefined;
    if (run === undefined) this.#ranges.push({ from: current.keyBytes, to });
    else run.to = to;
    this.#isInRun = true;
  }

  /** Yields steps, which must run in their order. A step is a list of transactions, which may run concurrently. */
  *plan(limits: TxnLimits): Generator<Operation[][]> {
    yield toTransactions(this.#ranges, limits, range => [{ delete: range }, range.from.length + range.to.length]);
    let keys = [...this.#missing, ...this.#saved.slice(this.#next)];
    // Only as many puts as the original had give a key its version.
    for (let version = 1; keys.length > 0; version += 1) {
      yield toTransactions(keys, limits, ({ keyBytes: put, valueBytes: value, lease }) => [
        { put, value, ...(lease !== 0n && { lease }) },
        put.length + value.length,
      ]);
      keys = keys.filter(key => key.version > version);
    }
  }
}

function isSame(a: SavedKey, b: SavedKey): boolean {
  const hasSameBytes = equalBytes(a.keyBytes, b.keyBytes) && equalBytes(a.valueBytes, b.valueBytes);
  return hasSameBytes && a.version === b.version && a.lease === b.lease;
}

function toTransactions<Item>(
  items: readonly Item[],
  { maxTxnOps, maxRequestBytes }: TxnLimits,
  toOperation: (item: Item) => readonly [operation: Operation, bytes: number],
): Operation[][] {
  const transactions: Operation[][] = [];
  let bytesLeft = 0;
  for (const [operation, bytes] of items.map(toOperation)) {
    if (bytes + OPERATION_BYTES > bytesLeft || transactions.at(-1)?.length === maxTxnOps) {
      transactions.push([]);
      bytesLeft = maxRequestBytes - REQUEST_BYTES;
    }
    transactions.at(-1)?.push(operation);
    bytesLeft -= bytes + OPERATION_BYTES;
  }
  return transactions;
}
