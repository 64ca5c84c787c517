/**
 * Measures what a test suite waits for: the start of `startKubernetes()` next to envtest's steps on etcd, and the reset
 * after a test that leaves much behind. Exits with code 1 if a read after a reset is stale.
 *
 *   node dist/bench/kubernetes-tests.js [rounds] [tests] [--watch-cache]            default: 7 rounds and 1000 tests
 *
 * Needs the real peers. Every start is a separate process, and the sides alternate. kvorum's time includes its import.
 */
import { execFileSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { startKubernetes } from 'kvorum/kubernetes';
import * as dirty from '../test/kubernetes/control-plane/dirty-test.js';
import { findEtcd } from '../test/support/etcd.js';
import { KUBERNETES_BINARIES, KUBERNETES_OPTIONS } from '../test/support/kubernetes.js';
import { packageRoot } from '../test/support/package-root.js';
import { PEERS_HINT } from '../test/support/peers.js';
import { eventually } from '../test/support/wait.js';
import { median, timed } from './samples.js';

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
if (rounds > 0) await measureStarts(join(KUBERNETES_BINARIES, 'kube-apiserver'));
if (tests > 0) await measureResets();
console.log(`load average ${loadavg()[0]?.toFixed(1)}`);

async function measureStarts(apiServer: string): Promise<void> {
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
    'startKubernetes()': kvorum({}),
    'startKubernetes(), first time': kvorum({ cacheDir: false }),
  };
  const run = (args: string[]): number => Number(execFileSync(process.execPath, args, { cwd: packageRoot }));
  // Fills the bootstrap cache, and the system's cache of the binary.
  run(kvorum({}));
  const results = Object.entries(sides).map(([name, args]) => ({ name, args, times: [] as number[] }));
  for (let round = 0; round < rounds; round += 1) {
    for (const { args, times } of round % 2 === 0 ? results : results.toReversed()) times.push(run(args));
  }
  const envtest = results[0]?.times ?? [];
  for (const { name, times } of results) {
    const ratios = times.map((ms, round) => ms / (envtest[round] as number));
    console.log(`${name}: ${formatSpread(times, 0)} ms, ratio ${formatSpread(ratios, 2)}`);
  }
}

async function measureResets(): Promise<void> {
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
  const p95 = times.toSorted((a, b) => a - b)[Math.floor(tests * 0.95)] as number;
  console.log(`reset after a dirty test: ${formatSpread(times, 1)} ms, p95 ${p95.toFixed(1)} ms`);
  console.log(`reset without changes: ${formatSpread(idleTimes, 1)} ms`);
  console.log(`stale reads in ${tests} tests: ${stale.length} ${[...new Set(stale)].join(', ')}`);
  if (stale.length > 0) process.exitCode = 1;
}

/** Formats the median and the range. */
function formatSpread(samples: readonly number[], digits: number): string {
  const [middle, least, most] = [median(samples), Math.min(...samples), Math.max(...samples)].map(n =>
    n.toFixed(digits),
  );
  return `${middle} (${least}–${most})`;
}
