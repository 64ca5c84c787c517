/**
 * Measures what a test suite waits for: the start of `startKubernetes()` next to envtest's steps on etcd, and the reset
 * after a test that leaves much behind. Exits with code 1 if a read after a reset is stale.
 *
 *   node dist/bench/kubernetes-tests.js [rounds] [tests] [--watch-cache]            default: 7 rounds and 1000 tests
 *
 * Needs the real peers. Every start is a separate process, and the sides alternate. kvorum's time includes its import.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { startKubernetes } from 'kvorum/kubernetes';
import { count, milliseconds } from '../src/cli/bench/numbers.js';
import * as dirty from '../test/kubernetes/control-plane/dirty-test.js';
import { findEtcd } from '../test/support/etcd.js';
import { KUBERNETES_BINARIES, KUBERNETES_OPTIONS } from '../test/support/kubernetes.js';
import { packageRoot } from '../test/support/package-root.js';
import { PEERS_HINT } from '../test/support/peers.js';
import { eventually } from '../test/support/wait.js';
import { formatSamples, printTable, timed } from './samples.js';

const START_PROGRAM = `
  const startedMs = performance.now();
  const { startKubernetes } = await import('kvorum/kubernetes');
  const k8s = await startKubernetes(JSON.parse(process.argv[1]));
  console.log(performance.now() - startedMs);
  await k8s.close();`;

const { positionals, values } = parseArgs({ allowPositionals: true, options: { 'watch-cache': { type: 'boolean' } } });
const [rounds = 7, tests = 1_000] = positionals.map(Number);
const options = { ...KUBERNETES_OPTIONS, watchCache: values['watch-cache'] };

if (KUBERNETES_BINARIES === undefined) throw new Error(`kube-apiserver is not installed; ${PEERS_HINT}`);
const starts = rounds > 0 ? await measureStarts(join(KUBERNETES_BINARIES, 'kube-apiserver')) : [];
printTable(['step', 'duration'], [...starts, ...(tests > 0 ? await measureResets() : [])]);

async function measureStarts(apiServer: string): Promise<string[][]> {
  const etcd = await findEtcd();
  if (etcd === undefined) throw new Error(`etcd is not installed; ${PEERS_HINT}`);
  const kvorum = (extra: object) => [
    '--input-type=module',
    '-e',
    START_PROGRAM,
    JSON.stringify({ ...options, ...extra }),
  ];
  const sides = {
    "envtest's steps on etcd": [fileURLToPath(new URL('envtest-steps.js', import.meta.url)), etcd.server, apiServer],
    '`startKubernetes()`': kvorum({}),
    '`startKubernetes()`, first time': kvorum({ cacheDir: false }),
  };
  const run = (args: string[]): number => Number(execFileSync(process.execPath, args, { cwd: packageRoot }));
  // Fills the bootstrap cache, and the system's cache of the binary.
  run(kvorum({}));
  const results = Object.entries(sides).map(([name, args]) => ({ name, args, times: [] as number[] }));
  for (let round = 0; round < rounds; round += 1) {
    for (const { args, times } of round % 2 === 0 ? results : results.toReversed()) times.push(run(args));
  }
  return results.map(({ name, times }) => [name, formatSamples(times, ms => `${count(ms)} ms`)]);
}

async function measureResets(): Promise<string[][]> {
  await using k8s = await startKubernetes(options);
  const { api } = k8s;
  await dirty.createFixtures(api);
  await k8s.checkpoint();
  const views = await dirty.openViews(api);
  const areInformersClean = await dirty.startInformers(api, new AbortController().signal);
  const [times, idleTimes, stale]: [number[], number[], string[]] = [[], [], []];
  for (let round = 0; round < tests; round += 1) {
    await dirty.runDirtyTest(api, round);
    times.push(await timed(() => k8s.reset()));
    stale.push(...(await dirty.findStaleViews(views)));
    await eventually(areInformersClean);
    idleTimes.push(await timed(() => k8s.reset()));
  }
  console.log(`stale reads in ${tests} tests: ${stale.length} ${[...new Set(stale)].join(', ')}`);
  if (stale.length > 0) process.exitCode = 1;
  return [
    ['a reset after a test', formatSamples(times, milliseconds)],
    ['a reset without changes', formatSamples(idleTimes, milliseconds)],
  ];
}
