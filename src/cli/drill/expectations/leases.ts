/** A lease works again when it or its successor is renewed. Its lasting keys must exist too. */
import { formatLeaseId } from '../../../base/lease-id.js';
import type { Activity, Lease, LeasedKey } from '../activity.js';
import { type Finding, report } from '../findings.js';
import { NEVER, type Recurrence } from '../recurrence.js';
import {
  type Evidence,
  type Expectation,
  findReplacements,
  followsSiblings,
  isLasting,
  type Observation,
  pendingOrProblem,
  requiredSinceMs,
  START_MS_MAX,
  STEADY_MS,
  substitute,
  TURNS_MIN,
} from './expectation.js';

export interface LeaseBaseline {
  /** The keys precede the leases, so that they claim their own leases first. */
  readonly expectations: readonly Expectation[];
  /** The leased keys that the program renews too rarely for a verdict, or never. */
  readonly ignoredKeys: readonly LeasedKey[];
  /** The leases that the program renews too rarely for a verdict, or never. */
  readonly unrenewedLeases: readonly Lease[];
}

/** Clients renew a lease after a third of its TTL. */
const RENEWALS_PER_TTL = 3;

export function expectLeases(observation: Observation): LeaseBaseline {
  const { activity, nowMs, timeoutMs } = observation;
  const expectations: Expectation[] = [];
  const ignoredKeys: LeasedKey[] = [];
  const keys = [...activity.keys.values()].filter(key => isLasting(key, observation));
  for (const key of keys) {
    const intervalMs = estimateIntervalMs(renewalsOf(key), key.lease, nowMs);
    if (intervalMs < timeoutMs) expectations.push(expectKey(key, intervalMs, activity));
    else ignoredKeys.push(key);
  }
  const withKeys = new Set(keys.map(({ lease }) => lease));
  const unrenewedLeases: Lease[] = [];
  for (const lease of [...activity.leases.values()].filter(exists)) {
    const intervalMs = estimateIntervalMs(lease.renewals, lease, nowMs);
    if (intervalMs >= timeoutMs) unrenewedLeases.push(lease);
    else if (!withKeys.has(lease)) expectations.push(expectLease(lease, intervalMs));
  }
  const lastOfJobs = findLastJobLease(observation);
  if (lastOfJobs !== undefined) expectations.push(expectLease(lastOfJobs, Number.POSITIVE_INFINITY));
  return { expectations, ignoredKeys, unrenewedLeases };
}

/** Returns whether the first renewal of a lease may come within `waitMs`. It does not come for the `ignored` keys. */
export function awaitsRenewal(observation: Observation, waitMs: number, ignored: ReadonlySet<string>): boolean {
  const { activity, startMs, nowMs } = observation;
  const keys = [...activity.keys.values()].filter(key => isLasting(key, observation));
  const isDueInTime = (lease: Lease): boolean => isDueWithin(lease, waitMs);
  if (keys.some(key => !renewalsOf(key).hasOccurred && isDueInTime(key.lease) && !ignored.has(key.name))) return true;
  const withKeys = new Set(keys.map(({ lease }) => lease));
  const others = [...activity.leases.values()].filter(lease => !withKeys.has(lease));
  return others.some(lease => {
    const { sinceMs, renewals, ttlMs = 0 } = lease;
    const isOverdue = nowMs - sinceMs > (2 * ttlMs) / RENEWALS_PER_TTL;
    // Without the last condition, a program that grants a lease for each write would make every trial wait.
    return !renewals.hasOccurred && isDueInTime(lease) && !isOverdue && sinceMs - startMs < START_MS_MAX;
  });
}

export function isDueWithin({ ttlMs }: Lease, waitMs: number): boolean {
  return ttlMs !== undefined && ttlMs / RENEWALS_PER_TTL <= waitMs;
}

/**
 * Names the first of the `lost` leases without a successor, which is a new lease with keys in the same top folder. Only
 * a successor shows that the program handles the loss.
 */
export function describeUnreplacedLeases(lost: readonly Lease[], { activity, beganMs }: Evidence): string | undefined {
  const later = [...activity.leases.values()].filter(({ sinceMs }) => sinceMs >= beganMs);
  const folders = new Set(later.map(({ folder }) => folder));
  const lease = lost.find(({ folder }) => (folder === undefined ? later.length === 0 : !folders.has(folder)));
  if (lease === undefined) return undefined;
  const advice = 'use a --probe that needs the lease, or raise --timeout if the program renews it';
  return `the program did not replace the lease ${describeLease(lease)}, which it may still need; ${advice}`;
}

export function exists({ ttlMs, isRevoked }: Lease): boolean {
  return ttlMs !== undefined && !isRevoked;
}

/** Returns the last lease of a program that grants and revokes one for each job, and may have none at the moment. */
function findLastJobLease({ activity, startMs, nowMs }: Observation): Lease | undefined {
  const leases = [...activity.leases.values()].filter(({ sinceMs }) => sinceMs >= startMs);
  const isRecent = ({ sinceMs, renewals }: Lease): boolean => nowMs - Math.max(sinceMs, renewals.lastMs) < STEADY_MS;
  return findLastTurn(
    leases.filter(({ isRevoked }) => isRevoked),
    isRecent,
  );
}

