/**
 * Explains a missed goal, and the limit of a maximum, from what the run has measured. Pure.
 *
 * A cause is named only on evidence for it. A thread that waits for a CPU looks busy, and its fsyncs look slow, so neither
 * is evidence while the CPUs are saturated, contended or throttled.
 *
 * docs/benchmark-method.md lists the thresholds.
 */
import { BUSY_CPU_FRACTION } from './busy.js';
import type { Cause, Limit } from './cause-kinds.js';
import type { Outcome } from './measure.js';
import {
  countErrors,
  describeScriptFailures,
  type Goal,
  isGeneratorLimited,
  isHeldBack,
  isSustained,
  nounOf,
  SATURATED_UTILIZATION,
} from './method.js';
import { count, formatCpus, milliseconds, percent } from './numbers.js';
import { findContention, findManyCalls, findOtherWait, findSlowMethod } from './script-causes.js';
import { countNeededRequests } from './warm-up.js';

interface Miss {
  readonly goal: Goal;
  /** The measurement at the goal's rate. */
  readonly offered: Outcome;
  readonly warmUps: readonly Outcome[];
  /** Whether other programs used the CPUs in the pauses of the run. */
  readonly wasMachineBusy?: boolean;
}

/** The share from which the CPUs or a thread count as saturated, and that of other programs from which they are named. */
const OPEN_LOOP = { saturated: SATURATED_UTILIZATION, others: 0.1 };
/** A closed loop takes the CPU time that it can get, but its threads also wait for each other's batches. */
const CLOSED_LOOP = { saturated: 0.8, others: BUSY_CPU_FRACTION };
/** From this use of the CPUs on, a burst of work makes other threads wait. */
const CONTENDED_CPU_FRACTION = 0.8;
/** Pauses in this share of the periods delay enough writes to decide the p99. */
const THROTTLED_FRACTION = 0.05;
/** The p99 of writes under load, in fsyncs: each hop between members may wait for an fsync of another batch. */
const FSYNCS_AT_P99 = 10;
/** A follower's write needs two round trips, and a round trip may be twice as long as its lower bound. */
const ROUND_TRIP_BOUNDS_PER_WRITE = 4;

const FASTER_CPUS = 'lower --rate, or use a machine with faster CPUs; more CPUs would not help';
const FASTER_DISK = "put the data on a faster disk (TMPDIR selects that of the run's own cluster)";
const UNKNOWN: Cause = {
  kind: 'unknown',
  evidence: 'unknown: nothing that the run has measured explains the miss',
  nextStep: 'repeat the run with --html report.html, which shows when the latency was high',
};

/** Returns every cause for which there is evidence, the most likely one first, or else that the cause is unknown. */
export function findCauses(miss: Miss): Cause[] {
  const { goal, offered } = miss;
  // The errors of a script lower its throughput, however fast the cluster is.
  const thrown = offered.script === undefined ? 0 : countErrors(offered) / offered.seconds;
  const isSlow = !isSustained(goal.rate - thrown, offered) || offered.latencyMs.p99 > goal.maxP99Ms;
  const found = [findQuota(offered), findErrors(offered), ...(isSlow ? listCausesOfSlowness(miss) : [])];
  const causes = found.filter(cause => cause !== undefined);
  return causes.length > 0 ? causes : [UNKNOWN];
}

function listCausesOfSlowness(miss: Miss): (Cause | undefined)[] {
  const { offered, goal } = miss;
  const contention = findContention(offered);
  // The retries of a contended transaction are both many calls and a wait between them.
  const pattern = contention
    ? undefined
    : (findOtherWait(offered, goal.maxP99Ms) ?? findManyCalls(offered, goal.maxP99Ms));
  const script = findSaturatedScript(offered) ?? pattern;
  // A faster cluster would not help such a script.
  if (script !== undefined) return [contention, script, findOtherPrograms(offered, BUSY_CPU_FRACTION)];
  const requests = contention ?? findSlowMethod(offered, goal.maxP99Ms);
  const resources = listSlowResources(miss);
  return requests === undefined ? resources : [requests, ...resources.filter(cause => cause?.kind !== 'warm-up')];
}

