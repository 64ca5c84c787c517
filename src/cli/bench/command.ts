/**
 * `kvorum bench`: benchmarks a kvorum or etcd cluster from this machine.
 *
 *     arguments --programs.ts--> cells --runner.ts, on the sides of sides.ts--> results --report/--> text, JSON, HTML, SVG
 *
 * Flags that etcd's benchmark tool also has keep its names.
 */
import { loadavg } from 'node:os';
import { StartError } from '../../base/start-error.js';
import { EtcdError } from '../../client/channel.js';
import { KEY_PREFIX } from '../../load/request-templates.js';
import { GrpcCode } from '../../wire/errors.js';
import { printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { type TrapSignals, trapNothing } from '../interruption.js';
import { escapeLine } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { createPaint } from '../terminal/style.js';
import { type Baseline, matchBaseline } from './baseline/compare.js';
import { readEarlierReport } from './baseline/read.js';
import { sampleOtherLoad } from './busy.js';
import { runGroups } from './compare/run.js';
import { moveTemporaryDirectoryToDisk } from './disk-directory.js';
import { benchHelp, benchOptions, startsAllSides, type Values } from './flags.js';
import { LiveView } from './live.js';
import { describeMachine } from './machine.js';
import { type BenchProgram, createProgram } from './programs.js';
import { formatSvg } from './report/charts.js';
import { checkOutputs, isFilePath, isSameFile, writeOutput } from './report/files.js';
import { formatHtml } from './report/html.js';
import { createReport, exitCodeOf, labelSides, type Report } from './report/report.js';
import { summarize } from './report/summary.js';
import { formatSummary } from './report/text.js';
import { type Results, runProgram } from './runner.js';
import { describeUnusedCluster, findSides, type Side } from './sides.js';
import type { Target } from './target.js';

/** Runs the command, and resolves with the exit code of {@link exitCodeOf}. */
export async function benchCommand(
  args: readonly string[],
  print: Printer,
  trapSignals = trapNothing,
): Promise<number> {
  const { values, words } = parseArguments(args, benchOptions);
  if (printHelp(values, benchHelp, print)) return 0;
  const program = createProgram(values, words);
  const { json, svg, html } = values;
  await checkOutputs({ json, svg, html });
  const baseline = readBaseline(program, values);
  const { results, machine, notes } = await run(program, values, print, trapSignals).catch((error: Error) => {
    throw toStartError(error);
  });
  const report = createReport(program, results, machine, notes, baseline);
  // The JSON report keeps the full names of the sides.
  const labeled = { ...report, ...createReport(program, labelSides(results), machine, notes), at: report.at };
  const summary = summarize(program, labeled);
  const exitCode = exitCodeOf(report);
  if (json !== '-' && html !== '-') print.out(formatSummary(summary, createPaint(process.stdout.isTTY === true)));
  // Standard output probably goes to a file, so the log would not say why the command has failed.
  else if (exitCode !== 0) print.error(formatSummary(summary, createPaint(process.stderr.isTTY === true)));
  if (exitCode !== 0 && isFilePath(json) && baseline !== undefined && isSameFile(json, baseline.path)) {
    print.error(`kvorum: the run has failed, so its report does not replace the baseline ${escapeLine(json)}\n`);
  } else if (json !== undefined) await writeJson(json, report, print);
  if (svg !== undefined) await writeOutput('svg', svg, formatSvg(labeled, summary), print);
  if (html !== undefined) await writeOutput('html', html, formatHtml(labeled, summary), print);
  return exitCode;
}

function readBaseline(program: BenchProgram, values: Values): Baseline | undefined {
  const { baseline: path } = values;
  if (path === undefined || !('plan' in program)) return undefined;
  return matchBaseline(program, readEarlierReport(path), path, values);
}

async function run(program: BenchProgram, values: Values, print: Printer, trapSignals: TrapSignals) {
  const sides = await findSides(values, process.env, program.mode === 'operation' ? program.plan : undefined);
  const needsDisk = program.mode === 'goal' && sides.some(side => typeof side === 'string');
  const moved = needsDisk ? moveTemporaryDirectoryToDisk() : undefined;
  const notes = moved === undefined ? [] : [moved];
  if (program.mode === 'goal') print.error(announce(sides[0] as Side));
  const signal = trapSignals();
  const options = {
    signal,
    pendingCleanups: new Set<Target>(),
    hasTls: values.tls === true,
    members: values.members,
    unsafeNoFsync: values['unsafe-no-fsync'],
    compacts: values.compact === true,
    // Polling would add a little load to the comparisons, whose reports have no timeline.
    monitors: 'plan' in program,
    note: (text: string) => void notes.push(text),
    warn: (text: string) => print.error(`kvorum: ${text}\n`),
  };
  // After the exit, watchdogs stop the clusters that were started for the run.
  const exitIfInterrupted = (): void => {
    if (signal.aborted && options.pendingCleanups.size === 0) process.exit(signal.reason.exitCode);
  };
  signal.addEventListener('abort', () => {
    exitIfInterrupted();
    options.warn('cleaning up; press Ctrl-C again to exit immediately');
  });
  const otherLoad = [await sampleOtherLoad()];
  const sampleMachine = async (pids: readonly number[]) => void otherLoad.push(await sampleOtherLoad(pids));
  const view = new LiveView(print, program.mode === 'compare');
  const context = { sides, options, view, sampleMachine };
  const loadBefore = loadavg()[0] as number;
  // An interrupted comparison leaves the results of its completed groups.
  const save = async (results: Results): Promise<void> => {
    const path = values.json;
    if (isFilePath(path))
      await writeJson(path, createReport(program, results, describeMachine(loadBefore, otherLoad), notes), print);
  };
  const results = await (program.mode === 'compare'
    ? runGroups(program.groups, context, save)
    : runProgram(program, context)
  ).finally(exitIfInterrupted);
  // Two sides are sampled between their pairs. A cluster of the user may still be working off the run.
  if (sides.length === 1 && startsAllSides(values)) await sampleMachine([]);
  if ('plan' in program && values.target === undefined && startsAllSides(values)) {
    notes.push(...[await describeUnusedCluster(process.env)].filter(note => note !== undefined));
  }
  return { results, machine: describeMachine(loadBefore, otherLoad), notes };
}

function writeJson(path: string, report: Report, print: Printer): Promise<void> {
  return writeOutput('json', path, `${JSON.stringify(report, undefined, 2)}\n`, print);
}

function announce(side: Side): string {
  if (typeof side !== 'string') return `Benchmarking ${side.server.endpoints.join(', ')}\n\n`;
  return "Benchmarking a temporary cluster; --running loads this folder's cluster instead.\n\n";
}

function toStartError(error: Error): StartError {
  if (error instanceof StartError) return error;
  const isDenied =
    error instanceof EtcdError && (error.code === GrpcCode.PermissionDenied || /user name/.test(error.message));
  const remedy = isDenied ? `; use --user with a user who may read and write the prefix ${KEY_PREFIX}` : '';
  return new StartError('KVORUM_COMMAND_FAILED', `the run failed: ${escapeLine(error.message)}${remedy}`);
}
