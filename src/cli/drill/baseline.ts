/** Decides when a program is steady, and which of its activity must work again after an incident. Pure. */
import type { Activity, Lease, Named } from './activity.js';
import { type Expectation, type Observation, START_MS_MAX, STEADY_MS } from './expectations/expectation.js';
import { awaitsRenewal, exists, expectLeases, isDueWithin, type LeaseBaseline } from './expectations/leases.js';
import { expectLogin } from './expectations/login.js';
import { expectAnyRequest, expectRegularRequests, hasMixedRequests, listRequests } from './expectations/requests.js';
import { expectWatches, listEndedRanges } from './expectations/watches.js';
import { type Finding, report } from './findings.js';
import type { ActivityKind, Plan } from './plans.js';

export interface Baseline extends Omit<LeaseBaseline, 'ignoredKeys'> {
  readonly atMs: number;
  /** The names of the leased keys that the program renews too rarely for a verdict, or never. */
  readonly ignoredKeys: readonly string[];
  /** Those of them that a longer timeout may get tested. */
  readonly slowKeys: readonly string[];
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
  const steadyMs = Math.max(startMs, activity.changedMs) + STEADY_MS;
  // A program that uses a new watch or key for each job never pauses, so this wait has a limit.
  if (mayBeStarting && nowMs < steadyMs) return undefined;
  // The steps of a slow start look like a loop over unrelated keys, but only a loop sends another request.
  const hasContinued = activity.allRequests.successes.lastMs >= steadyMs;
  if (mayBeStarting && !hasContinued && hasMixedRequests(observation)) return undefined;
  // The program needs one interval to notice a loss, and one more to renew the new lease.
  const waitMs = Math.max(timeoutMs / 2, START_MS_MAX);
  const undecided = listRequests('undecided', observation);
  if (elapsedMs < waitMs && (undecided.length > 0 || awaitsRenewal(observation, waitMs, ignoredKeys))) return undefined;

  const leases = expectLeases(observation);
  const work = [...leases.expectations, ...expectWatches(observation), ...expectRegularRequests(observation)];
  if (work.length === 0 && !hasProbe) {
    // Only a probe tells an idle program from one that has not finished its start.
    if (mayBeStarting) return undefined;
    work.push(...expectAnyRequest(observation));
  }
  return {
    ...leases,
    atMs: nowMs,
    ignoredKeys: leases.ignoredKeys.map(({ name }) => name),
    slowKeys: leases.ignoredKeys
      .filter(({ lease }) => lease.renewals.hasOccurred || !isDueWithin(lease, waitMs))
      .map(({ name }) => name),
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

/** Returns whether the program has no work of its own, so that only a probe or a check can make it use the cluster. */
export function isIdle({ expectations }: Baseline): boolean {
  return expectations.every(({ kind }) => kind === 'login');
}

/** Returns why an incident would show nothing about the program; empty if it applies. */
export function explainSkip({ target, losesLeases }: Plan, baseline: Baseline, asksService: boolean): Finding[] {
  if (target !== undefined && listExpectations(baseline, ...target.kinds).length === 0) {
    if (!losesLeases || baseline.unrenewedLeases.length === 0) return report('unaffected', target.missing);
    const text = 'the drill has not seen the program renew a lease in time; test it with --probe, or raise --timeout';
    return asksService ? [] : report('unknown', text);
  }
  if (asksService || !isIdle(baseline)) return [];
  return report('unknown', 'the program is idle after its start; test it with --probe');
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
