/**
 * The flags of `kvorum bench`, and their conversion to a benchmark plan.
 */
import { invalidOption, type StartError } from '../../base/start-error.js';
import { OPTIONS } from '../../host/config/schema.js';
import { DEFAULT_KEY_BYTES } from '../../load/request-templates.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { type HelpText, helpFlags } from '../args/help.js';
import { oneOf, parseArguments, requireValue } from '../args/parse.js';
import { targetFlags as clusterFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';
import { MIN_PAIRS } from './confidence.js';
import { isRunningSide } from './side-names.js';

/** The operations, named as in etcd's benchmark tool. */
const BENCH_OPERATIONS = ['put', 'range', 'txn-put', 'txn-mixed', 'watch', 'watch-latency', 'lease-keepalive'] as const;
type BenchOperation = (typeof BENCH_OPERATIONS)[number];
/** The operations that support --cold. The others need setup, which would warm up the cluster. */
const COLD_OPERATIONS: readonly BenchOperation[] = ['put', 'txn-put', 'txn-mixed'];

/** The report of an operation names no side as being ahead, so it needs fewer pairs. */
export const OPERATION_PAIRS = 3;

/** The scenario groups of `compare`, in the order in which they run. */
export const COMPARE_GROUPS = [
  'calls',
  'tls',
  'go',
  'tail',
  'idle',
  'kubernetes',
  'bulk',
  'cold',
  'mixed',
  'watch',
  'lease',
  'memory',
  'processes',
  'sizes',
] as const;

const targetFlags = {
  running: { kind: 'boolean', help: 'load the cluster that runs in this folder, instead of starting one' },
  'data-dir': { ...clusterFlags['data-dir'], help: 'load the cluster that runs in DIR' },
  endpoints: { ...clusterFlags.endpoints, help: 'load the cluster at these endpoints' },
  members: {
    kind: 'count',
    min: OPTIONS.members.min,
    max: OPTIONS.members.max,
    defaultText: String(OPTIONS.members.default),
    help: 'members of each cluster that the run starts',
  },
  'unsafe-no-fsync': { kind: 'boolean', help: 'disable fsync in each cluster that the run starts' },
  compact: { kind: 'boolean', help: "discard a running cluster's whole history and defragment it, before and after" },
  vs: {
    kind: 'text',
    placeholder: 'URL,…|DIR|ETCD',
    help: "second target to compare with: endpoints, a running cluster's data directory, or an etcd binary",
  },
  pairs: {
    kind: 'count',
    min: 1,
    help: `measurements per side (default with --vs: ${MIN_PAIRS}, or ${OPERATION_PAIRS} for an OPERATION)`,
  },
} as const satisfies FlagTable;

const otherTargetFlags = {
  target: {
    kind: 'text',
    placeholder: 'URL,…',
    help: 'first target: embedded (default), in-process, processes, or a value of --vs (OPERATION keeps keys)',
  },
  tls: { kind: 'boolean', help: 'use TLS with the clusters that are started for the run' },
  cold: { kind: 'boolean', help: 'puts: use a new cluster for each run, without warm-up' },
  conns: { kind: 'count', min: 1, help: 'number of connections (default one per endpoint)' },
  ...accessFlags,
} as const satisfies FlagTable;

const loadFlags = {
  script: { kind: 'text', placeholder: 'FILE', help: "measure your own workload: this module's default export" },
  rate: {
    kind: 'number',
    min: 1,
    keyword: 'max',
    placeholder: 'N|max',
    help: 'requests or iterations per second, open loop (the check: 10000); max finds the highest that passes',
  },
  'max-p99': {
    kind: 'number',
    min: 0,
    placeholder: 'MS',
    help: 'the check, --script and --rate max: highest p99 that passes (default 100)',
  },
  clients: {
    kind: 'text',
    placeholder: 'N,N,…',
    help: 'requests in flight, one run per number (default 100, or as many as --rate needs; with --svg 1,10,100,1000)',
  },
  seconds: {
    kind: 'number',
    min: 0.1,
    placeholder: 'S',
    help: 'duration of each run (default 5; the check: 10)',
  },
  warmup: {
    kind: 'number',
    min: 0,
    placeholder: 'S',
    help: 'warm-up time (default 1; --script: 5; the check: automatic)',
  },
  total: { kind: 'count', min: 1, help: 'run N requests instead of a fixed time' },
  'allow-errors': { kind: 'boolean', help: '--script: accept failed calls and steps whose errors the script catches' },
} as const satisfies FlagTable;

const requestFlags = {
  'key-size': {
    kind: 'count',
    placeholder: 'BYTES',
    min: DEFAULT_KEY_BYTES,
    default: DEFAULT_KEY_BYTES,
    help: `size of a key, at least ${DEFAULT_KEY_BYTES}`,
  },
  'val-size': { kind: 'text', placeholder: 'BYTES,…', default: '256', help: 'size of a value, one run per number' },
  'key-space-size': { kind: 'count', min: 1, default: 100_000, help: 'number of keys' },
  'sequential-keys': { kind: 'boolean', help: 'use keys in sequential instead of random order' },
  consistency: {
    kind: 'text',
    placeholder: 'l|s',
    choices: ['l', 's'],
    default: 'l',
    help: 'linearizable or serializable reads',
  },
  limit: { kind: 'count', min: 0, default: 0, help: 'range: maximum number of keys; 0: all' },
  'count-only': { kind: 'boolean', help: 'range: return only the count' },
  'txn-ops': { kind: 'count', min: 1, default: 1, help: 'operations per transaction' },
  'rw-ratio': { kind: 'number', placeholder: 'R', min: 0, default: 1, help: 'txn-mixed: reads per write' },
} as const satisfies FlagTable;

const streamFlags = {
  streams: { kind: 'count', min: 1, default: 10, help: 'number of streams' },
  'watch-per-stream': { kind: 'count', min: 1, default: 100, help: 'watches per stream' },
  'watched-key-total': { kind: 'count', min: 1, default: 1, help: 'watch: number of keys, written round-robin' },
  leases: { kind: 'count', min: 1, default: 10_000, help: 'lease-keepalive: leases' },
} as const satisfies FlagTable;

const outputFlags = {
  json: { kind: 'text', placeholder: 'FILE', help: 'write all results as JSON; - is standard output' },
  html: { kind: 'text', placeholder: 'FILE', help: 'write a self-contained report with charts' },
  svg: { kind: 'text', placeholder: 'FILE', help: 'write the main chart: by number of clients, or over time' },
  baseline: { kind: 'text', placeholder: 'FILE', help: 'compare the results with an earlier --json report' },
  tolerance: {
    kind: 'percent',
    min: 0,
    help: "exit with 1 if a throughput or p99 is this much worse than the baseline's, or a script does more work",
  },
  gate: {
    kind: 'text',
    placeholder: 'work',
    choices: ['work'],
    help: "--script: judge only the work per iteration against the baseline's, and no time",
  },
  ...helpFlags,
} as const satisfies FlagTable;

export const benchOptions = {
  ...targetFlags,
  ...otherTargetFlags,
  ...loadFlags,
  ...requestFlags,
  ...streamFlags,
  ...outputFlags,
};

export const benchHelp: HelpText = {
  usage: [
    'bench [flags]',
    'bench --script FILE [flags]',
    'bench OPERATION [flags]',
    'bench range KEY [RANGE_END] [flags]',
    'bench compare [GROUP]... --vs ETCD [flags]',
    'bench matrix --vs ETCD [flags]',
  ],
  about:
    'Without arguments, it runs the check: it finds out within 45 seconds whether a cluster sustains 10,000 durable writes per second, ' +
    'and finds its maximum. The exit code is 1 if it does not. ' +
    'With --script, it measures iterations of your own function instead, and with --rate gives the same verdict. ' +
    '--rate max finds the highest rate of puts or iterations that meets --max-p99, in about a minute. ' +
    `OPERATION is one of ${BENCH_OPERATIONS.join(', ')}. ` +
    `compare runs fixed scenarios beside etcd; GROUP is all, or one of ${COMPARE_GROUPS.join(', ')}. ` +
    'matrix compares puts of several sizes.',
  examples: [
    'kvorum bench --running --html report.html',
    'kvorum bench --script jobs.mjs --rate 3000',
    'kvorum bench put --clients 1,100 --val-size 256,100000',
  ],
  groups: { Target: targetFlags, Load: loadFlags, Output: outputFlags },
  rest: { 'Other targets and access': otherTargetFlags, Requests: requestFlags, 'Watches and leases': streamFlags },
};

export type Values = FlagValues<typeof benchOptions>;

/** The settings of a whole run. */
export interface RunPlan {
  readonly operation: BenchOperation | 'script';
  /** The path of `--script`. A script uses none of the settings for keys, values, watches and leases. */
  readonly script?: string;
  /** Set for a script. True if failed calls and steps do not fail the run. */
  readonly allowsErrors?: boolean;
  readonly target: string;
  readonly vs: string | undefined;
  readonly clients: readonly number[];
  /** The number of connections. Undefined means one per endpoint. */
  readonly connections: number | undefined;
  readonly seconds: number;
  readonly warmup: number;
  /** Whether each run uses a new cluster and is measured from its first request. */
  readonly isCold: boolean;
  readonly total: number | undefined;
  readonly ratePerSecond: number | undefined;
  /** Set for `--rate max`, whose trials each have their own rate. */
  readonly findsMaxRate?: true;
  readonly keyBytes: number;
  readonly keySpace: number;
  readonly keys: 'sequential' | 'random';
  readonly isSerializable: boolean;
  /** The range that every request reads. If undefined, requests read single keys of the key space. */
  readonly range: { readonly key: string; readonly rangeEnd: string | undefined } | undefined;
  readonly limit: number;
  readonly countOnly: boolean;
  readonly txnOps: number;
  readonly readsPerWrite: number;
  readonly streams: number;
  readonly watchersPerStream: number;
  readonly watchedKeys: number;
  readonly leases: number;
  readonly json: string | undefined;
  readonly svg: string | undefined;
  /** Every number of --val-size. */
  readonly valueSizes: readonly number[];
}

/** The settings of a measurement. */
export interface BenchPlan extends RunPlan {
  /** The one of `valueSizes` that is measured. {@link createPlan} selects the first. */
  readonly valueBytes: number;
}

export const MAX_CLIENTS = 100_000;
/** etcd's default --max-request-bytes. */
const MAX_REQUEST_BYTES = 1.5 * 2 ** 20;
/** Upper bound of the encoding overhead of one put in a transaction. */
const OPERATION_OVERHEAD_BYTES = 64;

/** Builds the plan from the parsed arguments. Throws StartError if they are invalid. */
export function createPlan(values: Values, words: readonly string[]): BenchPlan {
  const [name, key, rangeEnd, ...rest] = words;
  const operation = oneOf('bench', [...BENCH_OPERATIONS, 'compare', 'matrix'], name);
  if (operation === 'compare' || operation === 'matrix') throw invalidOption(`bench ${operation} is not an operation`);
  if (rest.length > 0 || (key !== undefined && operation !== 'range')) {
    const wanted = operation === 'range' ? 'at most KEY and RANGE_END' : 'only flags';
    throw invalidOption(`bench ${operation} takes ${wanted}; see kvorum bench --help`);
  }
  if (values.rate === 'max') throw refuseMaxRate(operation);
  const isLatency = operation === 'watch-latency';
  const isCold = values.cold;
  const valueSizes = [...new Set(parseCounts('--val-size', values['val-size']))];
  const plan: BenchPlan = {
    operation,
    target: values.target ?? values.endpoints ?? (values.running || values['data-dir'] ? 'running' : 'embedded'),
    vs: values.vs,
    clients: parseClients(values, operation),
    connections: values.conns,
    seconds: values.seconds ?? 5,
    warmup: isCold ? 0 : (values.warmup ?? 1),
    isCold,
    total: values.total,
    // Latency is measured on a lightly loaded cluster: etcd's tool sends 100 puts per second.
    ratePerSecond: values.rate ?? (isLatency ? 100 : undefined),
    keyBytes: values['key-size'],
    valueBytes: valueSizes[0]!,
    keySpace: values['key-space-size'],
    keys: values['sequential-keys'] ? 'sequential' : 'random',
    isSerializable: values.consistency === 's',
    range: key === undefined ? undefined : { key, rangeEnd },
    limit: values.limit,
    countOnly: values['count-only'],
    txnOps: values['txn-ops'],
    readsPerWrite: values['rw-ratio'],
    streams: values.streams,
    watchersPerStream: values['watch-per-stream'],
    watchedKeys: values['watched-key-total'],
    leases: values.leases,
    json: values.json,
    svg: values.svg,
    valueSizes,
  };
  if (plan.txnOps > plan.keySpace)
    throw invalidOption('--txn-ops must not exceed --key-space-size, because a transaction can put each key only once');
  if (plan.txnOps * (plan.keyBytes + Math.max(...valueSizes) + OPERATION_OVERHEAD_BYTES) > MAX_REQUEST_BYTES) {
    throw invalidOption(
      `--val-size: a request must not exceed ${MAX_REQUEST_BYTES} bytes, including keys and all --txn-ops`,
    );
  }
  if (operation === 'lease-keepalive' || key !== undefined)
    rejectSizeList(values, `bench ${operation}${key === undefined ? '' : ' KEY'}`);
  if (operation !== 'put' && [plan.target, plan.vs].includes('in-process')) {
    throw invalidOption(`the in-process target supports only puts, got ${operation}`);
  }
  if (isCold && !(COLD_OPERATIONS.includes(operation) && startsAllSides(values))) {
    throw invalidOption(
      `--cold requires one of ${COLD_OPERATIONS.join(', ')} and clusters that are started for the run`,
    );
  }
  if ((plan.streams * plan.watchersPerStream) % plan.watchedKeys !== 0) {
    throw invalidOption('--watched-key-total must divide the number of watchers (--streams times --watch-per-stream)');
  }
  return plan;
}

/** V8 must also optimize the script and its client. After 1 s, the p99 of a job queue was twice as high. */
const SCRIPT_WARMUP_SECONDS = 5;

/** Builds the plan of `--script`. Throws StartError if a flag does not apply to a script. */
export function createScriptPlan(values: Values, script: string): BenchPlan {
  const { values: defaults } = parseArguments([], benchOptions);
  const unused = ['cold', 'conns', ...Object.keys({ ...requestFlags, ...streamFlags })] as (keyof Values)[];
  const given = unused.find(flag => values[flag] !== defaults[flag]);
  if (given !== undefined)
    throw invalidOption(`--${given} does not apply to bench --script, which makes its own requests`);
  if ([values.target, values.vs].includes('in-process')) {
    throw invalidOption('the in-process target supports only puts, not --script; use embedded');
  }
  return {
    ...createPlan(values, ['put']),
    operation: 'script',
    script,
    allowsErrors: values['allow-errors'],
    warmup: values.warmup ?? SCRIPT_WARMUP_SECONDS,
  };
}

function parseClients(values: Values, operation: BenchOperation): number[] {
  const isStream = operation === 'watch' || operation === 'watch-latency';
  const text = values.clients ?? (values.svg !== undefined && !isStream ? '1,10,100,1000' : isStream ? '1' : '100');
  return parseCounts('--clients', text, { max: MAX_CLIENTS });
}

function parseCounts(flag: string, text: string, bounds: { readonly max?: number } = {}): number[] {
  return text.split(',').map(part => requireValue(flag, { kind: 'count', min: 1, ...bounds }, part.trim()));
}

/** Returns the error for a command that cannot search for its highest rate. */
export function refuseMaxRate(name: string): StartError {
  return invalidOption(`--rate max does not apply to bench ${name}; give a number, or use bench put or --script`);
}

/** Throws StartError if --val-size has several numbers. */
export function rejectSizeList({ 'val-size': sizes }: Values, command: string): void {
  if (sizes.includes(','))
    throw invalidOption(`${command} takes one --val-size, got ${sizes}; use bench put for several`);
}

/** Returns true if every cluster that the flags name is started for the run. */
export function startsAllSides(values: Values): boolean {
  const namesRunning = [values.target, values.vs].some(name => name !== undefined && isRunningSide(name));
  return !namesRunning && findSelector(values) === undefined;
}

/** Returns the flag that names a running cluster as the first target, if one is set. */
export function findSelector(values: Values): string | undefined {
  return (['running', 'data-dir', 'endpoints'] as const).find(flag => isSet(values, flag));
}

/** Returns the value of --pairs, or its default. */
export function countPairs(values: Values, defaultWithTwoSides = MIN_PAIRS): number {
  return values.pairs ?? (values.vs === undefined ? 1 : defaultWithTwoSides);
}

/** Throws StartError if one of `flags` is set. */
export function rejectFlags(values: Values, flags: readonly (keyof Values)[], command: string): void {
  const flag = flags.find(name => isSet(values, name));
  if (flag !== undefined) throw invalidOption(`--${flag} does not apply to ${command}; see kvorum bench --help`);
}

/** Whether a flag without a default has a value other than false. */
export function isSet(values: Values, flag: keyof Values): boolean {
  return values[flag] !== undefined && values[flag] !== false;
}
