/**
 * Measures work on a whole store: its duration, and the latency of another client's puts at the same member.
 *
 * Both sides have the same clients: the load generator, which discards the range's response unparsed, and etcdctl for
 * the snapshot. A restore runs each side's own command, including the start of its process.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { plural } from '../../../base/prose.js';
import type { Command } from '../../../host/data/watchdog.js';
import { Driver, type PhaseResult } from '../../../load/driver.js';
import { fixedRangeTemplate, requestTemplate } from '../../../load/request-templates.js';
import { createKeyGenerator, openUnaryLoad, runUnaryLoad } from '../../../load/unary-load.js';
import { inheritedOptions } from '../../../runtime/exec-argv.js';
import { Method } from '../../../wire/methods.js';
import { connectTo } from '../../connect/server.js';
import type { Reading } from '../figures.js';
import type { BenchPlan } from '../flags.js';
import { countErrors } from '../method.js';
import { count } from '../numbers.js';
import type { Program, Task } from '../runner.js';
import { waitUntilIdle } from '../settle.js';
import { MAIN_PATH } from '../start-cluster.js';
import type { Target } from '../target.js';
import { fill } from '../workloads.js';
import { requireTool, runTool } from './tools.js';

/** The concurrent puts are an open loop, so that a stall counts for every put that it delays. */
const OTHER_PUTS = { prefix: 'other/', keys: 100, rate: 500, outstanding: 1_000 } as const;
const TIMEOUT_MS = 120_000;

/** Returns the setup and the tasks for the key space of `plan`. `etcdBinary` locates etcdctl. */
export function createBulkProgram(plan: BenchPlan, etcdBinary: string): Pick<Program, 'prepare' | 'tasks'> {
  const range = `range of ${count(plan.keySpace)} keys`;
  const task = (row: string, work: (target: Target) => Promise<unknown>): Task => ({
    row,
    isCold: false,
    run: target => measureWithPuts(row, target, () => work(target)),
  });
  return {
    prepare: target => fillCompletely(plan, target),
    tasks: [
      task(range, readRange),
      { row: 'snapshot save and restore', isCold: false, run: target => saveAndRestore(target, etcdBinary) },
      task('hashkv', target => callFirstMember(target, Method.HashKv)),
      task('defragment', target => callFirstMember(target, Method.Defragment)),
    ],
  };
}

/** Writes the key space of `plan`, and waits until the cluster is idle. Rejects if a put fails. */
export async function fillCompletely(plan: BenchPlan, target: Target): Promise<void> {
  const fromMs = performance.now();
  checkErrors('a put of the setup', { errors: await fill(plan, target) });
  await waitUntilIdle(target, (performance.now() - fromMs) / 1_000, true);
}

async function measureWithPuts(row: string, target: Target, work: () => Promise<unknown>): Promise<Reading[]> {
  const { prefix, keys, rate, outstanding } = OTHER_PUTS;
  const driver = new Driver(outstanding);
  const calls = { templates: [requestTemplate('put', { prefix })], nextKey: createKeyGenerator('sequential', keys) };
  const load = await openUnaryLoad(driver, { ...firstMember(target), ...calls });
  let isDone = false;
  const putting = driver.run(load, { rate, isDone: () => isDone }).finally(() => load.close());
  const durationMs = await measureMs(work).finally(() => {
    isDone = true;
    return putting;
  });
  const puts = await putting;
  const failed = countErrors(puts);
  if (failed > 0)
    target.note(`${plural(failed, 'put')} failed during ${row} on ${target.name}; the p99 excludes them.`);
  await waitUntilIdle(target, durationMs / 1_000, true);
  return [
    { row, unit: 'ms', value: durationMs },
    { row: `p99 of puts during ${row.replace(/ of .*/, '')}`, unit: 'ms', value: puts.latencyMs.p99 },
  ];
}

async function readRange(target: Target): Promise<void> {
  const keys = { key: target.prefix, rangeEnd: target.prefix.replace(/\/$/, '0') };
  const templates = [fixedRangeTemplate({ ...keys, limit: 0, isSerializable: false, countOnly: false })];
  const range = { templates, nextKey: () => 0, outstanding: 1, requests: 1 };
  checkErrors('the range', await runUnaryLoad({ ...firstMember(target), ...range }));
}

async function callFirstMember(target: Target, method: Method): Promise<void> {
  const { tls } = target.access;
  const client = connectTo({ endpoints: target.endpoints.slice(0, 1), ...(tls && { tls }) });
  await client.channel.unary(method, new Uint8Array(), { timeoutMs: TIMEOUT_MS }).finally(() => client.close());
}

async function saveAndRestore(target: Target, etcdBinary: string): Promise<Reading[]> {
  const { caFile, etcdBinary: ownBinary, workspace } = target.started;
  const etcdctl = requireTool(etcdBinary, 'etcdctl');
  const directory = await mkdtemp(join(workspace.directory, 'snapshot-'));
  try {
    const file = join(directory, 'snapshot.db');
    const access = ['--endpoints', target.endpoints[0] as string, ...(caFile ? ['--cacert', caFile] : [])];
    const save = () => runTool(target, [etcdctl, ...access, 'snapshot', 'save', file], { timeoutMs: TIMEOUT_MS });
    const saved = await measureWithPuts('snapshot save', target, save);
    const restore = ['snapshot', 'restore', file, '--data-dir', join(directory, 'restored')];
    const command: Command =
      ownBinary === undefined
        ? [process.execPath, ...inheritedOptions().execArgv, MAIN_PATH, ...restore, '--members', '1']
        : [requireTool(ownBinary, 'etcdutl', 'etcdctl'), ...restore];
    const value = await measureMs(() => runTool(target, command, { timeoutMs: TIMEOUT_MS }));
    return [...saved, { row: 'snapshot restore into one member', unit: 'ms', value }];
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function firstMember({ access }: Target): Target['access'] {
  return { ...access, endpoints: access.endpoints.slice(0, 1) };
}

async function measureMs(work: () => Promise<unknown>): Promise<number> {
  const fromMs = performance.now();
  await work();
  return performance.now() - fromMs;
}

function checkErrors(subject: string, { errors: [error] }: Pick<PhaseResult, 'errors'>): void {
  if (error !== undefined) throw new Error(`${subject} failed: ${error.message}`);
}
