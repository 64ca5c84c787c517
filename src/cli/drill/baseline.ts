/** Decides when a program is steady, and which of its watches and keys must work after an incident. Pure. */
import type { IncidentName } from '../../base/incidents.js';
import type { Activity, LeasedKey, WatchedRange, Watcher } from './activity.js';

export interface ExpectedWatch {
  readonly watched: WatchedRange;
  /** Number of watchers on the range. */
  readonly count: number;
  /** Whether the program closes and opens watchers on the range in turn. */
  readonly isShort: boolean;
}

export interface Baseline {
  readonly watches: readonly ExpectedWatch[];
  /** The leased keys that the program keeps alive. */
  readonly keys: readonly LeasedKey[];
  /** The names of the leased keys that it renews too rarely for a verdict, or never. */
  readonly ignoredKeys: readonly string[];
  /** Whether the program keeps sending requests. */
  readonly isPolling: boolean;
  readonly hasLoggedIn: boolean;
}

/** A program is steady after this time without a new watch or leased key. */
export const STEADY_MS = 2_000;
/** A program may replace a watcher or a key once, as after its start. From this number on, they form a series. */
export const SERIES_LENGTH_MIN = 2;
/** The wait for a program that has no watch or leased key yet, or that keeps using new ones. */
const START_MS_MAX = 8_000;
/** Clients renew a lease after a third of its TTL. */
const RENEWALS_PER_TTL = 3;

/** Returns undefined until the program is steady. It does not wait for renewals of the `ignored` keys of earlier runs. */
export function findBaseline(
  activity: Activity,
  nowMs: number,
  timeoutMs: number,
  ignored: ReadonlySet<string>,
): Baseline | undefined {
  const { firstSuccessMs = nowMs, changedMs, lastSuccessMs } = activity;
  const elapsedMs = nowMs - firstSuccessMs;
  const isLasting = ({ sinceMs }: { readonly sinceMs: number }): boolean => nowMs - sinceMs >= STEADY_MS;
  const watches = [...activity.ranges.values()].filter(isLasting).flatMap(toExpectedWatch);
  const leased = [...activity.keys.values()].filter(isLasting);
  const isPolling = lastSuccessMs - firstSuccessMs >= STEADY_MS;
  const isQuiet = nowMs - changedMs >= STEADY_MS && (watches.length + leased.length > 0 || isPolling);
  if (!isQuiet && elapsedMs < START_MS_MAX) return undefined;

  const intervalOf = (key: LeasedKey) => estimateRenewalIntervalMs(activity, key, nowMs);
  // The program needs one interval to notice a loss, and one more to renew the new lease.
  const intervalMsMax = Math.max(timeoutMs / 2, START_MS_MAX);
  const mayBeRenewed = (key: LeasedKey): boolean =>
    intervalOf(key) === undefined && key.ttlMs / RENEWALS_PER_TTL <= intervalMsMax && !ignored.has(key.name);
  if (elapsedMs < intervalMsMax && leased.some(mayBeRenewed)) return undefined;
  const isJudged = (key: LeasedKey): boolean => (intervalOf(key) ?? timeoutMs) < timeoutMs;
  return {
    watches,
    keys: leased.filter(isJudged),
    ignoredKeys: leased.filter(key => !isJudged(key)).map(({ name }) => name),
    isPolling,
    hasLoggedIn: activity.succeededMs.has('Authenticate'),
  };
}

/** Returns why an incident would show nothing about the program; undefined if it applies. */
export function explainNotApplicable(name: IncidentName, baseline: Baseline, hasCheck: boolean): string | undefined {
  const { watches, keys, isPolling, hasLoggedIn } = baseline;
  if (name === 'lose-leases' && keys.length === 0) return 'the program keeps no leased key alive';
  if (name === 'compact-watches' && watches.length === 0) return 'the program has no lasting watch';
  if (name === 'expire-tokens' && !hasLoggedIn) return 'the program does not log in';
  if (watches.length + keys.length > 0) return undefined;
  if (name === 'isolate-member') return 'the program has no lasting watch or leased key';
  return isPolling || hasCheck ? undefined : 'the program is idle after its start; test it with --check';
}

/** Returns whether the program closes its watchers in turn. */
export function areShortLived(watchers: readonly Watcher[]): boolean {
  return watchers.filter(({ state }) => state === 'closed').length >= SERIES_LENGTH_MIN;
}

function toExpectedWatch(watched: WatchedRange): ExpectedWatch[] {
  const watchers = watched.watchers.filter(({ isInFuture }) => isInFuture !== true);
  const isShort = areShortLived(watchers);
  const count = isShort ? 1 : watchers.filter(({ state }) => state === 'open').length;
  return count === 0 ? [] : [{ watched, count, isShort }];
}

/** Returns undefined for a key that the program has not renewed. */
function estimateRenewalIntervalMs(activity: Activity, key: LeasedKey, nowMs: number): number | undefined {
  const renewals = activity.leases.get(key.lease) ?? key.regrants;
  if (renewals === undefined) return undefined;
  const { lastMs, intervalMs = 0 } = renewals;
  // Two renewals right after the grant say nothing about the later ones.
  return nowMs - lastMs < 2 * intervalMs ? intervalMs : key.ttlMs / RENEWALS_PER_TTL;
}
