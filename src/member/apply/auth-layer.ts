/**
 * The auth layer: an entry takes effect only if the user in its header has the required permissions. The layer is
 * present while auth is enabled, between the alarm layers, which reject every user, and the quota layer.
 *
 * Compactions and lease grants involve no key. The proposing member authorizes them.
 */
import type { DeleteRangeRequest, PutRequest, RangeRequest } from '../../wire/kv.js';
import type { TxnRequest } from '../../wire/txn.js';
import type { AuthStore } from '../auth/auth-store.js';
import type { KeyPermissions } from '../auth/key-permissions.js';
import { type Layer, PassThroughLayer } from './layers.js';
import type { LeaseRevokeRequest } from './leases.js';
import type { ApplyContext, Reply } from './reply.js';

export class AuthLayer extends PassThroughLayer {
  readonly #auth: AuthStore;
  readonly #permissions: KeyPermissions;

  constructor(next: Layer, auth: AuthStore, permissions: KeyPermissions) {
    super(next);
    this.#auth = auth;
    this.#permissions = permissions;
  }

  override range(request: RangeRequest, context: ApplyContext): Reply | undefined {
    const error = this.#auth.checkRead(context.identity, request.key, request.rangeEnd);
    return error === undefined ? this.next.range(request, context) : { error };
  }

  override put(request: PutRequest, context: ApplyContext): Reply | undefined {
    const error = this.#permissions.checkPut(context.identity, request);
    return error === undefined ? this.next.put(request, context) : { error };
  }

  override deleteRange(request: DeleteRangeRequest, context: ApplyContext): Reply | undefined {
    const error = this.#permissions.checkDelete(context.identity, request);
    return error === undefined ? this.next.deleteRange(request, context) : { error };
  }

  override txn(request: TxnRequest, context: ApplyContext): Reply | undefined {
    const error = this.#permissions.checkTxn(context.identity, request);
    return error === undefined ? this.next.txn(request, context) : { error };
  }

  override leaseRevoke(request: LeaseRevokeRequest, context: ApplyContext): Reply | undefined {
    const error = this.#permissions.checkLease(context.identity, request.ID);
    return error === undefined ? this.next.leaseRevoke(request, context) : { error };
  }
}
