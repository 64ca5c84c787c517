/** The results of a drill, as text and as JSON. */
import { escapeJson, escapeLine } from '../../base/escape.js';
import { INCIDENTS, type IncidentName } from '../../base/incidents.js';
import { formatList } from '../../base/prose.js';
import { escapeText } from '../terminal/escape.js';
import type { Paint } from '../terminal/style.js';
import { formatNames, formatRow, formatSection, shorten } from './lines.js';
import {
  countsAsFailure,
  hasFailedOrExited,
  hasPassed,
  hasTested,
  listFailures,
  listUnneededAllowances,
  type Policy,
  type TrialResult,
  VERDICTS,
} from './outcome.js';
import { STARVATION_REMEDY } from './starvation.js';
import { describeGaps } from './untested.js';

export interface ReportOptions extends Policy {
  readonly paint: Paint;
  /** Returns the command that repeats an incident. */
  formatCommand(name: IncidentName): string;
}

export interface DrillResult {
  /** The finished trials, in the order of their start. */
  readonly results: readonly TrialResult[];
  /** The first error, which has kept the remaining trials from starting. */
  readonly stopped: { readonly name: IncidentName; readonly error: Error } | undefined;
}

/** Returns the verdict of a trial and, after a failure or an exit, what a user needs to fix it. */
export function formatTrial(result: TrialResult, options: ReportOptions): string[] {
  return [...formatVerdict(result, options), ...(hasFailedOrExited(result) ? formatDetails(result, options) : [])];
}

/** Returns what the verdicts rest on, what they do not cover, and their counts. */
export function formatSummary({ results, stopped }: DrillResult, policy: Policy): string[] {
  const counts = VERDICTS.flatMap(wanted => {
    const all = results.filter(({ verdict }) => verdict === wanted);
    const notes = Object.entries({
      inconclusive: wanted === 'inconclusive' ? 0 : all.filter(({ isInconclusive }) => isInconclusive).length,
      allowed: all.filter(each => isAllowed(each, policy)).length,
    }).flatMap(([note, count]) => (count > 0 ? [`${count} ${note}`] : []));
    const suffix = notes.length > 0 ? ` (${notes.join(', ')})` : '';
    return all.length === 0 ? [] : [`${all.length} ${wanted.replace('-', ' ')}${suffix}`];
  });
  return [
    '',
    formatTested(results[0] as TrialResult),
    ...describeGaps(results.flatMap(({ gaps }) => gaps)).map(text => `Not tested: ${escapeLine(text)}.`),
    ...listUnneededAllowances(results, policy).map(name => `--allow-failure ${name} is no longer needed; remove it.`),
    `${describeLackOfVerdicts(results)}${counts.join(', ')}`,
    ...(stopped
      ? [`The drill is incomplete, because of an error in ${stopped.name}.`]
      : explainFailure(results, policy)),
  ];
}

export function formatJson({ results, stopped }: DrillResult, options: ReportOptions): string {
  const incidents = results.map(result => ({
    ...result,
    gaps: undefined,
    untested: describeGaps(result.gaps),
    isAllowed: isAllowed(result, options),
    ...(hasFailedOrExited(result) && { remedy: remedyOf(result), command: options.formatCommand(result.name) }),
  }));
  return escapeJson(
    JSON.stringify({
      incidents,
      hasPassed: stopped === undefined && hasPassed(results, options),
      hasTested: hasTested(results),
      unneededAllowances: listUnneededAllowances(results, options),
      error: stopped && { incident: stopped.name, message: stopped.error.message },
    }),
  );
}

/** Returns why a drill fails, unless the verdict `failed` says so. */
function explainFailure(results: readonly TrialResult[], policy: Policy): string[] {
  const names = listFailures(results, policy).flatMap(({ name, verdict }) => (verdict === 'failed' ? [] : [name]));
  if (names.length > 0) {
    return [`The drill fails because of ${formatList(names)}. To accept such a result, pass --allow-failure NAME.`];
  }
  const remedy = 'choose an incident that affects the program, or add --probe';
  return hasTested(results) || !policy.isStrict ? [] : [`The drill fails because it has tested nothing; ${remedy}.`];
}

function describeLackOfVerdicts(results: readonly TrialResult[]): string {
  if (hasTested(results)) return '';
  const wasTried = results.some(({ isInconclusive, affected }) => isInconclusive && affected !== undefined);
  return wasTried ? 'No recovery was shown: ' : 'Nothing was tested: ';
}

function formatVerdict(result: TrialResult, options: ReportOptions): string[] {
  const { name, verdict, isInconclusive, recoveryMs = 0, reasons, warnings, substitutions } = result;
  const { paint } = options;
  // The last reason may be the probe's line.
  const [first, ...others] = [...shorten(reasons.slice(0, -1)), ...reasons.slice(-1)].map(escapeLine);
  const text = {
    recovered: `${paint(isInconclusive ? 'yellow' : 'green', 'recovered')} in ${(recoveryMs / 1_000).toFixed(1)} s`,
    failed: `${paint('red', 'FAILED')}  ${first}`,
    exited: `${paint('yellow', 'exited')}  ${first}`,
    'not-applicable': `${paint('dim', 'not applicable:')} ${first}`,
    inconclusive: `${paint('yellow', 'inconclusive:')} ${first}`,
  }[verdict];
  const isGuess = isInconclusive && verdict !== 'inconclusive';
  const marks = `${isGuess ? ' (inconclusive)' : ''}${isAllowed(result, options) ? ' (allowed)' : ''}`;
  const notes = [
    ...others.map(reason => `        ${reason}`),
    ...shorten(warnings).map(each => paint('yellow', `warning: ${escapeLine(each)}`)),
    ...substitutions.map(each => paint('dim', escapeLine(each))),
  ];
  return [formatRow(name, text + marks), ...notes.map(note => formatRow('', note))];
}

function formatDetails(result: TrialResult, { formatCommand }: ReportOptions): string[] {
  const { name, affected, requests, output, probeOutput = [], checkOutput = [] } = result;
  return [
    ...formatSection('The incident', [INCIDENTS[name].effect, ...(affected ? [`The drill ${affected.summary}.`] : [])]),
    ...formatSection('Last requests', requests),
    ...formatSection('Last output', output),
    ...formatSection('Output of --probe', probeOutput),
    ...formatSection('Output of --check', checkOutput),
    ...formatSection('Usual remedy', [remedyOf(result)]),
    '  To repeat it:',
    `    ${escapeText(formatCommand(name))}`,
    '',
  ];
}

function formatTested({ watches, keys, leases, recurringRequests }: TrialResult): string {
  return [
    `Watches: ${formatNames(watches)}. Leased keys: ${formatNames(keys)}.`,
    ...(leases.length > 0 ? [`Other leases: ${formatNames(leases)}.`] : []),
    ...(recurringRequests.length > 0 ? [`Recurring requests: ${formatNames(recurringRequests)}.`] : []),
  ].join(' ');
}

function isAllowed(result: TrialResult, { isStrict, allowedFailures }: Policy): boolean {
  return allowedFailures.includes(result.name) && countsAsFailure(result, isStrict);
}

/** Only a starved cluster makes a failure or an exit inconclusive. */
function remedyOf({ name, isInconclusive, remedy = INCIDENTS[name].remedy }: TrialResult): string {
  return isInconclusive ? `First, ${STARVATION_REMEDY}. ${remedy}` : remedy;
}
