/**
 * `npm run simulate`: deterministic simulation runs of a cluster.
 *
 *   --seed N --count N   first seed and number of runs
 *   --calls N            client calls per run
 *   --full-disks         adds a full disk after every 20 calls
 *   --trace              prints every event
 *   --shrink             finds the smallest plan that fails in the same way
 *   --plan JSON          runs one plan, as printed by --shrink
 *   --mutant NAME        injects a bug and runs until a checker finds it; `all` tries every mutant (alias: --plant)
 *   --stats              measures speed and fault coverage, and checks determinism (alias: --figures)
 *
 * A failure prints the command that reproduces it.
 */
import './compile-early.js';
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { importWithMutant } from './mutant-loader.js';
import { DEFAULT_CALLS, MUTANTS } from './mutants.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    count: { type: 'string', default: '1' },
    calls: { type: 'string' },
    plan: { type: 'string' },
    mutant: { type: 'string' },
    plant: { type: 'string' },
    stats: { type: 'boolean', default: false },
    figures: { type: 'boolean', default: false },
    'full-disks': { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
  },
});

const mutantName = values.mutant ?? values.plant;
const recorded = MUTANTS[mutantName ?? ''];
const seed = Number(values.seed ?? recorded?.seed ?? 1);

if (mutantName === 'all') {
  testAllMutants();
} else if (values.stats || values.figures) {
  const { printStats } = await import('./stats.js');
  process.exitCode = printStats(seed, values.count === '1' ? 300 : Number(values.count));
} else {
  if (mutantName !== undefined && recorded === undefined)
    throw new Error(`unknown mutant ${mutantName}; the mutants are:\n${Object.keys(MUTANTS).join('\n')}`);
  const { run } = await importWithMutant<typeof import('./run.js')>(new URL('./run.js', import.meta.url), recorded);
  process.exitCode = run({
    ...values,
    mutant: mutantName,
    seed,
    count: Number(values.count),
    calls: Number(values.calls ?? DEFAULT_CALLS),
    hasFullDisks: values['full-disks'],
    overrides: recorded?.plan,
    expected: recorded?.by,
  });
}

/** Tests every mutant in a separate process, because a mutant is applied when the modules are loaded. */
function testAllMutants(): void {
  const seconds: number[] = [];
  for (const [name, { by }] of Object.entries(MUTANTS)) {
    const from = values.seed === undefined ? [] : ['--seed', values.seed];
    const args = ['--mutant', name, ...from, '--count', values.count === '1' ? '1000' : values.count];
    const { stdout } = spawnSync(process.execPath, [fileURLToPath(import.meta.url), ...args], { encoding: 'utf8' });
    const [, checker = 'none', seed = '-', cpuSeconds = 'Infinity'] =
      /found by (.+) with seed (\d+) after ([\d.]+) CPU s/.exec(stdout) ?? [];
    const isExpected = (by as readonly string[]).includes(checker);
    seconds.push(Number(cpuSeconds));
    process.stdout.write(
      `${isExpected ? 'ok' : '??'}  ${cpuSeconds.padStart(8)} s  seed ${seed}  ${checker}  ${name}\n`,
    );
    if (!isExpected) process.exitCode = 1;
  }
  const median = seconds.sort((a, b) => a - b)[Math.floor(seconds.length / 2)];
  process.stdout.write(
    `${seconds.filter(Number.isFinite).length} of ${seconds.length} found, median ${median} CPU s\n`,
  );
}
