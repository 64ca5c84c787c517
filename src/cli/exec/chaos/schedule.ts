/**
 * The fault schedule of `kvorum exec --chaos`: two endless sequences that run concurrently. Request faults are spaced
 * by a number of writes, so that even a test of a few milliseconds meets them. Cluster faults are spaced by time.
 *
 * Each sequence is a series of rounds, and a round has every kind of fault in random order, so that no seed omits one.
 *
 * Invariant: the schedule depends only on the seed.
 */
import { Prng } from '../../../base/prng.js';

/** A fault of one write. */
export type RequestFault = { readonly skip: number } & (
  | {
      readonly kind: 'error';
      readonly error: 'timeout' | 'disconnect';
      readonly when: 'before' | 'after';
    }
  /** The write is delayed until the leases with a short TTL have expired, and then by at most `delayMs`. */
  | { readonly kind: 'stall'; readonly delayMs: number }
);

/** A fault that begins `gapMs` after the previous one has ended. */
export interface ClusterFault {
  readonly kind: (typeof CLUSTER_ROUND)[number];
  readonly gapMs: number;
  readonly durationMs: number;
  /** The leader, or a number that selects one of the followers. */
  readonly member: 'leader' | number;
}

const REQUEST_ROUND = [
  { kind: 'error', error: 'timeout', when: 'after' },
  { kind: 'error', error: 'timeout', when: 'before' },
  { kind: 'error', error: 'disconnect', when: 'after' },
  { kind: 'stall' },
  { kind: 'stall' },
] as const;

const OUTAGE_KINDS = ['kill', 'pause', 'partition'] as const;
const CLUSTER_ROUND = ['move-leader', ...OUTAGE_KINDS, 'disconnect', 'slow-watches', 'compact'] as const;

/** The bound on the writes between two request faults. It doubles each round, so that a large suite still finishes. */
const SKIP_BOUND = { first: 8, last: 256 } as const;
/** How long a stall waits for another write of its key, once the leases have expired. */
const STALL_MS = { min: 500, max: 1_500 } as const;
/** The pause before each cluster fault. The first pause begins with the command's first request. */
const GAP_MS = { min: 50, max: 1_500 } as const;
/** Both shorter and longer than the default election timeout of 1 s. */
const DURATION_MS = { min: 300, max: 3_000 } as const;

/** Returns how long after the first request every seed has injected a fault into a cluster of that size. */
export function firstFaultMsMax(members: number): number {
  // A fault that the cluster is too small for is skipped after its gap.
  const skipped = (members < 3 ? OUTAGE_KINDS.length : 0) + (members < 2 ? 1 : 0);
  return (skipped + 1) * GAP_MS.max;
}

/** Returns both sequences of a seed. */
export function createSchedule(seed: number): {
  readonly requestFaults: Generator<RequestFault, never>;
  readonly clusterFaults: Generator<ClusterFault, never>;
} {
  const prng = new Prng(seed);
  return {
    requestFaults: generateRequestFaults(new Prng(prng.nextUint32())),
    clusterFaults: generateClusterFaults(new Prng(prng.nextUint32())),
  };
}

function* generateRequestFaults(prng: Prng): Generator<RequestFault, never> {
  for (let bound: number = SKIP_BOUND.first; ; bound = Math.min(2 * bound, SKIP_BOUND.last)) {
    for (const fault of shuffle(REQUEST_ROUND, prng)) {
      const skip = prng.nextBelow(bound);
      yield fault.kind === 'error' ? { ...fault, skip } : { ...fault, skip, delayMs: between(STALL_MS, prng) };
    }
  }
}

function* generateClusterFaults(prng: Prng): Generator<ClusterFault, never> {
  for (;;) {
    for (const kind of shuffle(CLUSTER_ROUND, prng)) {
      const member = prng.nextBelow(2) === 0 ? 'leader' : prng.nextUint32();
      yield { kind, gapMs: between(GAP_MS, prng), durationMs: between(DURATION_MS, prng), member };
    }
  }
}

function between({ min, max }: { readonly min: number; readonly max: number }, prng: Prng): number {
  return min + prng.nextBelow(max - min + 1);
}

function shuffle<Item>(items: readonly Item[], prng: Prng): Item[] {
  const remaining = [...items];
  return items.flatMap(() => remaining.splice(prng.nextBelow(remaining.length), 1));
}
