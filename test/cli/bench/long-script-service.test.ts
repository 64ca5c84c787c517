/** `kvorum bench --script` with what a service has: its own clients and processes, steps, failed calls and a log. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { BenchReport } from '../../../src/cli/bench/report/report.js';
import { countUsableCpus, readCpuQuota } from '../../../src/runtime/machine.js';
import { readProcessStat } from '../../../src/runtime/proc.js';
import { KVORUM, startKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { packageRoot } from '../../support/package-root.js';
import { eventually } from '../../support/wait.js';
import { bench, PUT, SHORT_GOAL, startInFolder } from './script-support.js';

const CLIENT = pathToFileURL(join(packageRoot, 'dist/lib/src/client/index.mjs'));
const PINO = pathToFileURL(join(packageRoot, 'node_modules/pino/pino.js'));
const ON_LINUX = { skip: process.platform !== 'linux' };
/** The iterations receive a client that the run does not know. */
const OWN_CLIENT = `import { connect } from '${CLIENT}';
  export const setup = ({ endpoints, prefix }) => connect({ endpoints }).namespace(prefix);
  export const teardown = ({ data }) => data.close();`;

function listFailures({ outcomes }: BenchReport) {
  return outcomes[0]!.script!.failures.map(({ kind, name, count }) => [kind, name, count]);
}

function isRunning(pid: number): boolean {
  return (readProcessStat(pid)?.state ?? 'Z') !== 'Z';
}

test('each step has a row and returns its result, and its caught error fails the run', async t => {
  const { run } = await startInFolder(t);
  const source = `export default async function ({ client, iteration, step }) {
    const { revision } = await step('write', () => client.put('a', 'b'));
    await step('check', () => { if (iteration % 5 === 0 || !revision) throw new Error('no'); }).catch(() => {});
  }`;
  const { code, report } = await run(source, '--total', '10');
  const steps = report.outcomes[0]!.script!.steps.map(({ name, calls, errors }) => [name, calls, errors]);
  assert.deepEqual([code, listFailures(report)], [1, [['step', 'check', 2]]]);
  assert.deepEqual(steps, [
    ['write', 10, 0],
    ['check', 8, 2],
  ]);
});

test('a failed call fails the run although the script catches its error, unless --allow-errors is set', async t => {
  const { run } = await startInFolder(t);
  const put = "put('a', 'b', { lease: 5n }).catch(() => {})";
  for (const source of [
    `export default ({ client }) => client.${put};`,
    `${OWN_CLIENT}\nexport default ({ data }) => data.${put};`,
  ]) {
    const failed = await run(source, '--total', '5');
    const allowed = await run(source, '--total', '5', '--allow-errors');
    assert.deepEqual([failed.code, allowed.code, listFailures(failed.report)], [1, 0, [['call', 'Put', 5]]]);
  }
});

test('a failed call of a worker misses the goal, and one that setup has handled does not count', async t => {
  const { run } = await startInFolder(t);
  const source = `export async function setup({ client }) {
      await client.leaseRevoke(5n).catch(() => {});
      return { done: client.put('a', 'b', { lease: 5n }).catch(() => {}) };
    }
    export default ({ data }) => data.done;`;
  const { code, report } = await run(source, ...SHORT_GOAL);
  const { isReached, causes } = report.verdicts![0]!;
  assert.deepEqual(
    [code, isReached, causes[0]?.kind, listFailures(report)],
    [1, false, 'errors', [['call', 'Put', 1]]],
  );
});

test('failed comparisons, canceled calls and the recipes are no failed calls, on kvorum and on etcd', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const cwd = temporaryDirectory(t);
  const source = `import { appendFileSync } from 'node:fs';
    export async function setup({ client, signal }) {
      await client.lock('held');
      void client.lock('held', { signal });
      void (async () => { for await (const _ of client.watch('a', { signal })); })();
    }
    export default async function ({ client }) {
      await client.txn({ compare: [{ key: 'a', version: -1 }] });
      const canceling = new AbortController();
      const canceled = client.get('a', { signal: canceling.signal }).catch(() => {});
      canceling.abort(new Error('not needed'));
      await canceled;
      await (await client.lock('free')).unlock();
      await (await client.lease({ ttlSeconds: 60 })).revoke();
      await client.stm(async tx => tx.put('a', (await tx.get('a'))?.value ?? ''));
    }
    export const teardown = async ({ client }) => appendFileSync('ended', String((await client.get('a')).version));`;
  writeFileSync(join(cwd, 's.mjs'), source);
  const flags = ['--script', 's.mjs', '--vs', etcd.server, '--members', '1', '--pairs', '1', '--total', '8'];
  const { code, stderr } = await bench(cwd, flags);
  assert.deepEqual([code, readFileSync(join(cwd, 'ended'), 'utf8')], [0, '88'], stderr);
});

