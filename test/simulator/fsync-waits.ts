/**
 * The fsyncs that a write of an open loop waits for on a slow disk, while the members also commit their stores. The
 * minimum is 1.5: half an fsync until the next batch begins, and one for the batch itself.
 */
import assert from 'node:assert/strict';
import { meanOf, measureWaits, type Setup, type Workload } from './slow-workload.js';

interface SlowLoad extends Partial<Setup>, Pick<Workload, 'isMonitored'> {
  readonly limits: Record<'mean' | 'p99', number>;
}

/** With a sixth of the default sizes, a member commits and syncs as often as at six times the rate. */
const LIMITS = { commitRecordsMax: 1_000, lateCommitIntervalMs: 833, lateCommitBytesMax: 42 << 10 };

/** Loads of 1,000 puts/s, by the members that receive them. Each limit is a few percent above today's figure. */
export const SLOW_LOADS = {
  'all members': { limits: { mean: 1.8, p99: 3.9 } },
  'the leader': { at: 'leader', limits: { mean: 1.8, p99: 3.9 } },
  'all members, with Status requests': { isMonitored: true, limits: { mean: 1.87, p99: 4.1 } },
  'all members, which share a drive': { drives: 'shared', limits: { mean: 4.9, p99: 11.8 } },
} as const satisfies Record<string, SlowLoad>;

/** Runs a load, and asserts that the waits of its puts are within its limits. Returns them as text. */
export function checkWaits(name: keyof typeof SLOW_LOADS): string {
  const { drives = 'separate', at = 'all', isMonitored = false, limits }: SlowLoad = SLOW_LOADS[name];
  const waits = measureWaits({ openLoopMs: [1, 1], isMonitored, limits: LIMITS }, { drives, at, follower: 'healthy' });
  const mean = meanOf(waits);
  const p99 = waits[Math.floor(waits.length * 0.99)]!;
  const text = `waits per write: mean ${mean.toFixed(2)}, p99 ${p99.toFixed(2)}`;
  assert.ok(mean <= limits.mean && p99 <= limits.p99, text);
  return text;
}
