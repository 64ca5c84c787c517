/** Explains a missed goal from what the run has measured. Pure. */
import { BUSY_CPU_FRACTION } from './busy.js';
import type { Outcome } from './measure.js';
import { countErrors, type Goal, isGeneratorLimited, SATURATED_UTILIZATION } from './method.js';
import { count, formatCpus, milliseconds } from './numbers.js';
import { countNeededRequests } from './warm-up.js';

export interface Cause {
  readonly kind: 'quota' | 'errors' | 'other-programs' | 'cpus' | 'thread' | 'fsync' | 'warm-up' | 'unknown';
  /** The measurement that points to this cause. */
  readonly evidence: string;
  readonly nextStep: string;
}

interface Miss {
  readonly goal: Goal;
  /** The measurement at the goal's rate. */
  readonly offered: Outcome;
  readonly warmUps: readonly Outcome[];
}

/** A smaller share of the CPUs slows a run down only if they have no idle time. */
const NOTICEABLE_CPU_FRACTION = 0.1;
/** Pauses in this share of the periods delay enough writes to decide the p99. */
const THROTTLED_FRACTION = 0.05;
/** A write may wait for this many fsyncs in a row: one in progress and its own, on the leader and on a follower. */
const FSYNCS_PER_WRITE = 4;

const UNKNOWN: Cause = {
  kind: 'unknown',
  evidence: 'unknown: nothing that the run has measured explains the miss',
  nextStep: 'repeat the run with --html report.html, which shows when the writes were slow',
};

/** Returns every cause for which there is evidence, or else that the cause is unknown. */
export function findCauses(miss: Miss): Cause[] {
  const limits = isThrottled(miss.offered) ? [describeCpuQuota] : [findSaturation, findSlowFsync];
  const finders = [findQuota, findErrors, findOtherPrograms, ...limits, findUnfinishedWarmUp];
  const causes = finders.flatMap(find => find(miss) ?? []);
  return causes.length > 0 ? causes : [UNKNOWN];
}

/** Returns whether a CPU quota has paused the measurement. Its pauses then count as the time of threads and fsyncs. */
export function isThrottled({ resources }: Outcome): boolean {
  return (resources?.throttled ?? 0) >= THROTTLED_FRACTION;
}

function findQuota({ offered }: Miss): Cause | undefined {
  if (!offered.isCutShort) return undefined;
  return {
    kind: 'quota',
    evidence: 'the store had no room for all writes',
    nextStep: 'add --compact to discard the history, or measure a cluster that has a higher --quota-backend-bytes',
  };
}

function findErrors({ offered }: Miss): Cause | undefined {
  if (countErrors(offered) === 0) return undefined;
  return {
    kind: 'errors',
    evidence: 'the cluster rejected writes, or a member was unavailable',
    nextStep: 'read the errors and events below',
  };
}

function findOtherPrograms({ offered }: Miss): Cause | undefined {
  const { ownLoad = 0, otherLoad = 0 } = offered.resources ?? {};
  const threshold = ownLoad + otherLoad >= SATURATED_UTILIZATION ? NOTICEABLE_CPU_FRACTION : BUSY_CPU_FRACTION;
  if (otherLoad < threshold) return undefined;
  return {
    kind: 'other-programs',
    evidence: `other programs or virtual machines used ${percent(otherLoad)} of the CPUs`,
    nextStep: 'repeat the run on an idle machine',
  };
}

function describeCpuQuota({ offered }: Miss): Cause {
  const { cpuQuota = 0, throttled = 0 } = offered.resources ?? {};
  return {
    kind: 'cpus',
    evidence: `the CPU quota of ${formatCpus(cpuQuota)} throttled the run in ${percent(throttled)} of its periods`,
    nextStep: 'raise the CPU limit of the container or cgroup, or lower --rate',
  };
}

function findSaturation(miss: Miss): Cause | undefined {
  const { offered } = miss;
  const { ownLoad = 0, mainThread = 0, memberThread = 0 } = offered.resources ?? {};
  if (ownLoad >= SATURATED_UTILIZATION) {
    return {
      kind: 'cpus',
      evidence: `the cluster and the load generator used ${percent(ownLoad)} of the CPUs`,
      nextStep: 'lower --rate, or use a machine with more or faster CPUs',
    };
  }
  // A thread also counts as busy while it waits for a CPU.
  if (findOtherPrograms(miss) !== undefined) return undefined;
  const nextStep = 'lower --rate, or use a machine with faster CPUs; more CPUs would not help';
  const [name, busy] =
    mainThread >= memberThread ? ['the main thread', mainThread] : ["a member's thread", memberThread];
  if (busy >= SATURATED_UTILIZATION) {
    return { kind: 'thread', evidence: `${name} of the cluster was ${percent(busy)} busy`, nextStep };
  }
  if (!isGeneratorLimited(offered)) return undefined;
  const { utilization, lagMs } = offered.generator;
  const evidence = `the load generator was ${percent(utilization)} busy, and its p99 delay was ${milliseconds(lagMs)}`;
  return { kind: 'thread', evidence, nextStep };
}

function findSlowFsync({ goal, offered }: Miss): Cause | undefined {
  const { meanFsyncMs = 0, longestSyncMs = 0 } = offered.resources ?? {};
  if (meanFsyncMs * FSYNCS_PER_WRITE > goal.maxP99Ms) {
    return {
      kind: 'fsync',
      evidence: `slow fsyncs: the mean was ${milliseconds(meanFsyncMs)}, and a write may wait for several`,
      nextStep: "put the data on a faster disk (TMPDIR selects that of the run's own cluster), or raise --max-p99",
    };
  }
  // The bounds of the histograms double, so the sync may have taken twice as long.
  if (longestSyncMs * 2 <= goal.maxP99Ms) return undefined;
  return {
    kind: 'fsync',
    evidence: `slow fsyncs: the longest took more than ${count(longestSyncMs)} ms`,
    nextStep: 'repeat the run while no other program uses the disk',
  };
}

function findUnfinishedWarmUp({ goal, warmUps }: Miss): Cause | undefined {
  const served = warmUps.reduce((sum, { requests }) => sum + requests, 0);
  const needed = countNeededRequests(goal.rate);
  if (served >= needed && warmUps.at(-1)?.isWarm !== false) return undefined;
  const reason =
    served < needed ? `it served ${count(served)} of ${count(needed)} writes` : 'the CPU time per write was not level';
  const seconds = warmUps.reduce((sum, each) => sum + each.seconds, 0);
  return {
    kind: 'warm-up',
    evidence: `unfinished warm-up: ${reason}`,
    nextStep: `repeat the run with --warmup ${Math.max(30, 2 * Math.round(seconds))}`,
  };
}

function percent(fraction: number): string {
  return `${Math.min(100, Math.round(100 * fraction))}%`;
}
