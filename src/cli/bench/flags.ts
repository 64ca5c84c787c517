/**
 * The flags of `kvorum bench`, and the plan they make.
 */
import { invalidOption } from '../../host/start-error.js';
import { DEFAULT_KEY_BYTES } from '../../load/request-templates.js';
import { oneOf } from '../arguments.js';
import { type FlagTable, type HelpText, helpFlags } from '../help.js';
import { isStartedHere } from './target.js';

/** As etcd's benchmark tool names them. */
const benchOperations = ['put', 'range', 'txn-put', 'txn-mixed', 'watch', 'watch-latency', 'lease-keepalive'] as const;
export type BenchOperation = (typeof benchOperations)[number];
/** Those that need nothing to be there: what prepares a cluster warms it up. */
const coldOperations: readonly BenchOperation[] = ['put', 'txn-put', 'txn-mixed'];

const targetFlags = {
  target: {
    ...{ type: 'string', placeholder: 'URL,…', default: 'embedded' },
    help: 'endpoints of a cluster (default embedded: one is started for the run)',
  },
  vs: {
    ...{ type: 'string', placeholder: 'URL,…|ETCD' },
    help: 'a second target, measured in turn and compared; of an etcd program three are started',
  },
  conns: { type: 'string', placeholder: 'N', help: 'connections (default one for each endpoint)' },
} as const satisfies FlagTable;

const loadFlags = {
  clients: {
    ...{ type: 'string', placeholder: 'N,N,…' },
    help: 'calls under way, a run for each number (default 100; with --svg 1,10,100,1000)',
  },
  seconds: { type: 'string', placeholder: 'S', help: 'measured time of each run (default 5; of the matrix 2)' },
  warmup: { type: 'string', placeholder: 'S', help: 'time before it that does not count (default 1)' },
  cold: { type: 'boolean', default: false, help: 'puts: each run starts with a new cluster, nothing is warmed up' },
  pairs: { type: 'string', placeholder: 'N', default: '5', help: 'matrix: measurements of each side (default 5)' },
  total: { type: 'string', placeholder: 'N', help: 'so many calls instead of a time' },
  rate: { type: 'string', placeholder: 'N', help: 'at most so many calls (watch: puts) a second' },
} as const satisfies FlagTable;

const requestFlags = {
  'key-size': {
    ...{ type: 'string', placeholder: 'BYTES', default: String(DEFAULT_KEY_BYTES) },
    help: `size of a key (default ${DEFAULT_KEY_BYTES}, the least)`,
  },
  'val-size': { type: 'string', placeholder: 'BYTES', default: '256', help: 'size of a value (default 256)' },
  'key-space-size': { type: 'string', placeholder: 'N', default: '100000', help: 'number of keys (default 100000)' },
  'sequential-keys': { type: 'boolean', default: false, help: 'keys one after the other instead of in no order' },
  consistency: {
    ...{ type: 'string', placeholder: 'l|s', default: 'l' },
    help: 'linearizable (default) or serializable reads',
  },
  limit: { type: 'string', placeholder: 'N', default: '0', help: 'range: at most so many keys' },
  'count-only': { type: 'boolean', default: false, help: 'range: their number only' },
  'txn-ops': { type: 'string', placeholder: 'N', default: '1', help: 'operations of a transaction (default 1)' },
  'rw-ratio': { type: 'string', placeholder: 'R', default: '1', help: 'txn-mixed: reads for each write (default 1)' },
} as const satisfies FlagTable;

const streamFlags = {
  streams: { type: 'string', placeholder: 'N', default: '10', help: 'number of streams (default 10)' },
  'watch-per-stream': {
    ...{ type: 'string', placeholder: 'N', default: '100' },
    help: 'watches on each of them (default 100)',
  },
  'watched-key-total': {
    ...{ type: 'string', placeholder: 'N', default: '1' },
    help: 'watch: keys that are put in turn (default 1)',
  },
  leases: { type: 'string', placeholder: 'N', default: '10000', help: 'lease-keepalive: leases (default 10000)' },
} as const satisfies FlagTable;

const outputFlags = {
  json: { type: 'string', placeholder: 'FILE', help: 'write everything measured; - is standard output' },
  svg: { type: 'string', placeholder: 'FILE', help: 'draw throughput and latency against the clients' },
  ...helpFlags,
} as const satisfies FlagTable;

