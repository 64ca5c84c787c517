/** Recurring requests work again when they succeed at a member with a quorum. */
import type { Series } from '../activity.js';
import { type Finding, report } from '../findings.js';
import {
  type Evidence,
  type Expectation,
  findReplacements,
  type Observation,
  requiredSinceMs,
  STEADY_MS,
  substitute,
} from './expectation.js';

/** `undecided` requests may turn out to be `regular`, or to have ended. `rare` ones need a longer timeout. */
type Rhythm = 'none' | 'undecided' | 'rare' | 'regular';

/** Requests are regular after this number of intervals. Fewer also occur in a start with a retry or two. */
const INTERVALS_MIN = 3;

export function expectRegularRequests(observation: Observation): Expectation[] {
  const { series, allRequests } = observation.activity;
  const isRegular = (each: Series): boolean => findRhythm(each, observation) === 'regular';
  const regular = [...series.values()].filter(isRegular);
  // The keys of a loop may have nothing in common.
  const expected = regular.length === 0 && isRegular(allRequests) ? [allRequests] : regular;
  return expected.map(each => expectSeries(each, findLongestIntervalMs(each, observation)));
}

/** Returns whether requests recur, although none of one kind are regular. */
export function hasMixedRequests(observation: Observation): boolean {
  const { allRequests } = observation.activity;
  return (
    allRequests.successes.listIntervalsMs(observation.startMs).length >= INTERVALS_MIN &&
    findRhythm(allRequests, observation) !== 'none' &&
    listRequests('regular', observation).length === 0
  );
}

/** Expects any request of a program that has sent one after its start. The drill cannot tell when the next is due. */
export function expectAnyRequest({ activity: { allRequests }, startMs }: Observation): Expectation[] {
  return allRequests.successes.lastMs - startMs >= STEADY_MS ? [expectSeries(allRequests, undefined)] : [];
}

/** Returns the names of the series with this rhythm. */
export function listRequests(rhythm: Rhythm, observation: Observation): string[] {
  const all = [...observation.activity.series.values()];
  return all.filter(series => findRhythm(series, observation) === rhythm).map(describeSeries);
}

/**
 * A probe or a check that a cache answers is no evidence, so the cluster must have served the program itself. The probe
 * or the check has had no failure since `succeedsSinceMs`.
 */
export function proveServed(evidence: Evidence, succeedsSinceMs: number): Finding[] {
  const { isolatedMember, lastUnserved } = evidence.activity;
  // One request can refill the cache of a program that still loses its share of requests to the isolated member.
  // So each member must have had its turn, unless the probe has succeeded in spite of a failed request.
  const avoidsOrRetries = lastUnserved.servedSince >= evidence.memberCount || lastUnserved.atMs >= succeedsSinceMs;
  const tooFew = `too few requests followed to show that the program avoids the isolated member ${isolatedMember}`;
  const text = describeUnserved(evidence) ?? (isolatedMember === undefined || avoidsOrRetries ? undefined : tooFew);
  const advice = 'use a --probe that makes it send requests, or raise --timeout if it has a cache';
  return report('unknown', text && `${text}; ${advice}`);
}

export function describeUnserved({ activity, endedMs }: Evidence): string | undefined {
  const isServed = activity.allRequests.successes.lastMs >= endedMs;
  return isServed ? undefined : 'no request of the program succeeded after the incident';
}

/** Successes at the other members say nothing about a program that has yet to try the isolated one. */
export function proveTried({ activity: { isolatedMember, triedIsolatedMs } }: Evidence): Finding[] {
  if (isolatedMember === undefined || triedIsolatedMs !== undefined) return [];
  const advice = 'use a --probe that makes it send requests, or raise --timeout';
  return report('unknown', `the program did not try the isolated member ${isolatedMember}; ${advice}`);
}

/** Timers jitter, so requests may be late by half an interval. A recovery needs the time of two intervals. */
function findRhythm(series: Series, observation: Observation): Rhythm {
  const { startMs, nowMs, timeoutMs } = observation;
  const { length } = series.successes.listIntervalsMs(startMs);
  const intervalMs = findLongestIntervalMs(series, observation);
  const silentMs = nowMs - series.successes.lastMs;
  if (intervalMs === 0 || series.successes.lastMs < startMs || silentMs > Math.max(2 * intervalMs, STEADY_MS))
    return 'none';
  if (2 * intervalMs > timeoutMs) return 'rare';
  return length >= INTERVALS_MIN && silentMs <= 1.5 * intervalMs ? 'regular' : 'undecided';
}

function findLongestIntervalMs({ successes }: Series, { startMs }: Observation): number {
  // The last interval may have begun before the probe's first success.
  return Math.max(successes.listIntervalsMs().at(-1) ?? 0, ...successes.listIntervalsMs(startMs));
}

function expectSeries(series: Series, intervalMs: number | undefined): Expectation {
  const name = describeSeries(series);
  const hasOneName = series.otherName === undefined;
  const members = [...series.successes.members];
  const { size } = new Set(members);
  // The baseline may have missed one of the members.
  const rotationMs = size > 1 && intervalMs !== undefined ? (size + 1) * intervalMs : undefined;
  const prove = (evidence: Evidence): Finding[] => {
    const { plan, activity, claimed, endedMs, nowMs } = evidence;
    const { method, successes, failures, lastError } = series;
    // However slow the loop is, its next request to the isolated member can end it.
    const isAtRisk = plan.isolatesMember && rotationMs !== undefined;
    const sinceMs = isAtRisk ? evidence.sinceMs : requiredSinceMs(intervalMs ?? Number.POSITIVE_INFINITY, evidence);
    const { ownMs, otherName } = series;
    // Words such as `log4j` and `s3bucket` have the same pattern, so one loop can hide the end of another.
    const isRenamed = hasOneName && otherName !== undefined && ownMs < endedMs;
    if (successes.lastMs >= sinceMs) {
      return isRenamed ? substitute(series.name, otherName, `${name} was replaced by ${method} ${otherName}`) : [];
    }
    const works = (other: Series): boolean => other.method === method && other.successes.lastMs >= sinceMs;
    const [replacement] = findReplacements(series, [...activity.series.values()].filter(works), false, evidence);
    if (replacement !== undefined) {
      claimed.add(replacement);
      return substitute(series.name, replacement.name, `${name} was replaced by ${describeSeries(replacement)}`);
    }
    const subject = method === undefined ? 'request' : `request ${name}`;
    const quietSinceMs = Math.max(endedMs, successes.lastMs);
    if (failures.listIntervalsMs(quietSinceMs).length > 0)
      return report('problem', `every ${subject} failed (${lastError})`);
    if (intervalMs === undefined)
      return report('unknown', 'no request of the program arrived afterward; add --probe to find out if it hangs');
    const seconds = Math.round((nowMs - quietSinceMs) / 1_000);
    const text = `no ${subject} succeeded for ${seconds} s, although it was regular before`;
    // A program may poll until its start can continue, as for a key that another service creates.
    return evidence.isStillStarting()
      ? report('unknown', `${text}; it may belong to the program's start`)
      : report('problem', text);
  };
  return { kind: 'requests', name, members, rotationMs, prove };
}

function describeSeries({ method, name }: Series): string {
  return method === undefined ? 'any request' : `${method} ${name}`;
}
