/** Turns the arguments into the measurements of one of the four modes. */

import { plural } from '../../base/prose.js';
import { invalidOption } from '../../base/start-error.js';
import { createGroups, createSizeFlags, type Group } from './compare/groups.js';
import {
  type BenchPlan,
  countPairs,
  createPlan,
  createScriptPlan,
  isSet,
  MAX_CLIENTS,
  OPERATION_PAIRS,
  type RunPlan,
  refuseMaxRate,
  rejectFlags,
  rejectSizeList,
  startsAllSides,
  type Values,
} from './flags.js';
import type { Cell } from './measure.js';
import { findMedian, type Goal } from './method.js';
import { count } from './numbers.js';
import type { Program } from './runner.js';
import { checkScriptFile } from './script-file.js';
import { startScript } from './script-workload.js';
import type { Target } from './target.js';
import { countSuccesses, WARM_UP } from './warm-up.js';
import { estimateRequestBytes } from './workloads.js';

export type BenchProgram = Program &
  (
    | { readonly mode: 'goal'; readonly plan: BenchPlan; readonly goal: Goal }
    | { readonly mode: 'operation'; readonly plan: BenchPlan }
    | { readonly mode: 'compare'; readonly groups: readonly Group[] }
    | { readonly mode: 'matrix' }
  );

type GoalProgram = Extract<BenchProgram, { mode: 'goal' }>;
type FixedValues = Values & { readonly rate: number | undefined };

/** Throws StartError if the arguments are invalid. */
export function createProgram(values: Values, words: readonly string[]): BenchProgram {
  const [name, ...rest] = words;
  const judgment = (['tolerance', 'gate'] as const).find(flag => isSet(values, flag));
  if (judgment !== undefined && values.baseline === undefined) {
    throw invalidOption(`--${judgment} requires --baseline FILE, an earlier report of --json`);
  }
  if (values.script === undefined) rejectFlags(values, ['allow-errors', 'gate'], 'bench without --script');
  if (values.rate === 'max') return createSearchProgram(values, words);
  if (name === undefined) {
    return values.script === undefined
      ? createGoalProgram({ ...values, rate: values.rate })
      : createScriptProgram(values, values.script);
  }
  const isOperation = name !== 'compare' && name !== 'matrix';
  const plan = isOperation ? createPlan(values, words) : undefined;
  rejectFlags(values, ['max-p99', 'script'], `bench ${name}`);
  if (plan !== undefined) return createOperation(values, plan);
  rejectFlags(values, ['baseline'], `bench ${name}`);
  rejectSizeList(values, `bench ${name}`);
  return name === 'compare' ? createComparison(values, rest) : createMatrix(values, rest);
}

const MAX_BYTES_IN_FLIGHT = 32 * 2 ** 20;
/** By default, an open loop may have the requests of this many seconds in flight. An overloaded cluster must drain them. */
const OPEN_LOOP_SECONDS = 2;

function createOperation(values: Values, given: BenchPlan): BenchProgram {
  const { operation, ratePerSecond, isCold } = given;
  // --svg selects a list of clients, and the watches have their own limit.
  const hasDefaultClients = (values.clients ?? values.svg) === undefined && !operation.startsWith('watch');
  const minClients = ratePerSecond !== undefined && hasDefaultClients ? given.clients[0]! : undefined;
  const plans = splitBySize(given).map(plan =>
    minClients === undefined ? plan : { ...plan, clients: [countOpenLoopClients(plan, OPEN_LOOP_SECONDS, minClients)] },
  );
  // A scrape would warm up a cold cluster.
  const recordsResources = ['put', 'txn-put', 'script'].includes(operation) && !isCold;
  const name = given.script === undefined ? `${operation}, ` : '';
  const cells = plans.flatMap(plan =>
    plan.clients.map((clients): Cell => {
      const row = `${name}${plural(clients, 'client')}${describeSize(plan, plan.valueBytes)}`;
      return { row, clients, minClients, plan, recordsResources };
    }),
  );
  const pairs = countPairs(values, OPERATION_PAIRS);
  return { mode: 'operation', plan: plans[0]!, cells, pairs, ...(recordsResources && { prepare: loadMetricsCode }) };
}

