/**
 * Remembers which clients have granted and renewed each lease, for `kvorum top` and `cluster.advance()`. The store does
 * not know that, and a killed member forgets its streams.
 *
 * The host does not learn of an expiry, so an entry may outlive its lease. Only a member knows which leases exist.
 */
import { ProtoReader } from '../../base/proto.js';
import type { Clock } from '../../runtime/clock.js';
import type { Peer } from '../grpc/call.js';
import type { Renewer } from './renewer.js';

/** Number of leases that are remembered, at least. Up to twice as many are kept between two sweeps. */
const LEASES_MAX = 50_000;
/** Number of stale entries that are not worth a sweep. */
const SLACK_ENTRIES = 1_000;
/** A new leader restarts the TTL of every lease, so an entry is kept for this many TTLs. */
const TTLS_KEPT = 3;
/** The TTL of a lease until a response has the real one. */
const ASSUMED_TTL_MS = 60_000;

const ID_TAG = 0x10;
const TTL_TAG = 0x18;

/** The last renewal of a lease on one stream of a third-party client. */
export interface Renewal {
  readonly renewer: Renewer;
  /** The value of `renewalCount` after this renewal. */
  readonly number: number;
  /** Whether its connection also had the previous grant or renewal, and so was not opened for one renewal. */
  readonly reusesConnection: boolean;
  /** The time from the grant to this renewal; infinite unless it is the first. */
  readonly sinceGrantMs: number;
}

interface LeaseEntry<Owner> {
  /** The client that has last granted or renewed the lease. */
  owner: Owner;
  /** Its connection, if it is a third-party client. */
  peer: Peer | undefined;
  respondedMs: number;
  ttlMs: number;
  /** Those of the open streams, and that of the last stream even if it has ended. */
  renewals?: readonly Renewal[];
}

export class LeaseTable<Owner> {
  readonly entries = new Map<bigint, LeaseEntry<Owner>>();
  /** The open keep-alive streams of third-party clients. */
  readonly renewers = new Set<Renewer>();
  /** Called when one of them has become long-lived. */
  onLongLived: (() => void) | undefined;
  /** The number of renewals by third-party clients so far. */
  renewalCount = 0;
  /** Whether a third-party client has ever granted or renewed a lease. */
  hasThirdParties = false;
  readonly #clock: Pick<Clock, 'nowMs'>;
  #sizeAfterSweep = 0;
  #incompleteUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** Whether a third-party client may still renew a lease that did not fit into the table. */
  get isIncomplete(): boolean {
    return this.#clock.nowMs() < this.#incompleteUntilMs;
  }

  /** Notes a LeaseGrantResponse or a LeaseKeepAliveResponse. Their first fields are the same. */
  noteResponse(kind: 'grant' | 'renewal', response: Uint8Array, owner: Owner, peer: Peer | undefined): void {
    let id = 0n;
    let ttlSeconds = 0;
    for (const reader = new ProtoReader(response); reader.more(); ) {
      const tag = reader.tag();
      if (tag === ID_TAG) id = reader.bigint64();
      else if (tag === TTL_TAG) ttlSeconds = reader.int64();
      else reader.skip(tag); // an entry needs no other field
    }
    // A grant may reuse the ID of a lease that has ended.
    if (kind === 'grant' || ttlSeconds <= 0) this.entries.delete(id);
    if (ttlSeconds <= 0) return;
    this.hasThirdParties ||= peer !== undefined;
    const entry = this.#findOrAdd(id, owner);
    entry.owner = owner;
    entry.peer = peer;
    entry.respondedMs = this.#clock.nowMs();
    entry.ttlMs = 1_000 * ttlSeconds;
  }

  /** Notes the renewal of a third-party client. It shows that the client is alive, even if it fails. */
  noteRenewal(id: bigint, owner: Owner, renewer: Renewer): void {
    const entry = this.#findOrAdd(id, owner);
    const { peer, renewals, respondedMs } = entry;
    const isFirst = peer !== undefined && renewals === undefined;
    this.renewalCount += 1;
    this.hasThirdParties = true;
    const renewal = {
      renewer,
      number: this.renewalCount,
      reusesConnection: peer === renewer.peer,
      sinceGrantMs: isFirst ? this.#clock.nowMs() - respondedMs : Number.POSITIVE_INFINITY,
    };
    entry.renewals = [...(renewals ?? []).filter(each => each.renewer !== renewer && each.renewer.stream), renewal];
  }

  #findOrAdd(id: bigint, owner: Owner): LeaseEntry<Owner> {
    const found = this.entries.get(id);
    if (found !== undefined) return found;
    if (this.entries.size >= 2 * this.#sizeAfterSweep + SLACK_ENTRIES) this.#sweep();
    const entry = { owner, peer: undefined, respondedMs: this.#clock.nowMs(), ttlMs: ASSUMED_TTL_MS };
    this.entries.set(id, entry);
    return entry;
  }

  /** Removes the stale entries, and beyond the limit those of the leases that were granted first. */
  #sweep(): void {
    const { entries } = this;
    const nowMs = this.#clock.nowMs();
    for (const [id, each] of entries) if (each.respondedMs + TTLS_KEPT * each.ttlMs <= nowMs) entries.delete(id);
    for (const [id, { respondedMs, ttlMs, renewals }] of entries) {
      if (entries.size <= LEASES_MAX) break;
      entries.delete(id);
      if (renewals !== undefined) this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, respondedMs + ttlMs);
    }
    this.#sizeAfterSweep = entries.size;
  }
}
