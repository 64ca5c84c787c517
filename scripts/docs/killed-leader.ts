/**
 * The README's picture: writes a second while the leader is killed under load and comes back.
 *
 *     npm run build && node dist/scripts/docs/killed-leader.js --out docs/killed-leader.svg
 *
 * Three members with durable data, a hundred puts under way all the time; what fails is put again. Every acknowledged put
 * is counted in its tenth of a second, and who leads is looked up as often. Prints how long nobody led, and how many puts
 * failed.
 */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type Cluster, EtcdError, startCluster } from '../../src/index.js';
import { keyOf } from '../../src/load/request-templates.js';
import { delay } from '../../src/load/waiting.js';
import { ownDirectory } from '../../test/support/server-process.js';
import { escaped } from './chart.js';

const outstanding = 100;
const keys = 10_000;
const warmUpMs = 3_000;
const binMs = 100;
/** Milliseconds since the beginning. */
const plan = { kill: 3_000, start: 7_000, end: 10_000 };

type State = 'leader' | 'follower' | 'down';

interface Course {
  /** Acknowledged puts of each bin. */
  readonly puts: readonly number[];
  /** By member, in each bin. */
  readonly states: ReadonlyMap<string, readonly State[]>;
  readonly killed: string;
  readonly failed: number;
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { out: { type: 'string', default: 'docs/killed-leader.svg' } } });
  const directory = await ownDirectory('kvorum-picture-');
  const cluster = await startCluster({ dataDir: `${directory.path}/data`, logLevel: 'silent' });
  try {
    const course = await follow(cluster);
    writeFileSync(values.out, draw(course));
    const withoutLeader = course.puts.filter((_, bin) => [...course.states.values()].every(at => at[bin] !== 'leader'));
    process.stdout.write(`without a leader: ${withoutLeader.length * binMs} ms; failed puts: ${course.failed}\n`);
  } finally {
    await cluster.close();
    await directory.remove();
  }
}

async function follow(cluster: Cluster): Promise<Course> {
  const bins = plan.end / binMs;
  const puts = new Array<number>(bins).fill(0);
  const states = new Map(cluster.members.map(({ name }) => [name, [] as State[]]));
  const client = cluster.client();
  const fromMs = performance.now() + warmUpMs;
  let failed = 0;
  const put = async (first: number): Promise<void> => {
    for (let number = first; performance.now() < fromMs + plan.end; number += outstanding) {
      try {
        await client.put(keyOf(number % keys), 'x'.repeat(256));
        const bin = Math.floor((performance.now() - fromMs) / binMs);
        if (bin >= 0 && bin < bins) puts[bin] = (puts[bin] as number) + 1;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        failed += 1;
      }
    }
  };
  const load = Promise.all(Array.from({ length: outstanding }, (_, first) => put(first)));
  const leader = cluster.leader();
  if (leader === undefined) throw new Error('the cluster has no leader');
  for (let bin = 0; bin < bins; bin++) {
    await delay(fromMs + bin * binMs - performance.now());
    if (bin * binMs === plan.kill) await leader.kill();
    if (bin * binMs === plan.start) void leader.start();
    for (const member of cluster.members) {
      const state = !member.running ? 'down' : member === cluster.leader() ? 'leader' : 'follower';
      states.get(member.name)?.push(state);
    }
  }
  await load;
  return { puts, states, killed: leader.name, failed };
}

const size = { width: 900, height: 330, left: 70, right: 20, row: 26, top: 34, chartTop: 140, bottom: 26 };
const colors: Readonly<Record<State, string>> = { leader: '#37872d', follower: '#3274d9', down: '#c4162a' };

function draw({ puts, states, killed }: Course): string {
  const wide = size.width - size.left - size.right;
  const x = (bin: number): number => size.left + (bin / puts.length) * wide;
  const floor = size.height - size.bottom;
  const perSecond = puts.map(count => (count * 1_000) / binMs);
  const step = 10 ** Math.floor(Math.log10(Math.max(...perSecond)));
  const highest = Math.ceil(Math.max(...perSecond) / step) * step;
  const y = (value: number): number => floor - (value / highest) * (floor - size.chartTop);
  const parts = [`<rect width="${size.width}" height="${size.height}" fill="#fff"/>`];
  [...states].forEach(([name, course], row) => {
    const top = size.top + row * size.row;
    parts.push(text(size.left - 8, top + 15, name, 'end'));
    for (const { state, from, to } of runsOf(course)) {
      const place = `x="${x(from)}" y="${top}" width="${x(to) - x(from)}" height="${size.row - 4}"`;
      parts.push(`<rect ${place} fill="${colors[state]}"/>`);
      if (x(to) - x(from) > 60) parts.push(text(x(from) + 6, top + 15, state, 'start', '#fff'));
    }
  });
  for (const value of [0, highest / 2, highest]) {
    parts.push(line(size.left, y(value), size.width - size.right, y(value), '#e6e8eb'));
    parts.push(text(size.left - 8, y(value) + 4, value.toLocaleString('en'), 'end'));
  }
  parts.push(text(size.left, size.chartTop - 10, 'writes a second', 'start'));
  const points = perSecond.map((value, bin) => `${x(bin + 0.5).toFixed(1)},${y(value).toFixed(1)}`);
  const ends = [`${x(0.5)},${floor}`, `${x(puts.length - 0.5)},${floor}`];
  parts.push(`<polygon points="${[ends[0], ...points, ends[1]].join(' ')}" fill="#3274d9" fill-opacity="0.2"/>`);
  parts.push(`<polyline points="${points.join(' ')}" fill="none" stroke="#3274d9" stroke-width="1.5"/>`);
  for (const [atMs, said] of [
    [plan.kill, `${killed} killed`],
    [plan.start, `${killed} started`],
  ] as const) {
    parts.push(line(x(atMs / binMs), 20, x(atMs / binMs), floor, '#5c6773'), text(x(atMs / binMs), 14, said, 'middle'));
  }
  for (let ms = 0; ms <= plan.end; ms += 1_000) {
    parts.push(text(x(ms / binMs), size.height - 8, `${ms / 1_000} s`, 'middle'));
  }
  const attributes = `width="${size.width}" height="${size.height}" font-family="sans-serif" font-size="12"`;
  const title = '<title>Writes a second while the leader is killed</title>';
  return `<svg xmlns="http://www.w3.org/2000/svg" ${attributes}>\n${title}\n${parts.join('\n')}\n</svg>\n`;
}

/** Stretches of one state, in bins. */
function runsOf(course: readonly State[]): { state: State; from: number; to: number }[] {
  const runs: { state: State; from: number; to: number }[] = [];
  course.forEach((state, bin) => {
    const last = runs.at(-1);
    if (last?.state === state) last.to = bin + 1;
    else runs.push({ state, from: bin, to: bin + 1 });
  });
  return runs;
}

function line(x1: number, y1: number, x2: number, y2: number, color: string): string {
  return `<line x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}" stroke="${color}"/>`;
}

function text(x: number, y: number, said: string, anchor: string, color = '#24292e'): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${color}">${escaped(said)}</text>`;
}

await main();
