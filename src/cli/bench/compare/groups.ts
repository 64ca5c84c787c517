/**
 * The scenario groups of `kvorum bench compare`. With their default durations, all together take about an hour
 * on two cores. --seconds, --warmup, --pairs and --key-space-size scale every group.
 */
import { invalidOption } from '../../../base/start-error.js';
import { platform } from '../../../runtime/platform.js';
import { oneOf } from '../../args/parse.js';
import { type Figure, toFigures, toThroughput } from '../figures.js';
import { type BenchPlan, COMPARE_GROUPS, countPairs, createPlan, startsAllSides, type Values } from '../flags.js';
import type { Cell, Outcome } from '../measure.js';
import { count } from '../numbers.js';
import type { MeasuredCell, Program } from '../runner.js';
import type { Target } from '../target.js';
import { createBulkProgram } from './bulk.js';
import { createGoClientProgram } from './go-client.js';
import { createIdleProgram } from './idle.js';
import { createMemoryTasks } from './memory.js';
import { measureColdAndWarm } from './mixed.js';
import { createTailProgram } from './tail.js';

type GroupName = (typeof COMPARE_GROUPS)[number];

export interface Group extends Program {
  readonly name: GroupName;
  /** The duration or the size of its measurements, in words. */
  readonly conditions: string;
  /** Replaces the first side. */
  readonly target?: string;
  /** Returns the reason why the group cannot run on this machine, if there is one. */
  readonly findObstacle?: () => Promise<string | undefined>;
}

type Scenario = readonly [
  row: string,
  operation: string,
  clients: number,
  flags?: Partial<Values>,
  usesFollowers?: true,
];

/** Maximum total size of the current values. The history of overwritten values is extra. */
const MAX_LIVE_BYTES = 64 * 2 ** 20;

/** Returns the flags for values of this size, with a key space that bounds the size of the store. */
export function createSizeFlags(valueBytes: number): Partial<Values> {
  const keys = Math.min(100_000, Math.floor(MAX_LIVE_BYTES / valueBytes));
  return { 'val-size': String(valueBytes), 'key-space-size': keys };
}

const watchers = (keys: number, streams: number, perStream: number, conns: number): Partial<Values> => ({
  'watched-key-total': keys,
  streams,
  'watch-per-stream': perStream,
  conns,
});

const SCENARIOS = {
  calls: [
    ['puts, one client', 'put', 1],
    ['puts, 100 in flight', 'put', 100],
    ['puts, 1,000 in flight', 'put', 1_000],
    ['linearizable reads, 100 in flight', 'range', 100, { consistency: 'l' }],
    ['serializable reads, 100 in flight', 'range', 100, { consistency: 's' }],
  ],
  watch: [
    ['events: 1 key x 1,000 watchers, 1 put in flight', 'watch', 1, watchers(1, 100, 10, 30)],
    ['events: 1 key x 1,000 connections, 1 put', 'watch', 1, watchers(1, 1_000, 1, 1_000)],
    ['events: 1,000 keys x 10 watchers, 100 puts', 'watch', 100, watchers(1_000, 1_000, 10, 30)],
  ],
  lease: [
    ['keep-alives, one client', 'lease-keepalive', 1, { streams: 1 }],
    ['keep-alives, 100 in flight', 'lease-keepalive', 100, { streams: 3 }],
    ['keep-alives through followers, 100 in flight', 'lease-keepalive', 100, { streams: 2 }, true],
  ],
  processes: [
    ['puts, one client', 'put', 1],
    ['puts, 100 in flight', 'put', 100],
  ],
  sizes: [
    ['puts of 4 KB, 100 in flight', 'put', 100, createSizeFlags(4 * 1024)],
    ['puts of 100 KB, one client', 'put', 1, createSizeFlags(100 * 1024)],
    ['puts of 100 KB, 8 in flight', 'put', 8, createSizeFlags(100 * 1024)],
    ['puts of 100 KB, 100 in flight', 'put', 100, createSizeFlags(100 * 1024)],
    ['puts of 1 MB, one client', 'put', 1, createSizeFlags(1024 * 1024)],
  ],
} as const satisfies Record<string, readonly Scenario[]>;

