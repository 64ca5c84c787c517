/**
 * Draws the README's chart: writes per second while the leader is killed under load and restarted.
 *
 *     npm run build && node dist/scripts/docs/killed-leader.js --out docs/killed-leader.svg
 *
 * Runs three durable members with 100 puts in flight, and continues after failed puts. Acknowledged puts and the leader
 * are sampled every 100 ms. Prints the time without a leader and the number of failed puts.
 */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type Cluster, EtcdError, startCluster } from '../../src/index.js';
import { keyOf } from '../../src/load/request-templates.js';
import { delay } from '../../src/load/waiting.js';
import { createTempDirectory } from '../../test/support/server-process.js';

const OUTSTANDING = 100;
const KEYS = 10_000;
const WARM_UP_MS = 3_000;
const BIN_MS = 100;
/** Milliseconds since the start. */
const PLAN = { kill: 3_000, start: 7_000, end: 10_000 };

type State = 'leader' | 'follower' | 'down';

interface Timeline {
  /** Acknowledged puts per bin. */
  readonly puts: readonly number[];
  /** Each member's state per bin. */
  readonly states: ReadonlyMap<string, readonly State[]>;
  readonly killed: string;
  readonly failed: number;
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { out: { type: 'string', default: 'docs/killed-leader.svg' } } });
  const directory = await createTempDirectory('kvorum-picture-');
  const cluster = await startCluster({ dataDir: `${directory.path}/data`, logLevel: 'silent' });
  try {
    const timeline = await record(cluster);
    writeFileSync(values.out, draw(timeline));
    const withoutLeader = timeline.puts.filter((_, bin) =>
      [...timeline.states.values()].every(at => at[bin] !== 'leader'),
    );
    process.stdout.write(`without a leader: ${withoutLeader.length * BIN_MS} ms; failed puts: ${timeline.failed}\n`);
  } finally {
    await cluster.close();
    await directory.remove();
  }
}

async function record(cluster: Cluster): Promise<Timeline> {
  const bins = PLAN.end / BIN_MS;
  const puts = new Array<number>(bins).fill(0);
  const states = new Map(cluster.members.map(({ name }) => [name, [] as State[]]));
  const client = cluster.client();
  const fromMs = performance.now() + WARM_UP_MS;
  let failed = 0;
  const put = async (first: number): Promise<void> => {
    for (let number = first; performance.now() < fromMs + PLAN.end; number += OUTSTANDING) {
      try {
        await client.put(keyOf(number % KEYS), 'x'.repeat(256));
        const bin = Math.floor((performance.now() - fromMs) / BIN_MS);
        if (bin >= 0 && bin < bins) puts[bin] = (puts[bin] as number) + 1;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        failed += 1;
      }
    }
  };
  const load = Promise.all(Array.from({ length: OUTSTANDING }, (_, first) => put(first)));
  const leader = cluster.leader();
  if (leader === undefined) throw new Error('the cluster has no leader');
  for (let bin = 0; bin < bins; bin++) {
    await delay(fromMs + bin * BIN_MS - performance.now());
    if (bin * BIN_MS === PLAN.kill) await leader.kill();
    if (bin * BIN_MS === PLAN.start) void leader.start();
    for (const member of cluster.members) {
      const state = !member.running ? 'down' : member === cluster.leader() ? 'leader' : 'follower';
      states.get(member.name)?.push(state);
    }
  }
  await load;
  return { puts, states, killed: leader.name, failed };
}

const SIZE = { width: 900, height: 330, left: 70, right: 20, row: 26, top: 34, chartTop: 140, bottom: 26 };
const COLORS: Readonly<Record<State, string>> = { leader: '#37872d', follower: '#3274d9', down: '#c4162a' };

function draw({ puts, states, killed }: Timeline): string {
  const wide = SIZE.width - SIZE.left - SIZE.right;
  const x = (bin: number): number => SIZE.left + (bin / puts.length) * wide;
  const floor = SIZE.height - SIZE.bottom;
  const perSecond = puts.map(count => (count * 1_000) / BIN_MS);
  const step = 10 ** Math.floor(Math.log10(Math.max(...perSecond)));
  const highest = Math.ceil(Math.max(...perSecond) / step) * step;
  const y = (value: number): number => floor - (value / highest) * (floor - SIZE.chartTop);
  const parts = [`<rect width="${SIZE.width}" height="${SIZE.height}" fill="#fff"/>`];
  [...states].forEach(([name, timeline], row) => {
    const top = SIZE.top + row * SIZE.row;
    parts.push(text(SIZE.left - 8, top + 15, name, 'end'));
    for (const { state, from, to } of runsOf(timeline)) {
      const place = `x="${x(from)}" y="${top}" width="${x(to) - x(from)}" height="${SIZE.row - 4}"`;
      parts.push(`<rect ${place} fill="${COLORS[state]}"/>`);
      if (x(to) - x(from) > 60) parts.push(text(x(from) + 6, top + 15, state, 'start', '#fff'));
    }
  });
  for (const value of [0, highest / 2, highest]) {
    parts.push(line(SIZE.left, y(value), SIZE.width - SIZE.right, y(value), '#e6e8eb'));
    parts.push(text(SIZE.left - 8, y(value) + 4, value.toLocaleString('en'), 'end'));
  }
  parts.push(text(SIZE.left, SIZE.chartTop - 10, 'writes per second', 'start'));
  const points = perSecond.map((value, bin) => `${x(bin + 0.5).toFixed(1)},${y(value).toFixed(1)}`);
  const ends = [`${x(0.5)},${floor}`, `${x(puts.length - 0.5)},${floor}`];
  parts.push(`<polygon points="${[ends[0], ...points, ends[1]].join(' ')}" fill="#3274d9" fill-opacity="0.2"/>`);
  parts.push(`<polyline points="${points.join(' ')}" fill="none" stroke="#3274d9" stroke-width="1.5"/>`);
  for (const [atMs, label] of [
    [PLAN.kill, `${killed} killed`],
    [PLAN.start, `${killed} started`],
  ] as const) {
    parts.push(
      line(x(atMs / BIN_MS), 20, x(atMs / BIN_MS), floor, '#5c6773'),
      text(x(atMs / BIN_MS), 14, label, 'middle'),
    );
  }
  for (let ms = 0; ms <= PLAN.end; ms += 1_000) {
    parts.push(text(x(ms / BIN_MS), SIZE.height - 8, `${ms / 1_000} s`, 'middle'));
  }
  const attributes = `width="${SIZE.width}" height="${SIZE.height}" font-family="sans-serif" font-size="12"`;
  const title = '<title>Writes per second while the leader is killed</title>';
  return `<svg xmlns="http://www.w3.org/2000/svg" ${attributes}>\n${title}\n${parts.join('\n')}\n</svg>\n`;
}

/** Groups consecutive bins with the same state. */
function runsOf(timeline: readonly State[]): { state: State; from: number; to: number }[] {
  const runs: { state: State; from: number; to: number }[] = [];
  timeline.forEach((state, bin) => {
    const last = runs.at(-1);
    if (last?.state === state) last.to = bin + 1;
    else runs.push({ state, from: bin, to: bin + 1 });
  });
  return runs;
}

function line(x1: number, y1: number, x2: number, y2: number, color: string): string {
  return `<line x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}" stroke="${color}"/>`;
}

function text(x: number, y: number, label: string, anchor: string, color = '#24292e'): string {
  const escaped = label.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${color}">${escaped}</text>`;
}

await main();