function listSlowResources(miss: Miss): (Cause | undefined)[] {
  const { goal, offered, wasMachineBusy = false } = miss;
  const thread = findSaturatedThread(offered);
  // On contended CPUs, a saturated thread is waiting for one.
  const thresholds = thread === undefined ? OPEN_LOOP : { ...OPEN_LOOP, saturated: CONTENDED_CPU_FRACTION };
  const shortage = findCpuShortage(offered, wasMachineBusy, thresholds);
  const link = findSlowLink(offered, Math.min(offered.latencyMs.mean, goal.maxP99Ms));
  if (shortage.length > 0) return [...shortage, link, findUnfinishedWarmUp(miss)];
  const clients = thread === undefined ? findTooFewClients(goal, offered) : undefined;
  const isOverloaded = !isSustained(goal.rate, offered) && (thread ?? clients ?? link) === undefined;
  const fsync = findSlowFsyncs(goal, offered) ?? (isOverloaded ? findBusyDisk(offered) : undefined);
  // Each of these would also make a warm cluster on faster CPUs miss the goal.
  const waits = [clients, link, fsync];
  const warmUp = thread === undefined && waits.some(Boolean) ? undefined : findUnfinishedWarmUp(miss);
  const stall = fsync === undefined ? findDiskStall(goal, offered) : undefined;
  return [...waits, thread, stall, findOtherPrograms(offered, BUSY_CPU_FRACTION), warmUp];
}

/** Returns the limit of a closed loop. `hasMostClients` is true if no other measurement had more writes in flight. */
export function findLimit(maximum: Outcome, hasMostClients: boolean, wasMachineBusy = false): Limit {
  const { kind, evidence } =
    findQuota(maximum) ??
    findErrors(maximum, maximum.requests / 100) ??
    findContention(maximum) ??
    findSaturatedScript(maximum) ??
    findOtherWait(maximum, maximum.latencyMs.mean) ??
    findCpuShortage(maximum, wasMachineBusy, CLOSED_LOOP)[0] ??
    findSaturatedThread(maximum, CLOSED_LOOP) ??
    findSlowLink(maximum, maximum.latencyMs.mean) ??
    findBusyDisk(maximum) ??
    describeUnsaturated(maximum, hasMostClients);
  return { kind, evidence };
}

/** Returns whether threads have waited for a CPU, which then counts as the time of their fsyncs. */
export function lacksCpus(outcome: Outcome): boolean {
  return findCpuShortage(outcome, false).length > 0;
}

function findQuota({ isCutShort }: Outcome): Cause | undefined {
  if (!isCutShort) return undefined;
  return {
    kind: 'quota',
    evidence: 'the store had no room for all writes',
    nextStep: 'add --compact to discard the history, or measure a cluster that has a higher --quota-backend-bytes',
  };
}

function findErrors(outcome: Outcome, tolerated = 0): Cause | undefined {
  if (countErrors(outcome) === 0) return findCaughtErrors(outcome);
  if (countErrors(outcome) <= tolerated) return undefined;
  return {
    kind: 'errors',
    evidence:
      outcome.script === undefined
        ? 'the cluster rejected writes, or a member was unavailable'
        : 'iterations threw errors, or did not end',
    nextStep: 'read the errors and events below',
  };
}

function findCaughtErrors(outcome: Outcome): Cause | undefined {
  const failures = describeScriptFailures(outcome);
  if (failures.length === 0) return undefined;
  return {
    kind: 'errors',
    evidence: `${failures.join(' and ')}, although no iteration threw an error`,
    nextStep: 'read the errors below, and add --allow-errors if the script expects them',
  };
}

