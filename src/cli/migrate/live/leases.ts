/**
 * The source's leases at the target: the same ids and TTLs, renewed there for as long as they exist at the source.
 *
 * A lease that has ended at the source is revoked at the target only when no key is attached to it any more. The
 * deletions of its keys come from the source's history, so a wrong response about a lease cannot delete a key.
 */
import { type EtcdClient, EtcdError, GrpcCode } from '../../../client/client.js';
import { LeaseKeeper } from '../../../client/lease/keep-alive.js';
import { forEachConcurrently } from '../../../runtime/concurrency.js';
import { foreignWriteError } from './errors.js';
import { listLeases } from './lease-list.js';

/** A lease has expired at the target, and its keys with it, although the source still has it. */
export class LeaseExpiredError extends Error {}

interface SourceLease {
  /** The granted TTL. */
  readonly ttlSeconds: number;
  /** The `performance.now()` before which the lease cannot expire. */
  readonly validUntilMs: number;
}

export type SourceLeases = ReadonlyMap<bigint, SourceLease>;

/** The TTL for a lease that has ended at the source, but has keys at the revision that is being copied. */
const ENDED_LEASE_TTL_SECONDS = 10;

export class MirroredLeases {
  readonly #source: EtcdClient;
  readonly #target: EtcdClient;
  readonly #keeper: LeaseKeeper;
  /** The leases that the target had at the start, and those granted since. Any other one belongs to a client. */
  readonly #owned = new Set<bigint>();
  /** The TTL that this process requested for a lease. The target may have raised it to its minimum. */
  readonly #requestedTtls = new Map<bigint, number>();
  readonly #renewed = new Set<bigint>();
  #isFirstSync = true;
  #hasExpired = false;

  constructor(source: EtcdClient, target: EtcdClient) {
    this.#source = source;
    this.#target = target;
    this.#keeper = new LeaseKeeper(target.channel);
  }

  /** Returns the leases that the source has now. */
  async readSource(): Promise<SourceLeases> {
    const leases = new Map<bigint, SourceLease>();
    await forEachConcurrently(await listLeases(this.#source), async id => {
      const requestedMs = performance.now();
      const lease = await this.#source.leaseTimeToLive(id);
      if (lease === undefined) return;
      // The server rounds the remaining time down.
      leases.set(id, { ttlSeconds: lease.grantedTtlSeconds, validUntilMs: requestedMs + lease.ttlSeconds * 1000 });
    });
    return leases;
  }

  /**
   * Compares the target's leases with `wanted`, and corrects them. Returns the number of corrections. Rejects with
   * StartError if a client has granted a lease at the target.
   */
  async sync(wanted: SourceLeases): Promise<number> {
    this.#hasExpired = false;
    const found = await listLeases(this.#target);
    if (this.#isFirstSync) for (const id of found) this.#owned.add(id);
    this.#isFirstSync = false;
    if ([...found].some(id => !this.#owned.has(id))) throw foreignWriteError();
    for (const id of [...this.#renewed]) if (!found.has(id)) this.#stopRenewing(id);
    let corrections = 0;
    await forEachConcurrently(wanted, async ([id, { ttlSeconds: ttl }]) => {
      if (!found.has(id) || !(await this.#hasTtl(id, ttl))) {
        corrections += 1;
        // The source has reused the id. The caller's comparison of keys restores those that this deletes.
        if (found.has(id)) await this.#revoke(id);
      }
      await this.#grant(id, ttl);
    });
    const revoked = await this.#revokeEnded(wanted);
    return corrections + revoked;
  }

  /** Grants the leases that are new at the source, and revokes those that have ended. Rejects with LeaseExpiredError. */
  async follow(): Promise<void> {
    if (this.#hasExpired) throw new LeaseExpiredError('a lease ended at the target while it could not be renewed');
    const listed = await listLeases(this.#source);
    const added = [...listed].filter(id => !this.#renewed.has(id));
    await forEachConcurrently(added, async id => {
      const ttl = await grantedTtl(this.#source, id);
      if (ttl !== undefined) await this.#grant(id, ttl);
    });
    await this.#revokeEnded(listed);
  }

  /** Makes sure that the target has the leases `ids`, so that keys can be attached to them. */
  async ensure(ids: ReadonlySet<bigint>): Promise<void> {
    const missing = [...ids].filter(id => !this.#renewed.has(id));
    await forEachConcurrently(missing, async id => {
      await this.#grant(id, (await grantedTtl(this.#source, id)) ?? ENDED_LEASE_TTL_SECONDS);
    });
  }

  /** Stops all renewals. The clients of the leases take over. */
  close(): void {
    for (const id of [...this.#renewed]) this.#stopRenewing(id);
  }

  async #hasTtl(id: bigint, wanted: number): Promise<boolean> {
    const found = (await grantedTtl(this.#target, id)) ?? 0;
    return found === wanted || (found > wanted && this.#requestedTtls.get(id) === wanted);
  }

  async #grant(id: bigint, ttlSeconds: number): Promise<void> {
    if (this.#renewed.has(id)) return;
    this.#owned.add(id);
    await this.#target
      .leaseGrant({ id, ttlSeconds })
      .then(() => this.#requestedTtls.set(id, ttlSeconds), ignoreCode(GrpcCode.FailedPrecondition));
    this.#renewed.add(id);
    const lost = (): void => {
      if (this.#renewed.delete(id)) this.#hasExpired = true;
    };
    // A lease that already existed may be about to expire, so it counts as due for renewal.
    this.#keeper.keep({ id, lost }, ttlSeconds, this.#keeper.nowMs() - (ttlSeconds * 1000) / 3);
  }

  /** Revokes the leases that are not `listed`, have no keys, and have ended according to the source's leader. */
  async #revokeEnded(listed: { has(id: bigint): boolean }): Promise<number> {
    let revoked = 0;
    const unlisted = [...this.#owned].filter(id => !listed.has(id));
    await forEachConcurrently(unlisted, async id => {
      if ((await grantedTtl(this.#source, id)) !== undefined) return;
      const lease = await this.#target.leaseTimeToLive(id, { keys: true });
      if (lease !== undefined && lease.keyBytes.length > 0) return;
      await this.#revoke(id);
      if (lease !== undefined) revoked += 1;
    });
    return revoked;
  }

  async #revoke(id: bigint): Promise<void> {
    this.#stopRenewing(id);
    await this.#target.leaseRevoke(id).catch(ignoreCode(GrpcCode.NotFound));
    this.#owned.delete(id);
    this.#requestedTtls.delete(id);
  }

  #stopRenewing(id: bigint): void {
    this.#renewed.delete(id);
    this.#keeper.drop(id);
  }
}

/** Returns undefined if the lease has ended. The leader responds to this request. */
async function grantedTtl(client: EtcdClient, id: bigint): Promise<number | undefined> {
  return (await client.leaseTimeToLive(id))?.grantedTtlSeconds;
}

function ignoreCode(code: number): (error: unknown) => void {
  return error => {
    if (!(error instanceof EtcdError && error.code === code)) throw error;
  };
}
