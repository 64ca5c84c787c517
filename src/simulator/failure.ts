/** Adds to the error of a failed run what is needed to reproduce it. */
import { inspect } from 'node:util';
import { KvorumError } from '../base/errors.js';
import { formatSeconds } from './fault-log.js';

/** The properties that `simulate` adds to the error of a failed run. */
export interface SimulationFailure {
  /** The seed of the run. Passing it as `seed` reproduces the failure. */
  readonly seed: number;
  /** The value of `world.nowMs` when the run failed. */
  readonly simulatedMs: number;
  /** The last ten starts and ends of faults, oldest first, such as `12.345 s: m2 lost power`. */
  readonly recentFaults: readonly string[];
}

/** The report that an earlier run added, if a scenario throws one error object repeatedly. */
const EARLIER_REPORT = /\nSimulation failed with seed .*(\n {2}\S.*)*/;

/**
 * Returns `thrown` with the properties of `failure`, and with a report in its stack, which test runners print. The
 * message stays as it is, because callers compare it.
 */
export function describeFailure(thrown: unknown, failure: SimulationFailure): object {
  const error = toExtensibleObject(thrown);
  const { stack } = error as { stack?: unknown };
  for (const [key, value] of Object.entries(failure)) define(error, key, value, true);
  if (typeof stack === 'string') {
    const text = stack.replace(EARLIER_REPORT, '');
    const framesAt = text.search(/\n {4}at |$/);
    define(error, 'stack', `${text.slice(0, framesAt)}\n${formatReport(failure)}${text.slice(framesAt)}`, false);
  }
  // vitest prints only the message and the frames of an error, but it shows a test's output.
  if (process.env.VITEST !== undefined) console.error(formatReport(failure));
  return error;
}

function toExtensibleObject(thrown: unknown): object {
  if (typeof thrown !== 'object' || thrown === null) {
    return new KvorumError('KVORUM_SIMULATION_FAILED', `the scenario threw ${inspect(thrown)}`, { cause: thrown });
  }
  return Object.isExtensible(thrown) ? thrown : Object.create(thrown);
}

function formatReport({ seed, simulatedMs, recentFaults }: SimulationFailure): string {
  const summary = `Simulation failed with seed ${seed} at ${formatSeconds(simulatedMs)} s`;
  if (recentFaults.length === 0) return `${summary}, before any fault.`;
  return [`${summary}. Recent faults:`, ...recentFaults].join('\n  ');
}

function define(target: object, key: string, value: unknown, enumerable: boolean): void {
  Reflect.defineProperty(target, key, { value, enumerable, configurable: true, writable: true });
}
