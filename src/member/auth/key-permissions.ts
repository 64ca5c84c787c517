/**
 * Permission checks for key requests. Applied entries and reads use the same rules.
 *
 *   put           WRITE of the key, and of every key of the lease that it uses; with prev_kv READ of the key
 *   deleteRange   WRITE of the range; with prev_kv READ of it
 *   txn           READ of every compared key; whatever its operations need, in both branches and at any depth
 *   lease         WRITE of all its keys to use, renew or revoke it; READ of them to list them
 *
 * A lease is protected by its keys, because a client that can revoke it deletes them (etcd #8031). Root is not checked.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import type { EtcdErrorCode } from '../../wire/errors.js';
import type { RequestIdentity } from '../../wire/internal.js';
import type { DeleteRangeRequest, PutRequest } from '../../wire/kv.js';
import type { RequestOp, TxnRequest } from '../../wire/txn.js';
import type { AuthStore } from './auth-store.js';

/** Looks up the keys of leases. */
interface LeaseKeys {
  /** Returns the keys attached to a lease, in no particular order. Empty for an unknown lease. */
  keysOf(leaseId: bigint): readonly Uint8Array[];
}

type CheckResult = EtcdErrorCode | undefined;

export class KeyPermissions {
  readonly #auth: AuthStore;
  readonly #leases: LeaseKeys;

  constructor(auth: AuthStore, leases: LeaseKeys) {
    this.#auth = auth;
    this.#leases = leases;
  }

  checkPut(identity: RequestIdentity, { key, lease, prevKv }: PutRequest): CheckResult {
    const error = this.#auth.checkWrite(identity, key, EMPTY_BYTES) ?? this.checkLease(identity, lease);
    if (error !== undefined || !prevKv) return error;
    return this.#auth.checkRead(identity, key, EMPTY_BYTES);
  }

  checkDelete(identity: RequestIdentity, { key, rangeEnd, prevKv }: DeleteRangeRequest): CheckResult {
    const error = this.#auth.checkWrite(identity, key, rangeEnd);
    return error === undefined && prevKv ? this.#auth.checkRead(identity, key, rangeEnd) : error;
  }

  checkTxn(identity: RequestIdentity, { compare, success, failure }: TxnRequest): CheckResult {
    for (const { key, rangeEnd } of compare) {
      const error = this.#auth.checkRead(identity, key, rangeEnd);
      if (error !== undefined) return error;
    }
    return this.#checkOps(identity, success) ?? this.#checkOps(identity, failure);
  }

  /** Checks whether the user may use, renew or revoke a lease. */
  checkLease(identity: RequestIdentity, leaseId: bigint): CheckResult {
    if (leaseId === 0n || this.#auth.checkAdmin(identity) === undefined) return undefined;
    for (const key of this.#leases.keysOf(leaseId)) {
      const error = this.#auth.checkWrite(identity, key, EMPTY_BYTES);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  /** Checks whether the user may read these keys, which is also required to see that their leases exist. */
  checkReadKeys(identity: RequestIdentity, keys: Iterable<Uint8Array>): CheckResult {
    if (this.#auth.checkAdmin(identity) === undefined) return undefined;
    for (const key of keys) {
      const error = this.#auth.checkRead(identity, key, EMPTY_BYTES);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  #checkOps(identity: RequestIdentity, ops: readonly RequestOp[]): CheckResult {
    for (const op of ops) {
      const error = this.#checkOp(identity, op);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  #checkOp(identity: RequestIdentity, op: RequestOp): CheckResult {
    switch (op.kind) {
      case 'range':
        return this.#auth.checkRead(identity, op.request.key, op.request.rangeEnd);
      case 'put':
        return this.checkPut(identity, op.request);
      case 'deleteRange':
        return this.checkDelete(identity, op.request);
      case 'txn':
        return this.checkTxn(identity, op.request);
      default:
        return undefined;
    }
  }
}
