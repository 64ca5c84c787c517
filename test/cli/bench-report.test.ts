/** The outputs of `kvorum bench` for given results: text, exit code, chart, HTML and the progress line. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseArguments } from '../../src/cli/args/parse.js';
import { toThroughput } from '../../src/cli/bench/figures.js';
import { benchOptions } from '../../src/cli/bench/flags.js';
import { LiveView } from '../../src/cli/bench/live.js';
import type { Outcome } from '../../src/cli/bench/measure.js';
import { createProgram } from '../../src/cli/bench/programs.js';
import { formatSvg } from '../../src/cli/bench/report/charts.js';
import { formatHtml } from '../../src/cli/bench/report/html.js';
import { createReport, exitCodeOf } from '../../src/cli/bench/report/report.js';
import { summarize } from '../../src/cli/bench/report/summary.js';
import { formatSummary } from '../../src/cli/bench/report/text.js';
import { createPaint } from '../../src/cli/terminal/style.js';
import { Recorder } from '../../src/load/recorder.js';
import { Schedule } from '../../src/load/schedule.js';
import { packageRoot } from '../support/package-root.js';
import { imitateTerminal } from './terminal.js';

const OUTCOME: Outcome = {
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
  failed: {},
  gaps: [],
  timeline: { intervalMs: 100, succeeded: [1_000, 1_000], failed: [0, 0], p50Ms: [1, 1], p99Ms: [2, 2] },
  generator: { utilization: 0.3, lagMs: 1 },
  isCutShort: false,
};
const MACHINE = { cpus: 2, cpuModel: 'CPU', memoryBytes: 2 ** 33, platform: 'linux x64', load: [0.1, 1.5] } as const;

/** Returns all outputs of a run whose outcomes differ from OUTCOME by `change`. */
function render(
  args: string[],
  change: (cell: number, pair: number, side: number) => Partial<Outcome>,
  hasFsync = true,
  fsyncMs = 0.2,
  otherLoad = [0],
) {
  const { values, words } = parseArguments(args, benchOptions);
  const program = createProgram(values, words);
  const names = values.vs === undefined ? ['<a>'] : ['<a>', '<b>'];
  const cluster = {
    endpoints: [],
    isStartedForRun: true,
    hasTls: false,
    isInMemory: false,
    members: 3,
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
    ...(program.mode === 'compare' && { groups: [group] }),
  };
  const report = createReport(program, results, { ...MACHINE, otherLoad }, []);
  const summary = summarize(program, report);
  // The embedded font can contain any word.
  const html = formatHtml(report, summary).replace(/url\(data:font\/woff2;base64,[\w+/=]+\)/, 'FONT');
  const svg = formatSvg(report, summary);
  assert.doesNotMatch(html + svg, /NaN|Infinity|undefined|<a>|<b>/);
  return { text: formatSummary(summary, createPaint(false, {})), code: exitCodeOf(report), html, svg };
}

test("the HTML report has the console's tokens and font, and replaces every color of its charts with one of them", () => {
  const tokens = readFileSync(join(packageRoot, 'src', 'console', 'tokens.css'), 'utf8');
  for (const args of [[], ['compare', '--vs', 'etcd']]) {
    const { html } = render(args, () => ({}));
    assert.match(html, /prefers-color-scheme: ?dark[\s\S]*font-family: Atkinson;.* FONT/);
    for (const [, name] of html.matchAll(/var\((--(?!level|symbol)[\w-]+)\)/g))
      assert.ok(tokens.includes(`${name}:`), name);
    for (const [, color] of html.matchAll(/ ((?:fill|stroke)="#\w+")/g)) assert.ok(html.includes(`[${color}]`), color);
  }
});

test('the summary of a reached goal has the criteria, percentiles, maximum and conditions, in 80 columns', () => {
  const { text, code } = render([], cell => ({ perSecond: [9_996, 30_000, 50_000, 45_000][cell]! }));
  assert.equal(code, 0);
  assert.deepEqual(
    text
      .replace(/ {2}version .*\n/, '')
      .split('\n')
      .slice(0, 15),
    [
      'Reached: 10,000 durable writes/s, p99 12.5 ms',
      '',
      '  offered   10,000 writes/s for 10 s; latency counts from when each was due',
      '  achieved  9,996 writes/s: 2,000 acknowledged, 0 failed',
      '  latency   p50 1.25 ms, p99 12.5 ms, p99.9 100 ms, max 250 ms',
      '  maximum   50,000 writes/s with 1,000 in flight, p99 12.5 ms',
      '  criteria  99% of the offered rate, no failed write, p99 at most 100 ms',
      '  data      256-byte values, 16-byte keys',
      '  cluster   <a>: 3 members, started for the run, fsync on (mean 0.20 ms)',
      '  machine   2 CPUs (CPU), 8 GiB, linux x64',
      '  load      0.1 before the run, 1.5 after',
      '',
      'Latency at the offered rate',
      `  <= 2 ms  1,500  75.0%  ${'#'.repeat(40)}`,
      `  <= 5 ms    500  25.0%  ${'#'.repeat(14)}`,
    ],
  );
  assert.ok(text.split('\n').every(line => line.length <= 80));
});

