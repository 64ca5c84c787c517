/**
 * `kvorum bench OPERATION`: benchmarks a kvorum or etcd cluster from this machine.
 *
 *     targets: embedded (a cluster started for the run) | URLs | an etcd binary     --vs: a second, alternating target
 *     for each number of clients, for each target: measure --live--> terminal
 *     text, ratios --> stdout     --json FILE: all results     --svg FILE: throughput and latency by number of clients
 *
 * All targets are called over the network, so the comparison is fair. Flags that etcd's benchmark tool also has keep
 * its names.
 */
import { StartError } from '../../host/start-error.js';
import { type Printer, readArgs } from '../arguments.js';
import { askedHelp } from '../help.js';
import { drawChart } from './chart.js';
import { type BenchPlan, benchHelp, benchOptions, createPlan, type Values } from './flags.js';
import { LiveView } from './live.js';
import { createMatrixPlan, formatMatrix, measureMatrix } from './matrix.js';
import { measure, type Outcome } from './measure.js';
import { checkOutputs, writeOutput } from './output.js';
import { createReport, formatReport } from './report.js';
import { type Target, withTargets } from './target.js';

/** Runs the command and returns its exit code, which is 1 if any request failed. Rejects with StartError. */
export async function benchCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, benchOptions);
  const helpText = askedHelp(values, benchHelp);
  if (helpText !== undefined) {
    print.out(helpText);
    return 0;
  }
  try {
    return positionals[0] === 'matrix'
      ? await runMatrix(values, positionals, print)
      : await run(values, positionals, print);
  } catch (error) {
    throw error instanceof StartError
      ? error
      : new StartError('KVORUM_COMMAND_FAILED', `the run failed: ${(error as Error).message}`);
  }
}

async function run(values: Values, positionals: readonly string[], print: Printer): Promise<number> {
  const plan = createPlan(values, positionals);
  await checkOutputs(plan);
  const names = [plan.target, ...(plan.vs === undefined ? [] : [plan.vs])];
  const outcomes: Outcome[] = [];
  const view = new LiveView(print, terminalWidth, plan);
  const measureWith = async (target: Target, clients: number): Promise<void> => {
    view.begin(target.name, clients);
    try {
      outcomes.push(await measure(plan, target, clients, progress => view.measuring(progress)));
    } finally {
      view.end();
    }
  };
  const targets = plan.isCold
    ? await measureCold(plan, names, measureWith)
    : await measureAll(plan, names, measureWith);
  const report = createReport(plan, targets, outcomes);
  if (plan.json !== '-') print.out(formatReport(report));
  await writeOutput('json', plan.json, `${JSON.stringify(report, undefined, 2)}\n`, print);
  await writeOutput('svg', plan.svg, drawChart(report), print);
  return outcomes.some(({ failed }) => Object.keys(failed).length > 0) ? 1 : 0;
}

async function runMatrix(values: Values, positionals: readonly string[], print: Printer): Promise<number> {
  const plan = createMatrixPlan(values, positionals);
  await checkOutputs(plan);
  const width = terminalWidth();
  const report = await measureMatrix(plan, line => {
    if (width !== undefined) print.error(`\r\x1b[K${line.slice(0, width - 1)}`);
  });
  if (plan.json !== '-') print.out(formatMatrix(report));
  await writeOutput('json', plan.json, `${JSON.stringify(report, undefined, 2)}\n`, print);
  return report.failed === 0 ? 0 : 1;
}

type MeasureWith = (target: Target, clients: number) => Promise<void>;

/** Alternates the targets, so that changing machine load affects both equally. */
function measureAll(plan: BenchPlan, names: readonly string[], measureWith: MeasureWith): Promise<readonly Target[]> {
  return withTargets(names, async targets => {
    for (const clients of plan.clients) for (const target of targets) await measureWith(target, clients);
    return targets;
  });
}

/** Alternates the targets, and starts a new cluster for each measurement. */
async function measureCold(plan: BenchPlan, names: readonly string[], measureWith: MeasureWith): Promise<Target[]> {
  const last = new Map<string, Target>();
  for (const clients of plan.clients) {
    for (const name of names) {
      await withTargets([name], async ([target]) => {
        last.set(name, target as Target);
        await measureWith(target as Target, clients);
      });
    }
  }
  return [...last.values()];
}

function terminalWidth(): number | undefined {
  return process.stderr.isTTY ? process.stderr.columns || 80 : undefined;
}
