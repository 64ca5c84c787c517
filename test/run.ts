/**
 * Runs the suite, or the part of it that belongs to a script of package.json:
 *
 *   node dist/test/run.js [quick | all]
 *
 * A file's path says when it runs:
 *
 *   in a folder of `pureFolders`   npm run test:quick and npm test
 *   anywhere else                  npm test
 *   random*, etcdctl*              a little there, and everything in npm run test:all (test/support/seeds.ts)
 *   long*                          npm run test:all only
 *
 * Ends with the files that took longest, and with the commands that run what failed once more.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, join, relative } from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { packageRoot } from './support/package-root.js';

/** Nothing in them needs a cluster, another program, or time to pass. */
const pureFolders = JSON.parse(readFileSync(join(packageRoot, 'test', 'unit-folders.json'), 'utf8')) as string[];
/** They begin first, so that none is left alone at the end. */
const longest = [
  ...['simulator/random-lives', 'host/leases/leases', 'cli/etcdctl-verbs', 'console/keys'],
  ...['interop/random-watches', 'host/lab/checkpoints', 'host/member/snapshots', 'cli/terminal', 'member/random-boots'],
  ...[
    'crash/random-kills',
    'simulator/long-plants',
    'host/cluster/long-one-thread',
    'docs/long-blocks',
    'docs/long-go',
  ],
  ...['package/long-npm-install', 'crash/long-power-cuts', 'crash/long-defragmentations', 'interop/random-programs'],
  'testing/random-pairs',
];
/** Tests of clusters wait for much of their time. */
const filesAtOnce = Math.min(16, 4 * availableParallelism());
/** A file that hangs fails then. Beside the others, the longest takes a third of it on two cores. */
const fileMsMax = 40 * 60_000;
/** So many are named at the end. */
const slowFiles = 10;

const parts: Record<string, (path: string) => boolean> = {
  quick: path => !isLong(path) && isPure(path),
  default: path => !isLong(path),
  all: path => isLong(path) || /^(random|etcdctl)/.test(basename(path)),
};

function isPure(path: string): boolean {
  return pureFolders.some(folder => path.startsWith(`${folder}/`));
}

/** Lower numbers begin first. */
function turnOf(path: string): number {
  // What is told first is not long in coming: results are told in this order.
  if (!path.includes('/')) return 0;
  if (longest.some(name => path === `${name}.test.ts`)) return 1;
  return isPure(path) ? 3 : 2;
}

function isLong(path: string): boolean {
  return basename(path).startsWith('long');
}

const part = process.argv[2] ?? 'default';
const belongs = parts[part];
if (belongs === undefined) throw new Error(`${part} is none of ${Object.keys(parts).join(', ')}`);
if (part === 'all') process.env.SEEDS ??= 'many';
// Each of hundreds of processes would read these certificates. Only tests of `all` run npm, which may need them.
else delete process.env.NODE_EXTRA_CA_CERTS;

// By their sources: what was compiled once stays in dist when its source is gone.
const files = readdirSync(join(packageRoot, 'test'), { recursive: true, encoding: 'utf8' })
  .filter(path => path.endsWith('.test.ts') && belongs(path))
  .sort((a, b) => turnOf(a) - turnOf(b))
  .map(path => join(packageRoot, 'dist', 'test', path.replace(/ts$/, 'js')));

const again = new Set<string>();
const events = run({ files, concurrency: filesAtOnce, timeout: fileMsMax });
events.on('test:fail', ({ name, nesting, file = name, todo }) => {
  if (nesting > 0 || todo !== undefined) return;
  process.exitCode = 1;
  again.add(commandFor(relative(process.cwd(), file), name === file ? undefined : name));
});
const took: { readonly file: string; readonly seconds: number }[] = [];
events.on('test:complete', ({ name, file, details }) => {
  if (name === file)
    took.push({ file: relative(process.cwd(), file), seconds: Math.round(details.duration_ms / 1_000) });
});
events.compose(new spec()).pipe(process.stdout);
process.once('exit', () => {
  const slowest = took.sort((a, b) => b.seconds - a.seconds).slice(0, slowFiles);
  process.stdout.write(`\nThe slowest:\n\n${slowest.map(({ file, seconds }) => `${seconds} s  ${file}`).join('\n')}\n`);
  if (again.size > 0) process.stdout.write(`\nOnce more, one by one:\n\n${[...again].join('\n')}\n\n`);
});

/** What a shell takes: the name is a pattern there. */
function commandFor(file: string, name?: string): string {
  const variables = process.env.SEEDS === undefined ? '' : `SEEDS=${process.env.SEEDS} `;
  const pattern = name === undefined ? '' : ` --test-name-pattern='^${escaped(name)}$'`;
  return `${variables}node --test${pattern} ${file}`;
}

function escaped(name: string): string {
  return name.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&').replaceAll("'", '.');
}
