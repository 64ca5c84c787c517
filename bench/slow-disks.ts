/**
 * Measures clusters with slow fsyncs: the check for 10,000 writes/s, and clients that wait for their responses.
 *
 *     node dist/bench/slow-disks.js [rounds]                                                              default: 3
 *
 * The disks alternate within a round, and each run gets a new cluster. Prints medians. Needs Linux and gcc.
 */
import { join } from 'node:path';
import type { Outcome } from '../src/cli/bench/measure.js';
import { countErrors } from '../src/cli/bench/method.js';
import { count, milliseconds } from '../src/cli/bench/numbers.js';
import type { Verdict } from '../src/cli/bench/report/verdicts.js';
import { KVORUM, readOutput } from '../test/support/command.js';
import { removeDirectory, temporaryDirectory } from '../test/support/directory.js';
import { packageRoot } from '../test/support/package-root.js';
import { startKvorumServer } from '../test/support/server.js';
import { CHECK_COLUMNS, formatChecks, runBench, runCheck } from './run-bench.js';
import { median, printTable } from './samples.js';

interface Disk {
  readonly name: string;
  /** The lab's delay of each fsync. */
  readonly delay?: string;
  readonly env?: NodeJS.ProcessEnv;
}

const CLIENTS = [1, 3, 12, 100];
const START = ['start', '--port', '0', '--lab', '--quota-backend-bytes', String(8 * 2 ** 30)];

const rounds = Number(process.argv[2] ?? 3);
const likeMacos = join(temporaryDirectory(), 'like-macos.so');
const source = join(packageRoot, 'test/platform/like-macos/like-macos.c');
await readOutput('gcc', ['-O2', '-shared', '-fPIC', '-o', likeMacos, source]);
const disks: Disk[] = [
  { name: '4 ms more', delay: '4ms' },
  { name: '20 ms more', delay: '20ms' },
  { name: '18 ms, one at a time', env: { LD_PRELOAD: likeMacos, LIKE_MACOS_SYNC_MS: '18', LIKE_MACOS_SERIAL: '1' } },
];

async function measure({ delay, env }: Disk): Promise<{ verdict: Verdict; outcomes: readonly Outcome[] }> {
  const cwd = temporaryDirectory();
  const { command, ready } = await startKvorumServer(undefined, START, { cwd, env });
  try {
    for (const { name } of delay === undefined ? [] : ready.members) {
      await readOutput(process.execPath, [KVORUM, 'lab', 'disk', name, '--sync-delay', delay!], { cwd });
    }
    const verdict = await runCheck(['--running'], { cwd });
    const { outcomes } = await runBench(['put', '--running', '--clients', CLIENTS.join(), '--seconds', '3'], { cwd });
    if (outcomes.some(outcome => countErrors(outcome) > 0)) throw new Error(`puts have failed in ${command}`);
    return { verdict, outcomes };
  } finally {
    await command.stop('SIGTERM');
    removeDirectory(cwd);
  }
}

function formatClosedLoop(outcomes: readonly Outcome[]): string {
  const rate = median(outcomes.map(({ perSecond }) => perSecond));
  return `${count(rate)}/s, ${milliseconds(median(outcomes.map(({ latencyMs }) => latencyMs.p50)))}`;
}

const results = disks.map(disk => ({ disk, runs: [] as Awaited<ReturnType<typeof measure>>[] }));
for (let round = 0; round < rounds; round += 1) {
  for (const { disk, runs } of results) runs.push(await measure(disk));
}
printTable(
  ['each fsync', ...CHECK_COLUMNS],
  results.map(({ disk, runs }) => [disk.name, ...formatChecks(runs.map(({ verdict }) => verdict))]),
);
printTable(
  ['each fsync', ...CLIENTS.map(clients => (clients === 1 ? '1 client' : `${clients} clients`))],
  results.map(({ disk, runs }) => [
    disk.name,
    ...CLIENTS.map((_, at) => formatClosedLoop(runs.map(({ outcomes }) => outcomes[at]!))),
  ]),
);
