/**
 * Leases: the part that all members replicate, and the expiry, which only the leader tracks.
 *
 *   replicated   id, granted TTL, checkpoint, keys      changed by applied entries: grant, remove, checkpoint, attach
 *   primary      expiry                                 known between promote and demote, on the leader only
 *
 *   expiry passes ─> confirmExpiries() ─> dueRevocations() ─> proposed ─> applied everywhere: keys deleted, remove()
 *                        │                    └─ repeated after 3 s while the lease still exists
 *                        └─ a renewal that was sent in time still waits: the lease can be renewed, and is not due
 *
 * The lessor never deletes a lease on its own. An expired lease cannot be renewed (L6) but exists until its revocation
 * is applied. A new leader resets every lease to its full TTL, or to the remaining time of its last checkpoint.
 *
 * The current time is that of the turn, in monotonic milliseconds, and is set by `advance`.
 *
 * Invariants. L1: a lease is not due before its TTL has passed since its grant, last renewal or promotion on this
 * clock. L2: a promotion never leaves less time than the checkpoint or the TTL. L3: no TTL is below the minimum. L7,
 * V10: nothing is due on a member that is not the primary. A lease is only removed after all its keys.
 */
import { assert } from '../../base/assert.js';
import { DueHeap, type HeapItem } from '../../base/due-heap.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { decodeLeaseRecord, encodeLeaseRecord, type LeaseRecord, leaseKey } from '../../wire/lease-record.js';
import { Attachments } from './attachments.js';

/** The part of the state store that leases use. */
export interface LeaseStorage {
  put(table: 'lease', key: Uint8Array, value: Uint8Array): void;
  delete(table: 'lease', key: Uint8Array): void;
  list(table: 'lease'): [key: Uint8Array, value: Uint8Array][];
}

interface LessorOptions {
  readonly storage: LeaseStorage;
  readonly minimumTtlSeconds: number;
  /** Whether checkpoints are stored. etcd does so from cluster version 3.6 on. */
  readonly checkpointPersist: boolean;
  /** Preloaded attachments, if available. */
  readonly attachments?: Attachments;
}

/** The result of a LeaseTimeToLive request. */
interface TimeToLive {
  /** Seconds, truncated toward zero; -1 from one second after the expiry. */
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
  /** The slots of its keys, in no particular order. */
  readonly slots: readonly number[];
}

interface DueCheckpoint {
  readonly id: bigint;
  readonly remainingTtlSeconds: number;
}

const TTL_SECONDS_MAX = 9_000_000_000n;
const SCAN_INTERVAL_MS = 500;
const REVOCATIONS_PER_SCAN_MAX = 500;
const REVOCATION_RETRY_MS = 3_000;
/**
 * With at least this many leases, a promotion spreads their expiries so that at most `SPREAD_PER_SECOND` are due in a
 * second.
 */
const SPREAD_LEASES_MIN = 1_000;
const SPREAD_PER_SECOND = 750;
const CHECKPOINT_REMAINING_MS_MIN = 300_000;
const CHECKPOINTS_PER_CALL_MAX = 1_000;
const NEVER = Number.POSITIVE_INFINITY;
/**
 * Time allowed for a client to open its keep-alive stream after its lease was granted or renewed. The host allows more
 * for the clients that need it (host/cluster/renewal-check.ts).
 */
const KEEP_ALIVE_GRACE_MS = 50;
/** Maximum time allowed for a client to find a new leader. It is the election timeout, if that is shorter. */
const FAILOVER_GRACE_MS_MAX = 1_000;

class Lease implements HeapItem {
  readonly id: bigint;
  /** The TTL in the log, which is what every member stores. */
  readonly storedTtlSeconds: number;
  /** The stored TTL, raised to this member's minimum. */
  readonly ttlSeconds: number;
  /** The remaining time at the last checkpoint; 0 without one. */
  remainingSeconds: number;
  expiryMs = NEVER;
  /** The expiry, or the time at which the revocation is retried. */
  dueMs = NEVER;
  heapIndex = -1;
  /** The time that jumps have taken from the lease, but not from `expiryMs`, because a client may be renewing it. */
  deferredMs = 0;
  /** When the lease was last scheduled for a checkpoint. */
  checkpointMs = 0;
  /** True from when a checkpoint is proposed until it is cleared. It may be applied at any time in between. */
  checkpointProposed = false;

  constructor(id: bigint, ttlSeconds: number, minimumTtlSeconds: number, remainingSeconds: number) {
    this.id = id;
    this.storedTtlSeconds = ttlSeconds;
    this.ttlSeconds = Math.max(ttlSeconds, minimumTtlSeconds);
    this.remainingSeconds = remainingSeconds;
  }
}

