/** Combines the findings of the wait for a recovery with those of the rest of the trial. Pure. */
import { INCIDENTS } from '../../base/incidents.js';
import { type Baseline, isIdle, listExpectations } from './baseline.js';
import type { CausedIncident, Evidence } from './expectations/expectation.js';
import { describeUnreplacedLeases, exists } from './expectations/leases.js';
import { listRejectedMethods } from './expectations/login.js';
import { describeProbe, hasProbeFailed, type ProbeState, succeedsWithoutRequests } from './expectations/probe.js';
import { type Finding, has, isProven, judge, report } from './findings.js';
import type { Outcome } from './outcome.js';
import { gather, prove } from './proof.js';
import type { Decision } from './recovery.js';
import type { ShellResult } from './shell.js';
import { CACHED_PROBE_GAP, listLateActivity, toLateGaps } from './untested.js';

/** The state at the end of a trial. */
export interface Ending {
  readonly nowMs: number;
  /** Undefined if the program has exited during the wait. */
  readonly decision: Decision | undefined;
  /** How the program has ended, such as `exited with code 1`. */
  readonly exit?: string | undefined;
  readonly check?: ShellResult | undefined;
  readonly starvation?: string | undefined;
  /** Whether the incident has found none of the leases, watches or connections on which it acts. */
  readonly hasMissed?: boolean;
  readonly hasProbe: boolean;
  readonly hasSimpleTokens: boolean;
}

const LATE_START = 'the program began new watches or keys, so its start may not have been over; add --probe';
const LOST_LOCK = 'a lock or election lost its lease, and only a --probe can tell if its holder stopped its work';
const NEEDS_JWT =
  'in production, this failure needs JWT: etcd extends a simple token at each use, and the program uses its token constantly';
const CANCELED_BY_DRILL =
  'tokens are not the cause: the drill itself canceled the watches as compacted, and the program did not handle that';

export function conclude(incident: CausedIncident, baseline: Baseline, ending: Ending): Outcome {
  const { nowMs, decision, check, exit, hasProbe } = ending;
  const checkFailure = check?.failure && `--check ${check.failure}`;
  const hasFailed = decision?.hasFailed === true || checkFailure !== undefined;
  // An exit after a failure may be its result, and must not turn it into a pass.
  const kept = hasFailed || exit === undefined ? decision : undefined;
  const late = kept ? listLateActivity(baseline, incident.activity, kept.evidence.claimed) : [];
  const tokens = hasFailed || !kept ? explainTokens(baseline, gather(incident, baseline, nowMs), ending) : undefined;
  const probe = decision?.probe;
  const failedProbe = decision?.hasFailed ? probe : undefined;
  const judgment = judge([
    ...(kept ? completeFindings(baseline, kept, ending) : report('exit', `the program ${exit}`)),
    // A probe tells when the start is over. Without one, the incident may have come too early.
    ...report('doubt', late.length > 0 && !hasProbe && !hasFailed ? LATE_START : undefined),
    ...[checkFailure, tokens, failedProbe && describeProbe(failedProbe)].flatMap(text => report('problem', text)),
    ...report('starved', ending.starvation),
  ]);
  const recoveryMs = Math.round((decision?.begunMs ?? nowMs) - incident.endedMs);
  // The recovery of an idle program needs its requests. That of any other rests on its watches, leases and loops.
  const isCached = !hasFailed && !isIdle(baseline) && probe !== undefined && succeedsWithoutRequests(probe);
  return {
    ...judgment,
    reasons: [...judgment.reasons, ...(judgment.verdict === 'inconclusive' ? describeAttempts(incident, probe) : [])],
    gaps: [...toLateGaps(late, hasProbe), ...(isCached ? [CACHED_PROBE_GAP] : [])],
    ...(judgment.verdict === 'recovered' && { recoveryMs }),
    ...(tokens === CANCELED_BY_DRILL && { remedy: INCIDENTS['compact-watches'].remedy }),
    ...(failedProbe && hasProbeFailed(failedProbe) && { probeOutput: failedProbe.lastLines }),
    ...(checkFailure && { checkOutput: check.lastLines }),
  };
}

/** Returns a line with the probe's count and the last failed request, which may show a bug although they prove none. */
function describeAttempts({ activity, beganMs }: CausedIncident, probe: ProbeState | undefined): string[] {
  const { seenMs, text } = activity.lastFailure;
  const parts = [
    ...(probe === undefined ? [] : [describeProbe(probe)]),
    ...(seenMs >= beganMs ? [`the last failed request was ${text}`] : []),
  ];
  return parts.length === 0 ? [] : [parts.join('; ')];
}

function completeFindings(baseline: Baseline, { findings, evidence }: Decision, ending: Ending): Finding[] {
  const { nowMs, check, hasMissed, hasProbe } = ending;
  const { hit, target, losesLeases } = evidence.plan;
  const isAsked = hasProbe || check !== undefined;
  // A check can supply evidence that was missing, but only through the program's own requests.
  const needsCheck = check !== undefined && (!isProven(findings) || (isIdle(baseline) && !hasProbe));
  const latest = needsCheck
    ? prove(baseline, gather(evidence, baseline, nowMs, evidence.sinceMs), evidence.nowMs)
    : findings;
  const hasLostLock = baseline.lockLeases.some(lease => !exists(lease) && !lease.isRevoked);
  const unreplaced = losesLeases && describeUnreplacedLeases(baseline.unrenewedLeases, evidence);
  return [
    ...findings.filter(({ level }) => level !== 'unknown'),
    ...latest.flatMap(each => (isProven([each]) ? [] : report('unknown', each.text))),
    ...report('warning', hasLostLock && !hasProbe ? LOST_LOCK : undefined),
    ...report('doubt', isAsked ? undefined : unreplaced),
    // Decided last, because the next of a program's short watches or leases can fail all the same.
    ...(hasMissed && (target || !isAsked) ? report(target ? 'unknown' : 'unaffected', hit?.missing) : []),
  ];
}

/** Returns how far the drill's own steps are the cause of a failure after the expiry of tokens. */
function explainTokens(baseline: Baseline, evidence: Evidence, { hasSimpleTokens }: Ending): string | undefined {
  if (!evidence.plan.expiresTokens) return undefined;
  if (listRejectedMethods(evidence).length > 0) {
    const isInUse = listExpectations(baseline, 'key', 'lease', 'requests').length > 0;
    return hasSimpleTokens && isInUse ? NEEDS_JWT : undefined;
  }
  const isLost = listExpectations(baseline, 'watch')
    .map(each => each.prove(evidence))
    .some(findings => has(findings, 'doubt', 'problem') && !has(findings, 'substitution'));
  return isLost && !evidence.activity.tokenRejectedMs.has('Watch') ? CANCELED_BY_DRILL : undefined;
}
