/**
 * `kvorum bench matrix --vs ETCD`: puts of every size, with few and many under way, beside another cluster.
 *
 *     for each pair: new clusters, warmed up; for each cell: one side, then the other, the first in turns
 *                    then for each cold cell: a new cluster of each side, measured from its first call on
 *     ratios are those of neighbours in time; what is told is their median and range
 */
import { cpus, loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { KVORUM_VERSION } from '../../base/version.js';
import { invalidOption } from '../../host/start-error.js';
import { cpuMicros, elapsed } from '../../load/processes.js';
import { type BenchPlan, planOf, type Values } from './flags.js';
import { measure, type Outcome } from './measure.js';
import { count, median } from './numbers.js';
import { isStartedHere, type Target, withTargets } from './target.js';

interface Row {
  readonly name: string;
  readonly valueBytes: number;
  readonly clients: readonly number[];
  readonly isCold?: true;
}

const columns = [1, 8, 100, 1000] as const;
const rows: readonly Row[] = [
  { name: '256 B', valueBytes: 256, clients: columns },
  { name: '4 KB', valueBytes: 4 * 1024, clients: columns },
  { name: '100 KB', valueBytes: 100 * 1024, clients: [1, 8, 100] },
  { name: '1 MB', valueBytes: 1024 * 1024, clients: [1, 8] },
  { name: '256 B, new cluster', valueBytes: 256, clients: [1, 8], isCold: true },
];
/** All keys together; what is overwritten comes on top. */
const liveBytesMax = 64 * 2 ** 20;
/** The row that every new cluster has to do once before it counts as warm. */
const warmUpRow = '256 B';
/** A cluster is at rest when it takes less than this share of a processor. */
const restingShare = 0.2;
const restLooksMax = 20;

export interface MatrixPlan {
  readonly sides: readonly [string, string];
  readonly pairs: number;
  readonly json: string | undefined;
  /** The shortest pause between two measurements. */
  readonly restMs: number;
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
  /** Of the machine over the last minute, before and after. */
  readonly load: readonly [number, number];
  /** Calls that failed. */
  readonly failed: number;
  readonly cells: readonly {
    readonly row: string;
    readonly clients: number;
    /** An outcome of each side. */
    readonly pairs: readonly (readonly Outcome[])[];
  }[];
}

/** Throws StartError for what makes no sense. */
export function matrixPlanOf(values: Values, positionals: readonly string[]): MatrixPlan {
  if (positionals.length > 1) throw invalidOption('bench matrix takes nothing but flags; see kvorum bench --help');
  const { target, vs, json } = values;
  if (vs === undefined)
    throw invalidOption('bench matrix compares: name an etcd program by --vs, like --vs /usr/bin/etcd');
  const sides = [String(target), String(vs)] as const;
  if (!sides.every(isStartedHere)) {
    throw invalidOption('bench matrix starts both clusters, again and again: --vs takes a program, no endpoints');
  }
  const pairs = Number(values.pairs);
  if (!Number.isInteger(pairs) || pairs < 1) throw invalidOption('--pairs is a whole number from 1 on');
  const cells = rows.flatMap(({ name, valueBytes, clients, isCold = false }) =>
    clients.map(calls => {
      const shape = {
        'val-size': String(valueBytes),
        'key-space-size': String(Math.min(100_000, liveBytesMax / valueBytes)),
        clients: String(calls),
      };
      const times = { seconds: values.seconds ?? (isCold ? '5' : '2'), warmup: values.warmup ?? '0.5', cold: isCold };
      const row = isCold ? `${name}, first ${times.seconds} seconds` : name;
      return { row, clients: calls, plan: planOf({ ...values, ...shape, ...times }, ['put']) };
    }),
  );
  // kvorum's members begin some work a second after the last write. Shorter runs leave less behind.
  const restMs = Math.min(1_300, (cells[0] as MatrixCell).plan.seconds * 1_000);
  return { sides, pairs, json: json as string | undefined, restMs, cells };
}

/** Measures all of it; `show` gets a line for each step. */
export async function measureMatrix(plan: MatrixPlan, show: (line: string) => void): Promise<MatrixReport> {
  const measured = plan.cells.map(({ row, clients }) => ({ row, clients, pairs: [] as Outcome[][] }));
  const loadBefore = loadavg()[0] as number;
  for (let pair = 0; pair < plan.pairs; pair += 1) {
    const step = (cell: MatrixCell) =>
      show(`pair ${pair + 1} of ${plan.pairs}: ${cell.row}, ${cell.clients} under way`);
    await withTargets(plan.sides, async targets => {
      for (const target of targets) {
        for (const cell of plan.cells) if (cell.row === warmUpRow) await measureCell(cell, target);
        await comeToRest(target, plan.restMs);
      }
      const measureAndRest = async (cell: MatrixCell, target: Target): Promise<Outcome> => {
        const outcome = await measureCell(cell, target);
        await comeToRest(target, plan.restMs);
        return outcome;
      };
      for (const [at, cell] of plan.cells.entries()) {
        if (cell.plan.isCold) continue;
        step(cell);
        measured[at]?.pairs.push(await inTurns(targets, pair + at, target => measureAndRest(cell, target)));
      }
    });
    for (const [at, cell] of plan.cells.entries()) {
      if (!cell.plan.isCold) continue;
      step(cell);
      const measureNew = (side: string) => withTargets([side], ([target]) => measureCell(cell, target as Target));
      measured[at]?.pairs.push(await inTurns(plan.sides, pair + at, measureNew));
    }
  }
  show('');
  const outcomes = measured.flatMap(({ pairs }) => pairs.flat());
  return {
    ...{ kvorum: KVORUM_VERSION, node: process.version, cpus: cpus().length, at: new Date().toISOString() },
    sides: measured[0]?.pairs[0]?.map(({ target }) => target) ?? [],
    load: [loadBefore, loadavg()[0] as number],
    failed: outcomes.flatMap(({ failed }) => Object.values(failed)).reduce((sum, calls) => sum + calls, 0),
    cells: measured,
  };
}

/** Three tables as Markdown has them: ratios, puts a second, and processor time for each put. */
export function matrixText({ sides, cells, load, cpus: processors }: MatrixReport): string {
  const [own, other] = sides as [string, string];
  const ratio = (pairs: Pairs): string => {
    const ratios = pairs.map(([left, right]) => (left as Outcome).perSecond / (right as Outcome).perSecond);
    return `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})`;
  };
  const both = (value: (outcome: Outcome) => number) => (pairs: Pairs) =>
    [0, 1].map(side => count(median(pairs.map(pair => value(pair[side] as Outcome))))).join(' : ');
  return [
    tableOf(`puts, ${own} : ${other}`, cells, ratio),
    tableOf(
      'puts a second',
      cells,
      both(({ perSecond }) => perSecond),
    ),
    tableOf(
      'processor time a put, µs',
      cells,
      both(({ serverMicros = Number.NaN }) => serverMicros),
    ),
    `medians of ${cells[0]?.pairs.length} pairs; load ${load.map(value => value.toFixed(1)).join(' to ')} on ${processors} processors\n`,
  ].join('\n');
}

type Pairs = MatrixReport['cells'][number]['pairs'];

function tableOf(title: string, cells: MatrixReport['cells'], cellOf: (pairs: Pairs) => string): string {
  const lines = [...new Set(cells.map(({ row }) => row))].map(name => [
    name,
    ...columns.map(clients => {
      const cell = cells.find(({ row, clients: calls }) => row === name && calls === clients);
      return cell === undefined ? '' : cellOf(cell.pairs);
    }),
  ]);
  const table = [[title, ...columns.map((calls, at) => `${count(calls)}${at === 0 ? ' under way' : ''}`)], ...lines];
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

/** Waits for what a measurement has left to do in the background, so that it does not count against the other side. */
async function comeToRest({ pids }: Target, restMs: number): Promise<void> {
  await delay(restMs);
  const lookMs = restMs / 4;
  for (let look = 0; look < restLooksMax; look += 1) {
    const before = cpuMicros(pids);
    await delay(lookMs);
    if ((elapsed(before, cpuMicros(pids)) ?? 0) < restingShare * lookMs * 1_000) return;
  }
}

/** Both sides' outcomes, the first side's first; in odd turns the second is measured first. */
async function inTurns<Side>(
  sides: readonly Side[],
  turn: number,
  measureSide: (side: Side) => Promise<Outcome>,
): Promise<Outcome[]> {
  const [own, other] = sides as [Side, Side];
  if (turn % 2 === 0) return [await measureSide(own), await measureSide(other)];
  const last = await measureSide(other);
  return [await measureSide(own), last];
}