/** The rows that `all` leaves out, because they add little to the others. A named group has all its rows. */
const SECONDARY_ROWS: ReadonlySet<string> = new Set([
  'puts, one client, TLS',
  'puts, 100 in flight',
  'puts, 100 in flight, TLS',
  'linearizable reads, 100 in flight, TLS',
  'serializable reads, 100 in flight',
  'serializable reads, 100 in flight, TLS',
  'events: 1 key x 1,000 watchers, 1 put in flight',
  'puts of 100 KB, one client',
  'puts of 100 KB, 8 in flight',
  'puts of 100 KB, 100 in flight',
]);

/** The groups that can load a cluster of the user. */
const GROUPS_FOR_ANY_CLUSTER: readonly GroupName[] = ['calls', 'tail', 'watch', 'lease'];
/** Long enough for many state commits and garbage collections on both sides. */
const LOAD_SECONDS = 4;
const GO_CLIENT = { seconds: 5, warmup: 10 } as const;
const TAIL = { rate: 10_000, seconds: 8, warmup: 1 } as const;
/** A fixed number of puts gives both sides the same work, however fast they are. */
const COLD_PUTS = 1_000;
/** The sizes of groups relative to --key-space-size, whose default is 100,000. */
const KEY_SPACE_FRACTION = { bulk: 0.6, memory: 0.5, mixed: 0.2 } as const;
const BULK_VALUE_BYTES = 2_048;

/** Returns the groups with these names, in their fixed order. Throws StartError if the arguments are invalid. */
export function createGroups(values: Values, given: readonly string[]): Group[] {
  const chosen = given.map(name => oneOf('bench compare', [...COMPARE_GROUPS, 'all'], name));
  const isChosen = (name: GroupName): boolean => chosen.includes('all') || chosen.includes(name);
  const names = chosen.length === 0 ? ['calls' as const] : COMPARE_GROUPS.filter(isChosen);
  const own = names.find(name => !GROUPS_FOR_ANY_CLUSTER.includes(name));
  if (own !== undefined && !startsAllSides(values)) {
    throw invalidOption(
      `bench compare ${own} requires clusters that are started for the run; give --vs an etcd binary`,
    );
  }
  if ([values.target, values.vs].includes('in-process')) {
    throw invalidOption('bench compare does not support the in-process target; use bench put');
  }
  if (isChosen('tls') && values.tls === true) {
    throw invalidOption('--tls does not apply to the group tls, which measures with and without TLS; leave out one');
  }
  // The group tls includes the rows of calls.
  const distinct = names.filter(name => name !== 'calls' || !isChosen('tls'));
  const common = { cells: [], pairs: countPairs(values), restarts: startsAllSides(values) };
  return distinct.map(name => {
    const group: Group = { name, ...common, ...GROUPS[name](values) };
    const isWhole = !chosen.includes('all') || chosen.includes(name);
    return isWhole ? group : { ...group, cells: group.cells.filter(({ row }) => !SECONDARY_ROWS.has(row)) };
  });
}

