/**
 * Admits writes with ignore_value. Such a put stores the key's value again, so its request does not show its cost.
 *
 * The cost is checked when the write is about to enter the log. The value may still grow before the write is applied,
 * so each copy in flight counts as the largest possible value. A write waits while those might exceed the quota.
 */
import { cloneBytes, compareBytes } from '../../base/bytes.js';
import type { TxnRequest } from '../../wire/txn.js';
import type { OpenMember } from '../open.js';
import type { Admission } from '../pending/proposals.js';

/** Limits how far the copies in flight can exceed the quota, if other members use up the same space meanwhile. */
const IN_FLIGHT_BYTES_MAX = 64 * 1024 * 1024;

export class ValueCopies implements Admission {
  readonly reservedBytes: number;
  readonly #open: OpenMember;
  readonly #keys: readonly Uint8Array[];

  /** `keys` are those of the puts with ignore_value. They may be views of the ring. */
  constructor(open: OpenMember, keys: readonly Uint8Array[]) {
    this.#open = open;
    this.#keys = keys.map(cloneBytes);
    this.reservedBytes = keys.length * open.boot.settings.maxRequestBytes;
  }

  decide(inFlightBytes: number): 'admit' | 'wait' | 'reject' {
    const { applier, store } = this.#open.state;
    const bytesMax = inFlightBytes + this.reservedBytes;
    const mayExceed = bytesMax > IN_FLIGHT_BYTES_MAX || !applier.quotaAllows(store.pendingBytes + bytesMax);
    if (inFlightBytes > 0 && mayExceed) return 'wait';
    const bytes = this.#keys.reduce((sum, key) => sum + (applier.mvcc.get(key)?.length ?? 0), 0);
    return applier.admits(bytes) ? 'admit' : 'reject';
  }
}

/** Returns the keys of the puts with ignore_value in all branches of a transaction, each once. */
export function findCopiedKeys(request: TxnRequest): Uint8Array[] {
  const keys: Uint8Array[] = [];
  collectCopiedKeys(request, keys);
  return keys.sort(compareBytes).filter((key, at) => at === 0 || compareBytes(key, keys[at - 1]!) !== 0);
}

function collectCopiedKeys({ success, failure }: TxnRequest, keys: Uint8Array[]): void {
  for (const op of [...success, ...failure]) {
    if (op.kind === 'txn') collectCopiedKeys(op.request, keys);
    else if (op.kind === 'put' && op.request.ignoreValue) keys.push(op.request.key);
  }
}
