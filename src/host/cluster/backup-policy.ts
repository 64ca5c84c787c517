/**
 * Decides when a scheduled backup is due, and which backups are removed. Pure.
 *
 * Invariants:
 *   - A wait is measured in real time, also if the machine sleeps or its clock is set back between two readings. A clock
 *     that is set forward looks like a sleep, and ends the wait earlier.
 *   - Retention follows the order in which the backups were saved, and not their times. The last one is never removed.
 */
import { assert } from '../../base/assert.js';

/** The delay after a failed backup, unless the interval is shorter. */
export const RETRY_MS = 60_000;

/** The longest time between two readings of the clocks, because timers do not run while the machine sleeps. */
export const CHECK_INTERVAL_MS = 10_000;

/** A reading of both clocks. */
export interface Instant {
  /** The monotonic clock, which does not advance while the machine is suspended. */
  readonly monotonicMs: number;
  /** The wall clock, which may be set to any value. */
  readonly wallMs: number;
}

/** The next backup is due `remainingMs` after `readAt`. */
export interface Schedule {
  readonly remainingMs: number;
  readonly readAt: Instant;
}

/** Returns the schedule of a start. `lastWallMs` is the time of the backup from which the interval counts, if any. */
export function startSchedule(intervalMs: number, lastWallMs: number | undefined, now: Instant): Schedule {
  // The age of a backup from the future is unknown. Waiting for it would starve a cluster that restarts often.
  const isAgeKnown = lastWallMs !== undefined && lastWallMs <= now.wallMs;
  return { remainingMs: isAgeKnown ? intervalMs - (now.wallMs - lastWallMs) : 0, readAt: now };
}

/** Returns the schedule after an attempt that began at `startedAt`. */
export function scheduleAfter(intervalMs: number, isSaved: boolean, startedAt: Instant): Schedule {
  return { remainingMs: isSaved ? intervalMs : Math.min(intervalMs, RETRY_MS), readAt: startedAt };
}

/** Subtracts the time since the last reading, by the clock that has advanced more. */
export function advanceSchedule({ remainingMs, readAt }: Schedule, now: Instant): Schedule {
  const elapsedMs = Math.max(now.monotonicMs - readAt.monotonicMs, now.wallMs - readAt.wallMs);
  return { remainingMs: remainingMs - elapsedMs, readAt: now };
}

/** Returns the time until the next reading; 0 if a backup is due. */
export function delayOf({ remainingMs }: Schedule): number {
  return Math.min(Math.max(0, remainingMs), CHECK_INTERVAL_MS);
}

/**
 * Selects the backups to remove, and the absent ones to forget. An absent backup does not count as retained. The latest
 * of them stay known, because their disk may only be unmounted.
 *
 * @param backups - The cluster's own backups, in the order in which they were saved.
 */
export function applyRetention<Backup>(
  backups: readonly Backup[],
  isPresent: (backup: Backup) => boolean,
  retention: number,
): { readonly expired: Backup[]; readonly forgotten: Backup[] } {
  assert(retention >= 1, 'the last backup is always retained', { retention });
  const present = new Set(backups.filter(isPresent));
  const absent = backups.filter(backup => !present.has(backup));
  return { expired: [...present].slice(0, -retention), forgotten: absent.slice(0, -retention) };
}
