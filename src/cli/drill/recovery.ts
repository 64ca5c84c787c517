/**
 * Decides the verdict of a trial from the evidence after its incident. Pure: the caller supplies the time.
 *
 *     every expectation is proven -> it stays so for the confirmation -> frequent activity succeeds once more
 *
 * The probe pauses during the last step, so the requests that it causes cannot hide a loop that has ended.
 *
 * Invariant: `decide` returns `recovered` only while no expectation of the baseline lacks its evidence.
 */
import { INCIDENTS } from '../../base/incidents.js';
import { type Baseline, listExpectations } from './baseline.js';
import { checkFailingRequests, checkStorm, ERROR_FREE_MS } from './expectations/errors.js';
import { type CausedIncident, type Evidence, type Finding, STEADY_MS } from './expectations/expectation.js';
import { exists } from './expectations/leases.js';
import { listRejectedMethods } from './expectations/login.js';
import { type ProbeState, proveProbe } from './expectations/probe.js';
import { createOutcome, hasFailedOrExited, type Outcome } from './outcome.js';
import { NEVER } from './recurrence.js';
import { describeLateActivity, listLateActivity } from './untested.js';

/** The length of the confirmation while requests fail. It exceeds etcd's request timeout of 7 s. */
const CONFIRMATION_MS_MAX = 10_000;
const LOST_LOCK = 'a lock or election lost its lease, and only a --probe can tell if its holder stopped its work';
const NEEDS_JWT =
  'in production, this failure needs JWT: etcd extends a simple token at each use, and the program uses its token constantly';
const CANCELED_BY_DRILL =
  'tokens are not the cause: the drill itself canceled the watches as compacted, and the program did not handle that';

export class Recovery {
  /** Whether the probe must keep running. */
  needsProbe = true;
  readonly #incident: CausedIncident;
  readonly #baseline: Baseline;
  #probe: ProbeState | undefined;
  /** Since when only confirmations have been missing. */
  #begunMs: number | undefined;
  /** Since when every expectation has been proven. */
  #provenMs: number | undefined;

  constructor(incident: CausedIncident, baseline: Baseline) {
    this.#incident = incident;
    this.#baseline = baseline;
  }

