/**
 * `npm run simulate`: lives of clusters by seed.
 *
 *   --seed N --count N   which of them
 *   --calls N            how long each is
 *   --trace              tells what happens
 *   --shrink             finds the shortest life that fails alike
 *   --plan JSON          one life, as --shrink has found it
 *   --plant NAME         with a known mistake, until somebody finds it; all: with each
 *   --figures            how fast it is, which faults it reaches, and that a seed is one life
 *
 * A failure prints the line that runs it again.
 */
import './compile-early.js';
import { spawnSync } from 'node:child_process';
import { register } from 'node:module';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { plants } from './plants.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    count: { type: 'string', default: '1' },
    calls: { type: 'string' },
    plan: { type: 'string' },
    plant: { type: 'string' },
    figures: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
  },
});

const first = plants[values.plant ?? '']?.life ?? { seed: 1, calls: 200 };
const seed = Number(values.seed ?? first.seed);

if (values.plant === 'all') {
  huntAll();
} else if (values.figures) {
  const { tellFigures } = await import('./figures.js');
  process.exitCode = tellFigures(seed, values.count === '1' ? 300 : Number(values.count));
} else {
  if (values.plant !== undefined) {
    const plant = plants[values.plant];
    if (plant === undefined) throw new Error(`there is no plant ${values.plant}:\n${Object.keys(plants).join('\n')}`);
    register('./plant-loader.js', import.meta.url, { data: plant });
  }
  const { run } = await import('./run.js');
  process.exitCode = run({
    ...values,
    seed,
    count: Number(values.count),
    calls: Number(values.calls ?? first.calls),
    instead: values.plant === undefined ? undefined : plants[values.plant]?.plan,
    expected: values.plant === undefined ? undefined : plants[values.plant]?.by,
  });
}

/** A process for each: a plant is there from the beginning or not at all. */
function huntAll(): void {
  const seconds: number[] = [];
  for (const [name, { by }] of Object.entries(plants)) {
    const from = values.seed === undefined ? [] : ['--seed', values.seed];
    const given = ['--plant', name, ...from, '--count', values.count === '1' ? '1000' : values.count];
    const { stdout } = spawnSync(process.execPath, [fileURLToPath(import.meta.url), ...given], { encoding: 'utf8' });
    const [, judge = 'nobody', seed = '-', cpuSeconds = 'Infinity'] =
      /found by (.+) with seed (\d+) after ([\d.]+) CPU s/.exec(stdout) ?? [];
    const isExpected = (by as readonly string[]).includes(judge);
    seconds.push(Number(cpuSeconds));
    process.stdout.write(`${isExpected ? 'ok' : '??'}  ${cpuSeconds.padStart(8)} s  seed ${seed}  ${judge}  ${name}\n`);
    if (!isExpected) process.exitCode = 1;
  }
  const median = seconds.sort((a, b) => a - b)[Math.floor(seconds.length / 2)];
  process.stdout.write(
    `${seconds.filter(Number.isFinite).length} of ${seconds.length} found, median ${median} CPU s\n`,
  );
}
