/**
 * `kvorum drill [flags] -- COMMAND …`: reports from which incidents a long-running program recovers.
 *
 * trial.ts runs one incident. activity.ts records the program's requests, the rules in expectations/ derive findings
 * from them, and findings.ts decides the verdict.
 */

import { INCIDENT_NAMES, INCIDENTS, type IncidentName } from '../../base/incidents.js';
import { invalidOption } from '../../base/start-error.js';
import type { ClusterOptions } from '../../host/config/options.js';
import { shellQuote } from '../../host/data/files.js';
import { MEMBERS_MAX } from '../../host/resolve-options.js';
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import { allowManyListeners } from '../../runtime/signals.js';
import { terminateDescendantsOnExit } from '../../runtime/system-calls.js';
import { clusterOptions, readFlagsAndCommand, readLabFlags } from '../args/cluster-options.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { type FlagTexts, toValues } from '../args/parse.js';
import { KUBERNETES_FLAGS } from '../args/start-flags.js';
import { CHAOS_FLAGS } from '../exec/chaos/flags.js';
import { commonFlags as execFlags } from '../exec/command.js';
import { trapNothing } from '../interruption.js';
import { withServer } from '../start/from.js';
import { startFlags } from '../start/help.js';
import type { Printer } from '../terminal/printer.js';
import { hideProgressForJsonLog } from '../terminal/progress.js';
import { createPaint } from '../terminal/style.js';
import { hasPassed } from './outcome.js';
import { formatJson, formatSummary, formatTrial, type ReportOptions } from './report.js';
import { runTrials } from './schedule.js';
import { type Drill, runTrial } from './trial.js';

const ownFlags = {
  incident: {
    kind: 'text',
    placeholder: 'NAME',
    isRepeatable: true,
    choices: INCIDENT_NAMES,
    help: 'run this incident; repeatable (default: all)',
  },
  timeout: {
    kind: 'duration',
    defaultText: '60s; 90s for silent-connections',
    min: 1_000,
    max: TIMER_MS_MAX,
    help: 'time for each recovery',
  },
  setup: { kind: 'text', placeholder: 'COMMAND', help: 'shell command that creates users or data first' },
  probe: { kind: 'text', placeholder: 'COMMAND', help: 'shell command that succeeds while the service works' },
  check: { kind: 'text', placeholder: 'COMMAND', help: 'shell command that must succeed after the recovery' },
  strict: {
    kind: 'boolean',
    default: true,
    help: 'fail after an exit, an inconclusive result, or if nothing was tested',
  },
  'allow-failure': {
    kind: 'text',
    placeholder: 'NAME',
    isRepeatable: true,
    choices: INCIDENT_NAMES,
    help: 'run and report this incident without failing the drill; repeatable',
  },
  parallel: {
    kind: 'integer',
    default: 1,
    min: 1,
    help: 'trials at once; COMMAND must not share a port or files',
  },
  json: { kind: 'boolean', help: 'print the results as JSON' },
  tls: execFlags.tls,
} as const satisfies FlagTable;

/** The flags of `exec` that a drill rejects, with the reason. */
const REJECTED_FLAGS: readonly (readonly [names: readonly string[], reason: string])[] = [
  [['data-dir'], 'each incident needs a new cluster; load data with --initial-keys, --from or --setup'],
  [Object.keys(CHAOS_FLAGS), 'further faults would rescue a stuck program; use kvorum exec --chaos'],
  [Object.keys(KUBERNETES_FLAGS), 'it would test the API server; use kvorum exec with kvorum lab incident'],
];

const { 'data-dir': _dataDir, kubernetes: _kubernetes, chaos: _chaos, seed: _seed, ...sharedFlags } = execFlags;

const help: HelpText = {
  usage: ['drill [flags] -- COMMAND [ARGUMENT…]'],
  about:
    'For each incident, starts a cluster and COMMAND, causes the incident, and reports whether its watches, leases, ' +
    'requests and probe work again. COMMAND gets the variables of exec, and a free port in KVORUM_DRILL_PORT. The ' +
    'exit code is 0 only if an incident was tested, and COMMAND has recovered from all that affect it.',
  examples: [
    "kvorum drill --probe 'curl -f localhost:8080/orders' -- ./my-service",
    'kvorum drill --incident lose-leases --timeout 20s -- node service.js',
  ],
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
  const { texts, command } = readFlagsAndCommand('drill', args, process.env, { ...ownFlags, ...CHAOS_FLAGS });
  const [program, ...rest] = command;
  const values = toValues({ ...ownFlags, ...helpFlags }, texts);
  if (printHelp(values, help, print)) return 0;
  if (!program) throw invalidOption('no command to run; add it after --: kvorum drill -- COMMAND');
  const given = readClusterOptions(texts, values.tls);
  if (values.probe?.trim() === '') throw invalidOption('--probe is empty; give it a command that uses the service');
  if (values.parallel > 1) checkFreePorts(given);
  hideProgressForJsonLog(given);
  const options = await withServer(given);
  const signal = trapSignals({ alwaysCleansUp: true });
  allowManyListeners(signal);
  const names = listIncidents(values.incident, values['allow-failure']);
  const drill: Drill = {
    options,
    command: [program, ...rest],
    setup: values.setup,
    probe: values.probe,
    check: values.check,
    timeoutMs: values.timeout,
    wantsLab: readLabFlags(texts) ?? false,
    isParallel: values.parallel > 1 && names.length > 1,
    ignoredKeys: new Set(),
    signal,
  };
  const report: ReportOptions = {
    isStrict: values.strict,
    allowedFailures: values['allow-failure'],
    paint: createPaint(print.isTerminal === true),
    formatCommand: name => formatRepeatCommand(name, args),
  };
  const printLines = (lines: readonly string[]): void => print.out(`${lines.join('\n')}\n`);
  terminateDescendantsOnExit();
  const all = await runTrials(names, values.parallel, async (name, showProgress) => {
    const result = await runTrial(name, drill, showProgress);
    signal.throwIfAborted();
    if (!values.json) printLines(formatTrial(result, report));
    return result;
  });
  if (signal.aborted) return signal.reason.exitCode;
  if (all.results.length > 0) printLines(values.json ? [formatJson(all, report)] : formatSummary(all, report));
  if (all.stopped !== undefined) throw all.stopped.error;
  return hasPassed(all.results, report) ? 0 : 1;
}

function listIncidents(chosen: readonly IncidentName[], allowed: readonly IncidentName[]): readonly IncidentName[] {
  return chosen.length === 0 ? INCIDENT_NAMES : [...chosen, ...new Set(allowed.filter(name => !chosen.includes(name)))];
}

function checkFreePorts({ ports = [], listenClientUrls = [] }: ClusterOptions): void {
  if (ports.every(port => port === 0) && [listenClientUrls].flat().every(url => url.endsWith(':0'))) return;
  const flag = ports.length > 0 ? '--port' : '--listen-client-urls';
  throw invalidOption(
    `--parallel needs free ports for each cluster, and ${flag} fixes them; remove one of the two flags`,
  );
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

function formatRepeatCommand(name: IncidentName, args: readonly string[]): string {
  const separator = args.indexOf('--');
  const isDropped = (word: string, at: number): boolean =>
    at < separator &&
    (/^--?(incident|allow-failure|parallel|json)(=|$)/.test(word) ||
      /^--?(incident|allow-failure|parallel)$/.test(args[at - 1] ?? ''));
  const kept = args.filter((word, at) => !isDropped(word, at));
  return ['kvorum drill --incident', name, ...kept.map(shellQuote)].join(' ');
}
