/**
 * `kvorum drill [flags] -- COMMAND …`: reports from which incidents a long-running program recovers.
 *
 * trial.ts runs one incident. activity.ts records the program's requests, from which baseline.ts and findings.ts decide.
 */

import { escapeJson } from '../../base/escape.js';
import { INCIDENT_NAMES, INCIDENTS, type IncidentName } from '../../base/incidents.js';
import { invalidOption } from '../../base/start-error.js';
import { shellQuote } from '../../host/data/files.js';
import { MEMBERS_MAX } from '../../host/resolve-options.js';
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import { terminateDescendantsOnExit } from '../../runtime/system-calls.js';
import { clusterOptions, readFlags, readLabFlags } from '../args/cluster-options.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { type FlagTexts, toValues } from '../args/parse.js';
import { KUBERNETES_FLAGS } from '../args/start-flags.js';
import { CHAOS_FLAGS } from '../exec/chaos/flags.js';
import { commonFlags as execFlags } from '../exec/command.js';
import { trapNothing } from '../interruption.js';
import { withServer } from '../start/from.js';
import { startFlags } from '../start/help.js';
import { escapeText } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { hideProgressForJsonLog } from '../terminal/progress.js';
import { createPaint } from '../terminal/style.js';
import { formatFailure, formatSummary, formatVerdict, type TrialResult, toJson } from './report.js';
import { type Drill, runTrial } from './trial.js';

const ownFlags = {
  incident: {
    kind: 'text',
    placeholder: 'NAME',
    isRepeatable: true,
    choices: INCIDENT_NAMES,
    help: 'run this incident; repeatable (default: all)',
  },
  timeout: { kind: 'duration', default: 60_000, min: 1_000, max: TIMER_MS_MAX, help: 'time for each recovery' },
  setup: { kind: 'text', placeholder: 'COMMAND', help: 'shell command that creates users or data first' },
  check: { kind: 'text', placeholder: 'COMMAND', help: 'shell command that must succeed after the recovery' },
  json: { kind: 'boolean', help: 'print the results as JSON' },
  tls: execFlags.tls,
} as const satisfies FlagTable;

/** The flags of `exec` that a drill rejects, with the reason. */
const REJECTED_FLAGS: readonly (readonly [names: readonly string[], reason: string])[] = [
  [['data-dir'], 'each incident needs a new cluster; load data with --from-snapshot, --initial-keys or --setup'],
  [Object.keys(CHAOS_FLAGS), 'further faults would rescue a stuck program; use kvorum exec --chaos'],
  [Object.keys(KUBERNETES_FLAGS), 'it would test the API server; use kvorum exec with kvorum lab incident'],
];

const { 'data-dir': _dataDir, kubernetes: _kubernetes, chaos: _chaos, seed: _seed, ...sharedFlags } = execFlags;

const help: HelpText = {
  usage: ['drill [flags] -- COMMAND [ARGUMENT…]'],
  about:
    'For each incident, starts a cluster and COMMAND, causes the incident, and reports whether the watches and ' +
    'leased keys of COMMAND work again. COMMAND gets the variables of exec. The exit code is 1 if an incident failed.',
  examples: ['kvorum drill -- ./my-service', 'kvorum drill --incident lose-leases --timeout 20s -- node service.js'],
  groups: { Flags: { ...ownFlags, ...sharedFlags, 'log-level': { ...sharedFlags['log-level'], default: 'error' } } },
  rest: startFlags({ ...execFlags, ...KUBERNETES_FLAGS }),
  lists: { Incidents: INCIDENT_NAMES.map(name => [name, INCIDENTS[name].effect]) },
};

/** Runs the drill and returns its exit code. Rejects with StartError for invalid arguments or a failed start. */
export async function drillCommand(
  args: readonly string[],
  print: Printer,
  trapSignals = trapNothing,
): Promise<number> {
  const separator = args.includes('--') ? args.indexOf('--') : args.length;
  const [program, ...rest] = args.slice(separator + 1);
  const texts = readFlags(args.slice(0, separator), process.env, { ...ownFlags, ...CHAOS_FLAGS });
  const values = toValues({ ...ownFlags, ...helpFlags }, texts);
  if (printHelp(values, help, print)) return 0;
  if (!program) throw invalidOption('no command to run; add it after --: kvorum drill -- COMMAND');
  const given = readClusterOptions(texts, values.tls);
  hideProgressForJsonLog(given);
  const options = await withServer(given);
  const signal = trapSignals({ alwaysCleansUp: true });
  const drill: Drill = {
    options,
    command: [program, ...rest],
    setup: values.setup,
    check: values.check,
    timeoutMs: values.timeout,
    wantsLab: readLabFlags(texts) ?? false,
    ignoredKeys: new Set(),
    signal,
  };
  const paint = createPaint(print.isTerminal === true);
  const printLines = (lines: readonly string[]): void => print.out(`${lines.join('\n')}\n`);
  const results: TrialResult[] = [];
  terminateDescendantsOnExit();
  try {
    for (const name of values.incident.length > 0 ? values.incident : INCIDENT_NAMES) {
      const result = await runTrial(name, drill);
      signal.throwIfAborted();
      results.push(result);
      if (!values.json) printLines(formatVerdict(result, paint));
    }
  } catch (error) {
    if (!signal.aborted) throw error;
    return signal.reason.exitCode;
  }
  const repeat = ({ name }: TrialResult): string => formatRepeatCommand(name, args, separator);
  const failed = results.filter(({ verdict }) => verdict === 'failed');
  if (values.json)
    printLines([escapeJson(JSON.stringify({ incidents: results.map(each => toJson(each, repeat(each))) }))]);
  else
    printLines([
      ...failed.flatMap(each => formatFailure(each, escapeText(repeat(each)), paint)),
      ...formatSummary(results),
    ]);
  return failed.length > 0 ? 1 : 0;
}

function readClusterOptions(texts: FlagTexts, hasTls: boolean) {
  for (const [names, reason] of REJECTED_FLAGS) {
    const name = names.find(each => texts.has(each));
    if (name !== undefined) throw invalidOption(`a drill cannot use --${name}: ${reason}`);
  }
  if (hasTls) texts.set('auto-tls', 'true');
  texts.set('ephemeral', 'true');
  // The members' warnings would only repeat the incidents.
  if (!texts.has('log-level')) texts.set('log-level', 'error');
  return clusterOptions(texts, new Array<number>(MEMBERS_MAX).fill(0));
}

function formatRepeatCommand(name: IncidentName, args: readonly string[], separator: number): string {
  const isDropped = (word: string, at: number): boolean =>
    at < separator && (/^--?(incident|json)(=|$)/.test(word) || /^--?incident$/.test(args[at - 1] ?? ''));
  const kept = args.filter((word, at) => !isDropped(word, at));
  return ['kvorum drill --incident', name, ...kept.map(shellQuote)].join(' ');
}
