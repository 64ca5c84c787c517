/**
 * The flags of `kvorum bench`, and their conversion to a benchmark plan.
 */
import { invalidOption } from '../../host/start-error.js';
import { DEFAULT_KEY_BYTES } from '../../load/request-templates.js';
import { oneOf } from '../args/arguments.js';
import { type FlagTable, type HelpText, helpFlags } from '../args/help.js';
import { targetFlags as clusterFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';

/** The operations, named as in etcd's benchmark tool. */
const BENCH_OPERATIONS = ['put', 'range', 'txn-put', 'txn-mixed', 'watch', 'watch-latency', 'lease-keepalive'] as const;
export type BenchOperation = (typeof BENCH_OPERATIONS)[number];
/** The operations that support --cold. The others need setup, which would warm up the cluster. */
const COLD_OPERATIONS: readonly BenchOperation[] = ['put', 'txn-put', 'txn-mixed'];

/** The scenario groups of `compare`, in the order in which they run. */
export const COMPARE_GROUPS = [
  'calls',
  'tls',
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
  running: { type: 'boolean', help: 'load the cluster that runs in this folder, instead of starting one' },
  'data-dir': { ...clusterFlags['data-dir'], help: 'load the cluster that runs in DIR' },
  endpoints: { ...clusterFlags.endpoints, help: 'load the cluster at these endpoints' },
  compact: { type: 'boolean', help: "discard that cluster's whole history and defragment it, before and after" },
  vs: {
    type: 'string',
    placeholder: 'URL,…|ETCD',
    help: 'second target to compare with: endpoints, or an etcd binary to start three members from',
  },
  pairs: {
    type: 'string',
    placeholder: 'N',
    help: 'measurements per side (default 3 with --vs; compare: more if undecided; matrix: 5)',
  },
} as const satisfies FlagTable;

const otherTargetFlags = {
  target: {
    type: 'string',
    placeholder: 'URL,…',
    help: 'first target: embedded (default), in-process, processes, an etcd binary, or endpoints (OPERATION keeps keys)',
  },
  tls: { type: 'boolean', help: 'use TLS with the clusters that are started for the run' },
  cold: { type: 'boolean', default: false, help: 'puts: use a new cluster for each run, without warm-up' },
  conns: { type: 'string', placeholder: 'N', help: 'number of connections (default one per endpoint)' },
  ...accessFlags,
} as const satisfies FlagTable;

const loadFlags = {
  rate: { type: 'string', placeholder: 'N', help: 'requests per second, open loop (without OPERATION: 10000)' },
  'max-p99': { type: 'string', placeholder: 'MS', help: 'without OPERATION: highest p99 that passes (default 100)' },
  clients: {
    type: 'string',
    placeholder: 'N,N,…',
    help: 'requests in flight, one run per number (default 100; with --svg 1,10,100,1000)',
  },
  seconds: { type: 'string', placeholder: 'S', help: 'duration of each run (default 5; without OPERATION: 10)' },
  warmup: { type: 'string', placeholder: 'S', help: 'warm-up time (default 1; without OPERATION: until steady)' },
  total: { type: 'string', placeholder: 'N', help: 'run N requests instead of a fixed time' },
} as const satisfies FlagTable;

const requestFlags = {
  'key-size': {
    type: 'string',
    placeholder: 'BYTES',
    default: String(DEFAULT_KEY_BYTES),
    help: `size of a key (default and minimum ${DEFAULT_KEY_BYTES})`,
  },
  'val-size': { type: 'string', placeholder: 'BYTES', default: '256', help: 'size of a value (default 256)' },
  'key-space-size': { type: 'string', placeholder: 'N', default: '100000', help: 'number of keys (default 100000)' },
  'sequential-keys': { type: 'boolean', default: false, help: 'use keys in sequential instead of random order' },
  consistency: {
    type: 'string',
    placeholder: 'l|s',
    default: 'l',
    help: 'linearizable (default) or serializable reads',
  },
  limit: { type: 'string', placeholder: 'N', default: '0', help: 'range: maximum number of keys' },
  'count-only': { type: 'boolean', default: false, help: 'range: return only the count' },
  'txn-ops': { type: 'string', placeholder: 'N', default: '1', help: 'operations per transaction (default 1)' },
  'rw-ratio': { type: 'string', placeholder: 'R', default: '1', help: 'txn-mixed: reads per write (default 1)' },
} as const satisfies FlagTable;

const streamFlags = {
  streams: { type: 'string', placeholder: 'N', default: '10', help: 'number of streams (default 10)' },
  'watch-per-stream': {
    type: 'string',
    placeholder: 'N',
    default: '100',
    help: 'watches per stream (default 100)',
  },
  'watched-key-total': {
    type: 'string',
    placeholder: 'N',
    default: '1',
    help: 'watch: number of keys, written round-robin (default 1)',
  },
  leases: { type: 'string', placeholder: 'N', default: '10000', help: 'lease-keepalive: leases (default 10000)' },
} as const satisfies FlagTable;

const outputFlags = {
  json: { type: 'string', placeholder: 'FILE', help: 'write all results as JSON; - is standard output' },
  html: { type: 'string', placeholder: 'FILE', help: 'write a self-contained report with charts' },
  svg: { type: 'string', placeholder: 'FILE', help: 'write the main chart: by number of clients, or over time' },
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
    'bench OPERATION [flags]',
    'bench range KEY [RANGE_END] [flags]',
    'bench compare [GROUP]... --vs ETCD [flags]',
    'bench matrix --vs ETCD [flags]',
  ],
  about:
    'Without arguments, checks in about 30 seconds whether a cluster sustains 10,000 durable writes per second, ' +
    'and finds its maximum. The exit code is 1 if it does not. ' +
    `OPERATION is one of ${BENCH_OPERATIONS.join(', ')}. ` +
    `compare runs fixed scenarios beside etcd; GROUP is all, or one of ${COMPARE_GROUPS.join(', ')}. ` +
    'matrix compares puts of several sizes.',
  examples: [
    'kvorum bench --running --html report.html',
    'kvorum bench put --clients 1,100 --val-size 100000',
    'kvorum bench compare --vs /usr/bin/etcd',
  ],
  groups: { Target: targetFlags, Load: loadFlags, Output: outputFlags },
  rest: { 'Other targets and access': otherTargetFlags, Requests: requestFlags, 'Watches and leases': streamFlags },
};

