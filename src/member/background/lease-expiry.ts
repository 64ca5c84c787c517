/**
 * Expires leases and checkpoints the remaining time of long ones. Only the leader does either.
 *
 *     new leader ─> lessor.promote: every lease gets its full TTL plus an election timeout
 *     long pause ─> every lease gets the length of the pause, because its client could not renew it meanwhile
 *     stall      ─> likewise while the host or another member is too busy to pass renewals on (server/stalls.ts)
 *     each turn  ─> a LeaseRevoke entry for every lease that is due; when applied, it deletes the keys in one revision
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

export class LeaseExpiry {
  readonly #open: OpenMember;
  readonly #requestIds: RequestIds;
  readonly #extendMs: number;
  readonly #checkpointIntervalMs: number;
  #turnMs = Number.POSITIVE_INFINITY;

  constructor(open: OpenMember, requestIds: RequestIds) {
    this.#open = open;
    this.#requestIds = requestIds;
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
  }

  /**
   * Whether a lease expires during a sleep of `sleepMs`, or so soon afterwards that its client could not make up for a
   * pause of the thread that the sleep has hidden.
   */
  isDueSoon(sleepMs: number): boolean {
    return this.#open.state.applier.lessor.isDueWithin(2 * sleepMs + this.#extendMs);
  }

  /** Whether this member tracks the expiry of any lease. */
  get isActive(): boolean {
    const { lessor } = this.#open.state.applier;
    return lessor.isPrimary && lessor.size > 0;
  }

  /**
   * Proposes the revocations and lease checkpoints that are due. A planned sleep of `idleMs` is not a pause. `stalledMs`
   * is how long another thread was stalled since the last tick.
   */
  turn(nowMs: number, idleMs = 0, stalledMs = 0): void {
    const { raft, state } = this.#open;
    const { lessor } = state.applier;
    const pausedMs = nowMs - this.#turnMs - idleMs;
    this.#turnMs = nowMs;
    if (!raft.isLeader || !lessor.isPrimary) return;
    const lostMs = Math.max(pausedMs > this.#extendMs ? pausedMs : 0, stalledMs);
    if (lostMs > 0) lessor.extendAfterPause(lostMs);
    const revocations = lessor.dueRevocations();
    if (revocations.length > 0) {
      const restores = state.checkpoints.stateEpoch;
      this.#open.cells.add(Scalar.leasesExpired, revocations.length);
      this.#propose(
        revocations.map(ID => this.#entry(InternalField.LeaseRevoke, encode('kvorumpb.LeaseExpiry', { ID, restores }))),
      );
    }
    if (this.#checkpointIntervalMs === 0) return;
    const checkpoints = lessor.dueCheckpoints(this.#checkpointIntervalMs);
    if (checkpoints.length > 0) this.#proposeCheckpoints(checkpoints);
  }

  /** Clears the checkpoint of a lease that was renewed. */
  clearCheckpoint(id: bigint): void {
    this.#proposeCheckpoints([{ id, remainingTtlSeconds: 0 }]);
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
