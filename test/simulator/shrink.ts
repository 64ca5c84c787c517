/** Shrinks a failing plan: fewer faults, fewer calls and default settings. */
import type { Plan } from './plan.js';
import { identifyChecker } from './verdict.js';
import { runWorkload } from './workload.js';

/** Simplifies the failing `plan` step by step, for as long as the same checker reports the failure. */
export function shrink(plan: Plan, failureOf = findFailure): Plan {
  const checker = failureOf(plan);
  let shortest = plan;
  for (let hasShrunk = true; hasShrunk; ) {
    hasShrunk = false;
    for (const shorter of simplify(shortest)) {
      if (failureOf(shorter) !== checker) continue;
      shortest = shorter;
      hasShrunk = true;
      break;
    }
  }
  return shortest;
}

function* simplify(plan: Plan): Generator<Plan> {
  for (const calls of [Math.ceil(plan.calls / 2), Math.ceil(plan.calls * 0.8), plan.calls - 1]) {
    const faults = plan.faults.filter(({ after }) => after < calls);
    if (calls > 0 && calls < plan.calls) yield { ...plan, calls, faults };
  }
  for (const fault of plan.faults) yield { ...plan, faults: plan.faults.filter(other => other !== fault) };
  for (const group of ['settings', 'limits'] as const) {
    if (Object.keys(plan[group]).length > 0) yield { ...plan, [group]: {} };
    for (const name of Object.keys(plan[group])) {
      const left = Object.entries(plan[group]).filter(([other]) => other !== name);
      if (left.length > 0) yield { ...plan, [group]: Object.fromEntries(left) };
    }
  }
  if (plan.members > 3) yield { ...plan, members: 3 };
  if (plan.finalChecks.length > 0) yield { ...plan, finalChecks: [] };
  if (plan.hasRemotePeers) yield { ...plan, hasRemotePeers: false };
  if (plan.memberIdStep > 1) yield { ...plan, memberIdStep: 1 };
  if ([plan.syncMs].flat().length > 0) yield { ...plan, syncMs: [] };
  if (plan.logins) yield { ...plan, logins: false };
  if (plan.clients > 1) yield { ...plan, clients: plan.clients - 1 };
  if (plan.keys > 1) yield { ...plan, keys: 1 };
}

/** Runs `plan`. Returns the name of the checker that fails, or undefined if the run passes. */
function findFailure(plan: Plan): string | undefined {
  try {
    runWorkload(plan);
    return undefined;
  } catch (error) {
    return identifyChecker(error);
  }
}