test('a script that reads a cache gets a report, and one that does not await its calls gets a count of those', async t => {
  const { run } = await startInFolder(t);
  const cached = await run(
    `${OWN_CLIENT}\nexport default ({ data, iteration }) => iteration || data.get('a');`,
    '--total',
    '1000',
  );
  assert.deepEqual([cached.code, cached.report.outcomes[0]!.script!.work!.methods], [0, { Range: 0.001 }]);
  const { report } = await run("export default ({ client }) => void client.get('a');", '--total', '5');
  assert.equal(report.outcomes[0]!.script!.unawaited, 5);
});

test('--gate work passes the same script with another speed, and fails one that reads more keys', async t => {
  const { cwd, run } = await startInFolder(t, { members: 3 });
  const script = (read: string, waitMs: string) => `import { setTimeout } from 'node:timers/promises';
    export async function setup({ client }) {
      for (let n = 0; n < 10; n++) await client.put('key/' + n, 'value');
      await client.watch('last').created;
    }
    export default async function ({ client, iteration }) {
      await setTimeout(${waitMs});
      await client.txn({ success: [{ put: 'last', value: 'x' }, { get: 'key/1' }] });
      await client.getAll(${read}, { limit: 1 });
    }`;
  const before = await run(script("{ prefix: 'key/1' }", '0'), '--total', '200');
  const { methods, keysRead } = before.report.outcomes[0]!.script!.work!;
  assert.deepEqual([methods.Txn, methods.Range, keysRead], [1, 1, 2]);
  writeFileSync(join(cwd, 'before.json'), before.stdout);
  const gate = ['--total', '200', '--baseline', 'before.json', '--gate', 'work'];
  const slower = await run(script("{ prefix: 'key/1' }", 'iteration * 5'), ...gate);
  const wider = await run(script("{ prefix: 'key/' }", '0'), ...gate);
  const more = wider.report.baseline!.work!.filter(({ isMore }) => isMore).map(({ name }) => name);
  assert.deepEqual([slower.code, wider.code, more], [0, 1, ['keys read']], slower.stderr);
});

test('the output of pino and of a child process goes to standard error', async t => {
  const { run } = await startInFolder(t);
  const source = `import { execFileSync } from 'node:child_process';
    import pino from '${PINO}';
    export function setup() {
      pino({ base: null, timestamp: false }).info('logged');
      execFileSync(process.execPath, ['-p', '1 + 1'], { stdio: 'inherit' });
    }
    ${PUT}`;
  const { report, stderr } = await run(source, '--total', '1');
  assert.deepEqual([report.outcomes[0]!.requests, stderr], [1, '{"level":30,"msg":"logged"}\n2\n']);
});

test('a script that prints faster than the reader reads has no queue of output, and loses none', async t => {
  const { cwd, save } = await startInFolder(t);
  const source = `export default async function ({ client }) {
    for (let n = 0; n < 20; n++) console.log('x'.repeat(999_999));
    if (process.stdout.writableLength > 0) throw new Error('queued');
    await client.get('a');
  }`;
  const args = [KVORUM, 'bench', ...save(source), '--total', '1'];
  const command = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'ignore', 'pipe'], signal: t.signal });
  let printed = 0;
  command.stderr.on('data', chunk => (printed += chunk.length));
  const [code] = await once(command, 'close');
  assert.deepEqual([code, printed], [0, 20_000_000]);
});

test("the CPU time of a script's child processes is the run's own", ON_LINUX, async t => {
  const { run } = await startInFolder(t);
  const source = `import { execFileSync } from 'node:child_process';
    export default async function ({ client }) {
      execFileSync(process.execPath, ['-e', 'for (let u; u = process.cpuUsage(), u.user + u.system < 2e6; );']);
      await client.get('a');
    }`;
  const { resources, seconds } = (await run(source, '--total', '1')).report.outcomes[0]!;
  assert.ok(resources!.ownLoad! * seconds * countUsableCpus(readCpuQuota()) > 1, JSON.stringify(resources));
});

for (const isKilled of [false, true]) {
  test(`the processes of a script end when the command ${isKilled ? 'is killed' : 'ends'}`, ON_LINUX, async t => {
    const { cwd, save } = await startInFolder(t);
    const source = `import { spawn } from 'node:child_process';
      export function setup() {
        console.log('pids', process.pid, spawn('sleep', ['600']).pid);
      }
      ${PUT}`;
    const extent = isKilled ? ['--rate', '1', '--seconds', '600'] : ['--total', '1'];
    const command = startKvorum(t, ['bench', ...save(source), ...extent], { cwd });
    const pids = (await command.waitForLine('pids', 'stderr')).match(/\d+/g)!.map(Number);
    const { code } = await (isKilled ? command.stop('SIGKILL') : command.waitForExit());
    assert.deepEqual([pids.length, code === 0], [2, !isKilled]);
    await eventually(() => !pids.some(isRunning));
  });
}
