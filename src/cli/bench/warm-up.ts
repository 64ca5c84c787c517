/**
 * Decides when the warm-up of the goal ends. The rule is the same for kvorum and etcd.
 *
 *     closed loop, for 100,000 requests ──> the goal's rate, until the CPU time per request is level
 *
 * A steady throughput is no evidence: while V8 compiles on other threads, the rate stays low and steady for seconds. V8
 * optimizes code by how often it has run, so the requests are counted. The closed loop serves them quickly, and runs
 * the code for large batches, which a short stall would otherwise run for the first time during the measurement. The
 * goal's rate has many more turns for each request, and leaves CPU time unused, so the cost of compiling shows.
 */
import { elapsed } from '../../load/processes.js';
import type { Timeline } from '../../load/recorder.js';
import { readCpuMicros } from './resources.js';
import type { Target } from './target.js';

/** With these limits, the whole check takes at most 45 s. */
export const WARM_UP = { closedRequests: 100_000, closedSecondsMax: 7, openSecondsMax: 11 } as const;
const REQUESTS_NEEDED = 200_000;
/** A lower rate needs less optimized code: only the requests of this many seconds. */
const SECONDS_NEEDED = 20;
const SAMPLE_INTERVAL_MS = 1_000;
/** The cost is level if that of the last `samples` intervals, divided by that of those before, is in this range. */
const LEVEL = { samples: 3, min: 0.95, max: 1.2 } as const;

/** Cumulative counts. */
export interface CostSample {
  readonly requests: number;
  readonly generatorMicros: number;
  /** The CPU time of the first member's process, if it reports one. */
  readonly serverMicros: number | undefined;
}

/** Returns the number of requests that a cluster must serve before it is measured at this rate. */
export function countNeededRequests(rate: number): number {
  return Math.min(REQUESTS_NEEDED, SECONDS_NEEDED * rate);
}

export function countSuccesses({ succeeded }: Pick<Timeline, 'succeeded'>): number {
  return succeeded.reduce((sum, requests) => sum + requests, 0);
}

/** Returns true if the CPU time per request has stopped changing. */
export function isCostLevel(samples: readonly CostSample[]): boolean {
  const [first, middle, last] = [2, 1, 0].map(windows => samples.at(-1 - windows * LEVEL.samples));
  if (first === undefined || middle === undefined || last === undefined) return false;
  const ratio = calculateCost(middle, last) / calculateCost(first, middle);
  return ratio >= LEVEL.min && ratio <= LEVEL.max;
}

function calculateCost(from: CostSample, to: CostSample): number {
  const micros = to.generatorMicros - from.generatorMicros + (elapsed(from.serverMicros, to.serverMicros) ?? 0);
  return micros / (to.requests - from.requests);
}

/** Returns the condition that ends the warm-up at `rate`. It samples the cost when it is called. */
export function createWarmCondition(
  target: Pick<Target, 'scrape' | 'servedRequests'>,
  rate: number,
): (timeline: Timeline) => boolean {
  const missingRequests = countNeededRequests(rate) - target.servedRequests;
  const samples: CostSample[] = [];
  let dueMs = 0;
  let isWarm = false;
  const sample = async (requests: number): Promise<void> => {
    const { user, system } = process.cpuUsage();
    const [metrics] = await target.scrape(1);
    samples.push({ requests, generatorMicros: user + system, serverMicros: metrics && readCpuMicros(metrics) });
    isWarm ||= requests >= missingRequests && isCostLevel(samples);
  };
  return timeline => {
    const nowMs = timeline.succeeded.length * timeline.intervalMs;
    if (!isWarm && nowMs >= dueMs) {
      dueMs = nowMs + SAMPLE_INTERVAL_MS;
      void sample(countSuccesses(timeline));
    }
    return isWarm;
  };
}
