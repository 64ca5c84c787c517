/** Recurring requests work again when they succeed at a member with a quorum. */
import type { Series } from '../activity.js';
import {
  type Evidence,
  type Expectation,
  type Finding,
  matchReplacement,
  type Observation,
  problem,
  requiredSinceMs,
  STEADY_MS,
  substitution,
  unknown,
} from './expectation.js';

/** `undecided` requests may turn out to be `regular`, or to have ended. `rare` ones need a longer timeout. */
type Rhythm = 'none' | 'undecided' | 'rare' | 'regular';

/** Requests are regular after this number of intervals. */
const INTERVALS_MIN = 3;

export function expectRegularRequests(observation: Observation): Expectation[] {
  const { series, allRequests } = observation.activity;
  const isRegular = (each: Series): boolean => findRhythm(each, observation) === 'regular';
  const regular = [...series.values()].filter(isRegular);
  // The keys of a loop may have nothing in common.
  const expected = regular.length === 0 && isRegular(allRequests) ? [allRequests] : regular;
  return expected.map(each => expectSeries(each, findLongestIntervalMs(each, observation)));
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
  const prove = (evidence: Evidence): Finding[] => {
    const { activity, claimed, endedMs, nowMs } = evidence;
    const { method, successes, failures, lastError } = series;
    const sinceMs = intervalMs === undefined ? endedMs : requiredSinceMs(intervalMs, evidence);
    if (successes.lastMs >= sinceMs) return [];
    const matches = matchReplacement(series, false, evidence);
    const works = (other: Series): boolean => other.method === method && other.successes.lastMs >= sinceMs;
    const replacement = [...activity.series.values()].find(other => works(other) && matches(other));
    if (replacement !== undefined) {
      claimed.add(replacement);
      return substitution(`${name} was replaced by ${describeSeries(replacement)}`);
    }
    const subject = method === undefined ? 'request' : `request ${name}`;
    const quietSinceMs = Math.max(endedMs, successes.lastMs);
    if (failures.listIntervalsMs(quietSinceMs).length > 0) return problem(`every ${subject} failed (${lastError})`);
    if (intervalMs === undefined)
      return unknown('no request of the program arrived afterward; add --probe to find out if it hangs');
    const seconds = Math.round((nowMs - quietSinceMs) / 1_000);
    const text = `no ${subject} succeeded for ${seconds} s, although it was regular before`;
    return evidence.isStillStarting() ? unknown(`${text}; it may belong to the program's start`) : problem(text);
  };
  return { kind: 'requests', name, members: [...series.successes.members], prove };
}

function describeSeries({ method, name }: Series): string {
  return method === undefined ? 'any request' : `${method} ${name}`;
}
