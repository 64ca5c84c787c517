/**
 * Authenticates and authorizes the calls of clients. The member that receives a call decides before it proposes or
 * reads.
 *
 *     principal ─┬─ token ───────> the user who logged in, at the current auth revision; unknown: InvalidAuthToken
 *                ├─ claims ──────> the user and the revision that were signed
 *                ├─ commonName ──> the user of that name, at the current auth revision
 *                ├─ none ────────> no user: refused where a right is needed (UserEmpty)
 *                └─ the server ──> root
 *
 *     who may call    anybody     KV, Watch, leases: the keys decide, when they are read or the entry applied (KeyPermissions)
 *                     any user    LeaseGrant, LeaseRevoke, LeaseTimeToLive, MemberList, Status, Alarm GET
 *                     root        Compact, the rest of Maintenance, changes of the membership
 *
 * A log entry carries the identity of its client. Every member authorizes the entry when it applies it, so all members
 * decide alike. With auth off, no call is checked.
 */
import type { Principal } from '../../transport/principal.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import type { RequestIdentity } from '../../wire/internal.js';
import { Method } from '../../wire/methods.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { decode } from '../../wire/schema.js';
import { AlarmAction } from '../apply/alarms.js';
import type { Applier } from '../apply/applier.js';
import { type AuthStore, ROOT } from '../auth/auth-store.js';
import type { KeyPermissions } from '../auth/key-permissions.js';

const NOBODY: RequestIdentity = { username: '', authRevision: 0 };

/** Calls that only root may make, whatever their request says. */
const FOR_ROOT: ReadonlySet<number> = new Set<number>([
  Method.KvCompact,
  Method.MemberAdd,
  Method.MemberRemove,
  Method.MemberUpdate,
  Method.MemberPromote,
  Method.Defragment,
  Method.Hash,
  Method.HashKv,
  Method.Snapshot,
  Method.MoveLeader,
  Method.Downgrade,
]);

/** Calls that any user may make. */
const FOR_USERS: ReadonlySet<number> = new Set<number>([
  Method.LeaseGrant,
  Method.LeaseRevoke,
  Method.LeaseTimeToLive,
  Method.MemberList,
  Method.Status,
]);

type Refusal = EtcdErrorCode | undefined;

export class Principals {
  readonly #applier: () => Pick<Applier, 'auth' | 'rights'>;
  /** The auth revision at the last call of `changed`; 0 while auth was off. */
  #seenRevision = 0;

  /** `applier` returns the applier of the current state, because a snapshot replaces it. */
  constructor(applier: () => Pick<Applier, 'auth' | 'rights'>) {
    this.#applier = applier;
  }

  get enabled(): boolean {
    return this.#auth.enabled;
  }

  /** Whether a user may have lost permissions since the last call: auth is on, and users or roles have changed. */
  changed(): boolean {
    const { enabled, revision } = this.#auth;
    const seen = this.#seenRevision;
    this.#seenRevision = enabled ? revision : 0;
    return this.#seenRevision !== 0 && this.#seenRevision !== seen;
  }

  /** The identity for the header of an entry; undefined with auth off or for an anonymous client. */
  identityOf(principal: Principal | undefined): RequestIdentity | EtcdErrorCode | undefined {
    if (!this.#auth.enabled || principal === undefined) return undefined;
    return this.#identify(principal);
  }

  /** The error if the principal may not call this method; undefined if it may. Throws ProtoError. */
  refuseCall(method: number, payload: Uint8Array, principal: Principal | undefined): Refusal {
    if (!this.#auth.enabled) return undefined;
    // As in etcd, bad URLs are refused before the caller is identified.
    if (method === Method.MemberAdd && !hasPeerUrls(payload)) return EtcdErrorCode.MemberBadUrls;
    if (FOR_ROOT.has(method)) return this.#refuseAdmin(principal);
    if (FOR_USERS.has(method)) return this.#refuseNobody(principal);
    if (method !== Method.Alarm) return undefined;
    const { action } = decode('etcdserverpb.AlarmRequest', payload);
    return action === AlarmAction.Get ? this.#refuseNobody(principal) : this.#refuseAdmin(principal);
  }

  /**
   * Returns what `decide` says about a request for keys. With auth off, and for the server itself, everything is
   * allowed and `decide` is not called.
   */
  refuse(
    principal: Principal | undefined,
    decide: (auth: AuthStore, rights: KeyPermissions, identity: RequestIdentity) => Refusal,
  ): Refusal {
    if (!this.#auth.enabled || principal?.kind === 'server') return undefined;
    const identity = this.#identify(principal);
    return typeof identity === 'number' ? identity : decide(this.#auth, this.#applier().rights, identity);
  }

  get #auth(): AuthStore {
    return this.#applier().auth;
  }

  #refuseAdmin(principal: Principal | undefined): Refusal {
    const identity = this.#identify(principal);
    return typeof identity === 'number' ? identity : this.#auth.checkAdmin(identity);
  }

  #refuseNobody(principal: Principal | undefined): Refusal {
    const identity = this.#identify(principal);
    if (typeof identity === 'number') return identity;
    return identity === NOBODY ? EtcdErrorCode.UserEmpty : undefined;
  }

  #identify(principal: Principal | undefined): RequestIdentity | EtcdErrorCode {
    if (principal === undefined) return NOBODY;
    const { revision } = this.#auth;
    switch (principal.kind) {
      case 'token': {
        const username = this.#auth.tokens.use(principal.text);
        return username === undefined ? EtcdErrorCode.InvalidAuthToken : { username, authRevision: revision };
      }
      case 'claims':
        return { username: principal.text, authRevision: principal.revision };
      case 'commonName':
        return { username: principal.text, authRevision: revision };
      default:
        return { username: ROOT, authRevision: revision };
    }
  }
}

function hasPeerUrls(addition: Uint8Array): boolean {
  return canonicalPeerUrls(decode('etcdserverpb.MemberAddRequest', addition).peerURLs) !== undefined;
}

/** An error in the form in which Go prints a status. Refused watchers get it as their cancel_reason. */
export function statusText(error: EtcdErrorCode): string {
  const { grpcCode, message } = etcdError(error);
  const [name] = Object.entries(GrpcCode).find(([, code]) => code === grpcCode) as [string, GrpcCode];
  return `rpc error: code = ${name} desc = ${message}`;
}