const GOAL = { rate: 10_000, maxP99Ms: 100, seconds: 10 } as const;
/** The numbers of writes in flight at which the maximum is sought. */
const MAXIMUM_CLIENTS = [100, 1_000, 4_000];
/** The duration of each of those measurements, relative to that at the fixed rate. */
const MAXIMUM_TIME_FRACTION = 0.35;

/** Warm-up, then the goal's rate in an open loop, then closed loops. Each of the last two runs once per value size. */
function createGoalProgram(values: FixedValues): GoalProgram {
  rejectFlags(values, ['total', 'cold'], 'bench without an operation');
  const goal = { rate: values.rate ?? GOAL.rate, maxP99Ms: values['max-p99'] ?? GOAL.maxP99Ms };
  const given = createPlan({ ...values, rate: goal.rate, seconds: values.seconds ?? GOAL.seconds }, ['put']);
  const plans = splitBySize(given).map((plan): BenchPlan => {
    const defaults = new Set(MAXIMUM_CLIENTS.map(clients => Math.min(clients, countMaxClients(plan))));
    return { ...plan, warmup: 0, clients: values.clients === undefined ? [...defaults] : plan.clients };
  });
  const offered = plans.map((plan): Cell => {
    const row = `${count(goal.rate)}/s offered${describeSize(plan, plan.valueBytes)}`;
    const most = Math.max(...plan.clients);
    if (values.clients !== undefined) return { row, clients: most, plan };
    return { row, clients: countOpenLoopClients(plan, goal.maxP99Ms / 1_000, most), minClients: most, plan };
  });
  const maximums = plans.flatMap(plan =>
    plan.clients.map(clients => ({
      row: `${count(clients)} in flight${describeSize(plan, plan.valueBytes)}`,
      clients,
      plan: toClosedLoop(plan, plan.seconds * MAXIMUM_TIME_FRACTION),
    })),
  );
  const writes = Math.ceil(goal.rate * given.seconds);
  const goalBytes = plans.reduce((sum, plan) => sum + writes * estimateRequestBytes(plan), 0);
  return {
    mode: 'goal',
    plan: plans[0]!,
    goal,
    prepare: loadMetricsCode,
    warmUps: listWarmUps(offered[0]!, values.warmup).map(cell => ({
      ...cell,
      row: 'warm-up',
      reservedBytes: goalBytes,
    })),
    cells: [...offered, ...maximums].map(cell => ({ ...cell, recordsResources: true })),
    pairs: countPairs(values),
    // The other phases need space too.
    requiredBytes: 2 * goalBytes,
  };
}

/** A script is an operation. At a fixed rate, it has the goal of the check, but no search for a maximum. */
function createScriptProgram(values: Values, path: string): BenchProgram {
  const plan = createScriptPlan(values, path);
  const rate = plan.ratePerSecond;
  const prepare = async (target: Target): Promise<void> => {
    await loadMetricsCode(target);
    await startScript(path, target);
  };
  checkScriptFile(path);
  if (rate === undefined) {
    if (values['max-p99'] !== undefined) throw invalidOption('--max-p99 requires --rate; a closed loop has no goal');
    return { ...createOperation(values, plan), prepare };
  }
  const clients =
    values.clients === undefined
      ? countOpenLoopClients(plan, OPEN_LOOP_SECONDS, plan.clients[0]!)
      : Math.max(...plan.clients);
  return {
    mode: 'goal',
    plan,
    goal: { rate, maxP99Ms: values['max-p99'] ?? GOAL.maxP99Ms },
    prepare,
    cells: [{ row: `${count(rate)}/s offered`, clients, plan, recordsResources: true }],
    pairs: countPairs(values, OPERATION_PAIRS),
  };
}

