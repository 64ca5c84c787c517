/**
 * Decides whether a starting member may authorize clients before it has joined a quorum.
 *
 * etcd serves nothing until then. kvorum serves serializable reads, but the commit index on disk can be behind the
 * entries that clients saw acknowledged. Keys may be stale in such a read; users and permissions must not be. The member
 * therefore waits for the quorum if:
 *
 *   - its log has a change of authentication that is not known to be committed,
 *   - it has users or roles, and its log may have lost entries (raft/uncertain-log.ts), or
 *   - it was added to the cluster and has never caught up.
 *
 * Invariant (A1): the member authorizes no client with older permissions than it has applied before. This relies on a
 * change being in the log on disk before it is applied (server/committed.ts).
 */
import { decodeInternalRequest, InternalField, type InternalRequest, newInternalRequest } from '../../wire/internal.js';
import { decode } from '../../wire/schema.js';
import { isAuthField } from '../apply/auth-requests.js';
import type { Publisher } from '../background/publisher.js';
import type { OpenMember } from '../open.js';
import { EntryType } from '../raft/types.js';
import { WEIGHT_PER_TURN } from '../turn-limits.js';

const READ_ONLY_AUTH_FIELDS: ReadonlySet<number> = new Set([
  InternalField.Authenticate,
  InternalField.AuthStatus,
  InternalField.AuthUserGet,
  InternalField.AuthUserList,
  InternalField.AuthRoleGet,
  InternalField.AuthRoleList,
]);

/** Returns whether a request may change users, roles or the auth switch. Restoring a checkpoint can do that too. */
export function mayChangeAuth(data: Uint8Array, { field, bodyStart, bodyEnd }: InternalRequest): boolean {
  if (field === InternalField.Checkpoint)
    return decode('kvorumpb.HostRequest', data, bodyStart, bodyEnd).restore !== undefined;
  return isAuthField(field) && !READ_ONLY_AUTH_FIELDS.has(field);
}

export class StartupBarrier {
  readonly #open: OpenMember;
  readonly #publisher: Pick<Publisher, 'published'>;
  readonly #requiredIndex: number;
  readonly #wasUncertain: boolean;

  constructor(open: OpenMember, publisher: Pick<Publisher, 'published'>) {
    this.#open = open;
    this.#publisher = publisher;
    this.#requiredIndex = findRequiredIndex(open);
    this.#wasUncertain = open.raft.uncertain;
  }

  /** Whether the member has applied an entry that it proposed since its start, and so every earlier acknowledged one. */
  get hasJoinedQuorum(): boolean {
    return this.#publisher.published;
  }

  /** Whether the applied users and permissions may decide a client's call. */
  get mayAuthorize(): boolean {
    if (this.hasJoinedQuorum) return true;
    const { store, members, applier } = this.#open.state;
    const hasAuthHistory = applier.auth.revision > 1;
    // An added member has no name until it has published its attributes.
    const hasCaughtUp = Boolean(members.get(this.#open.identity.id)?.name);
    return store.appliedIndex >= this.#requiredIndex && !(this.#wasUncertain && hasAuthHistory) && hasCaughtUp;
  }
}

/** Returns the commit index, or the index of the last change of authentication after it. */
function findRequiredIndex({ log, raft }: OpenMember): number {
  const request = newInternalRequest();
  let required = raft.committedIndex;
  for (let next = required + 1; next <= log.lastIndex(); ) {
    for (const { type, index, data } of log.entries(next, log.lastIndex() + 1, WEIGHT_PER_TURN)) {
      next = index + 1;
      if (type !== EntryType.Normal) continue;
      decodeInternalRequest(data, request);
      if (mayChangeAuth(data, request)) required = index;
    }
  }
  return required;
}
