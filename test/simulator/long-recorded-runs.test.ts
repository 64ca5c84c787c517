/** The runs that expose the mutants pass without them, so it is the bug that a checker finds. */
import './compile-early.js';
import { test } from 'node:test';
import { DEFAULT_CALLS, MUTANTS } from './mutants.js';
import { generatePlan } from './plan.js';
import { runWorkload } from './workload.js';

/** Many mutants share a run. */
const plans = new Set<string>();

for (const [name, { seed, plan: overrides }] of Object.entries(MUTANTS)) {
  const plan = { ...generatePlan(seed, DEFAULT_CALLS), ...overrides };
  if (plans.has(JSON.stringify(plan))) continue;
  plans.add(JSON.stringify(plan));
  test(`seed ${seed} passes without the bug: ${name}`, () => void runWorkload(plan));
}