function expectKey(key: LeasedKey, intervalMs: number, activity: Activity): Expectation {
  const {
    name,
    lease: { member, ttlMs = 0 },
  } = key;
  const isRegranted = key.regrants.hasOccurred;
  const isJob = followsSiblings(key, activity.deletedKeys);
  const prove = (evidence: Evidence): Finding[] => {
    const { claimed, endedMs, timeoutMs } = evidence;
    const renewedMs = (other: LeasedKey): number => (isRegranted ? renewalsOf(other) : other.lease.renewals).lastMs;
    const isAlive = (other: LeasedKey): boolean => renewedMs(other) >= requiredSinceMs(intervalMs, evidence);
    const same = activity.keys.get(name);
    // A key that is gone although its lease has survived was released by the program, as at the end of a job.
    const mayBeJob = isJob || renewedMs(key) >= endedMs;
    const findPresent = (test: (other: LeasedKey) => boolean): LeasedKey | undefined => {
      if (same && test(same)) return same;
      const [first] = findReplacements(key, [...activity.keys.values()].filter(test), mayBeJob, evidence);
      return first;
    };
    // A lock that the program takes and releases in turn need not be held at this moment.
    const findReleased = () => {
      const released = activity.deletedKeys.filter(other => renewedMs(other) >= endedMs);
      return findLastTurn([...findReplacements(key, released, mayBeJob, evidence)], isAlive);
    };
    const successor = findPresent(isAlive) ?? findReleased();
    if (successor !== undefined) {
      claimed.add(successor).add(successor.lease);
      return successor.name === name
        ? []
        : substitute(name, successor.name, `the key ${name} was replaced by ${successor.name}`);
    }
    const returned = findPresent(({ lease }) => lease.sinceMs >= evidence.beganMs);
    const present = returned ?? same;
    const failure = present ? `the lease of ${present.name} was not renewed` : `${name} was not registered again`;
    return pendingOrProblem(
      `${failure} within ${timeoutMs / 1_000} s`,
      returned?.lease.sinceMs ?? NEVER,
      ttlMs,
      evidence,
    );
  };
  return { kind: 'key', name, members: [member], prove };
}

function expectLease(lease: Lease, intervalMs: number): Expectation {
  const { folder, member, ttlMs = 0 } = lease;
  const name = describeLease(lease);
  const prove = (evidence: Evidence): Finding[] => {
    const { activity, claimed, beganMs, timeoutMs } = evidence;
    const sinceMs = requiredSinceMs(intervalMs, evidence);
    const isAlive = (other: Lease): boolean => exists(other) && other.renewals.lastMs >= sinceMs;
    if (isAlive(lease)) return [];
    const hasSameUse = (other: Lease): boolean => folder === undefined || (other.folder ?? folder) === folder;
    const later = [...activity.leases.values()].filter(
      other => other.sinceMs >= beganMs && !claimed.has(other) && hasSameUse(other),
    );
    // The lease of a short job is revoked before its first renewal.
    const finished = later.filter(other => other.isRevoked && other.folder === lease.folder);
    const successor = later.find(isAlive) ?? findLastTurn(finished, other => other.sinceMs >= sinceMs);
    if (successor !== undefined) {
      claimed.add(successor);
      return report('substitution', `the lease ${name} was replaced by ${formatLeaseId(successor.id)}`);
    }
    const text = `the lease ${name} was not renewed or replaced within ${timeoutMs / 1_000} s`;
    return pendingOrProblem(text, later.find(exists)?.sinceMs ?? NEVER, ttlMs, evidence);
  };
  return { kind: 'lease', name, members: [member], prove };
}

function describeLease({ id, folder }: Lease): string {
  return folder ? `${formatLeaseId(id)} (for ${folder})` : formatLeaseId(id);
}

/** A single short use can be a failed attempt to return. Several show that the program does its jobs again. */
function findLastTurn<Item>(turns: readonly Item[], isRecent: (item: Item) => boolean): Item | undefined {
  return turns.length >= TURNS_MIN ? turns.findLast(isRecent) : undefined;
}

function renewalsOf({ lease, regrants }: LeasedKey): Recurrence {
  return lease.renewals.hasOccurred ? lease.renewals : regrants;
}

/** Returns infinity for a lease that the program has not renewed. */
function estimateIntervalMs(renewals: Recurrence, { ttlMs = 0 }: Lease, nowMs: number): number {
  if (!renewals.hasOccurred) return Number.POSITIVE_INFINITY;
  const intervalMs = renewals.listIntervalsMs().at(-1) ?? 0;
  // Two renewals right after the grant say nothing about the later ones.
  return nowMs - renewals.lastMs < 2 * intervalMs ? intervalMs : ttlMs / RENEWALS_PER_TTL;
}
