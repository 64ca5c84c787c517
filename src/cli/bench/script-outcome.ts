/** Combines what a script's process and the cluster's metrics have measured in one phase. Pure. */
import type { ScriptResult } from '../../load/script/runner.js';
import type { Metrics } from '../connect/server-metrics.js';
import {
  calculateWork,
  type Interval,
  listIncreases,
  listServerErrors,
  type ResponseSizes,
  sumIncreases,
  type Work,
} from './script-work.js';

/** The failed calls of one method, or the failed steps with one name. */
export interface ScriptFailure {
  readonly kind: 'call' | 'step';
  readonly name: string;
  readonly count: number;
  /** The message of the first one. Of another client's calls, only the status is known. */
  readonly message: string;
}

/** The figures of the cluster are undefined without its metrics, and include the requests of other clients. */
export interface ScriptOutcome extends Omit<ScriptResult, 'callFailures'> {
  /** The calls and steps that have failed, also if the script has caught their errors. */
  readonly failures: readonly ScriptFailure[];
  /** True if `failures` do not fail the run. */
  readonly allowsErrors: boolean;
  readonly work?: Work | undefined;
  /** The transactions whose comparison has failed. Undefined for etcd, which does not count them. */
  readonly failedComparisons?: number | undefined;
  /** The rate of the requests that write, as docs/metrics.md defines them. */
  readonly writesPerSecond?: number | undefined;
  /** The growth of the space that the store uses. */
  readonly growthBytesPerSecond?: number | undefined;
}

/** Everything that is known about a measurement of a script. */
export interface ScriptReadings {
  readonly warmUp: ScriptResult | undefined;
  readonly measured: ScriptResult;
  readonly seconds: number;
  /** The number of iterations in the measured phase, including the failed ones. */
  readonly iterations: number;
  /** The members' metrics before the warm-up. */
  readonly initial: readonly Metrics[];
  /** The members' metrics before and after the measured phase. */
  readonly interval: Interval;
  readonly sizes: ResponseSizes;
  readonly allowsErrors: boolean;
}

const WRITING_METHODS = ['Put', 'DeleteRange', 'Txn'];
/** etcd has this histogram since 3.7. A transaction that only reads has another type. */
const REQUESTS = /^etcd_server_request_duration_seconds_count\{/;
const WRITES = new RegExp(`${REQUESTS.source}(?=.*success="true").*type="(${WRITING_METHODS.join('|')})"`);
/** The writes of an older etcd, which include the transactions that only read. */
const HANDLED = new RegExp(`^grpc_server_handled_total\\{grpc_code="OK",grpc_method="(${WRITING_METHODS.join('|')})"`);
const FAILED_COMPARISONS = /^kvorum_txn_failed_comparisons_total$/;
const SIZE_IN_USE = /^etcd_mvcc_db_total_size_in_use_in_bytes$/;
/** A member updates its size once per tick, so a shorter phase may see none of its own growth. */
const GROWTH_SECONDS_MIN = 1;

/** As in the outcome's errors, those of the warm-up count too. */
export function toScriptOutcome(readings: ScriptReadings): ScriptOutcome {
  const { warmUp, measured, seconds, iterations, interval, sizes, allowsErrors } = readings;
  const { callFailures: _, ...result } = measured;
  const add = (series: RegExp): number | undefined => sumIncreases(interval, series);
  const writes = add(REQUESTS) === undefined ? add(HANDLED) : (add(WRITES) ?? 0);
  const growths = seconds < GROWTH_SECONDS_MIN ? [] : listIncreases(interval, SIZE_IN_USE).map(each => each.increase);
  return {
    ...result,
    firstError: warmUp?.firstError ?? result.firstError,
    failures: listFailures(readings),
    allowsErrors,
    work: calculateWork(interval, iterations, sizes),
    failedComparisons: add(FAILED_COMPARISONS),
    writesPerSecond: writes && writes / seconds,
    growthBytesPerSecond: growths.length === 0 ? undefined : Math.max(...growths) / seconds,
  };
}

/** The members' errors show the failed calls of other clients, apart from those that the script's process has explained. */
function listFailures({ warmUp, measured, initial, interval }: ScriptReadings): ScriptFailure[] {
  const phases = warmUp === undefined ? [measured] : [warmUp, measured];
  const calls = phases.flatMap(({ callFailures }) => callFailures);
  const explained = new Map<string, number>();
  for (const { method, failed, excused } of calls)
    explained.set(method, (explained.get(method) ?? 0) + failed + excused);
  const ofOthers = listServerErrors([initial, interval[1]]).map(({ method, status, count }): ScriptFailure => {
    const known = Math.min(count, explained.get(method) ?? 0);
    explained.set(method, (explained.get(method) ?? 0) - known);
    return { kind: 'call', name: method, count: count - known, message: `the cluster responded with ${status}` };
  });
  const ofClient = calls.map(
    ({ method, failed, firstError = '' }): ScriptFailure => ({
      kind: 'call',
      name: method,
      count: failed,
      message: firstError,
    }),
  );
  const ofSteps = phases.flatMap(({ steps }) =>
    steps.map(
      ({ name, errors, firstError = '' }): ScriptFailure => ({
        kind: 'step',
        name,
        count: errors,
        message: firstError,
      }),
    ),
  );
  return mergeFailures([...ofSteps, ...ofClient, ...ofOthers]);
}

/** Adds up equal failures, and leaves out those with a count of 0. */
export function mergeFailures(failures: readonly ScriptFailure[]): ScriptFailure[] {
  const merged = new Map<string, ScriptFailure>();
  for (const failure of failures.filter(({ count }) => count > 0)) {
    const key = JSON.stringify([failure.kind, failure.name, failure.message]);
    merged.set(key, { ...failure, count: failure.count + (merged.get(key)?.count ?? 0) });
  }
  return [...merged.values()];
}

/** Returns the mean latency of the client's calls that may write, or 0 if it has made none. */
export function calculateWriteLatencyMs({ methods }: Pick<ScriptResult, 'methods'>): number {
  const writes = methods.filter(({ method }) => WRITING_METHODS.includes(method));
  return sumCallMs(writes) / Math.max(1, sum(writes.map(({ calls }) => calls)));
}

/** Returns the total duration of the successful calls. */
export function sumCallMs(methods: ScriptResult['methods']): number {
  return sum(methods.map(({ calls, latencyMs }) => calls * (latencyMs?.mean ?? 0)));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
