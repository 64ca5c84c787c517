/** Looks for the evidence that a program works at one moment after its incident. Pure. */
import { type Baseline, isIdle, listExpectations } from './baseline.js';
import { checkStorm } from './expectations/errors.js';
import type { CausedIncident, Evidence } from './expectations/expectation.js';
import { describeUnreplacedLeases, exists } from './expectations/leases.js';
import { proveServed, proveTried } from './expectations/requests.js';
import { type Finding, report } from './findings.js';
import { NEVER } from './recurrence.js';
import { listLateActivity } from './untested.js';

export function gather(incident: CausedIncident, baseline: Baseline, nowMs: number, sinceMs?: number): Evidence {
  const { activity } = incident;
  // For the program, the isolation of a member begins when it first tries that member.
  const endedMs = Math.max(incident.endedMs, activity.triedIsolatedMs ?? NEVER);
  const claimed = new Set<object>();
  return {
    ...incident,
    endedMs,
    nowMs,
    sinceMs: sinceMs ?? endedMs,
    claimed,
    mayHaveNewHolder: !baseline.lockLeases.every(exists),
    isStillStarting: () => listLateActivity(baseline, activity, claimed).length > 0,
  };
}

/** `succeedsSinceMs` is the start of the probe's successes, or of the check. It is undefined if neither has run. */
export function prove(baseline: Baseline, evidence: Evidence, succeedsSinceMs?: number): Finding[] {
  const findings = [...baseline.expectations.flatMap(each => each.prove(evidence)), ...checkStorm(evidence)];
  if (isIdle(baseline)) {
    // The check may be the first traffic of an idle program, so the drill does not wait for requests before it.
    if (succeedsSinceMs === undefined) return findings;
    findings.push(...proveServed(evidence, succeedsSinceMs));
  }
  const hasOnlyUnrenewed = evidence.plan.losesLeases && listExpectations(baseline, 'key', 'lease').length === 0;
  return [
    ...findings,
    ...proveTried(evidence),
    ...(hasOnlyUnrenewed ? report('unknown', describeUnreplacedLeases(baseline.unrenewedLeases, evidence)) : []),
  ];
}
