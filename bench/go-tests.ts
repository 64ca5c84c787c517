/**
 * Measures 100 small Go tests with kvorum's fixture, and with a server of etcd's `embed` package for each test.
 * `kvorum-suite` runs all tests on one cluster, without resets.
 *
 *     node dist/bench/go-tests.js [rounds]                                                                default: 5
 *
 * The variants alternate within a round. For each, prints the range and the median of the time from the start of the test
 * binary until it and its pool have exited, and the medians of their CPU time and peak RSS. Needs Go and Linux.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Workspace } from '../src/host/workspace/workspace.js';
import { readMemoryBytes, readProcessStat } from '../src/runtime/proc.js';
import { KVORUM } from '../test/support/command.js';
import { packageRoot } from '../test/support/package-root.js';
import { formatSamples, median, printTable } from './samples.js';

const TICKS_PER_SECOND = 100;

const rounds = Number(process.argv[2] ?? 5);
const variants = [
  { server: 'kvorum', parallel: 2, name: 'a clean kvorum cluster for each test' },
  { server: 'kvorum', parallel: 32, name: 'the same' },
  { server: 'kvorum-suite', parallel: 2, name: 'one kvorum cluster for all tests' },
  { server: 'embed', parallel: 2, name: '`embed` for each test, with its defaults' },
  { server: 'embed-tuned', parallel: 2, name: '`embed` with 10 ms elections and no fsync' },
];

const workspace = new Workspace('bench');
const cwd = workspace.directory;
for (const folder of ['scripts/peers', 'bench/go-tests']) cpSync(join(packageRoot, folder), cwd, { recursive: true });
workspace.write('kvorumtest/kvorumtest.go', execFileSync(KVORUM, ['fixture', 'go'], { encoding: 'utf8' }));
execFileSync('go', ['test', '-c', '-vet=all', '-o', 'tests'], { cwd, stdio: 'inherit' });

async function measure({ server, parallel }: (typeof variants)[number]) {
  const startedMs = performance.now();
  // Extra certificates would slow down the start of Node.js.
  const env = { ...process.env, KVORUM_BIN: KVORUM, NODE_EXTRA_CA_CERTS: undefined };
  const child = spawn('./tests', [`-server=${server}`, `-test.parallel=${parallel}`], { cwd, env });
  const closed = once(child, 'close');
  child.stderr.pipe(process.stderr);
  let output = '';
  const finished = new Promise<void>(resolve => {
    child.stdout.on('data', chunk => {
      output += chunk;
      if (output.endsWith('finished\n')) resolve();
    });
  });
  await Promise.race([finished, closed]);
  const all = readdirSync('/proc').map(Number).filter(Number.isInteger);
  const pids = all.filter(pid => pid === child.pid || readProcessStat(pid)?.parentPid === child.pid);
  const sum = (read: (pid: number) => number | undefined) => pids.reduce((total, pid) => total + (read(pid) ?? 0), 0);
  const cpuSeconds = sum(pid => readProcessStat(pid)?.cpuTicks) / TICKS_PER_SECOND;
  const mebibytes = sum(pid => readMemoryBytes(pid, 'VmHWM')) / 2 ** 20;
  child.stdin.end();
  assert.deepEqual(await closed, [0, null], output);
  return { seconds: (performance.now() - startedMs) / 1_000, cpuSeconds, mebibytes };
}

const results = variants.map(variant => ({ variant, runs: [] as Awaited<ReturnType<typeof measure>>[] }));
for (let round = 0; round < rounds; round += 1) {
  for (const { variant, runs } of results) runs.push(await measure(variant));
}
const formatSeconds = (seconds: number): string => `${seconds.toFixed(1)} s`;
printTable(
  ['server', '`-parallel`', 'duration', 'CPU time', 'peak RSS'],
  results.map(({ variant, runs }) => {
    const durations = runs.map(({ seconds }) => seconds);
    return [
      variant.name,
      String(variant.parallel),
      formatSamples(durations, formatSeconds),
      formatSeconds(median(runs.map(({ cpuSeconds }) => cpuSeconds))),
      `${median(runs.map(({ mebibytes }) => mebibytes)).toFixed(0)} MiB`,
    ];
  }),
);
await workspace.close();
