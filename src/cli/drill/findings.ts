/**
 * Turns the findings of a trial into its verdict. Pure.
 *
 * Invariant: a result is conclusive only on evidence that the drill has observed. A rule that guesses, or that lacks
 * its evidence, reports a finding of an inconclusive level. No other module decides whether a result is conclusive.
 */
import type { Judgment } from './outcome.js';

export interface Finding {
  /**
   * - `exit`: the program has exited.
   * - `problem`: makes the verdict `failed` if it remains until the timeout.
   * - `pending`: the recovery has begun, and its confirmation may outlast the timeout.
   * - `unknown`: evidence that is missing. The drill waits for it until the timeout, and the verdict is then
   *   `inconclusive`.
   * - `doubt`: a verdict is possible, but rests on a guess.
   * - `starved`: the drill's own cluster lacked CPU time, which can cause any of the levels above.
   * - `unaffected`: the drill has observed that the incident cannot affect the program.
   * - `warning` and `substitution`: are only reported.
   */
  readonly level:
    | 'exit'
    | 'problem'
    | 'pending'
    | 'unknown'
    | 'doubt'
    | 'starved'
    | 'unaffected'
    | 'warning'
    | 'substitution';
  readonly text: string;
}

type Level = Finding['level'];

/** Returns a list with one finding, or with none if `text` is undefined. */
export function report(level: Level, text: string | undefined): Finding[] {
  return text === undefined ? [] : [{ level, text }];
}

export function has(findings: readonly Finding[], ...levels: Level[]): boolean {
  return findings.some(({ level }) => levels.includes(level));
}

export function isProven(findings: readonly Finding[]): boolean {
  return !has(findings, 'problem', 'pending', 'unknown');
}

/** Returns the verdict. An inconclusive one has the cause in its reasons or its warnings. */
export function judge(findings: readonly Finding[]): Judgment {
  const list = (...levels: Level[]): string[] => [
    ...new Set(levels.flatMap(wanted => findings.flatMap(({ level, text }) => (level === wanted ? text : [])))),
  ];
  const substitutions = list('substitution');
  const warnings = list('doubt', 'warning');
  if (has(findings, 'exit', 'problem')) {
    const verdict = has(findings, 'exit') ? 'exited' : 'failed';
    const reasons = list('starved', 'exit', 'problem');
    return { verdict, isInconclusive: has(findings, 'starved'), reasons, warnings, substitutions };
  }
  const isInconclusive = has(findings, 'unknown', 'pending', 'doubt');
  const reasons = list('unknown', 'pending', 'unaffected');
  const withoutRecovery = isInconclusive ? 'inconclusive' : 'not-applicable';
  return {
    verdict: reasons.length > 0 ? withoutRecovery : 'recovered',
    isInconclusive,
    reasons,
    warnings: isInconclusive ? [...list('starved'), ...warnings] : warnings,
    substitutions,
  };
}
