/** Turns the arguments into the measurements of one of the four modes. */

import { plural } from '../../base/prose.js';
import { invalidOption } from '../../base/start-error.js';
import { createGroups, createSizeFlags, type Group } from './compare/groups.js';
import {
  type BenchPlan,
  countPairs,
  createPlan,
  OPERATION_PAIRS,
  rejectFlags,
  startsAllSides,
  type Values,
} from './flags.js';
import type { Cell } from './measure.js';
import { findMedian, type Goal } from './method.js';
import { count } from './numbers.js';
import type { Program } from './runner.js';
import { countSuccesses, WARM_UP } from './warm-up.js';
import { estimateRequestBytes } from './workloads.js';

export type BenchProgram = Program &
  (
    | { readonly mode: 'goal'; readonly plan: BenchPlan; readonly goal: Goal }
    | { readonly mode: 'operation'; readonly plan: BenchPlan }
    | { readonly mode: 'compare'; readonly groups: readonly Group[] }
    | { readonly mode: 'matrix' }
  );

/** Throws StartError if the arguments are invalid. */
export function createProgram(values: Values, words: readonly string[]): BenchProgram {
  const [name, ...rest] = words;
  if (name === undefined) return createGoalProgram(values);
  const isOperation = name !== 'compare' && name !== 'matrix';
  const plan = isOperation ? createPlan(values, words) : undefined;
  rejectFlags(values, ['max-p99'], `bench ${name}`);
  if (plan === undefined) return name === 'compare' ? createComparison(values, rest) : createMatrix(values, rest);
  const cells = plan.clients.map(clients => ({ row: `${name}, ${plural(clients, 'client')}`, clients, plan }));
  return { mode: 'operation', plan, cells, pairs: countPairs(values, OPERATION_PAIRS) };
}

const GOAL = { rate: 10_000, maxP99Ms: 100, seconds: 10 } as const;
/** The numbers of writes in flight at which the maximum is sought. */
const MAXIMUM_CLIENTS = [100, 1_000, 4_000];
/** The duration of each of those measurements, relative to that at the fixed rate. */
const MAXIMUM_TIME_FRACTION = 0.4;
const MAX_BYTES_IN_FLIGHT = 32 * 2 ** 20;

/** Warm-up, then the goal's rate in an open loop, then closed loops. */
function createGoalProgram(values: Values): BenchProgram {
  rejectFlags(values, ['total', 'cold'], 'bench without an operation');
  const given = createPlan({ ...values, rate: values.rate ?? GOAL.rate, seconds: values.seconds ?? GOAL.seconds }, [
    'put',
  ]);
  const limit = Math.floor(MAX_BYTES_IN_FLIGHT / given.valueBytes);
  const defaults = [...new Set(MAXIMUM_CLIENTS.map(clients => Math.min(clients, limit)))];
  const plan = { ...given, warmup: 0, clients: values.clients === undefined ? defaults : given.clients };
  const rate = plan.ratePerSecond as number;
  const closed = (seconds: number): BenchPlan => ({ ...plan, seconds, ratePerSecond: undefined });
  const offered: Cell = { row: `${count(rate)}/s offered`, clients: Math.max(...plan.clients), plan };
  const goalBytes = Math.ceil(rate * plan.seconds) * estimateRequestBytes(plan);
  const warmUp = { row: 'warm-up', reservedBytes: goalBytes };
  const fixedWarmUp: Cell[] = [{ ...warmUp, clients: Math.min(...plan.clients), plan: closed(given.warmup) }];
  const automaticWarmUp: Cell[] = [
    {
      ...warmUp,
      clients: findMedian(plan.clients, clients => clients),
      plan: closed(WARM_UP.closedSecondsMax),
      isDone: timeline => countSuccesses(timeline) >= WARM_UP.closedRequests,
    },
    { ...offered, ...warmUp, plan: { ...plan, seconds: WARM_UP.openSecondsMax }, endsWhenWarm: true },
  ];
  const maximum = closed(plan.seconds * MAXIMUM_TIME_FRACTION);
  return {
    mode: 'goal',
    plan,
    goal: { rate, maxP99Ms: values['max-p99'] ?? GOAL.maxP99Ms },
    // The first scrape loads code, which must not disturb the goal's phase.
    prepare: async target => void (await target.scrape()),
    warmUps: values.warmup === undefined ? automaticWarmUp : values.warmup > 0 ? fixedWarmUp : [],
    cells: [
      { ...offered, recordsResources: true },
      ...plan.clients.map(clients => ({ row: `${count(clients)} in flight`, clients, plan: maximum })),
    ],
    pairs: countPairs(values),
    // The other phases need space too.
    requiredBytes: 2 * goalBytes,
  };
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
    throw invalidOption('bench matrix restarts both clusters repeatedly, so --vs must be a binary, not endpoints');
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
