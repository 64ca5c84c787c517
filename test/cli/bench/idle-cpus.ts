/** `kvorum bench` blames no disk or link while the CPUs are contended, as they are when test files run in parallel. */
import type { Outcome } from '../../../src/cli/bench/measure.js';

/** Returns a measurement without the load of the CPUs, which depends on the tests that run at the same time. */
export function withIdleCpus(outcome: Outcome): Outcome {
  return { ...outcome, resources: { ...outcome.resources, ownLoad: 0, otherLoad: 0, throttled: 0 } };
}
