/**
 * Measures the start-up time of the library and of the command, with one thread per member and with a shared thread.
 *
 *   node dist/bench/start.js [rounds] [another checkout, built]                                    default: 9 rounds
 *
 * Every start is a separate process, and the configurations alternate. Prints medians.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { count } from '../src/cli/bench/numbers.js';
import { removeDirectory, temporaryDirectory } from '../test/support/directory.js';
import { packageRoot } from '../test/support/package-root.js';
import { READY_MESSAGE, startServer } from '../test/support/server.js';
import { median, printTable } from './samples.js';

interface Side {
  readonly root: string;
  readonly options: { readonly threads?: 'one' };
}

/** What a user's first test does, in a new process. */
const PROGRAM = `
  const options = JSON.parse(process.argv[1]);
  const timed = async work => { const at = performance.now(); await work(); return performance.now() - at; };
  let cluster;
  const start = async () => {
    cluster = await (await import('kvorum')).startCluster(options);
    await cluster.client().put('k', 'v');
  };
  const before = process.cpuUsage();
  const results = { 'from import to the first put, ms': await timed(start) };
  const { user, system } = process.cpuUsage(before);
  results['CPU time until then, ms'] = (user + system) / 1e3;
  results['RSS at that point, MiB'] = process.memoryUsage.rss() / 2 ** 20;
  results['the next 100 puts, one at a time, ms'] = await timed(async () => {
    for (let put = 0; put < 100; put += 1) await cluster.client().put('k', 'v');
  });
  await cluster.close();
  results['a second cluster, to its first put, ms'] = await timed(start);
  await cluster.close();
  console.log(JSON.stringify(results));`;

const [rounds = '9', other] = process.argv.slice(2);
const sides: Record<string, Side> = {
  'a thread per member': { root: packageRoot, options: {} },
  "`threads: 'one'`": { root: packageRoot, options: { threads: 'one' } },
  ...(other !== undefined && { [other]: { root: resolve(other), options: {} } }),
};

/** Samples by metric and configuration. */
const samples: Record<string, Record<string, number[]>> = {};
for (let round = 0; round < Number(rounds); round += 1) {
  for (const [name, side] of Object.entries(sides)) {
    const results = { ...ofLibrary(side), '`kvorum start` with a new directory, ms': await ofCommand(side) };
    for (const [metric, value] of Object.entries(results)) {
      samples[metric] = { ...samples[metric], [name]: [...(samples[metric]?.[name] ?? []), value] };
    }
  }
}
printTable(
  ['measurement', ...Object.keys(sides)],
  Object.entries(samples).map(([metric, bySide]) => [metric, ...Object.values(bySide).map(all => count(median(all)))]),
);

function ofLibrary({ root, options }: Side): Record<string, number> {
  const flags = ['--eval', `(async () => {${PROGRAM}})()`, JSON.stringify(options)];
  return JSON.parse(execFileSync(process.execPath, flags, { cwd: root, encoding: 'utf8' }));
}

async function ofCommand({ root, options }: Side): Promise<number> {
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const directory = temporaryDirectory();
  const flags = [
    join(root, bin.kvorum),
    '--data-dir',
    join(directory, 'data'),
    '--listen-client-urls',
    Array(3).fill('http://127.0.0.1:0').join(),
    ...(options.threads === undefined ? [] : ['--threads', options.threads]),
  ];
  const beganMs = performance.now();
  const server = await startServer(undefined, process.execPath, flags, READY_MESSAGE);
  const tookMs = performance.now() - beganMs;
  await server.stop();
  removeDirectory(directory);
  return tookMs;
}
