/**
 * Finds out, for one `advance`, which leases third-party clients keep alive. The only evidence for that is a renewal that
 * arrives after the check has begun. Without one, a lease is:
 *
 * - abandoned if it has no usable stream, or if only clients that answer probes could renew it, and none has;
 * - undecided if another client has it on a usable stream, because that client may renew it on a timer of its own.
 */
import type { Clock } from '../../runtime/clock.js';
import { listSuccessors, type RenewedLease, type ThirdPartyLeases } from '../endpoint/third-party-leases.js';
import type { ThirdPartyStream } from '../endpoint/third-party-stream.js';

/** The interval at which Go's client and jetcd send renewals and reopen a stream, and half as much for delays. */
const RENEWAL_ROUND_MS = 750;
/** Time allowed for reopening a stream: three attempts, or gRPC's first backoff of a second and one attempt. */
const REOPEN_MS = 2_000;
/** Time allowed for a client's own timer. It covers a TTL of 10 s, and is below the default timeout of test runners. */
const TIMER_MS = 4_000;
/** The end of a check in which new streams keep being probed. */
const CHECK_MS_MAX = 6_000;

/** What is known about a lease without a renewal. `pending` becomes one of the others in time. */
type Verdict = 'pending' | 'abandoned' | 'undecided';

export class RenewalCheck {
  readonly #clock: Clock;
  readonly #leases: ThirdPartyLeases;
  readonly #startedMs: number;
  readonly #renewalCount: number;
  readonly #probed = new Map<ThirdPartyStream, Set<bigint>>();

  constructor(clock: Clock, leases: ThirdPartyLeases) {
    this.#clock = clock;
    this.#leases = leases;
    this.#startedMs = clock.nowMs();
    this.#renewalCount = leases.renewalCount;
  }

  listKeptAlive(): bigint[] {
    return this.#leases.listRenewedAfter(this.#renewalCount);
  }

  /**
   * Probes the clients of the `listed` leases, and returns the undecided ones, or undefined while more evidence may
   * arrive. `due` has the leases that would expire. The others need a verdict too: with less time left, the lease of a
   * live client could expire before its next renewal.
   */
  poll(listed: readonly bigint[], due: ReadonlySet<bigint>): bigint[] | undefined {
    // A renewal may have arrived since the leader made the list. The check would not wait for a probe of that lease, and
    // a client that loses its stream while it has the probe's short TTL gives the lease up.
    const keptAlive = new Set(this.listKeptAlive());
    const unrenewed = listed.filter(id => !keptAlive.has(id));
    const elapsedMs = this.#clock.nowMs() - this.#startedMs;
    const streams = this.#leases.listUsableStreams();
    const { isIncomplete, hasClients, brokenMs } = this.#leases;
    const isReopening = this.#clock.nowMs() < brokenMs + REOPEN_MS;
    const judge = (id: bigint): Verdict => {
      const lease = this.#leases.find(id);
      const verdict = lease === undefined ? 'abandoned' : this.#judge(id, lease, streams, elapsedMs);
      if (verdict !== 'abandoned' || !due.has(id)) return verdict;
      // A client may be about to send the first renewal, or may have lost it with its stream.
      if ((hasClients || isReopening) && elapsedMs < RENEWAL_ROUND_MS) return 'pending';
      return lease === undefined && isIncomplete ? 'undecided' : verdict;
    };
    const verdicts = unrenewed.map(judge);
    if (verdicts.includes('pending') && elapsedMs < CHECK_MS_MAX) return undefined;
    return unrenewed.filter((_, at) => verdicts[at] !== 'abandoned');
  }

  #judge(id: bigint, lease: RenewedLease, usable: ReadonlySet<ThirdPartyStream>, elapsedMs: number): Verdict {
    const renewers = [...lease.renewals.keys()];
    const own = renewers.filter(stream => usable.has(stream));
    const successors = listSuccessors(lease, usable);
    const asked = [...own, ...successors.filter(({ isMultiplexed }) => isMultiplexed)];
    for (const stream of asked) this.#probeOnce(stream, id, lease);
    if (successors.some(({ isMultiplexed }) => !isMultiplexed)) return 'pending';
    if (asked.some(stream => stream.isProbing(id))) return 'pending';
    if (own.some(({ answersProbes }) => !answersProbes)) return elapsedMs < TIMER_MS ? 'pending' : 'undecided';
    const mayReopen = renewers.some(({ isBroken, peer }) => isBroken && peer.proxy?.isCut !== true);
    return mayReopen && elapsedMs < REOPEN_MS ? 'pending' : 'abandoned';
  }

  #probeOnce(stream: ThirdPartyStream, id: bigint, { untilMs }: RenewedLease): void {
    const probed = this.#probed.get(stream) ?? new Set();
    if (probed.has(id)) return;
    this.#probed.set(stream, probed.add(id));
    stream.probe(id, untilMs);
  }
}
