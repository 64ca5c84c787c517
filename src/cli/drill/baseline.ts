/** Decides when a program is steady, and which of its activity must work again after an incident. Pure. */
import type { Activity, Lease, Named } from './activity.js';
import { type Expectation, type Observation, START_MS_MAX, STEADY_MS } from './expectations/expectation.js';
import { awaitsRenewal, exists, expectLeases, type LeaseBaseline } from './expectations/leases.js';
import { expectLogin } from './expectations/login.js';
import { expectAnyRequest, expectRegularRequests, listRequests } from './expectations/requests.js';
import { expectWatches, listEndedRanges } from './expectations/watches.js';
import { notApplicable, type Outcome } from './outcome.js';
import type { ActivityKind, Plan } from './plans.js';

export interface Baseline extends Omit<LeaseBaseline, 'expectations'> {
  readonly atMs: number;
  readonly expectations: readonly Expectation[];
  /** The names of the requests that recur too rarely for a verdict. */
  readonly rareRequests: readonly string[];
  /** The watches and keys that the program had already ended. */
  readonly ended: readonly Named[];
  /** The leases of the candidates for locks and elections. */
  readonly lockLeases: readonly Lease[];
}

export interface BaselineOptions {
  /** Whether a probe has told the drill that the program has started. */
  readonly hasProbe: boolean;
  /** The leased keys that were not renewed in time in an earlier trial. */
  readonly ignoredKeys: ReadonlySet<string>;
}

/** Returns undefined until the program is steady. */
export function findBaseline(
  observation: Observation,
  { hasProbe, ignoredKeys }: BaselineOptions,
): Baseline | undefined {
  const { activity, startMs, nowMs, timeoutMs } = observation;
  const elapsedMs = nowMs - startMs;
  const mayBeStarting = elapsedMs < START_MS_MAX;
  if (mayBeStarting && nowMs - Math.max(startMs, activity.changedMs) < STEADY_MS) return undefined;
  // The program needs one interval to notice a loss, and one more to renew the new lease.
  const waitMs = Math.max(timeoutMs / 2, START_MS_MAX);
  const undecided = listRequests('undecided', observation);
  if (elapsedMs < waitMs && (undecided.length > 0 || awaitsRenewal(observation, waitMs, ignoredKeys))) return undefined;

  const leases = expectLeases(observation);
  const work = [...leases.expectations, ...expectWatches(observation), ...expectRegularRequests(observation)];
  if (work.length === 0 && !hasProbe) {
    if (mayBeStarting) return undefined;
    work.push(...expectAnyRequest(observation));
  }
  return {
    ...leases,
    atMs: nowMs,
    expectations: [...expectLogin(observation), ...work],
    rareRequests: [...listRequests('rare', observation), ...undecided],
    ended: [...listEndedRanges(activity), ...activity.deletedKeys],
    lockLeases: listLockLeases(activity).filter(exists),
  };
}

/** A conditional put with a lease that the program then ignores is data with an expiry, and not a lock. */
export function listLockLeases({ leases }: Activity): Lease[] {
  return [...leases.values()].filter(
    ({ lock, renewals, isRevoked }) => lock !== undefined && (renewals.hasOccurred || isRevoked),
  );
}

export function listExpectations({ expectations }: Baseline, ...kinds: readonly ActivityKind[]): Expectation[] {
  return expectations.filter(({ kind }) => kinds.includes(kind));
}

/** Returns the outcome of an incident that would show nothing about the program; undefined if it applies. */
export function findSkip({ target }: Plan, baseline: Baseline, asksService: boolean): Outcome | undefined {
  if (target !== undefined && listExpectations(baseline, ...target.kinds).length === 0) {
    if (!target.kinds.includes('lease') || !baseline.hasSlowLease) return notApplicable(target.missing);
    return { ...notApplicable('the program renews its leases too rarely; raise --timeout'), isInconclusive: true };
  }
  if (asksService || baseline.expectations.some(({ kind }) => kind !== 'login')) return undefined;
  return { ...notApplicable('the program is idle after its start; test it with --probe'), isInconclusive: true };
}

/** Returns the member that serves most of the tested watches, or else of the leases, or else of the requests. */
export function chooseMember(baseline: Baseline, { allRequests }: Activity): string | undefined {
  for (const kinds of [['watch'], ['key', 'lease'], ['requests']] as const) {
    const members = listExpectations(baseline, ...kinds).flatMap(each => each.members);
    const count = (member: string): number => members.filter(each => each === member).length;
    if (members.length > 0) return [...new Set(members)].sort((a, b) => count(b) - count(a))[0];
  }
  return allRequests.successes.members.at(-1);
}