/** Returns the reasons why threads have waited for a CPU, if they have. */
function findCpuShortage(outcome: Outcome, wasMachineBusy: boolean, thresholds = OPEN_LOOP): Cause[] {
  const { ownLoad, otherLoad = 0, machineLoad = 0, cpuQuota = 0, throttled = 0 } = outcome.resources ?? {};
  if (throttled >= THROTTLED_FRACTION) {
    const evidence = `the CPU quota of ${formatCpus(cpuQuota)} throttled the run in ${percent(throttled)} of its periods`;
    return [{ kind: 'cpus', evidence, nextStep: 'raise the CPU limit of the container or cgroup, or lower --rate' }];
  }
  const load = ownLoad === undefined ? machineLoad : ownLoad + otherLoad;
  if (load < CONTENDED_CPU_FRACTION) return [];
  const others = findOtherPrograms(outcome, thresholds.others);
  if (others !== undefined) return [others];
  if (ownLoad === undefined && wasMachineBusy) {
    return [describeOtherPrograms(`the CPUs were ${percent(load)} busy, and other programs were using them`)];
  }
  if (load < thresholds.saturated) return [];
  const rest = otherLoad < OPEN_LOOP.others ? '' : `, and other programs ${percent(otherLoad)}`;
  const cpus: Cause = {
    kind: 'cpus',
    evidence:
      ownLoad === undefined
        ? `the CPUs of this machine were ${percent(load)} busy`
        : `the cluster and the load generator used ${percent(ownLoad)} of the CPUs${rest}`,
    nextStep: 'lower --rate, or use a machine with more or faster CPUs',
  };
  return isGeneratorSaturated(outcome) ? [describeGenerator(outcome), cpus] : [cpus];
}

function findOtherPrograms({ resources }: Outcome, threshold: number): Cause | undefined {
  const { otherLoad = 0 } = resources ?? {};
  if (otherLoad < threshold) return undefined;
  return describeOtherPrograms(`other programs or virtual machines used ${percent(otherLoad)} of the CPUs`);
}

function describeOtherPrograms(evidence: string): Cause {
  return { kind: 'other-programs', evidence, nextStep: 'repeat the run on an idle machine' };
}

function findSaturatedThread(outcome: Outcome, { saturated } = OPEN_LOOP): Cause | undefined {
  const { mainThread = 0, memberThread = 0, memberSyncs = 0 } = outcome.resources ?? {};
  if (isGeneratorSaturated(outcome)) return describeGenerator(outcome);
  if (mainThread >= saturated) {
    const evidence = `the main thread of the cluster was ${percent(mainThread)} busy`;
    return { kind: 'thread', evidence, nextStep: FASTER_CPUS };
  }
  // A member that mostly waits for its disk is the evidence of findBusyDisk.
  if (memberThread + memberSyncs >= saturated && memberThread > memberSyncs) {
    const evidence = `a member's thread was ${percent(memberThread)} busy, plus ${percent(memberSyncs)} in fsyncs`;
    return { kind: 'thread', evidence, nextStep: FASTER_CPUS };
  }
  return isGeneratorLimited(outcome) ? describeGenerator(outcome) : undefined;
}

/**
 * A generator that never waits for a response is the limit, however busy the cluster is. The in-process client has no
 * connection, and shares its thread with the server.
 */
function isGeneratorSaturated({ connections, generator }: Outcome): boolean {
  return connections > 0 && generator.utilization >= SATURATED_UTILIZATION;
}

function findSaturatedScript(outcome: Outcome): Cause | undefined {
  return outcome.script !== undefined && isGeneratorSaturated(outcome) ? describeGenerator(outcome) : undefined;
}

function describeGenerator({ generator: { utilization, lagMs }, rate, script }: Outcome): Cause {
  const delay = rate === undefined ? '' : `, and its p99 delay was ${milliseconds(lagMs)}`;
  const load = `${percent(utilization)} busy${delay}`;
  if (script === undefined)
    return { kind: 'thread', evidence: `the load generator was ${load}`, nextStep: FASTER_CPUS };
  return {
    kind: 'script',
    evidence: `the script's own thread was ${load}`,
    nextStep: 'make the iteration compute less, or lower --rate; the cluster may be faster than this run shows',
  };
}

