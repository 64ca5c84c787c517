/**
 * Expires leases and checkpoints the remaining time of long ones. Only the leader does either.
 *
 *     new leader ─> lessor.promote: every lease gets its full TTL plus an election timeout
 *     each tick  ─> if a lease is past its expiry, a query for the renewals that still wait (renewal-query.ts)
 *     its result ─> such a lease has expired, unless one of those renewals was sent in time
 *     each turn  ─> a LeaseRevoke entry for every lease that is due; when applied, it deletes the keys in one revision
 *
 * No lease is ever extended for a stall, so stalls do not add up.
 *
 * A blocked host delays the result, while etcd would have revoked the lease meanwhile. A program that has blocked the
 * host must not find its lock alive afterward. Writes and linearizable reads therefore wait for those revocations.
 *
 * Invariant (L7, V10; etcd #15247): a revocation is proposed in the turn that finds the lease due, by a member that
 * leads in that turn, and is never queued or forwarded. A deposed leader that has not noticed yet can only write it to
 * its own log, where it is later overwritten. If a checkpoint is restored before the entry is applied, the lease gets
 * its remaining time back. The entry therefore identifies the state that it was proposed for and has no effect on
 * another.
 */
import { Scalar } from '../../transport/metric-cells.js';
import { encodeInternalRequest, InternalField } from '../../wire/internal.js';
import { encode } from '../../wire/schema.js';
import { ROOT } from '../auth/auth-store.js';
import type { OpenMember } from '../open.js';
import type { RequestIds } from '../pending/request-ids.js';
import { type Entry, EntryType } from '../raft/types.js';
import type { RenewalQuery } from './renewal-query.js';

/** A host that takes longer to respond counts as blocked. etcd revokes a lease at most this long after its expiry. */
const HOST_RESPONSE_MS_MAX = 500;
const UNTIL_RESULT = Number.POSITIVE_INFINITY;

export class LeaseExpiry {
  readonly #open: OpenMember;
  readonly #requestIds: RequestIds;
  readonly #query: RenewalQuery;
  readonly #extendMs: number;
  readonly #checkpointIntervalMs: number;
  /** When the first query since the last result was sent. */
  #queriedMs: number | undefined;
  /** Requests wait until the entry at this index is committed. */
  #holdIndex = 0;

  constructor(open: OpenMember, requestIds: RequestIds, query: RenewalQuery) {
    this.#open = open;
    this.#requestIds = requestIds;
    this.#query = query;
    this.#extendMs = open.boot.settings.electionTimeoutMs;
    this.#checkpointIntervalMs = open.boot.settings.leaseCheckpointIntervalMs;
  }

  /**
   * Promotes or demotes the lessor after the Raft role or the state may have changed. `timesLeft` is the remaining time
   * of each lease, if known.
   */
  leads(leading: boolean, timesLeft?: ReadonlyMap<bigint, number>): void {
    const { lessor } = this.#open.state.applier;
    if (leading && !lessor.isPrimary) lessor.promote(this.#extendMs, timesLeft);
    else if (!leading && lessor.isPrimary) lessor.demote();
    if (leading) return;
    this.#queriedMs = undefined;
    this.#holdIndex = 0;
  }

  /** Whether proposals and ReadIndex requests must wait for the revocations that a blocked host has delayed. */
  get holdsRequests(): boolean {
    return this.#open.raft.committedIndex < this.#holdIndex;
  }

  /** Asks for waiting renewals at a tick, and proposes the revocations and lease checkpoints that are due. */
  turn(nowMs: number, ticked: boolean): void {
    const { raft, state } = this.#open;
    const { lessor } = state.applier;
    const result = this.#query.takeResult();
    if (!raft.isLeader || !lessor.isPrimary) return;
    const isHostBack = result !== undefined && this.#holdIndex === UNTIL_RESULT;
    if (result !== undefined) {
      this.#queriedMs = undefined;
      lessor.confirmExpiries(result.untilMs, result.sentMs);
    }
    if (isHostBack) lessor.forceScan();
    const revocations = lessor.dueRevocations();
    if (revocations.length > 0) this.#proposeRevocations(revocations);
    if (isHostBack) this.#holdIndex = revocations.length > 0 ? raft.lastIndex : 0;
    if (ticked && (this.#queriedMs !== undefined || lessor.isDueWithin(0))) {
      this.#query.send(lessor.nowMs);
      this.#queriedMs ??= nowMs;
      if (nowMs - this.#queriedMs >= HOST_RESPONSE_MS_MAX && !this.holdsRequests) this.#holdIndex = UNTIL_RESULT;
    }
    if (this.#checkpointIntervalMs === 0) return;
    const checkpoints = lessor.dueCheckpoints(this.#checkpointIntervalMs);
    if (checkpoints.length > 0) this.#proposeCheckpoints(checkpoints);
  }

  /** Clears the checkpoint of a lease that was renewed. */
  clearCheckpoint(id: bigint): void {
    this.#proposeCheckpoints([{ id, remainingTtlSeconds: 0 }]);
  }

  #proposeRevocations(ids: readonly bigint[]): void {
    const restores = this.#open.state.checkpoints.stateEpoch;
    this.#open.cells.add(Scalar.leasesExpired, ids.length);
    this.#propose(
      ids.map(ID => this.#entry(InternalField.LeaseRevoke, encode('kvorumpb.LeaseExpiry', { ID, restores }))),
    );
  }

  #proposeCheckpoints(due: readonly { readonly id: bigint; readonly remainingTtlSeconds: number }[]): void {
    const checkpoints = due.map(({ id, remainingTtlSeconds }) => ({ ID: id, remaining_TTL: remainingTtlSeconds }));
    const request = encode('etcdserverpb.LeaseCheckpointRequest', { checkpoints });
    this.#propose([this.#entry(InternalField.LeaseCheckpoint, request)]);
  }

  #entry(field: InternalField, request: Uint8Array): Pick<Entry, 'type' | 'data'> {
    const { enabled, revision } = this.#open.state.applier.auth;
    // The revocation also deletes keys that other users own. As in etcd, the leader does that as root.
    const identity = enabled ? { username: ROOT, authRevision: revision } : undefined;
    const data = encodeInternalRequest(
      field,
      request,
      this.#requestIds.prefix,
      this.#requestIds.nextCounter(),
      identity,
    );
    return { type: EntryType.Normal, data };
  }

  #propose(entries: Pick<Entry, 'type' | 'data'>[]): void {
    if (this.#open.raft.isLeader) this.#open.raft.propose(entries);
  }
}
