/**
 * Everything that a seed decides about a run, as data, so that a failing run can be shrunk.
 *
 * Besides the faults, a seed chooses the number of members, whether they check each other as remote peers, the sizes of
 * slices and frames, and the intervals and thresholds of commits, index snapshots and batching. In one run of three,
 * fsyncs block their member for up to 20 ms (src/simulator/blocking-syncs.ts), so faults and elections also happen
 * during an fsync. `--trace` prints each of those fsyncs.
 */
import { Prng } from '../../src/base/prng.js';
import type { SimulatedLimits } from '../../src/simulator/cluster.js';
import type { MemberSettings } from '../../src/transport/control.js';

const COMMON_FAULTS = [
  'power',
  'power in a call',
  'kill',
  'pause',
  'hang',
  'suspension',
  'idle time',
  'isolated',
  'inbound cut',
  'outbound cut',
  'halves',
  'lossy',
  'slow disk',
  'failing disk',
  'full disk',
  'ignored fsync',
  'bit flip',
  'clock',
  'blackout',
  'storm',
  'competing candidates',
  'leader churn',
  'divergent logs',
  'stale candidate',
  'delayed heartbeats',
  'leader transfer',
  'defragmentation',
  'compaction',
  'replacement',
  'power in a replacement',
] as const;
/** Faults that are drawn in addition to the common ones, so that they do not make those rarer. */
const LAB_FAULTS = ['checkpoints', 'twin checkpoints', 'checkpoint in an index snapshot', 'clock jump'] as const;
const DAMAGE_FAULTS = [
  'damaged page',
  'damaged last record',
  'damaged last holder',
  'damaged vote',
  'torn blackout',
  'power after a failed sync',
  'torn write in a bare majority',
  'killed write in a bare majority',
] as const;
const TRANSITION_FAULTS = [
  'graceful stop',
  'new learner',
  'member update',
  'full disk in a membership change',
  'leader change after a snapshot',
] as const;
export const FAULT_KINDS = [...COMMON_FAULTS, ...LAB_FAULTS, ...DAMAGE_FAULTS, ...TRANSITION_FAULTS];
export type FaultKind = (typeof FAULT_KINDS)[number];

/** The protocol events for which a fault can wait. */
export const TRIGGERS = [
  'the last chunk of a snapshot',
  'a membership change',
  'an election',
  'a commit of the store',
] as const;
export type Trigger = (typeof TRIGGERS)[number];
/** The faults that hit one member at once. */
const TRIGGERED_FAULTS: readonly FaultKind[] = [
  'power',
  'power in a call',
  'kill',
  'graceful stop',
  'hang',
  'isolated',
  'outbound cut',
  'failing disk',
  'full disk',
  'leader transfer',
  'defragmentation',
  'compaction',
];

/** Checks that need a cluster without other faults (final-checks.ts). */
export const FINAL_CHECKS = [
  'a snapshot over lossy links',
  'competing background jobs',
  'a lone restart',
  'a repeated snapshot',
] as const;
export type FinalCheck = (typeof FINAL_CHECKS)[number];

export interface Fault {
  readonly kind: FaultKind;
  /** The fault begins when this many calls have completed. */
  readonly after: number;
  /** If set, the run then provokes this event, and the fault hits the member in which it happens. */
  readonly at?: Trigger;
  /** Seed of the fault's own random choices. */
  readonly seed: number;
}

export interface Plan {
  readonly seed: number;
  readonly members: number;
  readonly calls: number;
  readonly clients: number;
  readonly keys: number;
  /** Scales the random delay between two calls of a client, which is at most half of this. */
  readonly thinkTimeMs: number;
  /** Whether the run enables authentication and checks permissions. */
  readonly logins: boolean;
  readonly faults: readonly Fault[];
  readonly settings: Partial<MemberSettings>;
  readonly limits: SimulatedLimits;
  readonly memberIdStep: number;
  readonly hasRemotePeers: boolean;
  readonly finalChecks: readonly FinalCheck[];
  /** The durations of the members' fsyncs, by position and repeating. One number is a drive that all members share. */
  readonly syncMs: number | readonly number[];
}

/** Returns the plan with an additional full disk after every 20 calls. */
export function addFullDisks(plan: Plan): Plan {
  const added = Array.from({ length: Math.floor(plan.calls / 20) }, (_, at): Fault => {
    return { kind: 'full disk', after: 5 + 20 * at, seed: 1_000 * plan.seed + at };
  });
  return { ...plan, faults: [...plan.faults, ...added].sort((a, b) => a.after - b.after) };
}

