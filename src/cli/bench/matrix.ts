/**
 * `kvorum bench matrix --vs ETCD`: compares puts on two clusters across value sizes and concurrency levels.
 *
 *     for each pair: start and warm up both clusters; for each cell: measure both sides, alternating which goes first
 *                    then for each cold cell: measure a new cluster of each side from its first request
 *     each ratio compares two consecutive measurements; the report has the median and range of the ratios
 */
import { cpus, loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { KVORUM_VERSION } from '../../base/version.js';
import { invalidOption } from '../../host/start-error.js';
import { cpuMicros, elapsed } from '../../load/processes.js';
import { type BenchPlan, createPlan, type Values } from './flags.js';
import { measure, type Outcome } from './measure.js';
import { count, median } from './numbers.js';
import { isStartedHere, type Target, withTargets } from './target.js';

interface Row {
  readonly name: string;
  readonly valueBytes: number;
  readonly clients: readonly number[];
  readonly isCold?: true;
}

const COLUMNS = [1, 8, 100, 1000] as const;
const ROWS: readonly Row[] = [
  { name: '256 B', valueBytes: 256, clients: COLUMNS },
  { name: '4 KB', valueBytes: 4 * 1024, clients: COLUMNS },
  { name: '100 KB', valueBytes: 100 * 1024, clients: [1, 8, 100] },
  { name: '1 MB', valueBytes: 1024 * 1024, clients: [1, 8] },
  { name: '256 B, new cluster', valueBytes: 256, clients: [1, 8], isCold: true },
];
/** Maximum total size of the current values. The history of overwritten values is extra. */
const MAX_LIVE_BYTES = 64 * 2 ** 20;
/** The row that is run once on every new cluster to warm it up. */
const WARM_UP_ROW = '256 B';
/** A cluster is idle when it uses less than this fraction of one CPU. */
const IDLE_CPU_FRACTION = 0.2;
const MAX_IDLE_POLLS = 20;

export interface MatrixPlan {
  readonly sides: readonly [string, string];
  readonly pairs: number;
  readonly json: string | undefined;
  /** Minimum pause between two measurements. */
  readonly pauseMs: number;
  readonly cells: readonly MatrixCell[];
}

interface MatrixCell {
  readonly row: string;
  readonly clients: number;
  readonly plan: BenchPlan;
}

export interface MatrixReport {
  readonly kvorum: string;
  readonly node: string;
  readonly cpus: number;
  readonly at: string;
  readonly sides: readonly string[];
  /** The one-minute load average before and after the run. */
  readonly load: readonly [number, number];
  /** The number of failed requests. */
  readonly failed: number;
  readonly cells: readonly {
    readonly row: string;
    readonly clients: number;
    /** The measured pairs, each with one outcome per side. */
    readonly pairs: readonly (readonly Outcome[])[];
  }[];
}

/** Builds the matrix plan from the parsed arguments. Throws StartError if they are invalid. */
export function createMatrixPlan(values: Values, positionals: readonly string[]): MatrixPlan {
  if (positionals.length > 1) throw invalidOption('bench matrix takes only flags; see kvorum bench --help');
  const { target, vs, json } = values;
  if (vs === undefined)
    throw invalidOption('bench matrix requires an etcd binary to compare with, such as --vs /usr/bin/etcd');
  const sides = [String(target), String(vs)] as const;
  if (!sides.every(isStartedHere)) {
    throw invalidOption('bench matrix restarts both clusters repeatedly, so --vs must be a binary, not endpoints');
  }
  const pairs = Number(values.pairs);
  if (!Number.isInteger(pairs) || pairs < 1) throw invalidOption('--pairs must be a positive integer');
  const cells = ROWS.flatMap(({ name, valueBytes, clients, isCold = false }) =>
    clients.map(calls => {
      const shape = {
        'val-size': String(valueBytes),
        'key-space-size': String(Math.min(100_000, MAX_LIVE_BYTES / valueBytes)),
        clients: String(calls),
      };
      const times = { seconds: values.seconds ?? (isCold ? '5' : '2'), warmup: values.warmup ?? '0.5', cold: isCold };
      const row = isCold ? `${name}, first ${times.seconds} seconds` : name;
      return { row, clients: calls, plan: createPlan({ ...values, ...shape, ...times }, ['put']) };
    }),
  );
  // kvorum's members start background work one second after the last write. Shorter runs leave less of it.
  const pauseMs = Math.min(1_300, (cells[0] as MatrixCell).plan.seconds * 1_000);
  return { sides, pairs, json: json as string | undefined, pauseMs, cells };
}

/** Measures all cells. `show` receives a progress line for each step. */
export async function measureMatrix(plan: MatrixPlan, show: (line: string) => void): Promise<MatrixReport> {
  const measured = plan.cells.map(({ row, clients }) => ({ row, clients, pairs: [] as Outcome[][] }));
  const loadBefore = loadavg()[0] as number;
  for (let pair = 0; pair < plan.pairs; pair += 1) {
    const step = (cell: MatrixCell) =>
      show(`pair ${pair + 1} of ${plan.pairs}: ${cell.row}, ${cell.clients} in flight`);
    await withTargets(plan.sides, async targets => {
      for (const target of targets) {
        for (const cell of plan.cells) if (cell.row === WARM_UP_ROW) await measureCell(cell, target);
        await waitUntilIdle(target, plan.pauseMs);
      }
      const measureAndPause = async (cell: MatrixCell, target: Target): Promise<Outcome> => {
        const outcome = await measureCell(cell, target);
        await waitUntilIdle(target, plan.pauseMs);
        return outcome;
      };
      for (const [at, cell] of plan.cells.entries()) {
        if (cell.plan.isCold) continue;
        step(cell);
        measured[at]?.pairs.push(await measureAlternating(targets, pair + at, target => measureAndPause(cell, target)));
      }
    });
    for (const [at, cell] of plan.cells.entries()) {
      if (!cell.plan.isCold) continue;
      step(cell);
      const measureNew = (side: string) => withTargets([side], ([target]) => measureCell(cell, target as Target));
      measured[at]?.pairs.push(await measureAlternating(plan.sides, pair + at, measureNew));
    }
  }
  show('');
  const outcomes = measured.flatMap(({ pairs }) => pairs.flat());
  return {
    kvorum: KVORUM_VERSION,
    node: process.version,
    cpus: cpus().length,
    at: new Date().toISOString(),
    sides: measured[0]?.pairs[0]?.map(({ target }) => target) ?? [],
    load: [loadBefore, loadavg()[0] as number],
    failed: outcomes.flatMap(({ failed }) => Object.values(failed)).reduce((sum, calls) => sum + calls, 0),
    cells: measured,
  };
}

/** Formats three Markdown tables: throughput ratios, puts per second, and CPU time per put. */
export function formatMatrix({ sides, cells, load, cpus: cpuCount }: MatrixReport): string {
  const [own, other] = sides as [string, string];
  const ratio = (pairs: Pairs): string => {
    const ratios = pairs.map(([left, right]) => (left as Outcome).perSecond / (right as Outcome).perSecond);
    return `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})`;
  };
  const both = (value: (outcome: Outcome) => number) => (pairs: Pairs) =>
    [0, 1].map(side => count(median(pairs.map(pair => value(pair[side] as Outcome))))).join(' : ');
  return [
    formatTable(`puts, ${own} : ${other}`, cells, ratio),
    formatTable(
      'puts per second',
      cells,
      both(({ perSecond }) => perSecond),
    ),
    formatTable(
      'CPU time per put, µs',
      cells,
      both(({ serverMicros = Number.NaN }) => serverMicros),
    ),
    `medians of ${cells[0]?.pairs.length} pairs; load ${load.map(value => value.toFixed(1)).join(' to ')} on ${cpuCount} CPUs\n`,
  ].join('\n');
}

type Pairs = MatrixReport['cells'][number]['pairs'];

function formatTable(title: string, cells: MatrixReport['cells'], formatCell: (pairs: Pairs) => string): string {
  const lines = [...new Set(cells.map(({ row }) => row))].map(name => [
    name,
    ...COLUMNS.map(clients => {
      const cell = cells.find(({ row, clients: calls }) => row === name && calls === clients);
      return cell === undefined ? '' : formatCell(cell.pairs);
    }),
  ]);
  const table = [[title, ...COLUMNS.map((calls, at) => `${count(calls)}${at === 0 ? ' in flight' : ''}`)], ...lines];
  const widths = (table[0] as string[]).map((_, at) => Math.max(...table.map(line => (line[at] as string).length)));
  const [head, ...rest] = table.map(
    line => `| ${line.map((text, at) => text.padEnd(widths[at] as number)).join(' | ')} |`,
  );
  return [head, `| ${widths.map(width => '-'.repeat(width)).join(' | ')} |`, ...rest, ''].join('\n');
}

async function measureCell({ plan, clients }: MatrixCell, target: Target): Promise<Outcome> {
  const outcome = await measure(plan, target, clients, () => undefined);
  return { ...outcome, target: target.name === 'embedded' ? 'kvorum' : target.name };
}

/** Waits until the cluster's background work is done, so that it does not slow down the other side. */
async function waitUntilIdle({ pids }: Target, pauseMs: number): Promise<void> {
  await delay(pauseMs);
  const pollMs = pauseMs / 4;
  for (let poll = 0; poll < MAX_IDLE_POLLS; poll += 1) {
    const before = cpuMicros(pids);
    await delay(pollMs);
    if ((elapsed(before, cpuMicros(pids)) ?? 0) < IDLE_CPU_FRACTION * pollMs * 1_000) return;
  }
}

/** Measures both sides and returns their outcomes in the order of `sides`. Odd turns measure the second side first. */
async function measureAlternating<Side>(
  sides: readonly Side[],
  turn: number,
  measureSide: (side: Side) => Promise<Outcome>,
): Promise<Outcome[]> {
  const [own, other] = sides as [Side, Side];
  if (turn % 2 === 0) return [await measureSide(own), await measureSide(other)];
  const last = await measureSide(other);
  return [await measureSide(own), last];
}