  /** Returns undefined until the verdict is known. Call it after each sample of the store. */
  decide(nowMs: number, probe: ProbeState | undefined): Outcome | undefined {
    this.#probe = probe;
    const { endedMs, timeoutMs } = this.#incident;
    const evidence = this.#gather(nowMs, endedMs);
    const findings = this.#prove(evidence);
    this.needsProbe = true;
    this.#begunMs = has(findings, 'problem', 'unknown') ? undefined : (this.#begunMs ?? nowMs);
    this.#provenMs = isProven(findings) ? (this.#provenMs ?? nowMs) : undefined;
    if (this.#provenMs !== undefined) return this.#confirm(nowMs, this.#provenMs);
    const isConfirming = has(findings, 'pending') && !has(findings, 'problem');
    if (nowMs - endedMs < timeoutMs || isConfirming) return undefined;
    const errors = checkFailingRequests(evidence, endedMs + timeoutMs / 2);
    const isExplained = findings.some(({ text }) => text.includes(evidence.activity.lastFailure.text));
    return this.#conclude(isExplained ? findings : [...findings, ...errors], evidence);
  }

  /** Adds to a failure after the expiry of tokens how far the drill's own steps are its cause. */
  explain(outcome: Outcome, nowMs: number, hasSimpleTokens: boolean): Outcome {
    const { plan, endedMs } = this.#incident;
    if (!plan.expiresTokens || !hasFailedOrExited(outcome)) return outcome;
    if (listRejectedMethods(this.#incident).length > 0) {
      const isInUse = listExpectations(this.#baseline, 'key', 'lease', 'requests').length > 0;
      return hasSimpleTokens && isInUse ? { ...outcome, reasons: [...outcome.reasons, NEEDS_JWT] } : outcome;
    }
    const evidence = this.#gather(nowMs, endedMs);
    const watches = listExpectations(this.#baseline, 'watch').flatMap(each => each.prove(evidence));
    if (!has(watches, 'canceled', 'problem') || evidence.activity.tokenRejectedMs.has('Watch')) return outcome;
    return {
      ...outcome,
      reasons: [...outcome.reasons, CANCELED_BY_DRILL],
      remedy: INCIDENTS['compact-watches'].remedy,
    };
  }

  #confirm(nowMs: number, provenMs: number): Outcome | undefined {
    const { activity, endedMs, timeoutMs } = this.#incident;
    const { seenMs } = activity.lastFailure;
    const confirmedMs =
      seenMs > provenMs ? Math.min(seenMs + ERROR_FREE_MS, provenMs + CONFIRMATION_MS_MAX) : provenMs + STEADY_MS;
    if (nowMs < confirmedMs) return undefined;
    this.needsProbe = false;
    const idleSinceMs = this.#probe === undefined ? NEVER : this.#probe.idleSinceMs;
    if (idleSinceMs === undefined) return undefined;
    const sinceMs = Math.max(confirmedMs - STEADY_MS / 2, idleSinceMs);
    const evidence = this.#gather(nowMs, sinceMs);
    const findings = [...this.#prove(evidence), ...checkFailingRequests(evidence, provenMs)];
    const isOver = nowMs >= Math.max(endedMs + timeoutMs, sinceMs + CONFIRMATION_MS_MAX) && !has(findings, 'pending');
    return isProven(findings) || isOver ? this.#conclude(findings, evidence) : undefined;
  }

  #gather(nowMs: number, sinceMs: number): Evidence {
    const claimed = new Set<object>();
    return {
      ...this.#incident,
      nowMs,
      sinceMs,
      claimed,
      mayHaveNewHolder: !this.#baseline.lockLeases.every(exists),
      isStillStarting: () => listLateActivity(this.#baseline, this.#incident.activity, claimed).length > 0,
    };
  }

  #prove(evidence: Evidence): Finding[] {
    return [
      ...(this.#probe ? proveProbe(this.#probe, evidence) : []),
      ...this.#baseline.expectations.flatMap(each => each.prove(evidence)),
      ...checkStorm(evidence),
    ];
  }

  #conclude(findings: readonly Finding[], { activity, claimed, endedMs, nowMs }: Evidence): Outcome {
    const late = listLateActivity(this.#baseline, activity, claimed);
    const hasProbe = this.#probe !== undefined;
    const hasLostLock = this.#baseline.lockLeases.some(lease => !exists(lease) && !lease.isRevoked);
    const remarks = {
      warnings: [...listTexts(findings, 'warning', 'canceled'), ...(hasLostLock && !hasProbe ? [LOST_LOCK] : [])],
      substitutions: listTexts(findings, 'substitution'),
      untested: describeLateActivity(late),
    };
    if (has(findings, 'problem')) return { ...createOutcome('failed', listTexts(findings, 'problem')), ...remarks };
    if (!isProven(findings)) {
      return { ...createOutcome('not-applicable', listTexts(findings, 'unknown')), ...remarks, isInconclusive: true };
    }
    return {
      ...createOutcome('recovered', []),
      ...remarks,
      isInconclusive: has(findings, 'canceled') || (late.length > 0 && !hasProbe),
      recoveryMs: Math.round((this.#begunMs ?? nowMs) - endedMs),
    };
  }
}

function listTexts(findings: readonly Finding[], ...levels: Finding['level'][]): string[] {
  return [...new Set(findings.flatMap(({ level, text }) => (levels.includes(level) ? [text] : [])))];
}

function has(findings: readonly Finding[], ...levels: Finding['level'][]): boolean {
  return findings.some(({ level }) => levels.includes(level));
}

function isProven(findings: readonly Finding[]): boolean {
  return !has(findings, 'problem', 'unknown', 'pending');
}
