/**
 * Records the renewals of clients other than kvorum's own, for `cluster.advance()` (host/cluster/renewal-check.ts).
 *
 * kvorum's client tells its stream when it stops renewing one of its leases, so a member can tell from its open streams
 * which leases are kept alive. Other clients give no such sign: etcd's Go client keeps its stream open for good. The
 * record is in the host because a killed member forgets its streams.
 */
import type { Clock } from '../../runtime/clock.js';
import { Method } from '../../wire/methods.js';
import { type Call, type CallListener, isThirdParty, type Peer } from '../grpc/call.js';
import { LONG_LIVED_MS, type StreamListener, ThirdPartyStream } from './third-party-stream.js';

/** Number of leases that are remembered, at least. A client does not announce that it is done with one. */
const LEASES_MAX = 20_000;
/** Number of stale entries that are not worth a sweep. */
const SLACK_ENTRIES = 64;

/** A lease that a third-party client has renewed. */
export interface RenewedLease {
  /** The real time at which the TTL of the last response passes. Infinite before the first response. */
  untilMs: number;
  /** The open streams that have renewed it, and the last one that has ended, each with the number of its last renewal. */
  readonly renewals: Map<ThirdPartyStream, number>;
}

export class ThirdPartyLeases {
  readonly #clock: Clock;
  readonly #isReachable: (member: string) => boolean;
  readonly #streams = new Set<ThirdPartyStream>();
  /** The connections that have requested a lease. Their clients may be about to open a stream. */
  readonly #grantees = new Set<Peer>();
  #granteesAfterSweep = 0;
  /** In the order of their last renewals. */
  #leases = new Map<bigint, RenewedLease>();
  #leasesAfterSweep = 0;
  #renewalCount = 0;
  #brokenMs = Number.NEGATIVE_INFINITY;
  #forgottenUntilMs = Number.NEGATIVE_INFINITY;
  /** The expired leases whose streams were broken, each with the streams that have been told. */
  readonly #expired = new Map<bigint, WeakSet<ThirdPartyStream>>();

  /** `isReachable` returns whether the leader exchanges messages with the member of that name. */
  constructor(clock: Clock, isReachable: (member: string) => boolean) {
    this.#clock = clock;
    this.#isReachable = isReachable;
  }

