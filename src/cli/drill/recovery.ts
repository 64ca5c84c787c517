/**
 * Decides how long a trial waits for the recovery. Pure: the caller supplies the time.
 *
 *     every expectation is proven -> it stays so for the confirmation -> frequent activity succeeds once more
 *
 * The probe pauses during the last step, so the requests that it causes cannot hide a loop that has ended.
 */
import { type Baseline, isIdle } from './baseline.js';
import { checkFailingRequests, ERROR_FREE_MS } from './expectations/errors.js';
import { type CausedIncident, type Evidence, STEADY_MS } from './expectations/expectation.js';
import { type ProbeState, proveProbe } from './expectations/probe.js';
import { describeUnserved } from './expectations/requests.js';
import { type Finding, has, isProven, report } from './findings.js';
import { gather, prove } from './proof.js';
import { NEVER } from './recurrence.js';

/** The state at the end of the wait. */
export interface Decision {
  readonly hasFailed: boolean;
  /** The findings about the program's requests. */
  readonly findings: readonly Finding[];
  readonly evidence: Evidence;
  /** Since when only confirmations had been missing. */
  readonly begunMs: number | undefined;
  /** The runs of the probe since the incident has ended. */
  readonly probe: ProbeState | undefined;
}

/** The shortest wait for failing requests to stop. It exceeds etcd's request timeout of 7 s. */
const CONFIRMATION_MS = 10_000;

export class Recovery {
  /** Whether the probe must keep running. */
  needsProbe = true;
  readonly #incident: CausedIncident;
  readonly #baseline: Baseline;
  #probe: ProbeState | undefined;
  #begunMs: number | undefined;
  /** Since when every expectation has been proven. */
  #provenMs: number | undefined;

  constructor(incident: CausedIncident, baseline: Baseline) {
    this.#incident = incident;
    this.#baseline = baseline;
  }

  /** Returns undefined until the wait is over. Call it after each sample of the store. */
  decide(nowMs: number, probe: ProbeState | undefined): Decision | undefined {
    this.#probe = probe;
    const evidence = gather(this.#incident, this.#baseline, nowMs);
    const { endedMs, timeoutMs } = evidence;
    const findings = this.#prove(evidence);
    const all = [...findings, ...proveProbe(probe, evidence)];
    this.needsProbe = true;
    this.#begunMs = has(all, 'problem', 'unknown') ? undefined : (this.#begunMs ?? nowMs);
    this.#provenMs = isProven(all) ? (this.#provenMs ?? nowMs) : undefined;
    if (this.#provenMs !== undefined) return this.#confirm(evidence, this.#provenMs);
    const isConfirming = has(all, 'pending') && !has(all, 'problem');
    if (nowMs - endedMs < timeoutMs || isConfirming) return undefined;
    return this.#finish(findings, checkFailingRequests(evidence, findHalfTimeMs(evidence)), evidence);
  }

  #confirm({ activity, plan, nowMs, endedMs, timeoutMs }: Evidence, provenMs: number): Decision | undefined {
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
    if (nowMs < confirmedMs) return undefined;
    this.needsProbe = false;
    const idleSinceMs = this.#probe === undefined ? NEVER : this.#probe.idleSinceMs;
    if (idleSinceMs === undefined) return undefined;
    const sinceMs = Math.max(confirmedMs - STEADY_MS / 2, idleSinceMs);
    const evidence = gather(this.#incident, this.#baseline, nowMs, sinceMs);
    const findings = this.#prove(evidence);
    const errors = checkFailingRequests(evidence, provenMs, keepsFailing);
    const isOver = nowMs >= Math.max(endedMs + timeoutMs, sinceMs + waitMs) && !has(findings, 'pending');
    return isOver || isProven([...findings, ...errors]) ? this.#finish(findings, errors, evidence) : undefined;
  }

  #prove(evidence: Evidence): Finding[] {
    return prove(this.#baseline, evidence, this.#probe && (this.#probe.streakStartMs ?? evidence.nowMs));
  }

  /** `errors` are about the failing requests, which one of the `proofs` may name already. */
  #finish(proofs: readonly Finding[], errors: readonly Finding[], evidence: Evidence): Decision {
    const probe = this.#probe;
    const isExplained = proofs.some(({ text }) => text.includes(evidence.activity.lastFailure.text));
    const findings = isExplained ? proofs : [...proofs, ...errors];
    const hasFailed = has([...findings, ...proveProbe(probe, evidence)], 'problem');
    const decision = { hasFailed, findings, evidence, begunMs: this.#begunMs, probe };
    if (probe === undefined || !hasFailed) return decision;
    // If only the probe has failed, the program's requests show the cause.
    const { arrivedMs, text } = evidence.activity.lastFailure;
    const unserved = isIdle(this.#baseline) ? describeUnserved(evidence) : undefined;
    const cause = arrivedMs > findHalfTimeMs(evidence) ? `requests of the program failed (${text})` : unserved;
    return { ...decision, findings: has(findings, 'problem') ? findings : [...proofs, ...report('problem', cause)] };
  }
}

/** Failures in the first half of the timeout are part of a normal recovery. */
function findHalfTimeMs({ endedMs, timeoutMs }: Evidence): number {
  return endedMs + timeoutMs / 2;
}