test('the summary does not call writes durable without fsync, and names a saturated generator', () => {
  const { text } = render([], () => ({ generator: { utilization: 0.99, lagMs: 0 } }), false);
  assert.match(text, /^Reached: 10,000 writes\/s without fsync,/);
  assert.match(text, /maximum {3}at least /);
  assert.match(text, /The load generator was busy or late/);
});

test('one miss among several pairs decides the verdict, and the exit code follows the first side', () => {
  const missing = (missed: number) =>
    render(['--vs', 'etcd'], (cell, pair, side) => (cell + pair === 0 && side === missed ? { perSecond: 5_000 } : {}));
  assert.deepEqual([missing(0).code, missing(1).code], [1, 0]);
  assert.match(missing(0).text, /^Not reached by <a>: .*the rate was 5,000\/s$/m);
});

test('a missed goal has its causes and next steps below the headline, in the terminal and in HTML', () => {
  const { text, html } = render([], () => ({ perSecond: 5_000, resources: { longestSyncMs: 256 } }));
  assert.deepEqual(text.split('\n').slice(2, 6), [
    '  cause     slow fsyncs: the longest took more than 256 ms',
    '  next      repeat the run while no other program uses the disk',
    '  cause     unfinished warm-up: it served 0 of 200,000 writes',
    '  next      repeat the run with --warmup 30',
  ]);
  assert.match(html, /<dt>cause<\/dt><dd>slow fsyncs/);
});