const GROUPS: Record<GroupName, (values: Values) => Partial<Group> & Pick<Group, 'conditions'>> = {
  calls: values => createLoads(values, SCENARIOS.calls),
  tls(values) {
    const { cells, ...rest } = createLoads(values, SCENARIOS.calls);
    return { ...rest, cells: cells.flatMap(cell => [cell, { ...cell, row: `${cell.row}, TLS`, usesTls: true }]) };
  },
  go(values) {
    const plan = createTimedPlan({ ...values, warmup: values.warmup ?? GO_CLIENT.warmup }, GO_CLIENT.seconds);
    return createGoClientProgram(plan, String(values.vs));
  },
  tail(values) {
    const defaults = { rate: values.rate ?? TAIL.rate, warmup: values.warmup ?? TAIL.warmup };
    const plan = createTimedPlan({ ...values, ...defaults }, TAIL.seconds);
    const times = `${plan.seconds} s per measurement after a warm-up of ${plan.warmup} s`;
    return { ...createTailProgram(plan), conditions: `${times}, on ${count(plan.keySpace)} existing keys` };
  },
  idle: values => ({ ...createIdleProgram(createTimedPlan(values, 5).seconds), findObstacle: requireLinux }),
  kubernetes(values) {
    const { seconds } = createTimedPlan(values, 5);
    const load = () => import('./kubernetes.js');
    const run = async (target: Target) => (await load()).measureUnderApiServer(target, seconds);
    return {
      conditions: `${seconds} s for each of the last two rows`,
      tasks: [{ row: 'kube-apiserver', isCold: true, run }],
      findObstacle: async () => (await requireLinux()) ?? (await load()).findObstacle(),
    };
  },
  bulk(values) {
    const plan = createTimedPlan(values, 1);
    const keySpace = Math.ceil(plan.keySpace * KEY_SPACE_FRACTION.bulk);
    const program = createBulkProgram({ ...plan, keySpace, valueBytes: BULK_VALUE_BYTES }, String(values.vs));
    return { ...program, conditions: `${count(keySpace)} keys with ${count(BULK_VALUE_BYTES)}-byte values` };
  },
  cold(values) {
    const isTimed = values.seconds !== undefined;
    const plan = createPlan({ ...values, cold: true, total: isTimed ? undefined : COLD_PUTS }, ['put']);
    const extent = `first ${isTimed ? `${plan.seconds} s` : count(COLD_PUTS)} of a cluster`;
    return {
      conditions: 'a new cluster for each measurement',
      cells: [{ row: `puts, one client, ${extent}`, clients: 1, plan }],
      toFigures: cell => [toThroughput(cell), ...toCpuFigures(`CPU time per put, ${extent}`, cell)],
    };
  },
  mixed(values) {
    const { seconds, warmup, keySpace } = createTimedPlan({ ...values, warmup: values.warmup ?? 0.5 }, 5);
    const requests = Math.ceil(keySpace * KEY_SPACE_FRACTION.mixed);
    return {
      conditions: `${seconds} s after a warm-up of ${warmup} s, a new cluster for each measurement`,
      tasks: [
        { row: 'mixed requests', isCold: true, run: target => measureColdAndWarm(target, warmup, seconds, requests) },
      ],
      findObstacle: requireLinux,
    };
  },
  watch: values => createLoads(values, SCENARIOS.watch),
  lease(values) {
    const { cells, ...rest } = createLoads(values, SCENARIOS.lease);
    return { ...rest, cells: cells.filter(({ usesFollowers }) => !usesFollowers || values.members !== 1) };
  },
  memory(values) {
    const { keySpace, seconds } = createTimedPlan(values, 1);
    const tasks = createMemoryTasks(keySpace * KEY_SPACE_FRACTION.memory, seconds);
    return { conditions: 'a new cluster for each measurement', tasks, findObstacle: requireLinux };
  },
  processes(values) {
    const { cells, ...rest } = createLoads(values, SCENARIOS.processes);
    const processes = values.members === undefined ? 'three processes' : 'one process per member';
    return { ...rest, cells: cells.map(cell => ({ ...cell, row: `${cell.row}, ${processes}` })), target: 'processes' };
  },
  sizes: values => createLoads(values, SCENARIOS.sizes),
};

function createTimedPlan(values: Values, defaultSeconds: number, operation = 'put'): BenchPlan {
  const times = { seconds: values.seconds ?? defaultSeconds, warmup: values.warmup ?? 0.3 };
  return createPlan({ ...values, ...times }, [operation]);
}

function createLoads(values: Values, scenarios: readonly Scenario[]) {
  const toCell = ([row, operation, clients, flags, usesFollowers]: Scenario, cellSeconds: number): Cell => ({
    row,
    clients,
    plan: createTimedPlan({ ...values, ...flags, clients: String(clients) }, cellSeconds, operation),
    usesFollowers: usesFollowers === true,
  });
  return {
    conditions: `${createTimedPlan(values, LOAD_SECONDS).seconds} s per measurement`,
    cells: scenarios.map(scenario => toCell(scenario, LOAD_SECONDS)),
    // The warm-up of a cell is too short for a new cluster. Small batches warm up the code of each turn too.
    warmUps: [toCell(['warm-up', 'put', 10], LOAD_SECONDS)],
  };
}

/** Returns no figure where the CPU time of a cluster is unknown. */
function toCpuFigures(row: string, { pairs }: MeasuredCell): Figure[] {
  const toReadings = ({ serverMicros = Number.NaN }: Outcome) => [{ row, unit: 'µs', value: serverMicros }] as const;
  return toFigures(pairs.map(pair => pair.map(toReadings)));
}

async function requireLinux(): Promise<string | undefined> {
  return platform.hasProcFileSystem ? undefined : "it needs Linux, to read the servers' CPU time and memory";
}
