/**
 * One fsync fails with EIO at a random point under load. Its data never becomes durable, although a second fsync of the
 * same file would succeed ("fsyncgate"). The affected member must therefore restart from what is on disk. A subsequent
 * power cut shows that no acknowledged write depended on the lost pages.
 */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Prng } from '../../src/base/prng.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { eventually } from '../support/wait.js';
import { type DiskEvent, requireFaultyDisk } from './faulty-disk.js';
import { Ledger } from './ledger.js';
import { DEFAULT_LOAD, LedgerClient } from './ledger-client.js';
import { planKvorum, type ServerPlan, ServerRun } from './server-run.js';
import { verify } from './verify.js';

/** Range of the index of the failing sync. Starting three members takes about 60 syncs, and the load follows. */
const FAIL_SYNC_BOUNDS = { min: 90, max: 250 } as const;
const LOAD_AFTER_ERROR_MS = 500;

async function check(ledger: Ledger, server: ServerRun): Promise<void> {
  const clients = await server.ready();
  try {
    await verify(ledger, clients);
  } finally {
    for (const client of clients) client.close();
  }
}

function hasFailed(events: readonly DiskEvent[]): boolean {
  return events.some(({ event }) => event === 'sync-failed');
}

/** Runs the load until shortly after the sync has failed. */
async function loadThroughError(ledger: Ledger, server: ServerRun, prng: Prng): Promise<void> {
  const load = new LedgerClient(ledger, server.plan.endpoints, prng, DEFAULT_LOAD);
  const running = load.run();
  try {
    await eventually(() => server.diskEvents, hasFailed);
    await Promise.race([delay(LOAD_AFTER_ERROR_MS), server.exited]);
  } finally {
    load.stop();
    await running;
  }
}

async function runWithSyncError(
  plan: ServerPlan,
  ledger: Ledger,
  prng: Prng,
  report: string,
): Promise<readonly DiskEvent[]> {
  const { min, max } = FAIL_SYNC_BOUNDS;
  const faults = { seed: prng.nextUint32(), failSyncAt: min + prng.nextBelow(max - min) };
  const server = await ServerRun.startOnFaultyDisk(plan, faults, report);
  let exited = false;
  void server.exited.then(() => {
    exited = true;
  });
  try {
    await check(ledger, server);
    await loadThroughError(ledger, server, prng);
    // The whole server may exit. In that case the next run verifies the data.
    if (!exited) await check(ledger, server);
  } finally {
    await server.cutPower();
  }
  return server.diskEvents;
}

async function run(t: TestContext, members: number, runs: number): Promise<void> {
  if (!(await requireFaultyDisk(t))) return;
  const seed = singleSeed(t);
  const prng = new Prng(seed);
  // Not a `temporaryDirectory`, because it is kept after a failure.
  const root = await mkdtemp(join(tmpdir(), 'kvorum-fsync-'));
  const plan = await planKvorum(root, members);
  await mkdir(plan.directory);
  const ledger = new Ledger();
  try {
    for (let round = 0; round < runs; round++) {
      const events = await runWithSyncError(plan, ledger, prng, join(root, `events-${round}.jsonl`));
      assert(hasFailed(events), 'no sync failed, so the test proves nothing');
      const retried = events.filter(({ event }) => event === 'sync-after-failure');
      assert.deepEqual(retried, [], 'a file was synced again after its sync had failed');
    }
    const last = ServerRun.start(plan);
    try {
      await check(ledger, last);
    } finally {
      await last.terminate();
    }
  } catch (error) {
    ledger.dump(join(root, 'ledger.jsonl'));
    throw new Error(`seed ${seed}, kept in ${root}: ${String(error)}`, { cause: error });
  }
  requireEvents(t, ['acknowledged writes']).count('acknowledged writes', ledger.history.size);
  await rm(root, { recursive: true });
}

test('a failed fsync on one of three members loses no acknowledged write', t => run(t, 3, 2));
test('a failed fsync on the only member loses no acknowledged write', t => run(t, 1, 2));
