/** The results of a drill, as text and as JSON. */
import { stripVTControlCharacters } from 'node:util';
import { escapeLine } from '../../base/escape.js';
import { INCIDENT_NAMES, INCIDENTS, type IncidentName } from '../../base/incidents.js';
import type { IncidentResult } from '../../host/cluster/incidents/types.js';
import type { Paint } from '../terminal/style.js';

const VERDICTS = ['recovered', 'failed', 'exited', 'not-applicable'] as const;

export interface Outcome {
  readonly verdict: (typeof VERDICTS)[number];
  /** With `recovered`: the time from the end of the incident. */
  readonly recoveryMs?: number;
  /** The reasons for any other verdict. */
  readonly reasons: readonly string[];
  readonly warnings: readonly string[];
  /** The last lines of a check that has failed. */
  readonly checkOutput?: readonly string[];
}

export interface TrialResult extends Outcome {
  readonly name: IncidentName;
  /** Undefined if the incident was skipped, or the program exited during it. */
  readonly affected: IncidentResult | undefined;
  /** The watched ranges and the leased keys on which the verdict rests. */
  readonly watches: readonly string[];
  readonly keys: readonly string[];
  readonly ignoredKeys: readonly string[];
  /** The program's last requests and lines of output. */
  readonly requests: readonly string[];
  readonly output: readonly string[];
}

const NAME_WIDTH = Math.max(...INCIDENT_NAMES.map(({ length }) => length)) + 2;
const ITEMS_SHOWN = 5;
const LINE_LENGTH_MAX = 300;

export function formatRow(name: string, text: string): string {
  return name.padEnd(NAME_WIDTH) + text;
}

/** Returns the line of a verdict, and a line for each further reason and warning. */
export function formatVerdict(
  { name, verdict, recoveryMs = 0, reasons, warnings }: TrialResult,
  paint: Paint,
): string[] {
  const [first, ...others] = shorten(reasons).map(escapeLine);
  const text = {
    recovered: `${paint('green', 'recovered')} in ${(recoveryMs / 1_000).toFixed(1)} s`,
    failed: `${paint('red', 'FAILED')}  ${first}`,
    exited: `${paint('yellow', 'exited')}  ${first}`,
    'not-applicable': `${paint('dim', 'not applicable:')} ${first}`,
  }[verdict];
  const notes = [
    ...others.map(reason => `        ${reason}`),
    ...shorten(warnings).map(each => paint('yellow', `warning: ${each}`)),
  ];
  return [formatRow(name, text), ...notes.map(note => formatRow('', note))];
}

/** Returns what a user needs to fix a failure. `command` repeats the incident. */
export function formatFailure(
  { name, affected, requests, output, checkOutput = [] }: TrialResult,
  command: string,
  paint: Paint,
): string[] {
  const { effect, remedy } = INCIDENTS[name];
  return [
    '',
    `${paint('bold', name)}: ${effect}`,
    ...formatSection('The incident', affected === undefined ? [] : [affected.summary]),
    ...formatSection('Last requests', requests),
    ...formatSection('Last output', output),
    ...formatSection('Output of --check', checkOutput),
    ...formatSection('Usual remedy', [remedy]),
    '  To repeat it:',
    `    ${command}`,
  ];
}

/** Returns the counts of the verdicts, and what they rest on. */
export function formatSummary(results: readonly TrialResult[]): string[] {
  const counts = VERDICTS.flatMap(wanted => {
    const { length } = results.filter(({ verdict }) => verdict === wanted);
    return length === 0 ? [] : [`${length} ${wanted.replace('-', ' ')}`];
  });
  const { watches, keys, ignoredKeys } = results[0] as TrialResult;
  const list = (items: readonly string[]): string => escapeLine(shorten(items).join(', ')) || 'none';
  const ignored = `Not tested, because no renewal was due in time (raise --timeout): ${list(ignoredKeys)}`;
  return [
    '',
    `Watches: ${list(watches)}. Leased keys: ${list(keys)}.`,
    ...(ignoredKeys.length > 0 ? [ignored] : []),
    counts.join(', '),
  ];
}

export function toJson(result: TrialResult, command: string): object {
  return result.verdict === 'failed' ? { ...result, remedy: INCIDENTS[result.name].remedy, command } : result;
}

/** Returns a title and its indented lines; nothing if there are no lines. */
export function formatSection(title: string, lines: readonly string[]): string[] {
  const format = (line: string): string => {
    const text = stripVTControlCharacters(line).replaceAll('\t', ' ');
    return `    ${escapeLine(text.slice(0, LINE_LENGTH_MAX))}${text.length > LINE_LENGTH_MAX ? '…' : ''}`;
  };
  return lines.length === 0 ? [] : [`  ${title}:`, ...lines.map(format)];
}

function shorten(items: readonly string[]): readonly string[] {
  return items.length > ITEMS_SHOWN
    ? [...items.slice(0, ITEMS_SHOWN), `and ${items.length - ITEMS_SHOWN} more`]
    : items;
}
