/**
 * The flags of `kvorum bench`, and their conversion to a benchmark plan.
 */
import { invalidOption } from '../../host/start-error.js';
import { DEFAULT_KEY_BYTES } from '../../load/request-templates.js';
import { oneOf } from '../arguments.js';
import { type FlagTable, type HelpText, helpFlags } from '../help.js';
import { isStartedHere } from './target.js';

/** The operations, named as in etcd's benchmark tool. */
const BENCH_OPERATIONS = ['put', 'range', 'txn-put', 'txn-mixed', 'watch', 'watch-latency', 'lease-keepalive'] as const;
export type BenchOperation = (typeof BENCH_OPERATIONS)[number];
/** The operations that support --cold. The others need setup, which would warm up the cluster. */
const COLD_OPERATIONS: readonly BenchOperation[] = ['put', 'txn-put', 'txn-mixed'];

const targetFlags = {
  target: {
    type: 'string',
    placeholder: 'URL,…',
    default: 'embedded',
    help: 'cluster endpoints (default embedded: start a cluster for the run)',
  },
  vs: {
    type: 'string',
    placeholder: 'URL,…|ETCD',
    help: 'second target to compare with: endpoints, or an etcd binary to start three members from',
  },
  conns: { type: 'string', placeholder: 'N', help: 'number of connections (default one per endpoint)' },
} as const satisfies FlagTable;

const loadFlags = {
  clients: {
    type: 'string',
    placeholder: 'N,N,…',
    help: 'requests in flight, one run per number (default 100; with --svg 1,10,100,1000)',
  },
  seconds: { type: 'string', placeholder: 'S', help: 'duration of each run (default 5; matrix: 2)' },
  warmup: { type: 'string', placeholder: 'S', help: 'unmeasured warm-up time (default 1)' },
  cold: { type: 'boolean', default: false, help: 'puts: use a new cluster for each run, without warm-up' },
  pairs: { type: 'string', placeholder: 'N', default: '5', help: 'matrix: measurements per side (default 5)' },
  total: { type: 'string', placeholder: 'N', help: 'run N requests instead of a fixed time' },
  rate: { type: 'string', placeholder: 'N', help: 'maximum requests (watch: puts) per second' },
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
  svg: { type: 'string', placeholder: 'FILE', help: 'chart throughput and latency by number of clients' },
  ...helpFlags,
} as const satisfies FlagTable;

export const benchOptions = { ...targetFlags, ...loadFlags, ...requestFlags, ...streamFlags, ...outputFlags };

export const benchHelp: HelpText = {
  usage: ['bench OPERATION [flags]', 'bench range KEY [RANGE_END] [flags]', 'bench matrix --vs ETCD [flags]'],
  about:
    `Benchmarks a kvorum or etcd cluster. OPERATION is one of ${BENCH_OPERATIONS.join(', ')}. ` +
    'matrix compares puts of several sizes with etcd and takes about ten minutes.',
  examples: [
    'kvorum bench put --clients 1,100 --val-size 100000',
    'kvorum bench put --vs http://127.0.0.1:2379 --svg put.svg',
    'kvorum bench matrix --vs /usr/bin/etcd',
  ],
  groups: { Target: targetFlags, Load: loadFlags, Output: outputFlags },
  rest: { Requests: requestFlags, 'Watches and leases': streamFlags },
};

export type Values = { readonly [name in keyof typeof benchOptions]?: string | boolean };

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
  const operation = oneOf('bench', [...BENCH_OPERATIONS, 'matrix'], name);
  if (operation === 'matrix') throw invalidOption('bench matrix is not a single operation');
  if (rest.length > 0 || (key !== undefined && operation !== 'range')) {
    const wanted = operation === 'range' ? 'at most KEY and RANGE_END' : 'only flags';
    throw invalidOption(`bench ${operation} takes ${wanted}; see kvorum bench --help`);
  }
  if (values.consistency !== 'l' && values.consistency !== 's') throw invalidOption('--consistency must be l or s');
  const number = (flag: keyof Values, min: number): number => parseNumberFlag(flag, values[flag], min);
  const optional = (flag: keyof Values, min = 1): number | undefined =>
    values[flag] === undefined ? undefined : parseNumberFlag(flag, values[flag], min);
  const isLatency = operation === 'watch-latency';
  const isCold = values.cold === true;
  const plan: BenchPlan = {
    operation,
    target: String(values.target),
    vs: values.vs as string | undefined,
    clients: parseClients(values, operation),
    connections: optional('conns'),
    seconds: optional('seconds', 0.1) ?? 5,
    warmup: isCold ? 0 : (optional('warmup', 0) ?? 1),
    isCold,
    total: optional('total'),
    // Latency is measured on a lightly loaded cluster: etcd's tool sends 100 puts per second.
    ratePerSecond: optional('rate') ?? (isLatency ? 100 : undefined),
    keyBytes: number('key-size', DEFAULT_KEY_BYTES),
    valueBytes: number('val-size', 1),
    keySpace: number('key-space-size', 1),
    keys: values['sequential-keys'] === true ? 'sequential' : 'random',
    isSerializable: values.consistency === 's',
    range: key === undefined ? undefined : { key, rangeEnd },
    limit: number('limit', 0),
    countOnly: values['count-only'] === true,
    txnOps: number('txn-ops', 1),
    readsPerWrite: number('rw-ratio', 0),
    streams: number('streams', 1),
    watchersPerStream: number('watch-per-stream', 1),
    watchedKeys: number('watched-key-total', 1),
    leases: number('leases', 1),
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
  const startsAll = [plan.target, plan.vs ?? plan.target].every(isStartedHere);
  if (isCold && !(COLD_OPERATIONS.includes(operation) && startsAll)) {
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

function parseNumberFlag(flag: string, text: unknown, min: number): number {
  const value = Number(text);
  if (text === '' || !Number.isFinite(value) || value < min) {
    throw invalidOption(`--${flag} must be a number of at least ${min}, got ${text}`);
  }
  return value;
}