export class Lessor {
  readonly #options: LessorOptions;
  /** Updated by the key space with every put and deletion. */
  readonly attachments: Attachments;
  readonly #leases = new Map<bigint, Lease>();
  /** On the primary: all leases. */
  readonly #expiries = new DueHeap<Lease>();
  /** On the primary: the leases with enough time left for a checkpoint, in the order of `checkpointMs`. */
  readonly #checkpoints = new Set<Lease>();
  #nowMs = 0;
  #primary = false;
  #promotedMs = 0;
  #lastScanMs = Number.NEGATIVE_INFINITY;
  /** On the primary: the leases whose revocation was proposed but not applied yet. */
  readonly #revoking = new Set<bigint>();
  /** The time up to which expiries are confirmed. */
  #confirmedMs = Number.NEGATIVE_INFINITY;
  /** On the primary: the leases that are past their expiry, but for which a renewal waits that was sent in time. */
  readonly #awaitingRenewal = new Set<Lease>();
  /** Leases revoked on expiry that `takeExpired` has not returned; undefined unless the host is advancing time. */
  #expired: bigint[] | undefined;

  /** Reads the leases from the store, unless `stored` has them. The key space attaches their keys. */
  constructor(options: LessorOptions, stored?: readonly LeaseRecord[]) {
    this.#options = options;
    this.attachments = options.attachments ?? new Attachments();
    const records = stored ?? options.storage.list('lease').map(([, value]) => decodeLeaseRecord(value));
    for (const { id, ttlSeconds, remainingSeconds } of records) {
      this.#leases.set(id, new Lease(id, ttlSeconds, options.minimumTtlSeconds, remainingSeconds));
    }
  }

