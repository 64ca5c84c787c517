/**
 * The layer of auth: an entry only has an effect if the user in its header has the permissions for it. The layer exists
 * while auth is on, between the alarms, which refuse every user, and the quota.
 *
 * Compactions and grants of leases concern no key. The member that proposes them decides who may make them.
 */
import type { DeleteRangeRequest, PutRequest, RangeRequest } from '../../wire/kv.js';
import type { TxnRequest } from '../../wire/txn.js';
import type { AuthStore } from '../auth/auth-store.js';
import type { KeyPermissions } from '../auth/key-permissions.js';
import { type Layer, PassingLayer } from './layers.js';
import type { LeaseRevokeRequest } from './leases.js';
import type { ApplyContext, Reply } from './reply.js';

export class AuthLayer extends PassingLayer {
  readonly #auth: AuthStore;
  readonly #rights: KeyPermissions;

  constructor(next: Layer, auth: AuthStore, rights: KeyPermissions) {
    super(next);
    this.#auth = auth;
    this.#rights = rights;
  }

  override range(request: RangeRequest, context: ApplyContext): Reply | undefined {
    const error = this.#auth.checkRead(context.identity, request.key, request.rangeEnd);
    return error === undefined ? this.next.range(request, context) : { error };
  }

  override put(request: PutRequest, context: ApplyContext): Reply | undefined {
    const error = this.#rights.checkPut(context.identity, request);
    return error === undefined ? this.next.put(request, context) : { error };
  }

  override deleteRange(request: DeleteRangeRequest, context: ApplyContext): Reply | undefined {
    const error = this.#rights.checkDelete(context.identity, request);
    return error === undefined ? this.next.deleteRange(request, context) : { error };
  }

  override txn(request: TxnRequest, context: ApplyContext): Reply | undefined {
    const error = this.#rights.checkTxn(context.identity, request);
    return error === undefined ? this.next.txn(request, context) : { error };
  }

  override leaseRevoke(request: LeaseRevokeRequest, context: ApplyContext): Reply | undefined {
    const error = this.#rights.checkLease(context.identity, request.ID);
    return error === undefined ? this.next.leaseRevoke(request, context) : { error };
  }
}