/** Generates the plan for a seed: by default, 200 calls and a few faults. */
export function generatePlan(seed: number, calls = 200): Plan {
  const prng = new Prng(seed + 4_000_003);
  const oneOf = <T>(...choices: readonly T[]): T => choices[prng.nextBelow(choices.length)]!;
  const isSmall = prng.nextBelow(4) > 0;
  const draw = (length: number, kinds: readonly FaultKind[]): Fault[] =>
    Array.from({ length }, () => ({
      kind: oneOf(...kinds),
      after: 1 + prng.nextBelow(Math.max(1, calls - 10)),
      seed: prng.nextUint32(),
    }));
  const faults = draw(2 + prng.nextBelow(Math.ceil(calls / 25)), COMMON_FAULTS);
  const plan = {
    seed,
    members: oneOf(3, 3, 3, 5),
    calls,
    clients: 1 + prng.nextBelow(6),
    keys: oneOf(1, 4, 10),
    thinkTimeMs: oneOf(1, 20, 200),
    logins: prng.nextBelow(5) === 0,
    faults,
    settings: isSmall
      ? {
          snapshotCount: oneOf(5, 20, 100),
          snapshotCatchUpEntries: oneOf(1, 10, 50),
          watchProgressNotifyIntervalMs: oneOf(100, 1_000),
          leaseCheckpointIntervalMs: oneOf(0, 500),
        }
      : {},
    limits: isSmall
      ? {
          walFileBytes: oneOf(16 << 10, 64 << 10),
          moveEntriesMax: oneOf(1, 7, 50),
          cacheBytesMax: oneOf(0, 4096),
          inflightMessagesMax: oneOf(1, 8, 512),
          messageBytesMax: oneOf(1, 512, 1 << 20),
          ringBytes: oneOf(2 << 10, 8 << 10, 64 << 10),
          burstWrites: oneOf(1, 4),
          burstGapMs: oneOf(2, 10, 200),
          standbyStallMs: oneOf(1, 10, 60),
          deferMs: oneOf(0, 10, 300),
          groupCommitDelayMs: oneOf(0, 2, 30),
          commitIntervalMs: oneOf(0, 20, 100, 100, 1_000, 5_000),
          commitRecordsMax: oneOf(1, 10, 6_000, 6_000),
          commitChangesMax: oneOf(1, 10, 2_000, 2_000),
          commitBytesMax: oneOf(1 << 10, 4 << 20, 4 << 20),
          indexSnapshotRecordsMin: oneOf(1, 3, 20, 5_000),
          indexSnapshotIntervalMs: oneOf(300, 2_000, 10_000),
          indexSnapshotIdleDelayMs: oneOf(20, 200, 1_000),
          indexSnapshotBytesPerTurn: oneOf(1, 32 << 10, 1 << 20),
          indexSnapshotBytesPerRecord: oneOf(1, 4 << 10, 64 << 10),
        }
      : {},
  };
  const labFaults = draw(prng.nextBelow(2 + Math.ceil(calls / 100)), LAB_FAULTS);
  const damageFaults = draw(prng.nextBelow(2 + Math.floor(calls / 100)), DAMAGE_FAULTS);
  const lateCommits = { lateCommitBytesMax: oneOf(0, 0, 1 << 10, 256 << 10), lateCommitIntervalMs: oneOf(500, 5_000) };
  const standbyLagMs = oneOf(1, 100, 300);
  const sizes = {
    backgroundRecordsPerTurn: oneOf(2, 20, 1_000),
    outputBytesPerTurn: oneOf(1, 1 << 10, 4 << 20),
    defragmentationSliceBytes: oneOf(64, 2 << 10, 256 << 10),
    snapshotFrameBytes: oneOf(300, 4 << 10, 256 << 10),
  };
  const transitionFaults = draw(prng.nextBelow(2 + Math.floor(calls / 100)), TRANSITION_FAULTS);
  const triggered = draw(prng.nextBelow(2 + Math.floor(calls / 100)), TRIGGERED_FAULTS).map(fault => ({
    ...fault,
    at: oneOf(...TRIGGERS),
  }));
  return {
    ...plan,
    members: prng.nextBelow(8) === 0 ? oneOf(1, 2) : plan.members,
    // With the larger step, all IDs have the same lower half.
    memberIdStep: oneOf(1, 2 ** 32),
    hasRemotePeers: prng.nextBelow(4) === 0,
    finalChecks: FINAL_CHECKS.filter(check => (check === 'a lone restart' ? plan.logins : prng.nextBelow(6) === 0)),
    limits: isSmall ? { ...plan.limits, ...lateCommits, ...sizes, standbyLagMs } : {},
    faults: [...faults, ...labFaults, ...damageFaults, ...transitionFaults, ...triggered].sort(
      (a, b) => a.after - b.after,
    ),
    syncMs: prng.nextBelow(3) > 0 ? [] : oneOf<Plan['syncMs']>([3], [20], [1, 5, 20], 3),
  };
}
