/**
 * Collects the findings after the incident of a trial, and decides how long to wait. Pure: the caller supplies the time.
 *
 *     every expectation is proven -> it stays so for the confirmation -> frequent activity succeeds once more
 *
 * The probe pauses during the last step, so the requests that it causes cannot hide a loop that has ended.
 */
import { INCIDENTS } from '../../base/incidents.js';
import { type Baseline, isIdle, listExpectations } from './baseline.js';
import { checkFailingRequests, checkStorm, ERROR_FREE_MS } from './expectations/errors.js';
import { type CausedIncident, type Evidence, STEADY_MS } from './expectations/expectation.js';
import { describeUnreplacedLeases, exists } from './expectations/leases.js';
import { listRejectedMethods } from './expectations/login.js';
import { describeProbe, hasProbeFailed, type ProbeState, proveProbe } from './expectations/probe.js';
import { describeUnserved, proveServed, proveTried } from './expectations/requests.js';
import { type Finding, finding, has, isProven, judge } from './findings.js';
import type { Outcome } from './outcome.js';
import { NEVER } from './recurrence.js';
import type { ShellResult } from './shell.js';
import { listLateActivity, toLateGaps } from './untested.js';

/** What the trial knows besides the program's requests. */
export interface Ending {
  /** How the program has ended, such as `exited with code 1`. */
  readonly exit?: string | undefined;
  readonly check?: ShellResult | undefined;
  readonly starvation?: string | undefined;
  /** Whether the incident has found none of the leases, watches or connections on which it acts. */
  readonly hasMissed?: boolean;
  readonly hasSimpleTokens: boolean;
}

/** The state at the end of the wait. */
interface Decision {
  readonly findings: readonly Finding[];
  readonly evidence: Evidence;
  /** Present after a failure with a probe. */
  readonly probeLine?: string | undefined;
  readonly probeOutput?: readonly string[] | undefined;
}

/** The shortest wait for failing requests to stop. It exceeds etcd's request timeout of 7 s. */
const CONFIRMATION_MS = 10_000;
const LOST_LOCK = 'a lock or election lost its lease, and only a --probe can tell if its holder stopped its work';
const NEEDS_JWT =
  'in production, this failure needs JWT: etcd extends a simple token at each use, and the program uses its token constantly';
const CANCELED_BY_DRILL =
  'tokens are not the cause: the drill itself canceled the watches as compacted, and the program did not handle that';

export class Recovery {
  /** Whether the probe must keep running. */
  needsProbe = true;
  readonly #caused: CausedIncident;
  readonly #baseline: Baseline;
  #probe: ProbeState | undefined;
  /** Since when only confirmations have been missing. */
  #begunMs: number | undefined;
  /** Since when every expectation has been proven. */
  #provenMs: number | undefined;
  #decision: Decision | undefined;

  constructor(incident: CausedIncident, baseline: Baseline) {
    this.#caused = incident;
    this.#baseline = baseline;
  }

  /** Whether the wait has ended with a failure. */
  get hasFailed(): boolean {
    return this.#decision?.probeLine !== undefined || has(this.#decision?.findings ?? [], 'problem');
  }

