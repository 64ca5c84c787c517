/**
 * The unary scenarios of compare.ts, and the types that all its scenarios share.
 *
 * A group is a list of scenarios that run sequentially on one new cluster.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { cpuMicros } from '../src/load/processes.js';
import type { OperationName } from '../src/load/request-templates.js';
import type { Subject } from '../test/support/subject.js';
import { h2loadPuts } from './load/h2load.js';
import type { LoadResult } from './load/main.js';

export interface Group {
  readonly name: string;
  readonly scenarios: readonly Scenario[];
  /** Uses TLS without client certificates. */
  readonly secure?: true;
  /** Creates the data that the scenarios need. */
  readonly prepare: (endpoints: readonly string[], settings: RunSettings) => Promise<unknown>;
}

export interface Scenario {
  readonly name: string;
  readonly needsH2load: boolean;
  readonly measure: (running: Running) => Promise<Measurement>;
}

/** A running cluster. */
export interface Running {
  readonly subject: Subject;
  /** The leader's endpoint comes first. */
  readonly endpoints: readonly string[];
  readonly settings: RunSettings;
}

/** One measurement of one scenario on one cluster. */
export interface Measurement {
  readonly perSecond: number;
  /** Latency in milliseconds. h2load reports no percentiles, so its mean and maximum are used instead. */
  readonly p50: number;
  readonly p99: number;
  /** CPU time of the server's processes per call or event. Undefined if the system does not report it. */
  readonly serverMicros: number | undefined;
  /** CPUs used by the load generator. On a small machine it competes with the servers for them. */
  readonly clientCpus: number | undefined;
}

export interface RunSettings {
  readonly seconds: number;
  readonly warmup: number;
  readonly valueBytes: number;
}

interface CallScenario {
  readonly operation: OperationName;
  readonly keys: 'sequential' | 'random';
  readonly outstanding: number;
  /** All endpoints, or the leader's only. */
  readonly target: 'all' | 'leader';
}

/** Number of keys that are created before the scenarios run, so that every read finds its key. */
const KEY_SPACE = 100_000;
const run = promisify(execFile);

export const calls: Group = {
  name: 'calls',
  scenarios: [
    // Single-client latency, measured at the leader to exclude forwarding.
    unary('put-1', 'put', 'random', 1, 'leader'),
    unary('put-100', 'put', 'random', 100),
    unary('put-1000', 'put', 'random', 1000),
    unary('put-sequential-100', 'put', 'sequential', 100),
    unary('put-sequential-1000', 'put', 'sequential', 1000),
    unary('put-leader-100', 'put', 'random', 100, 'leader'),
    unary('put-leader-1000', 'put', 'random', 1000, 'leader'),
    h2load('h2load-put-1', 1),
    h2load('h2load-put-100', 100),
    h2load('h2load-put-1000', 1000),
    unary('range-1', 'range', 'random', 1, 'leader'),
    unary('range-100', 'range', 'random', 100),
    unary('range-1000', 'range', 'random', 1000),
    unary('serializable-1', 'serializable-range', 'random', 1, 'leader'),
    unary('serializable-100', 'serializable-range', 'random', 100),
    unary('serializable-1000', 'serializable-range', 'random', 1000),
  ],
  prepare: (endpoints, settings) => putEach(endpoints, KEY_SPACE, settings.valueBytes),
};

/** The unary scenarios over TLS 1.3, with one ECDSA P-256 certificate for both sides and the negotiated cipher. */
export const tls: Group = {
  name: 'tls',
  secure: true,
  scenarios: [
    unary('tls-put-1', 'put', 'random', 1, 'leader'),
    unary('tls-put-100', 'put', 'random', 100),
    unary('tls-put-1000', 'put', 'random', 1000),
    h2load('tls-h2load-put-100', 100),
    unary('tls-range-1', 'range', 'random', 1, 'leader'),
    unary('tls-range-100', 'range', 'random', 100),
    unary('tls-range-1000', 'range', 'random', 1000),
    unary('tls-serializable-1000', 'serializable-range', 'random', 1000),
  ],
  prepare: calls.prepare,
};

/** Puts keys 0 to `keys` - 1, so that every later put overwrites and every range finds its key. */
export async function putEach(endpoints: readonly string[], keys: number, valueBytes: number): Promise<void> {
  const filling: CallScenario = { operation: 'put', keys: 'sequential', outstanding: 500, target: 'all' };
  await runCalls(filling, endpoints, ['--requests', String(keys), '--value-bytes', String(valueBytes)]);
}

/** Runs a program in bench/load/ and returns the JSON object that it prints. */
export async function runGenerator<Result>(program: string, flags: readonly string[]): Promise<Result> {
  const { stdout } = await run(process.execPath, [
    fileURLToPath(new URL(`./load/${program}.js`, import.meta.url)),
    ...flags,
  ]);
  return JSON.parse(stdout) as Result;
}

async function measureCalls(scenario: CallScenario, { subject, endpoints, settings }: Running): Promise<Measurement> {
  const before = cpuMicros(subject.pids);
  const targets = scenario.target === 'leader' ? endpoints.slice(0, 1) : endpoints;
  const { seconds, warmup, valueBytes } = settings;
  const flags = ['--seconds', String(seconds), '--warmup', String(warmup), '--value-bytes', String(valueBytes)];
  const result = await runCalls(scenario, targets, flags);
  const { requests, perSecond, clientMicrosPerRequest } = result;
  const { p50, p99 } = result.latencyMs;
  const serverMicros = perCall(before, subject.pids, requests, settings);
  return { perSecond, p50, p99, serverMicros, clientCpus: (clientMicrosPerRequest * perSecond) / 1e6 };
}

async function measureH2load(outstanding: number, { subject, endpoints, settings }: Running): Promise<Measurement> {
  const before = cpuMicros(subject.pids);
  const { requests, perSecond, latencyMs } = await h2loadPuts({ ...settings, endpoint: endpoints[0]!, outstanding });
  const serverMicros = perCall(before, subject.pids, requests, settings);
  return { perSecond, p50: latencyMs.mean, p99: latencyMs.max, serverMicros, clientCpus: undefined };
}

async function runCalls(scenario: CallScenario, endpoints: readonly string[], flags: readonly string[]) {
  return runGenerator<LoadResult>('main', [
    '--endpoints',
    endpoints.join(','),
    '--operation',
    scenario.operation,
    '--keys',
    scenario.keys,
    '--outstanding',
    String(scenario.outstanding),
    '--key-space',
    String(KEY_SPACE),
    ...flags,
  ]);
}

/** Returns the server's CPU time per call. The reading includes the warm-up, which is assumed to have the same rate. */
function perCall(before: number | undefined, pids: readonly number[], requests: number, settings: RunSettings) {
  const after = cpuMicros(pids);
  if (before === undefined || after === undefined) return undefined;
  return (after - before) / ((requests * (settings.seconds + settings.warmup)) / settings.seconds);
}

function unary(
  name: string,
  operation: OperationName,
  keys: 'sequential' | 'random',
  outstanding: number,
  target: 'all' | 'leader' = 'all',
): Scenario {
  const scenario: CallScenario = { operation, keys, outstanding, target };
  return { name, needsH2load: false, measure: running => measureCalls(scenario, running) };
}

function h2load(name: string, outstanding: number): Scenario {
  return { name, needsH2load: true, measure: running => measureH2load(outstanding, running) };
}