function findTooFewClients(goal: Goal, offered: Outcome): Cause | undefined {
  if (!isHeldBack(offered, goal)) return undefined;
  return {
    kind: 'clients',
    evidence: `the limit of ${count(offered.clients)} in flight held back the ${nounOf(offered)}s`,
    nextStep: 'raise --clients, or leave it out',
  };
}

/** Returns a link between members whose round trips can explain a latency of `latencyMs`. */
function findSlowLink({ resources, stagesMs }: Outcome, latencyMs: number): Cause | undefined {
  const { roundTripMs = 0 } = resources ?? {};
  if (stagesMs === undefined || roundTripMs * ROUND_TRIP_BOUNDS_PER_WRITE < latencyMs) return undefined;
  // A round trip also waits for a turn of each of the two members.
  if (roundTripMs <= 2 * (stagesMs.queue + stagesMs.persist + stagesMs.reply)) return undefined;
  return {
    kind: 'link',
    evidence: `a slow link: every round trip between two members took more than ${milliseconds(roundTripMs)}`,
    nextStep: "remove the link's delay (kvorum lab heal does so for a fault of the lab), or raise --max-p99",
  };
}

function findSlowFsyncs(goal: Goal, offered: Outcome): Cause | undefined {
  const { meanFsyncMs = 0 } = offered.resources ?? {};
  if (meanFsyncMs * FSYNCS_AT_P99 <= goal.maxP99Ms) return undefined;
  return {
    kind: 'fsync',
    evidence: `slow fsyncs: the mean was ${milliseconds(meanFsyncMs)}, and a write may wait for several`,
    nextStep: `${FASTER_DISK}, or raise --max-p99`,
  };
}

function findBusyDisk({ resources }: Outcome): Cause | undefined {
  const { memberSyncs = 0, meanFsyncMs = 0 } = resources ?? {};
  if (memberSyncs < SATURATED_UTILIZATION / 2) return undefined;
  return {
    kind: 'fsync',
    evidence: `the disk: a member spent ${percent(memberSyncs)} of its time in fsyncs (mean ${milliseconds(meanFsyncMs)})`,
    nextStep: `${FASTER_DISK}, or lower --rate`,
  };
}

function findDiskStall(goal: Goal, { resources }: Outcome): Cause | undefined {
  const { longestSyncMs = 0 } = resources ?? {};
  // The bounds of the histograms double, so the sync may have taken twice as long.
  if (longestSyncMs * 2 <= goal.maxP99Ms) return undefined;
  return {
    kind: 'fsync',
    evidence: `slow fsyncs: the longest took more than ${count(longestSyncMs)} ms`,
    nextStep: 'repeat the run while no other program uses the disk',
  };
}

function findUnfinishedWarmUp({ goal, offered, warmUps }: Miss): Cause | undefined {
  const served = offered.script?.earlierIterations ?? warmUps.reduce((sum, { requests }) => sum + requests, 0);
  const needed = countNeededRequests(goal.rate);
  if (served >= needed && warmUps.at(-1)?.isWarm !== false) return undefined;
  const reason =
    served < needed
      ? `it served ${count(served)} of ${count(needed)} ${nounOf(offered)}s`
      : 'the CPU time per write was not level';
  const seconds = warmUps.reduce((sum, each) => sum + each.seconds, 0);
  return {
    kind: 'warm-up',
    evidence: `unfinished warm-up: ${reason}`,
    nextStep: `repeat the run with --warmup ${Math.max(30, 2 * Math.round(seconds))}`,
  };
}

function describeUnsaturated({ clients, resources }: Outcome, hasMostClients: boolean): Limit {
  // Only the figures of the cluster's threads show that it had time to spare.
  if (!hasMostClients || resources?.memberThread === undefined) {
    return { kind: 'unknown', evidence: 'unknown: nothing that the run has measured was saturated' };
  }
  return {
    kind: 'clients',
    evidence: `the limit of ${count(clients)} in flight: no CPU, thread or disk was saturated`,
  };
}
