/**
 * Power cuts at random points: the process dies, and unsynced writes and directory operations are lost or torn at
 * sector boundaries. This detects a server that responds before its fsync (etcd #14370), cannot open a log with a torn
 * tail (#14098, #15069), or cannot open a partly created directory (#16596).
 */
import { type TestContext, test } from 'node:test';
import { singleSeed } from '../support/seeds.js';
import { type CycleOptions, runCyclesUntil } from './cycles.js';
import { requireFaultyDisk } from './faulty-disk.js';
import { COMPACT_OFTEN, planKvorum } from './server-run.js';

function options(t: TestContext, members: number, cycles: number, cyclesPerDirectory: number): CycleOptions {
  const seed = singleSeed(t);
  return {
    plan: root => planKvorum(root, members, COMPACT_OFTEN),
    crash: 'power-cut',
    cycles,
    cyclesPerDirectory,
    seed,
  };
}

/** Repeats the cycles until unsynced data was lost, which shows that the cuts were more than kills. */
async function cutPower(t: TestContext, cycleOptions: CycleOptions): Promise<void> {
  const atStart = cycleOptions.moments === 'start';
  await runCyclesUntil(t, cycleOptions, atStart ? ['changesUndone'] : ['changesUndone', 'acknowledged']);
}

test('three members lose no acknowledged write in power cuts', async t => {
  if (await requireFaultyDisk(t)) await cutPower(t, options(t, 3, 5, 5));
});

test('three members lose no acknowledged write of one client, for which they use standby and late commits', async t => {
  if (!(await requireFaultyDisk(t))) return;
  const load = { writers: 1, readers: 0, sharedKeys: 8, compactions: false };
  await cutPower(t, { ...options(t, 3, 4, 4), plan: root => planKvorum(root, 3), load, moments: 'load' });
});

test('a single member loses no acknowledged write in power cuts', async t => {
  if (await requireFaultyDisk(t)) await cutPower(t, options(t, 1, 3, 3));
});

test('a data directory survives power cuts while it is created (etcd #16596)', async t => {
  if (await requireFaultyDisk(t)) await cutPower(t, { ...options(t, 3, 3, 1), moments: 'start' });
});