export const benchOptions = { ...targetFlags, ...loadFlags, ...requestFlags, ...streamFlags, ...outputFlags };

export const benchHelp: HelpText = {
  usage: ['bench OPERATION [flags]', 'bench range KEY [RANGE_END] [flags]', 'bench matrix --vs ETCD [flags]'],
  about:
    `Measures a cluster, kvorum or etcd. OPERATION is ${benchOperations.join(', ')}. ` +
    'matrix compares puts of every size beside an etcd, in ten minutes.',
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
  /** Undefined: one for each endpoint. */
  readonly connections: number | undefined;
  readonly seconds: number;
  readonly warmup: number;
  /** A new cluster for each run, measured from its first call on. */
  readonly isCold: boolean;
  readonly total: number | undefined;
  readonly ratePerSecond: number | undefined;
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly keySpace: number;
  readonly keys: 'sequential' | 'random';
  readonly isSerializable: boolean;
  /** A range that is asked for over and over; undefined: single keys of the key space. */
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

const clientsMax = 100_000;
/** What etcd takes unless told otherwise: --max-request-bytes. */
const requestBytesMax = 1.5 * 2 ** 20;
/** What a key and its value may have around them in a transaction. */
const operationBytes = 64;

/** Throws StartError for what makes no sense. */
export function planOf(values: Values, positionals: readonly string[]): BenchPlan {
  const [name, key, rangeEnd, ...rest] = positionals;
  const operation = oneOf('bench', [...benchOperations, 'matrix'], name);
  if (operation === 'matrix') throw invalidOption('bench matrix has a plan of its own');
  if (rest.length > 0 || (key !== undefined && operation !== 'range')) {
    const wanted = operation === 'range' ? 'KEY and RANGE_END at most' : 'nothing but flags';
    throw invalidOption(`bench ${operation} takes ${wanted}; see kvorum bench --help`);
  }
  if (values.consistency !== 'l' && values.consistency !== 's') throw invalidOption('--consistency is l or s');
  const number = (flag: keyof Values, least: number): number => numberOf(flag, values[flag], least);
  const optional = (flag: keyof Values, least = 1): number | undefined =>
    values[flag] === undefined ? undefined : numberOf(flag, values[flag], least);
  const isLatency = operation === 'watch-latency';
  const isCold = values.cold === true;
  const plan: BenchPlan = {
    operation,
    target: String(values.target),
    vs: values.vs as string | undefined,
    clients: clientsOf(values, operation),
    connections: optional('conns'),
    seconds: optional('seconds', 0.1) ?? 5,
    warmup: isCold ? 0 : (optional('warmup', 0) ?? 1),
    isCold,
    total: optional('total'),
    // Latency is that of an unhurried cluster: etcd's tool sends a hundred puts a second.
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
    throw invalidOption('--txn-ops: a transaction puts a key once; enlarge --key-space-size');
  if (plan.txnOps * (plan.keyBytes + plan.valueBytes + operationBytes) > requestBytesMax) {
    throw invalidOption(`--val-size: requests of up to ${requestBytesMax} bytes are sent, keys and --txn-ops included`);
  }
  const startsAll = [plan.target, plan.vs ?? plan.target].every(isStartedHere);
  if (isCold && !(coldOperations.includes(operation) && startsAll)) {
    throw invalidOption(`--cold is for ${coldOperations.join(', ')} on clusters that are started for the run`);
  }
  if ((plan.streams * plan.watchersPerStream) % plan.watchedKeys !== 0) {
    throw invalidOption('--watched-key-total must divide the number of watchers (--streams times --watch-per-stream)');
  }
  return plan;
}

function clientsOf(values: Values, operation: BenchOperation): number[] {
  const isStream = operation === 'watch' || operation === 'watch-latency';
  const text = values.clients ?? (values.svg !== undefined && !isStream ? '1,10,100,1000' : isStream ? '1' : '100');
  const clients = String(text)
    .split(',')
    .map(part => numberOf('clients', part, 1));
  if (clients.some(count => !Number.isInteger(count) || count > clientsMax)) {
    throw invalidOption(`--clients are whole numbers up to ${clientsMax}`);
  }
  return clients;
}

function numberOf(flag: string, text: unknown, least: number): number {
  const value = Number(text);
  if (text === '' || !Number.isFinite(value) || value < least) {
    throw invalidOption(`--${flag} is a number from ${least} on, not ${text}`);
  }
  return value;
}
