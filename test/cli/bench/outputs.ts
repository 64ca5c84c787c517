/** Creates the outputs of `kvorum bench` for given results, without a cluster. */
import assert from 'node:assert/strict';
import { parseArguments } from '../../../src/cli/args/parse.js';
import { matchBaseline } from '../../../src/cli/bench/baseline/compare.js';
import type { ComparedReport } from '../../../src/cli/bench/baseline/read.js';
import { toThroughput } from '../../../src/cli/bench/figures.js';
import { benchOptions } from '../../../src/cli/bench/flags.js';
import type { Outcome } from '../../../src/cli/bench/measure.js';
import { createProgram } from '../../../src/cli/bench/programs.js';
import { formatSvg } from '../../../src/cli/bench/report/charts.js';
import { formatHtml } from '../../../src/cli/bench/report/html.js';
import { type BenchReport, createReport, exitCodeOf } from '../../../src/cli/bench/report/report.js';
import { summarize } from '../../../src/cli/bench/report/summary.js';
import { formatSummary } from '../../../src/cli/bench/report/text.js';
import { concludeSearch, type Trial } from '../../../src/cli/bench/search.js';
import { createPaint } from '../../../src/cli/terminal/style.js';

export const OUTCOME: Outcome = {
  target: '<a>',
  clients: 1,
  connections: 1,
  fromMs: 0,
  seconds: 0.2,
  requests: 2_000,
  started: 2_000,
  unsent: 0,
  perSecond: 10_000,
  latencyMs: { mean: 1.5, p50: 1.25, p90: 2, p99: 12.5, p999: 100, max: 250 },
  histogram: [
    { upToMs: 2, count: 1_500 },
    { upToMs: 5, count: 500 },
  ],
  errors: [],
  valueBytes: 256,
  gaps: [],
  timeline: { intervalMs: 100, succeeded: [1_000, 1_000], failed: [0, 0], p50Ms: [1, 1], p99Ms: [2, 2] },
  generator: { utilization: 0.3, lagMs: 1 },
  isCutShort: false,
};
const MACHINE = { cpus: 2, cpuModel: 'CPU', memoryBytes: 2 ** 33, platform: 'linux x64', load: [0.1, 1.5] } as const;

interface Conditions {
  readonly hasFsync?: boolean;
  readonly fsyncMs?: number;
  readonly otherLoad?: readonly number[];
  readonly cpus?: number;
  /** The content of the file of --baseline. */
  readonly earlier?: ComparedReport;
  /** The trials of --rate max, by side. */
  readonly trials?: readonly (readonly Trial[])[];
}

/** Returns all outputs of a run whose outcomes differ from OUTCOME by `change`. */
export function render(
  args: string[],
  change: (cell: number, pair: number, side: number) => Partial<Outcome>,
  { hasFsync = true, fsyncMs = 0.2, otherLoad = [0], cpus = MACHINE.cpus, earlier, trials }: Conditions = {},
) {
  const { values, words } = parseArguments(args, benchOptions);
  const program = createProgram(values, words);
  const names = values.vs === undefined ? ['<a>'] : ['<a>', '<b>'];
  const cluster = {
    endpoints: [],
    isStartedForRun: true,
    hasTls: false,
    isInMemory: false,
    members: values.members ?? 3,
    history: [],
    commands: [['server', '<a>']] as const,
  };
  const cells = program.cells.map(({ row, clients, plan }, at) => ({
    row,
    clients,
    pairs: Array.from({ length: program.pairs }, (_, pair) =>
      names.map((target, side) => ({
        ...OUTCOME,
        target,
        clients,
        rate: plan.ratePerSecond,
        valueBytes: plan.valueBytes,
        ...(trials && concludeSearch(trials[side]!).shown),
        ...change(at, pair, side),
      })),
    ),
  }));
  const clusters = names.map(name => ({ ...cluster, name, fsync: { isOn: hasFsync, meanMs: fsyncMs } }));
  const group = {
    name: 'calls',
    sides: names,
    commands: [],
    conditions: '',
    seconds: 1,
    figures: cells.flatMap((program.mode === 'compare' && program.groups[0]?.toFigures) || toThroughput),
    failures: [],
  };
  const results = {
    cells,
    clusters,
    warmUps: names.map(() => []),
    ...(trials && { trials }),
    ...(program.mode === 'compare' && { groups: [group] }),
  };
  const baseline = earlier && 'plan' in program ? matchBaseline(program, earlier, 'old.json', values) : undefined;
  const report = createReport(program, results, { ...MACHINE, cpus, otherLoad }, [], baseline);
  const summary = summarize(program, report);
  // The embedded font can contain any word.
  const html = formatHtml(report, summary).replace(/url\(data:font\/woff2;base64,[\w+/=]+\)/, 'FONT');
  const svg = formatSvg(report, summary);
  assert.doesNotMatch(html + svg, /NaN|Infinity|undefined|<a>|<b>/);
  const text = formatSummary(summary, createPaint(false, {}));
  return { text, code: exitCodeOf(report), html, svg, report: report as BenchReport };
}