  /** Opens a LeaseGrant or LeaseKeepAlive call at `member` with `service`, and follows that of a third party. */
  observe(call: Call, method: Method, member: string, service: (call: Call) => StreamListener): CallListener {
    if (!isThirdParty(call)) return service(call);
    if (method === Method.LeaseGrant) {
      this.#addGrantee(call.peer);
      return service(call);
    }
    const stream: ThirdPartyStream = new ThirdPartyStream(this.#clock, call, member, {
      requested: id => this.#onRequest(stream, id),
      responded: (id, ttlSeconds) => this.#onResponse(id, ttlSeconds),
      ended: () => {
        this.#streams.delete(stream);
        if (stream.isBroken) this.#brokenMs = stream.endedMs;
      },
    });
    this.#streams.add(stream);
    if (this.#expired.size > 0 && stream.answersProbes) {
      this.#clock.setTimeout(() => this.#reportTo([stream]), 2 * LONG_LIVED_MS).unref();
    }
    return stream.open(call, service);
  }

  /** The number of renewals so far. Each has the next number. */
  get renewalCount(): number {
    return this.#renewalCount;
  }

  /** The time at which the cluster last broke a stream. */
  get brokenMs(): number {
    return this.#brokenMs;
  }

  /** Whether a client is connected that may be about to renew a lease for the first time. */
  get hasClients(): boolean {
    const isConnected = (peer: Peer): boolean => peer.connectionState?.() === 'open' && peer.proxy?.isCut !== true;
    return [...this.#streams].some(({ canRenew }) => canRenew) || [...this.#grantees].some(isConnected);
  }

  /** Whether a client may still renew a lease that did not fit into the record. */
  get isIncomplete(): boolean {
    return this.#clock.nowMs() < this.#forgottenUntilMs && this.hasClients;
  }

  /** Whether no third-party client has used leases. */
  get isUnused(): boolean {
    return this.#renewalCount === 0 && !Number.isFinite(this.#brokenMs) && !this.hasClients;
  }

  /** Returns undefined unless a client has renewed the lease within its TTL, in real time. */
  find(id: bigint): RenewedLease | undefined {
    const lease = this.#leases.get(id);
    return lease !== undefined && lease.untilMs > this.#clock.nowMs() ? lease : undefined;
  }

  /** Returns the leases that were renewed after the first `renewalCount` renewals, by clients that can do so again. */
  listRenewedAfter(renewalCount: number): bigint[] {
    if (renewalCount === this.#renewalCount) return [];
    const reaches = this.#createReachCheck();
    const isEvidence = ([stream, number]: [ThirdPartyStream, number]): boolean =>
      number > renewalCount && stream.isClientConnected && reaches(stream);
    return [...this.#leases].flatMap(([id, { renewals }]) => ([...renewals].some(isEvidence) ? [id] : []));
  }

  /** Returns the streams on which a renewal would reach the leader. */
  listUsableStreams(): Set<ThirdPartyStream> {
    const reaches = this.#createReachCheck();
    return new Set([...this.#streams].filter(stream => stream.canRenew && reaches(stream)));
  }

  /**
   * Ends the streams that require a leader at a member that is cut off from it. The member would do that after three
   * election timeouts, which a clock jump skips.
   */
  failOver(member: string): void {
    for (const stream of [...this.#streams]) if (stream.member === member) stream.endIfLeaderRequired();
  }

  /** Notes the leases that `advance` has expired. A member reports them only on the streams that have renewed them. */
  noteExpired(ids: readonly bigint[]): void {
    for (const id of ids) {
      const lease = this.find(id);
      if (lease !== undefined && findReplacedStream(lease)?.isBroken === true) this.#expired.set(id, new WeakSet());
    }
  }

  /** Sends a TTL of 0 for those leases on the streams that may have replaced theirs. Returns whether it has sent any. */
  reportExpired(): boolean {
    return this.#reportTo([...this.#streams]);
  }

  #reportTo(candidates: readonly ThirdPartyStream[]): boolean {
    if (this.#expired.size === 0) return false;
    const reaches = this.#createReachCheck();
    // A proxy that is cut holds the report by itself.
    const streams = candidates.filter(stream => stream.isOpen && stream.isMultiplexed && reaches(stream));
    let hasSent = false;
    for (const [id, told] of this.#expired) {
      const lease = this.find(id);
      if (lease === undefined) this.#expired.delete(id);
      for (const stream of lease === undefined ? [] : listSuccessors(lease, streams)) {
        if (told.has(stream)) continue;
        told.add(stream);
        stream.respond(id, 0);
        hasSent = true;
      }
    }
    return hasSent;
  }

  /** Returns a function that asks the topology only once for each member. */
  #createReachCheck(): (stream: ThirdPartyStream) => boolean {
    const reachable = new Map<string, boolean>();
    return ({ member }) => {
      if (!reachable.has(member)) reachable.set(member, this.#isReachable(member));
      return reachable.get(member) === true;
    };
  }

  #addGrantee(peer: Peer): void {
    if (peer.connectionState === undefined) return;
    this.#grantees.add(peer);
    if (this.#grantees.size <= 2 * this.#granteesAfterSweep + SLACK_ENTRIES) return;
    for (const each of this.#grantees) if (each.connectionState?.() !== 'open') this.#grantees.delete(each);
    this.#granteesAfterSweep = this.#grantees.size;
  }

  #onRequest(stream: ThirdPartyStream, id: bigint): void {
    const lease = this.find(id) ?? { untilMs: Number.POSITIVE_INFINITY, renewals: new Map() };
    if (!lease.renewals.has(stream)) {
      for (const each of lease.renewals.keys()) if (!each.isOpen) lease.renewals.delete(each);
    }
    this.#renewalCount += 1;
    lease.renewals.set(stream, this.#renewalCount);
    this.#expired.delete(id);
    this.#leases.delete(id);
    this.#leases.set(id, lease);
    if (this.#leases.size > 2 * this.#leasesAfterSweep + SLACK_ENTRIES) this.#sweep();
  }

  #onResponse(id: bigint, ttlSeconds: number): void {
    const lease = this.#leases.get(id);
    if (ttlSeconds <= 0) this.#leases.delete(id);
    else if (lease !== undefined) lease.untilMs = this.#clock.nowMs() + ttlSeconds * 1_000;
  }

  #sweep(): void {
    const nowMs = this.#clock.nowMs();
    const current = [...this.#leases].filter(([, { untilMs }]) => untilMs > nowMs);
    for (const [, { untilMs, renewals }] of current.slice(0, -LEASES_MAX)) {
      const isHeld =
        Number.isFinite(untilMs) && [...renewals.keys()].some(({ isOpen, isBroken }) => isOpen || isBroken);
      if (isHeld) this.#forgottenUntilMs = Math.max(this.#forgottenUntilMs, untilMs);
    }
    this.#leases = new Map(current.slice(-LEASES_MAX));
    this.#leasesAfterSweep = this.#leases.size;
    for (const id of this.#expired.keys()) if (!this.#leases.has(id)) this.#expired.delete(id);
  }
}

/**
 * Returns those of `streams` that may have replaced an ended stream of the lease. The protocol does not identify a
 * client, and Go's client and jetcd renew a lease on a new stream only when its renewal is due.
 */
export function listSuccessors(lease: RenewedLease, streams: Iterable<ThirdPartyStream>): ThirdPartyStream[] {
  const ended = findReplacedStream(lease);
  if (ended === undefined) return [];
  return [...streams].filter(({ answersProbes, openedMs }) => answersProbes && openedMs >= ended.endedMs);
}

function findReplacedStream({ renewals }: RenewedLease): ThirdPartyStream | undefined {
  return [...renewals.keys()].find(({ isOpen, answersProbes }) => !isOpen && answersProbes);
}