/** The first rate and the warm-up are low, because a script may manage only a few iterations per second. */
const SEARCH = { seconds: 5, firstRate: 10, scriptWarmUpClients: 10, minClients: 100 } as const;

/** `--rate max` is the check or a script at a fixed rate, with one warm-up and a search in place of the other phases. */
function createSearchProgram(values: Values, words: readonly string[]): GoalProgram {
  const fixed = { ...values, rate: SEARCH.firstRate, seconds: values.seconds ?? SEARCH.seconds };
  const [name] = words;
  if (name === 'compare' || name === 'matrix') throw refuseMaxRate(name);
  if (name !== undefined) {
    if (createPlan(fixed, words).operation !== 'put') throw refuseMaxRate(name);
    rejectFlags(values, ['script'], 'bench put');
  }
  rejectFlags(values, ['total', 'cold', 'pairs', 'gate'], '--rate max');
  const list = (['clients', 'val-size'] as const).find(flag => values[flag]?.includes(','));
  if (list !== undefined) throw invalidOption(`--rate max takes one --${list}, got ${values[list]}; run it for each`);
  const { script } = values;
  const base = (script === undefined ? createGoalProgram(fixed) : createScriptProgram(fixed, script)) as GoalProgram;
  const { goal } = base;
  const limit = values.clients === undefined ? undefined : base.plan.clients[0]!;
  const plan: BenchPlan = {
    ...base.plan,
    clients: [limit ?? SEARCH.minClients],
    ratePerSecond: undefined,
    findsMaxRate: true,
  };
  const createClosedLoop = (clients: number, seconds: number) => ({
    clients,
    plan: { ...plan, seconds, warmup: 0 },
    recordsResources: true,
  });
  const createCell = (rate: number): Omit<Cell, 'row'> => {
    const cell = { plan: { ...plan, ratePerSecond: rate, warmup: 0 }, recordsResources: true };
    if (limit !== undefined) return { ...cell, clients: limit };
    // More requests in flight would be late anyway, and would take longer to drain.
    const seconds = Math.min(goal.maxP99Ms / 1_000, OPEN_LOOP_SECONDS);
    const minClients = SEARCH.minClients;
    return { ...cell, clients: countOpenLoopClients(cell.plan, seconds, minClients), minClients };
  };
  const scriptWarmUp = createClosedLoop(Math.min(plan.clients[0]!, SEARCH.scriptWarmUpClients), plan.warmup);
  return {
    ...base,
    plan,
    // The second warm-up of the check needs a rate.
    warmUps: base.warmUps?.slice(0, 1) ?? (plan.warmup > 0 ? [{ ...scriptWarmUp, row: 'warm-up' }] : []),
    cells: [{ row: 'maximum rate', clients: plan.clients[0]!, plan }],
    search: { goal, createCell, control: createClosedLoop(1, plan.seconds) },
    pairs: 1,
    requiredBytes: 0,
  };
}

/** `seconds` is the value of --warmup. */
function listWarmUps(offered: Cell, seconds: number | undefined): Omit<Cell, 'row'>[] {
  const { plan } = offered;
  if (seconds === 0) return [];
  if (seconds !== undefined) return [{ clients: Math.min(...plan.clients), plan: toClosedLoop(plan, seconds) }];
  return [
    {
      clients: findMedian(plan.clients, clients => clients),
      plan: toClosedLoop(plan, WARM_UP.closedSecondsMax),
      isDone: timeline => countSuccesses(timeline) >= WARM_UP.closedRequests,
    },
    { ...offered, plan: { ...plan, seconds: WARM_UP.openSecondsMax }, endsWhenWarm: true },
  ];
}

