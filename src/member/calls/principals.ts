/**
 * Authenticates and authorizes client calls. The member that receives a call checks it before it proposes or reads.
 *
 *     principal ─┬─ token ───────> the user who logged in, at the current auth revision; unknown: InvalidAuthToken
 *                ├─ claims ──────> the user and the revision that were signed
 *                ├─ commonName ──> the user of that name, at the current auth revision
 *                ├─ none ────────> no user: rejected where a permission is needed (UserEmpty)
 *                └─ the server ──> root
 *
 *     required role   none        KV, Watch, leases: checked per key when read or applied (KeyPermissions)
 *                     any user    LeaseGrant, LeaseRevoke, LeaseTimeToLive, MemberList, Status, Alarm GET
 *                     root        Compact, the rest of Maintenance, membership changes
 *
 * A log entry carries the identity of its client. Every member authorizes the entry when it applies it, so all members
 * reach the same decision. With auth disabled, no call is checked.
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

const ANONYMOUS: RequestIdentity = { username: '', authRevision: 0 };

/** Methods that only root may call, regardless of the request. */
const ROOT_METHODS: ReadonlySet<number> = new Set<number>([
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

/** Methods that any authenticated user may call. LeaseGrant checks that itself, after the quota. */
const USER_METHODS: ReadonlySet<number> = new Set<number>([
  Method.LeaseRevoke,
  Method.LeaseTimeToLive,
  Method.MemberList,
  Method.Status,
]);

type CheckResult = EtcdErrorCode | undefined;

export class Principals {
  readonly #applier: () => Pick<Applier, 'auth' | 'permissions'>;
  /** The auth revision at the last call of `changed`; 0 while auth was off. */
  #seenRevision = 0;

  /** `applier` returns the applier of the current state, because a snapshot replaces it. */
  constructor(applier: () => Pick<Applier, 'auth' | 'permissions'>) {
    this.#applier = applier;
  }

  get enabled(): boolean {
    return this.#auth.enabled;
  }

  /**
   * Returns whether a user may have lost permissions since the last call: auth is enabled, and users or roles changed.
   */
  changed(): boolean {
    const { enabled, revision } = this.#auth;
    const seen = this.#seenRevision;
    this.#seenRevision = enabled ? revision : 0;
    return this.#seenRevision !== 0 && this.#seenRevision !== seen;
  }

  /** Returns the identity for the header of an entry; undefined if auth is disabled or the client is anonymous. */
  identityOf(principal: Principal | undefined): RequestIdentity | EtcdErrorCode | undefined {
    if (!this.#auth.enabled || principal === undefined) return undefined;
    return this.#identify(principal);
  }

  /** Returns an error if the principal may not call this method. Throws ProtoError. */
  checkCall(method: number, payload: Uint8Array, principal: Principal | undefined): CheckResult {
    if (!this.#auth.enabled) return undefined;
    // As in etcd, invalid URLs are rejected before the caller is identified.
    if (method === Method.MemberAdd && !hasPeerUrls(payload)) return EtcdErrorCode.MemberBadUrls;
    if (ROOT_METHODS.has(method)) return this.#checkAdmin(principal);
    if (USER_METHODS.has(method)) return this.checkAuthenticated(principal);
    if (method !== Method.Alarm) return undefined;
    const { action } = decode('etcdserverpb.AlarmRequest', payload);
    return action === AlarmAction.Get ? this.checkAuthenticated(principal) : this.#checkAdmin(principal);
  }

  /**
   * Identifies the principal and returns the result of `check` for a key request. With auth disabled, and for the
   * server itself, everything is allowed and `check` is not called.
   */
  authorize(
    principal: Principal | undefined,
    check: (auth: AuthStore, permissions: KeyPermissions, identity: RequestIdentity) => CheckResult,
  ): CheckResult {
    if (!this.#auth.enabled || principal?.kind === 'server') return undefined;
    const identity = this.#identify(principal);
    return typeof identity === 'number' ? identity : check(this.#auth, this.#applier().permissions, identity);
  }

  get #auth(): AuthStore {
    return this.#applier().auth;
  }

  #checkAdmin(principal: Principal | undefined): CheckResult {
    const identity = this.#identify(principal);
    return typeof identity === 'number' ? identity : this.#auth.checkAdmin(identity);
  }

  /** Returns an error if auth is enabled and the principal is not a user. */
  checkAuthenticated(principal: Principal | undefined): CheckResult {
    if (!this.#auth.enabled) return undefined;
    const identity = this.#identify(principal);
    if (typeof identity === 'number') return identity;
    return identity === ANONYMOUS ? EtcdErrorCode.UserEmpty : undefined;
  }

  #identify(principal: Principal | undefined): RequestIdentity | EtcdErrorCode {
    if (principal === undefined) return ANONYMOUS;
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

/** Formats an error as Go prints a gRPC status. Used as the cancel_reason of rejected watchers. */
export function formatGrpcStatus(error: EtcdErrorCode): string {
  const { grpcCode, message } = etcdError(error);
  const [name] = Object.entries(GrpcCode).find(([, code]) => code === grpcCode) as [string, GrpcCode];
  return `rpc error: code = ${name} desc = ${message}`;
}
