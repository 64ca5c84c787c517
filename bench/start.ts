/**
 * How long a start takes: of the library and of the command, with a thread for each member and with one for all.
 *
 *   node dist/bench/start.js [rounds] [another checkout, built]                                    default: 9 rounds
 *
 * Every start is a process of its own, and the sides take turns. Medians are told.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { packageRoot } from '../test/support/package-root.js';
import { ownDirectory, startServer } from '../test/support/server-process.js';
import { median } from './samples.js';

interface Side {
  readonly root: string;
  readonly options: { readonly threads?: 'one' };
}

/** What a user's first test does, in a process that has done nothing else. */
const program = `
  const options = JSON.parse(process.argv[1]);
  const timed = async work => { const at = performance.now(); await work(); return performance.now() - at; };
  let cluster;
  const start = async () => {
    cluster = await (await import('kvorum')).startCluster(options);
    await cluster.client().put('k', 'v');
  };
  const before = process.cpuUsage();
  const figures = { 'import to first put, ms': await timed(start) };
  const { user, system } = process.cpuUsage(before);
  figures['its processor time, ms'] = (user + system) / 1e3;
  figures['resident then, MB'] = process.memoryUsage.rss() / 1e6;
  figures['100 puts, one at a time, ms'] = await timed(async () => {
    for (let put = 0; put < 100; put += 1) await cluster.client().put('k', 'v');
  });
  await cluster.close();
  figures['next cluster to first put, ms'] = await timed(start);
  await cluster.close();
  console.log(JSON.stringify(figures));`;

const [rounds = '9', other] = process.argv.slice(2);
const sides: Record<string, Side> = {
  'a thread each': { root: packageRoot, options: {} },
  'one thread': { root: packageRoot, options: { threads: 'one' } },
  ...(other !== undefined && { [other]: { root: resolve(other), options: {} } }),
};

/** By figure and side. */
const samples: Record<string, Record<string, number[]>> = {};
for (let round = 0; round < Number(rounds); round += 1) {
  for (const [name, side] of Object.entries(sides)) {
    const figures = { ...ofLibrary(side), 'kvorum start to ready, durable, ms': await ofCommand(side) };
    for (const [figure, value] of Object.entries(figures)) {
      samples[figure] = { ...samples[figure], [name]: [...(samples[figure]?.[name] ?? []), value] };
    }
  }
}
console.table(mapValues(samples, bySide => mapValues(bySide, values => Math.round(median(values)))));

function ofLibrary({ root, options }: Side): Record<string, number> {
  const flags = ['--eval', `(async () => {${program}})()`, JSON.stringify(options)];
  return JSON.parse(execFileSync(process.execPath, flags, { cwd: root, encoding: 'utf8' }));
}

async function ofCommand({ root, options }: Side): Promise<number> {
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const directory = await ownDirectory('kvorum-start-');
  const flags = [
    ...[join(root, bin.kvorum), '--data-dir', join(directory.path, 'data')],
    ...['--listen-client-urls', Array(3).fill('http://127.0.0.1:0').join()],
    ...(options.threads === undefined ? [] : ['--threads', options.threads]),
  ];
  const beganMs = performance.now();
  const tookMs = (line: string) => (line.includes('ready to serve') ? performance.now() - beganMs : undefined);
  const { server, ready } = await startServer('kvorum', process.execPath, flags, tookMs);
  await server.end();
  await directory.remove();
  return ready;
}

function mapValues<From, To>(record: Record<string, From>, map: (value: From) => To): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value)]));
}