  /** Sets the time of the turn. Ignores a time earlier than the current one. */
  advance(nowMs: number): void {
    if (nowMs > this.#nowMs) this.#nowMs = nowMs;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  // Replicated state, which is the same on every member.

  get size(): number {
    return this.#leases.size;
  }

  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  /** Creates a lease. If the requested TTL is below the minimum, the lease gets the minimum. */
  grant(id: bigint, ttlSeconds: bigint): { ttlSeconds: number } | EtcdErrorCode {
    if (id === 0n) return EtcdErrorCode.LeaseNotFound;
    if (ttlSeconds > TTL_SECONDS_MAX) return EtcdErrorCode.LeaseTtlTooLarge;
    if (this.#leases.has(id)) return EtcdErrorCode.LeaseExist;
    const lease = new Lease(id, Math.max(Number(ttlSeconds), 1), this.#options.minimumTtlSeconds, 0);
    this.#leases.set(id, lease);
    this.#persist(lease);
    if (this.#primary) this.#extend(lease, this.#nowMs + lease.ttlSeconds * 1_000);
    return { ttlSeconds: lease.ttlSeconds };
  }

  /** Returns the index slots of a lease's keys, in no particular order. */
  slotsOf(id: bigint): number[] {
    return this.attachments.slotsOf(id);
  }

  /** Removes an existing lease whose keys are deleted: the last step of its revocation. */
  remove(id: bigint): void {
    const lease = this.#leases.get(id);
    assert(lease !== undefined && this.slotsOf(id).length === 0, 'a removed lease must exist and have no keys', { id });
    this.#leases.delete(id);
    if (this.#revoking.delete(id)) this.#expired?.push(id);
    this.#expiries.delete(lease);
    this.#awaitingRenewal.delete(lease);
    this.#checkpoints.delete(lease);
    this.#options.storage.delete('lease', leaseKey(id));
  }

  /**
   * Stores the remaining time of a lease for the next leader; 0 clears it. Ignores an unknown lease. A primary may have
   * computed the expiry from a checkpoint that is only cleared now, after the previous leader promised the client its
   * full TTL. The lease is then extended to its full TTL.
   */
  checkpoint(id: bigint, remainingTtlSeconds: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingSeconds = remainingTtlSeconds;
    if (this.#options.checkpointPersist) this.#persist(lease);
    if (remainingTtlSeconds > 0) return;
    lease.checkpointProposed = false;
    const expiryMs = this.#nowMs + lease.ttlSeconds * 1_000;
    if (this.#primary && lease.expiryMs > this.#nowMs && lease.expiryMs < expiryMs) this.#extend(lease, expiryMs);
  }

  // State of the primary, which is not replicated.

  get isPrimary(): boolean {
    return this.#primary;
  }

  /** Returns the remaining time of each lease in milliseconds. Primary only. */
  timesLeft(): ReadonlyMap<bigint, number> {
    return new Map([...this.#leases.values()].map(({ id, expiryMs }) => [id, expiryMs - this.#nowMs]));
  }

  /**
   * Makes this lessor the primary. Call once this member is the leader and has applied all earlier entries. Every lease
   * gets its TTL again plus `extendMs`, except that a lease in `timesLeft` gets exactly that time.
   */
  promote(extendMs: number, timesLeft?: ReadonlyMap<bigint, number>): void {
    this.#primary = true;
    this.#promotedMs = this.#nowMs;
    this.#expiries.clear();
    this.#checkpoints.clear();
    const leases = [...this.#leases.values()];
    for (const lease of leases) {
      const { remainingSeconds, ttlSeconds } = lease;
      const fullMs = (remainingSeconds > 0 ? remainingSeconds : ttlSeconds) * 1_000 + extendMs;
      lease.expiryMs = this.#nowMs + (timesLeft?.get(lease.id) ?? fullMs);
    }
    leases.sort(bySoonestExpiry);
    if (leases.length >= SPREAD_LEASES_MIN) spreadExpiries(leases);
    for (const lease of leases) this.#extend(lease, lease.expiryMs);
  }

  /**
   * Confirms the expiries up to `untilMs`, except where a waiting renewal was sent before the expiry. `sentMs` has the
   * time of the oldest such renewal, by lease. A lease whose revocation may be in the log stays expired (L6). Primary
   * only.
   */
  confirmExpiries(untilMs: number, sentMs: ReadonlyMap<bigint, number> = new Map()): void {
    if (untilMs < this.#confirmedMs) return;
    this.#confirmedMs = untilMs;
    for (const lease of this.#awaitingRenewal) this.#expiries.set(lease, lease.expiryMs);
    this.#awaitingRenewal.clear();
    for (const [id, atMs] of sentMs) {
      const lease = this.#leases.get(id);
      if (lease === undefined || lease.expiryMs > untilMs || lease.expiryMs <= atMs || this.#revoking.has(id)) continue;
      this.#awaitingRenewal.add(lease);
      this.#expiries.set(lease, NEVER);
    }
  }

  /**
   * Prepares the primary for the host advancing time by up to `maxMs`. Returns in `passMs` how much time may pass: until
   * the next lease that is not in `keptAlive` is due. The leases in `keptAlive` are renewed, as their clients would
   * have done meanwhile. If another lease was just granted or renewed, `waitMs` is how long to wait for its client to
   * open a keep-alive stream.
   *
   * A lease in `deferred` ages for later jumps, but keeps its real time: its client does not know of the jump, and would
   * renew too late.
   */
  planTimeJump(
    maxMs: number,
    keptAlive: ReadonlySet<bigint>,
    deferred: ReadonlySet<bigint> = new Set(),
  ): { readonly passMs: number; readonly waitMs: number } {
    assert(this.#primary, 'planTimeJump requires a primary lessor');
    const nowMs = this.#nowMs;
    let passMs = maxMs;
    let waitMs = 0;
    this.#expired ??= [];
    for (const lease of this.#leases.values()) {
      const { id, deferredMs, ttlSeconds } = lease;
      if (lease.expiryMs <= nowMs || keptAlive.has(id) || deferred.has(id)) continue;
      if (deferredMs > 0) this.#extend(lease, Math.max(lease.expiryMs - deferredMs, nowMs + 1));
      const { expiryMs } = lease;
      // Round up: with fractional milliseconds, the jump could end just before the expiry.
      const dueMs = Math.max(Math.ceil(expiryMs - nowMs), SCAN_INTERVAL_MS);
      if (dueMs > maxMs) continue;
      passMs = Math.min(passMs, dueMs);
      // A TTL begins in the future if a promotion has extended the lease.
      let beginMs = expiryMs - ttlSeconds * 1_000;
      if (beginMs > nowMs) beginMs = Math.min(beginMs, this.#promotedMs + FAILOVER_GRACE_MS_MAX);
      waitMs = Math.max(waitMs, beginMs + KEEP_ALIVE_GRACE_MS - nowMs);
    }
    if (waitMs > 0) return { passMs: 0, waitMs };
    for (const id of deferred) {
      const lease = this.#leases.get(id);
      if (lease === undefined || lease.expiryMs <= nowMs) continue;
      this.#extend(lease, lease.expiryMs + passMs, lease.deferredMs + passMs);
    }
    for (const id of keptAlive) {
      const lease = this.#leases.get(id);
      if (lease === undefined || !this.#isRenewable(lease)) continue;
      this.#extend(lease, nowMs + passMs + lease.ttlSeconds * 1_000);
    }
    return { passMs, waitMs: 0 };
  }

  /** Returns the leases that expire within `ms` unless they are renewed. Primary only. */
  listExpiringWithin(ms: number): bigint[] {
    const isExpiring = ({ expiryMs, deferredMs }: Lease): boolean =>
      expiryMs > this.#nowMs && expiryMs - deferredMs <= this.#nowMs + ms;
    return [...this.#leases.values()].filter(isExpiring).map(({ id }) => id);
  }

  /**
   * Takes back the time that renewals and promotions have given a lease in the last `ms`, because the host was told to
   * let it expire. This is the one exception to L1 and L2. Primary only.
   */
  backdate(id: bigint, ms: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    // Past the grace period too, so that `planTimeJump` does not wait for its client.
    const expiryMs = this.#nowMs + lease.ttlSeconds * 1_000 - ms - KEEP_ALIVE_GRACE_MS - 1;
    if (expiryMs < lease.expiryMs - lease.deferredMs) this.#extend(lease, expiryMs);
  }

  /** Makes the next `dueRevocations` scan regardless of the scan interval. Returns whether any lease is due. */
  forceScan(): boolean {
    this.#lastScanMs = Number.NEGATIVE_INFINITY;
    return this.#peekDue() !== undefined;
  }

  /** Whether a lease needs `confirmExpiries` or a revocation within `ms`. */
  isDueWithin(ms: number): boolean {
    return this.#awaitingRenewal.size > 0 || (this.#expiries.peek()?.dueMs ?? NEVER) <= this.#nowMs + ms;
  }

  /** Whether revocations were proposed that are not applied yet. */
  get isRevoking(): boolean {
    return this.#revoking.size > 0;
  }

  /**
   * Returns the leases that have expired since the first `planTimeJump` or the last call, in order. `continues` is
   * whether another step of the jump follows: leases that real time expires before that step belong to its result.
   */
  takeExpired(continues: boolean): bigint[] {
    const expired = this.#expired ?? [];
    this.#expired = continues ? [] : undefined;
    return expired;
  }

  /** Stops tracking expiries, because this member is no longer the leader. */
  demote(): void {
    this.#primary = false;
    this.#revoking.clear();
    this.#awaitingRenewal.clear();
    this.#expiries.clear();
    this.#checkpoints.clear();
    for (const lease of this.#leases.values()) lease.expiryMs = NEVER;
  }

  /**
   * Resets a lease to its full TTL. Primary only. If `clearsCheckpoint` is true, the next leader would still use the
   * lease's checkpoint: the caller must propose to clear it before responding to the client. On `expired`, the caller
   * must retry: until the lease is revoked, or until `confirmExpiries` has found that the renewal was sent in time.
   */
  renew(id: bigint): { ttlSeconds: number; clearsCheckpoint: boolean } | 'unknown' | 'expired' {
    assert(this.#primary, 'renew requires a primary lessor');
    const lease = this.#leases.get(id);
    if (lease === undefined) return 'unknown';
    if (!this.#isRenewable(lease)) return 'expired';
    this.#extend(lease, this.#nowMs + lease.ttlSeconds * 1_000);
    const clearsCheckpoint = lease.remainingSeconds > 0 || lease.checkpointProposed;
    return { ttlSeconds: lease.ttlSeconds, clearsCheckpoint };
  }

  /** Returns the remaining time of a lease, or undefined if there is no such lease. Primary only. */
  timeToLive(id: bigint): TimeToLive | undefined {
    assert(this.#primary, 'timeToLive requires a primary lessor');
    const lease = this.#leases.get(id);
    if (lease === undefined) return undefined;
    const remaining = Math.trunc((lease.expiryMs - lease.deferredMs - this.#nowMs) / 1_000);
    // As in etcd, an expired lease has 0 left for the first second and -1 after that. Adding 0 turns -0 into 0.
    const isExpired = lease.expiryMs <= this.#confirmedMs && !this.#awaitingRenewal.has(lease);
    const remainingSeconds = Math.max(remaining, isExpired ? -1 : 0) + 0;
    return { remainingSeconds, grantedSeconds: lease.ttlSeconds, slots: this.slotsOf(id) };
  }

  /** Returns all lease ids in order of expiry. Members other than the primary list the oldest first. */
  list(): bigint[] {
    return [...this.#leases.values()].sort(bySoonestExpiry).map(({ id }) => id);
  }

  /**
   * Returns the leases whose revocation should be proposed now, earliest first. Called every turn; it is cheap between
   * scans and while no lease is due.
   */
  dueRevocations(): bigint[] {
    const nowMs = this.#nowMs;
    const first = this.#peekDue();
    if (first === undefined || nowMs - this.#lastScanMs < SCAN_INTERVAL_MS) return [];
    this.#lastScanMs = nowMs;
    const due: bigint[] = [];
    for (let lease: Lease | undefined = first; lease !== undefined; lease = this.#peekDue()) {
      if (due.length === REVOCATIONS_PER_SCAN_MAX) break;
      due.push(lease.id);
      this.#revoking.add(lease.id);
      this.#expiries.set(lease, nowMs + REVOCATION_RETRY_MS);
    }
    return due;
  }

  /**
   * Returns the checkpoints to propose now, for leases that had more than five minutes left when they were scheduled,
   * `intervalMs` ago. Called every turn; it is cheap while none is due.
   */
  dueCheckpoints(intervalMs: number): DueCheckpoint[] {
    assert(intervalMs > 0, 'checkpoint interval must be positive');
    const due: DueCheckpoint[] = [];
    for (const lease of this.#checkpoints) {
      if (lease.checkpointMs + intervalMs > this.#nowMs || due.length === CHECKPOINTS_PER_CALL_MAX) break;
      this.#checkpoints.delete(lease);
      const remainingTtlSeconds = Math.ceil((lease.expiryMs - this.#nowMs) / 1_000);
      if (remainingTtlSeconds <= 0) continue;
      if (remainingTtlSeconds < lease.ttlSeconds) {
        lease.checkpointProposed = true;
        due.push({ id: lease.id, remainingTtlSeconds });
      }
      this.#scheduleCheckpoint(lease);
    }
    return due;
  }

  /** Asserts the invariants, for tests. */
  check(): void {
    this.attachments.check();
    this.#expiries.check();
    assert(this.#expiries.size === (this.#primary ? this.#leases.size : 0), 'expiry heap size must match the role');
    for (const lease of this.#leases.values()) {
      assert(this.#primary ? lease.dueMs >= lease.expiryMs : lease.expiryMs === NEVER, 'lease must not be due early');
      assert(lease.ttlSeconds >= this.#options.minimumTtlSeconds, 'TTL must not be below the minimum');
    }
  }

  #persist({ id, storedTtlSeconds: ttlSeconds, remainingSeconds }: Lease): void {
    this.#options.storage.put('lease', leaseKey(id), encodeLeaseRecord({ id, ttlSeconds, remainingSeconds }));
  }

  /** Returns the lease whose revocation is due first, if one is due. */
  #peekDue(): Lease | undefined {
    const lease = this.#expiries.peek();
    return lease !== undefined && lease.dueMs <= this.#nowMs && lease.expiryMs <= this.#confirmedMs ? lease : undefined;
  }

  #isRenewable(lease: Lease): boolean {
    return lease.expiryMs > this.#nowMs || this.#awaitingRenewal.has(lease);
  }

  #extend(lease: Lease, expiryMs: number, deferredMs = 0): void {
    this.#awaitingRenewal.delete(lease);
    lease.deferredMs = deferredMs;
    lease.expiryMs = expiryMs;
    this.#expiries.set(lease, expiryMs);
    this.#scheduleCheckpoint(lease);
  }

  /** Schedules the lease for a checkpoint after one interval, if it has enough time left and is not scheduled yet. */
  #scheduleCheckpoint(lease: Lease): void {
    if (lease.expiryMs - this.#nowMs <= CHECKPOINT_REMAINING_MS_MIN || this.#checkpoints.has(lease)) return;
    lease.checkpointMs = this.#nowMs;
    this.#checkpoints.add(lease);
  }
}

function bySoonestExpiry(left: Lease, right: Lease): number {
  if (left.expiryMs === right.expiryMs) return 0;
  return left.expiryMs < right.expiryMs ? -1 : 1;
}

/**
 * Delays expiries, preserving their order, so that at most SPREAD_PER_SECOND leases expire in any second. After a
 * leader failure many clients may not have renewed yet. Without the delay they would all lose their leases at once, and
 * renewals would queue up behind the revocations.
 */
function spreadExpiries(leases: readonly Lease[]): void {
  for (let at = SPREAD_PER_SECOND; at < leases.length; at += 1) {
    const earliestMs = leases[at - SPREAD_PER_SECOND]!.expiryMs + 1_000;
    if (leases[at]!.expiryMs < earliestMs) leases[at]!.expiryMs = earliestMs;
  }
}