export type Values = { readonly [name in keyof typeof benchOptions]?: string | boolean | undefined };

export interface BenchPlan {
  readonly operation: BenchOperation;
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
  readonly keyBytes: number;
  readonly valueBytes: number;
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
}

const MAX_CLIENTS = 100_000;
/** etcd's default --max-request-bytes. */
const MAX_REQUEST_BYTES = 1.5 * 2 ** 20;
/** Upper bound of the encoding overhead of one put in a transaction. */
const OPERATION_OVERHEAD_BYTES = 64;

/** Builds the plan from the parsed arguments. Throws StartError if they are invalid. */
export function createPlan(values: Values, positionals: readonly string[]): BenchPlan {
  const [name, key, rangeEnd, ...rest] = positionals;
  const operation = oneOf('bench', [...BENCH_OPERATIONS, 'compare', 'matrix'], name);
  if (operation === 'compare' || operation === 'matrix') throw invalidOption(`bench ${operation} is not an operation`);
  if (rest.length > 0 || (key !== undefined && operation !== 'range')) {
    const wanted = operation === 'range' ? 'at most KEY and RANGE_END' : 'only flags';
    throw invalidOption(`bench ${operation} takes ${wanted}; see kvorum bench --help`);
  }
  if (values.consistency !== 'l' && values.consistency !== 's') throw invalidOption('--consistency must be l or s');
  const integer = (flag: keyof Values, min: number): number => parseIntegerFlag(flag, values[flag], min);
  const optional = (flag: keyof Values, min = 1, parse = parseNumberFlag): number | undefined =>
    values[flag] === undefined ? undefined : parse(flag, values[flag], min);
  const isLatency = operation === 'watch-latency';
  const isCold = values.cold === true;
  const plan: BenchPlan = {
    operation,
    target: String(
      values.target ?? values.endpoints ?? ((values.running ?? values['data-dir']) ? 'running' : 'embedded'),
    ),
    vs: values.vs as string | undefined,
    clients: parseClients(values, operation),
    connections: optional('conns', 1, parseIntegerFlag),
    seconds: optional('seconds', 0.1) ?? 5,
    warmup: isCold ? 0 : (optional('warmup', 0) ?? 1),
    isCold,
    total: optional('total', 1, parseIntegerFlag),
    // Latency is measured on a lightly loaded cluster: etcd's tool sends 100 puts per second.
    ratePerSecond: optional('rate') ?? (isLatency ? 100 : undefined),
    keyBytes: integer('key-size', DEFAULT_KEY_BYTES),
    valueBytes: integer('val-size', 1),
    keySpace: integer('key-space-size', 1),
    keys: values['sequential-keys'] === true ? 'sequential' : 'random',
    isSerializable: values.consistency === 's',
    range: key === undefined ? undefined : { key, rangeEnd },
    limit: integer('limit', 0),
    countOnly: values['count-only'] === true,
    txnOps: integer('txn-ops', 1),
    readsPerWrite: parseNumberFlag('rw-ratio', values['rw-ratio'], 0),
    streams: integer('streams', 1),
    watchersPerStream: integer('watch-per-stream', 1),
    watchedKeys: integer('watched-key-total', 1),
    leases: integer('leases', 1),
    json: values.json as string | undefined,
    svg: values.svg as string | undefined,
  };
  if (plan.txnOps > plan.keySpace)
    throw invalidOption('--txn-ops must not exceed --key-space-size, because a transaction can put each key only once');
  if (plan.txnOps * (plan.keyBytes + plan.valueBytes + OPERATION_OVERHEAD_BYTES) > MAX_REQUEST_BYTES) {
    throw invalidOption(
      `--val-size: a request must not exceed ${MAX_REQUEST_BYTES} bytes, including keys and all --txn-ops`,
    );
  }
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

function parseClients(values: Values, operation: BenchOperation): number[] {
  const isStream = operation === 'watch' || operation === 'watch-latency';
  const text = values.clients ?? (values.svg !== undefined && !isStream ? '1,10,100,1000' : isStream ? '1' : '100');
  const clients = String(text)
    .split(',')
    .map(part => parseNumberFlag('clients', part, 1));
  if (clients.some(count => !Number.isInteger(count) || count > MAX_CLIENTS)) {
    throw invalidOption(`--clients must be integers up to ${MAX_CLIENTS}`);
  }
  return clients;
}

/** Returns true if the value of --target or --vs is a list of endpoints. A path on Windows also has a colon. */
export function isEndpointList(text: string): boolean {
  return /^(https?:\/\/|unixs?:)|:\d+\/?(,|$)/.test(text);
}

/** Returns true if every cluster that the flags name is started for the run. */
export function startsAllSides(values: Values): boolean {
  const hasEndpoints = [values.target, values.vs].some(name => typeof name === 'string' && isEndpointList(name));
  return !hasEndpoints && findSelector(values) === undefined;
}

/** Returns the flag that names a running cluster as the first target, if one is set. */
export function findSelector(values: Values): string | undefined {
  return (['running', 'data-dir', 'endpoints'] as const).find(flag => values[flag] !== undefined);
}

/** Returns the value of --pairs. Throws StartError. */
export function parsePairs(values: Values, defaultPairs = values.vs === undefined ? 1 : 3): number {
  return values.pairs === undefined ? defaultPairs : parseIntegerFlag('pairs', values.pairs, 1);
}

/** Throws StartError if one of `flags` is set. */
export function rejectFlags(values: Values, flags: readonly (keyof Values)[], command: string): void {
  const flag = flags.find(name => values[name] !== undefined && values[name] !== false);
  if (flag !== undefined) throw invalidOption(`--${flag} does not apply to ${command}; see kvorum bench --help`);
}

function parseIntegerFlag(flag: string, text: unknown, min: number): number {
  const value = parseNumberFlag(flag, text, min);
  if (!Number.isInteger(value)) throw invalidOption(`--${flag} must be an integer, got ${text}`);
  return value;
}

export function parseNumberFlag(flag: string, text: unknown, min: number): number {
  const value = Number(text);
  if (text === '' || !Number.isFinite(value) || value < min) {
    throw invalidOption(`--${flag} must be a number of at least ${min}, got ${text}`);
  }
  return value;
}