test('reports escape error texts, and the HTML refers to no other resource, also if nothing succeeded', () => {
  const errors = [{ status: 2, message: '<script>alert("x")</script>\x1b[2J', count: 7 }];
  const timeline = { intervalMs: 100, succeeded: [0], failed: [7], p50Ms: [0], p99Ms: [0] };
  for (const args of [[], ['put'], ['put', '--vs', 'etcd'], ['compare', '--vs', 'etcd'], ['matrix', '--vs', 'etcd']]) {
    const nothing = {
      errors,
      timeline,
      histogram: [],
      perSecond: 0,
      serverMicros: 1,
      gaps: [{ atMs: 0, durationMs: 300 }],
    };
    const { html, text, code } = render(args, () => nothing);
    assert.equal(code, 1);
    assert.ok(html.includes('&lt;script&gt;alert(&#34;x&#34;)&lt;/script&gt;'));
    assert.ok(!text.includes('\x1b'));
    assert.doesNotMatch(html, /<script|\b(src|href)=|url\(/);
  }
});

test('an operation is formatted as a table with the spread of the ratios, and as a chart', () => {
  const { text, svg } = render(['put', '--clients', '10,100', '--vs', 'etcd'], (cell, pair, side) =>
    side === 1
      ? { perSecond: 5_000 * (pair + 1) }
      : cell === 0
        ? { perSecond: 12_345.6 }
        : { perSecond: 50_000, failed: { 14: 2 } },
  );
  assert.deepEqual(text.split('\n').slice(0, 8), [
    'put',
    'clients  target  calls/s     mean      p50      p90      p99   p99.9     max            errors',
    '     10  <a>      12,346  1.50 ms  1.25 ms  2.00 ms  12.5 ms  100 ms  250 ms                 0',
    '     10  <b>      10,000  1.50 ms  1.25 ms  2.00 ms  12.5 ms  100 ms  250 ms                 0',
    '    100  <a>      50,000  1.50 ms  1.25 ms  2.00 ms  12.5 ms  100 ms  250 ms  2 with status 14',
    '    100  <b>      10,000  1.50 ms  1.25 ms  2.00 ms  12.5 ms  100 ms  250 ms                 0',
    '10 clients: target 1 has 1.23x the throughput, 1.00x the p99',
    '  throughput ratio in 3 pairs: 1.23 (0.82–2.47)',
  ]);
  // The highest throughput is on the top line (50k). 10 clients are at the left edge, and 100 at the right.
  assert.match(svg, /points="70\.0,245\.8 410\.0,50\.0"/);
});

test('the progress line shows a bar, the current rate, errors and latencies', t => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const terminal = imitateTerminal(t);
  const { shown } = terminal;
  const view = new LiveView({ out: assert.fail, error: assert.fail });
  view.begin(['', 'embedded', 'put']);
  const [recorder, schedule] = [new Recorder(0), new Schedule(0, { requests: 200 })];
  view.measuring({ recorder, schedule });
  for (let call = 0; call < 100; call += 1) recorder.succeed(schedule.start(0), 2);
  recorder.fail(8, '', 2);
  for (terminal.columns of [120, 60, 30]) {
    terminal.nowMs += 200;
    t.mock.timers.tick(200);
  }
  view.end();
  assert.equal(shown[0], 'embedded  put  preparing');
  assert.match(
    shown[1] as string,
    /^embedded {2}put {2}\[#{10}-{10}\] {2}[\d,]+\/s {2}1 error {2}p50 2\.00 ms {2}p99 2\.00 ms$/,
  );
  // As the terminal narrows, the bar shrinks, then disappears, and then the line is truncated.
  assert.equal(shown[2], 'embedded  put  0/s  1 error  p50 2.00 ms  p99 2.00 ms');
  assert.deepEqual([shown[3]?.length, shown[4]], [29, '']);
});

test('the summary explains a slow fsync, and how to measure without it', () => {
  const outputs = (fsyncMs: number) => render([], () => ({}), true, fsyncMs);
  const { text, html } = outputs(18);
  for (const output of [text, html])
    assert.match(output.replace(/\s+/g, ' '), /fsync takes 18.*macOS.*--unsafe-no-fsync/);
  assert.doesNotMatch(outputs(0.2).text, /--unsafe-no-fsync/);
});

test('a comparison prints undecided for a row whose pairs disagree, in the terminal and in HTML', () => {
  const { text, html, svg } = render(['compare', '--vs', 'etcd'], (cell, pair, side) =>
    side === 0 ? { perSecond: cell === 0 && pair === 0 ? 9_000 : 20_000 } : {},
  );
  assert.match(text, /^\| puts, one client .*\| 2\.00 +\| 0\.90–2\.00 \| undecided \|/m);
  assert.match(text, /^\| puts, 100 in flight .*\| 2\.00–2\.00 \| <a> +\|/m);
  assert.equal(html.match(/<td>undecided<\/td>/g)?.length, 1);
  assert.match(svg, /pale bars are undecided/);
});

test('a comparison shows the command of each side, in the terminal and in HTML', () => {
  const { text, html } = render(['compare', '--vs', 'etcd'], () => ({}));
  assert.equal(text.match(/^ {2}command +server ['"]<a>['"]$/gm)?.length, 2);
  assert.equal(html.match(/<dt>command<\/dt><dd>server /g)?.length, 2);
});

test('a comparison prints no latency and no ratio for a side that does not sustain the rate', () => {
  const { text, html } = render(['compare', 'tail', '--vs', 'etcd'], (cell, _, side) =>
    side === 0 ? {} : { perSecond: 8_000, latencyMs: { ...OUTCOME.latencyMs, p99: cell === 0 ? 7_340 : 25 } },
  );
  assert.match(text, /^\| achieved rate at 10,000 puts\/s +\| 10,000\/s +\| 8,000\/s +\| 1\.25 /m);
  assert.match(text, /^\| p99 at 10,000 puts\/s +\| 12\.5 ms +\| not sustained \| - +\| - +\| - +\|$/m);
  assert.match(text, /^\| p99 at 5,000 puts\/s +\| 12\.5 ms +\| 25\.0 ms +\| 0\.50 +\| 0\.50–0\.50 \| <a> +\|$/m);
  assert.match(html, /<td>not sustained<\/td>/);
  assert.doesNotMatch(text + html, /7,340/);
});

test('every report begins with a warning if the machine was busy', () => {
  for (const args of [[], ['put'], ['compare', '--vs', 'etcd'], ['matrix', '--vs', 'etcd']]) {
    const outputs = (otherLoad: number[]) => render(args, () => ({ serverMicros: 1 }), true, 0.2, otherLoad);
    const { text, html, svg } = outputs([0, 0.5]);
    assert.match(text.replace(/\s+/g, ' '), /^The machine was busy, .* 50% of the CPUs in 1 of 2 samples\./);
    assert.match(html, /<\/header>\n<section class="warning">The machine was busy/);
    assert.match(svg, /the machine was busy/);
    assert.doesNotMatch(Object.values(outputs([0, 0.1])).join(), /was busy/);
  }
});
