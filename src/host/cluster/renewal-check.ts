/** Collects, for one `advance`, the evidence of which leases third-party clients keep alive. lease-verdict.ts decides. */
import type { Clock } from '../../runtime/clock.js';
import { poll } from '../../runtime/retry.js';
import type { Peer } from '../grpc/call.js';
import type { Interceptor } from '../intercept/interceptor.js';
import type { Renewal } from '../intercept/lease-table.js';
import type { Renewer } from '../intercept/renewer.js';
import { decideLease, type Evidence, type Verdict } from './lease-verdict.js';

/** The interval at which Go's client and jetcd send renewals, and half as much for delays. */
const RENEWAL_ROUND_MS = 750;
/** Time allowed for a client's own timer. It covers a TTL of 10 s, and is below the default timeout of test runners. */
const WAIT_MS = 4_000;
/** The end of a wait in which a stream that was reopened late is still being probed. */
const WAIT_MS_MAX = 6_000;
const POLL_MS = 25;

export class RenewalCheck {
  readonly #clock: Clock;
  readonly #renewals: Interceptor['renewals'];
  readonly #listReachable: () => readonly string[];
  readonly #startedMs: number;
  readonly #renewalCount: number;
  /** The streams that have ignored a probe, by lease. */
  readonly #ignored = new Map<bigint, Set<Renewer>>();
  /** The verdicts at the end of the wait. They hold unless later evidence decides otherwise. */
  #verdicts = new Map<bigint, Verdict>();

  /** `listReachable` returns the names of the members that exchange messages with the leader. */
  constructor(clock: Clock, renewals: Interceptor['renewals'], listReachable: () => readonly string[]) {
    this.#clock = clock;
    this.#renewals = renewals;
    this.#listReachable = listReachable;
    this.#startedMs = clock.nowMs();
    this.#renewalCount = renewals.leases.renewalCount;
  }

  /** Waits for the verdicts of the leases that would expire, and returns the undecided ones. `prepare` runs each round. */
  waitForVerdicts(due: readonly bigint[], prepare: () => void): Promise<bigint[]> {
    const { entries, renewers } = this.#renewals.leases;
    const listUndecided = (): bigint[] | undefined => {
      prepare();
      const waitedMs = this.#clock.nowMs() - this.#startedMs;
      const { verdicts, isProbing } = this.#decide(due, true);
      this.#verdicts = verdicts;
      const undecided = due.filter(id => verdicts.get(id) === 'undecided');
      if (undecided.length > 0) return waitedMs < (isProbing ? WAIT_MS_MAX : WAIT_MS) ? undefined : undecided;
      // A client may be about to send its first renewal, or to open the stream for it.
      const hasStreams = [...renewers].some(each => !isBlocked(each));
      const mayBegin = (id: bigint): boolean => hasStreams || mayBeConnected(entries.get(id)?.peer);
      const isEarly = waitedMs < RENEWAL_ROUND_MS && due.some(id => verdicts.get(id) === 'abandoned' && mayBegin(id));
      return isEarly ? undefined : [];
    };
    return poll(this.#clock, listUndecided, { delayMs: POLL_MS });
  }

  /** Returns the leases that the next step renews, and those whose verdict is deferred. */
  listSurvivors(): Record<'renewed' | 'deferred', bigint[]> {
    const survivors = { renewed: [] as bigint[], deferred: [] as bigint[] };
    const { entries, hasThirdParties } = this.#renewals.leases;
    const ids = hasThirdParties ? [...entries].flatMap(([id, { renewals }]) => (renewals ? [id] : [])) : [];
    for (const [id, latest] of this.#decide(ids, false).verdicts) {
      const verdict = latest === 'deferred' ? (this.#verdicts.get(id) ?? latest) : latest;
      if (verdict === 'renewed' || verdict === 'deferred') survivors[verdict].push(id);
    }
    return survivors;
  }

  /** Decides each lease, and probes the clients of the undecided ones. */
  #decide(ids: readonly bigint[], isDue: boolean): { verdicts: Map<bigint, Verdict>; isProbing: boolean } {
    const { entries, renewers, isIncomplete } = this.#renewals.leases;
    const reachable = this.#listReachable();
    const usable = new Set([...renewers].filter(each => reachable.includes(each.member) && !isBlocked(each)));
    const waitedMs = this.#clock.nowMs() - this.#startedMs;
    const verdicts = new Map<bigint, Verdict>();
    let isProbing = false;
    for (const id of ids) {
      const entry = entries.get(id);
      const ignored = this.#ignored.get(id) ?? new Set();
      const unanswered: Renewer[] = [];
      const describe = (renewal: Renewal): Evidence => {
        const { renewer } = renewal;
        const blocker = this.#renewals.findRenewalBlocker(renewer.peer.proxy?.name);
        // The rule has its effect without a renewal on which it could fire.
        if (isDue) blocker?.waive();
        const asked = renewer.stream ? [renewer].filter(each => usable.has(each)) : renewer.listSuccessors(usable);
        unanswered.push(...asked.filter(each => !ignored.has(each) && (each === renewer || each.isLongLived)));
        return {
          stream: classifyStream(renewal),
          hasRenewed: renewal.number > this.#renewalCount,
          isBlocked: blocker !== undefined || isBlocked(renewer),
          isReachable: reachable.includes(renewer.member),
          answersProbes: renewer.answersProbes,
          probe: asked.length === 0 ? 'none' : asked.every(each => ignored.has(each)) ? 'ignored' : 'running',
        };
      };
      const evidence = entry === undefined && isIncomplete ? undefined : (entry?.renewals?.map(describe) ?? []);
      verdicts.set(id, decideLease({ isDue, evidence, waitedMs }));
      if (entry === undefined || verdicts.get(id) !== 'undecided') continue;
      this.#ignored.set(id, ignored);
      for (const each of unanswered) each.probe(id, entry.respondedMs + entry.ttlMs, () => ignored.add(each));
      isProbing ||= unanswered.length > 0;
    }
    return { verdicts, isProbing };
  }
}

function classifyStream({ renewer, reusesConnection, sinceGrantMs }: Renewal): Evidence['stream'] {
  if (renewer.stream !== undefined) return 'open';
  if (renewer.isBroken) return 'broken';
  const hasExited = renewer.peer.connectionState?.() === 'closed' && (renewer.answersProbes || reusesConnection);
  // npm's etcd3 opens its stream with the grant, and a test may release the lease at once.
  const beganWithGrant = renewer.userAgent.includes('grpc-node-js') && sinceGrantMs < RENEWAL_ROUND_MS;
  return hasExited || renewer.isLongLived || beganWithGrant || renewer.end === 'silenced' ? 'released' : 'single';
}

function isBlocked({ peer, stream }: { readonly peer: Peer; readonly stream?: Renewer['stream'] }): boolean {
  return peer.proxy?.isCut === true || peer.proxy?.isClosed === true || stream?.isStalled() === true;
}

function mayBeConnected(peer: Peer | undefined): boolean {
  return peer?.connectionState !== undefined && peer.connectionState() !== 'closed' && !isBlocked({ peer });
}