function toClosedLoop(plan: BenchPlan, seconds: number): BenchPlan {
  return { ...plan, seconds, ratePerSecond: undefined };
}

/** Returns a plan for each value size. */
function splitBySize(plan: BenchPlan): BenchPlan[] {
  return plan.valueSizes.map(valueBytes => ({ ...plan, valueBytes }));
}

/** Returns the end of a name with a value size, or nothing if the run has only one. */
export function describeSize(plan: RunPlan, valueBytes: number, separator = ', '): string {
  return plan.valueSizes.length > 1 ? `${separator}${count(valueBytes)} B` : '';
}

/**
 * Returns the default limit of requests in flight at a fixed rate: those that become due in `seconds`, within 100,000
 * requests and 32 MiB of values, but at least `min`. An operation may always have 100. The check passes `--max-p99`,
 * and may have as many as its largest closed loop, normally 4,000.
 */
function countOpenLoopClients(plan: BenchPlan, seconds: number, min: number): number {
  return Math.max(min, Math.min(Math.ceil(plan.ratePerSecond! * seconds), countMaxClients(plan)));
}

function countMaxClients({ operation, valueBytes, txnOps }: BenchPlan): number {
  const requestBytes = valueBytes * (operation.startsWith('txn') ? txnOps : 1);
  return Math.min(MAX_CLIENTS, Math.floor(MAX_BYTES_IN_FLIGHT / requestBytes));
}

/** The first scrape loads code, which must not disturb a measurement. */
async function loadMetricsCode(target: Target): Promise<void> {
  await target.scrape();
}

function createComparison(values: Values, names: readonly string[]): BenchProgram {
  requireSecondSide(values, 'compare');
  rejectFlags(values, ['clients', 'total', 'cold'], 'bench compare');
  const groups = createGroups(values, names);
  return { mode: 'compare', groups, cells: groups.flatMap(({ cells }) => cells), pairs: countPairs(values) };
}

const MATRIX_ROWS: readonly { name: string; valueBytes: number; clients: readonly number[]; isCold?: true }[] = [
  { name: '256 B', valueBytes: 256, clients: [1, 8, 100, 1000] },
  { name: '4 KB', valueBytes: 4 * 1024, clients: [1, 8, 100, 1000] },
  { name: '100 KB', valueBytes: 100 * 1024, clients: [1, 8, 100] },
  { name: '1 MB', valueBytes: 1024 * 1024, clients: [1, 8] },
  { name: '256 B, new cluster', valueBytes: 256, clients: [1, 8], isCold: true },
];

function createMatrix(values: Values, rest: readonly string[]): BenchProgram {
  if (rest.length > 0) throw invalidOption('bench matrix takes only flags; see kvorum bench --help');
  requireSecondSide(values, 'matrix');
  if (!startsAllSides(values)) {
    throw invalidOption(
      'bench matrix restarts both clusters repeatedly, so --vs must be a binary, not endpoints or a directory',
    );
  }
  const cells = MATRIX_ROWS.flatMap(({ name, valueBytes, clients, isCold = false }) =>
    clients.map(calls => {
      const shape = { ...createSizeFlags(valueBytes), clients: String(calls) };
      const times = { seconds: values.seconds ?? (isCold ? 5 : 2), warmup: values.warmup ?? 0.5, cold: isCold };
      const row = isCold ? `${name}, first ${times.seconds} seconds` : name;
      return { row, clients: calls, plan: createPlan({ ...values, ...shape, ...times }, ['put']) };
    }),
  );
  const warmUps = cells.filter(({ row }) => row === MATRIX_ROWS[0]?.name);
  return { mode: 'matrix', cells, warmUps, pairs: countPairs(values), restarts: true };
}

function requireSecondSide({ vs }: Values, mode: string): void {
  if (vs !== undefined) return;
  throw invalidOption(`bench ${mode} requires an etcd binary to compare with, such as --vs /usr/bin/etcd`);
}