  /** Returns whether the wait is over. Call it after each sample of the store. */
  update(nowMs: number, probe: ProbeState | undefined): boolean {
    this.#probe = probe;
    const evidence = this.#gather(nowMs);
    const { endedMs, timeoutMs } = evidence;
    const findings = this.#prove(evidence);
    this.needsProbe = true;
    this.#begunMs = has(findings, 'problem', 'unknown') ? undefined : (this.#begunMs ?? nowMs);
    this.#provenMs = isProven(findings) ? (this.#provenMs ?? nowMs) : undefined;
    const isConfirming = has(findings, 'pending') && !has(findings, 'problem');
    if (this.#provenMs !== undefined) this.#confirm(evidence, this.#provenMs);
    else if (nowMs - endedMs >= timeoutMs && !isConfirming)
      this.#decide(findings, checkFailingRequests(evidence, endedMs + timeoutMs / 2), evidence);
    return this.#decision !== undefined;
  }

  /** Returns the outcome. Call it after the wait and the check, or after the program's exit. */
  conclude(nowMs: number, ending: Ending): Outcome {
    const { check, exit, starvation } = ending;
    const { evidence = this.#gather(nowMs), probeLine, probeOutput } = this.#decision ?? {};
    const checkFailure = check?.failure && `--check ${check.failure}`;
    const hasFailed = this.hasFailed || checkFailure !== undefined;
    const hasExited = !hasFailed && exit !== undefined;
    const late = hasExited ? [] : listLateActivity(this.#baseline, evidence.activity, evidence.claimed);
    const tokens = hasFailed || hasExited ? this.#explainTokens(nowMs, ending) : undefined;
    const judgment = judge([
      ...(hasExited ? finding('exit', `the program ${exit}`) : this.#listFindings(nowMs, ending)),
      // A probe tells when the start is over. Without one, the incident may have come too early.
      ...(late.length > 0 && !hasFailed && this.#probe === undefined
        ? finding('doubt', 'the program began new watches or keys, so its start may not have been over; add --probe')
        : []),
      ...[checkFailure, tokens, probeLine].flatMap(text => finding('problem', text)),
      ...finding('starved', starvation),
    ]);
    return {
      ...judgment,
      gaps: toLateGaps(late, this.#probe !== undefined),
      ...(judgment.verdict === 'recovered' && {
        recoveryMs: Math.round((this.#begunMs ?? nowMs) - this.#caused.endedMs),
      }),
      ...(tokens === CANCELED_BY_DRILL && { remedy: INCIDENTS['compact-watches'].remedy }),
      ...(probeOutput && { probeOutput }),
      ...(checkFailure && { checkOutput: check.lastLines }),
    };
  }

  #confirm({ activity, plan, nowMs, endedMs, timeoutMs }: Evidence, provenMs: number): void {
    // Requests that go to the members in turn must have had the time to reach the isolated one again.
    const rotationsMs = plan.isolatesMember ? this.#baseline.expectations.map(each => each.rotationMs ?? 0) : [];
    const steadyMs = Math.max(STEADY_MS, ...rotationsMs);
    const waitMs = Math.max(CONFIRMATION_MS, steadyMs);
    // A probe shows whether failed requests matter. Without one, only their end does, which may take the whole timeout.
    const hasProbe = this.#probe !== undefined;
    const limitMs = Math.max(provenMs + waitMs, hasProbe ? NEVER : endedMs + timeoutMs);
    const { seenMs } = activity.lastFailure;
    // A pause must last as long as the failures before it, or else a random choice of members would soon produce one.
    const pauseMs = Math.max(ERROR_FREE_MS, steadyMs, seenMs - provenMs);
    const quietMs = seenMs > provenMs ? seenMs + pauseMs : provenMs + steadyMs;
    const keepsFailing = !hasProbe && seenMs >= limitMs;
    const confirmedMs = hasProbe || keepsFailing ? Math.min(quietMs, limitMs) : quietMs;
    if (nowMs < confirmedMs) return;
    this.needsProbe = false;
    const idleSinceMs = this.#probe === undefined ? NEVER : this.#probe.idleSinceMs;
    if (idleSinceMs === undefined) return;
    const sinceMs = Math.max(confirmedMs - STEADY_MS / 2, idleSinceMs);
    const evidence = this.#gather(nowMs, sinceMs);
    const findings = this.#prove(evidence);
    const errors = checkFailingRequests(evidence, provenMs, keepsFailing);
    const isOver = nowMs >= Math.max(endedMs + timeoutMs, sinceMs + waitMs) && !has(findings, 'pending');
    if (isOver || isProven([...findings, ...errors])) this.#decide(findings, errors, evidence);
  }

  /** Ends the wait. `errors` are about the failing requests, which a finding may name already. */
  #decide(all: readonly Finding[], errors: readonly Finding[], evidence: Evidence): void {
    const probe = this.#probe;
    const probeLine = probe && describeProbe(probe);
    const own = all.filter(({ text }) => text !== probeLine);
    const isExplained = own.some(({ text }) => text.includes(evidence.activity.lastFailure.text));
    const findings = isExplained ? own : [...own, ...errors];
    this.#decision = { findings, evidence };
    if (probe === undefined || !has([...all, ...findings], 'problem')) return;
    // If only the probe has failed, the program's requests show the cause.
    const cause = errors[0]?.text ?? (isIdle(this.#baseline) ? describeUnserved(evidence) : undefined);
    this.#decision = {
      findings: has(findings, 'problem') ? findings : [...own, ...finding('problem', cause)],
      evidence,
      probeLine,
      probeOutput: hasProbeFailed(probe) ? probe.lastLines : undefined,
    };
  }

  #gather(nowMs: number, sinceMs?: number): Evidence {
    const { activity } = this.#caused;
    // For the program, the isolation of a member begins when it first tries that member.
    const endedMs = Math.max(this.#caused.endedMs, activity.triedIsolatedMs ?? NEVER);
    const claimed = new Set<object>();
    return {
      ...this.#caused,
      endedMs,
      nowMs,
      sinceMs: sinceMs ?? endedMs,
      claimed,
      mayHaveNewHolder: !this.#baseline.lockLeases.every(exists),
      isStillStarting: () => listLateActivity(this.#baseline, activity, claimed).length > 0,
    };
  }

  #prove(evidence: Evidence, hasChecked = false): Finding[] {
    const baseline = this.#baseline;
    const hasTraffic = !isIdle(baseline) || this.#probe !== undefined || hasChecked;
    const testsLeases = evidence.plan.losesLeases && listExpectations(baseline, 'key', 'lease').length === 0;
    // The check may be the first traffic of an idle program, so the drill does not wait for the evidence of that traffic.
    const ofTraffic = [
      ...(isIdle(baseline) ? proveServed(evidence) : []),
      ...proveTried(evidence),
      ...(testsLeases ? finding('unknown', describeUnreplacedLeases(baseline.unrenewedLeases, evidence)) : []),
    ];
    return [
      ...baseline.expectations.flatMap(each => each.prove(evidence)),
      ...(hasTraffic ? ofTraffic : []),
      ...checkStorm(evidence),
      ...(this.#probe ? proveProbe(this.#probe, evidence) : []),
    ];
  }

  #listFindings(nowMs: number, { check, hasMissed }: Ending): Finding[] {
    const { findings, evidence } = this.#decision as Decision;
    const { hit, target, losesLeases } = evidence.plan;
    const { lockLeases, unrenewedLeases } = this.#baseline;
    const isAsked = this.#probe !== undefined || check !== undefined;
    // A check can supply evidence that was missing, but only through the program's own requests.
    const needsCheck = check !== undefined && (!isProven(findings) || isIdle(this.#baseline));
    const missing = needsCheck ? this.#prove(this.#gather(nowMs, evidence.sinceMs), true) : findings;
    const hasLostLock = this.#probe === undefined && lockLeases.some(lease => !exists(lease) && !lease.isRevoked);
    return [
      ...findings.filter(({ level }) => level !== 'unknown'),
      ...missing.flatMap(each => (isProven([each]) ? [] : finding('unknown', each.text))),
      ...finding('warning', hasLostLock ? LOST_LOCK : undefined),
      ...(losesLeases && !isAsked ? finding('doubt', describeUnreplacedLeases(unrenewedLeases, evidence)) : []),
      // Decided last, because the next of a program's short watches or leases can fail all the same.
      ...(hasMissed && (target || !isAsked) ? finding(target ? 'unknown' : 'unaffected', hit?.missing) : []),
    ];
  }

  /** Returns how far the drill's own steps are the cause of a failure after the expiry of tokens. */
  #explainTokens(nowMs: number, { hasSimpleTokens }: Ending): string | undefined {
    const evidence = this.#gather(nowMs);
    if (!evidence.plan.expiresTokens) return undefined;
    if (listRejectedMethods(evidence).length > 0) {
      const isInUse = listExpectations(this.#baseline, 'key', 'lease', 'requests').length > 0;
      return hasSimpleTokens && isInUse ? NEEDS_JWT : undefined;
    }
    const isLost = listExpectations(this.#baseline, 'watch')
      .map(each => each.prove(evidence))
      .some(findings => has(findings, 'doubt', 'problem') && !has(findings, 'substitution'));
    return isLost && !evidence.activity.tokenRejectedMs.has('Watch') ? CANCELED_BY_DRILL : undefined;
  }
}
