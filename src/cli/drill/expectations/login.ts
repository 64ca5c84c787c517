/** A login works again when the program has replaced every token that a member has rejected. */
import type { RequestMethod } from '../../../base/trace-record.js';
import { type Finding, report } from '../findings.js';
import { NEVER } from '../recurrence.js';
import type { CausedIncident, Evidence, Expectation, Observation } from './expectation.js';

export function expectLogin({ activity }: Observation): Expectation[] {
  return activity.succeededMs.has('Authenticate') ? [{ kind: 'login', name: 'login', members: [], prove }] : [];
}

/** Returns the methods that have not succeeded since a member rejected their token, with the time of that. */
export function listRejectedMethods({ activity, beganMs }: CausedIncident): [RequestMethod, number][] {
  const { tokenRejectedMs, succeededMs } = activity;
  return [...tokenRejectedMs].filter(([method, atMs]) => atMs >= beganMs && atMs > (succeededMs.get(method) ?? NEVER));
}

function prove(evidence: Evidence): Finding[] {
  const { plan, activity, beganMs } = evidence;
  const loginMs = activity.succeededMs.get('Authenticate') ?? NEVER;
  const stuck = listRejectedMethods(evidence).find(([, atMs]) => atMs > loginMs);
  if (stuck !== undefined) return report('problem', `${stuck[0]} failed with an invalid token, and no login followed`);
  const isUnused = plan.expiresTokens && Math.max(loginMs, ...activity.tokenRejectedMs.values()) < beganMs;
  return isUnused
    ? report('unknown', 'the program did not use its token again; use a --probe that makes it send a request')
    : [];
}
