/**
 * Crashes of members that defragment constantly (etcd #14685: the index was committed, but not the data). kill -9 and
 * power cuts hit the copy, the switch to the copy and the removal of the previous state at random points.
 */
import { type TestContext, test } from 'node:test';
import { singleSeed } from '../support/seeds.js';
import { type CycleOptions, runCyclesUntil } from './cycles.js';
import { requireFaultyDisk } from './faulty-disk.js';
import { DEFAULT_LOAD } from './ledger-client.js';
import { COMPACT_OFTEN, planKvorum } from './server-run.js';

const REQUIRED_EVENTS = { acknowledged: 11, crashesWithTwoStores: 1 };

function options(t: TestContext, crash: CycleOptions['crash'], members: number, cycles: number): CycleOptions {
  const seed = singleSeed(t);
  return {
    plan: root => planKvorum(root, members, COMPACT_OFTEN),
    crash,
    cycles,
    cyclesPerDirectory: 10,
    seed,
    moments: 'load',
    load: { ...DEFAULT_LOAD, defragmentEvery: 40 },
  };
}

for (const { members, cycles } of [
  { members: 3, cycles: 3 },
  { members: 1, cycles: 2 },
]) {
  test(`kill -9 during defragmentation loses no write (etcd #14685), members: ${members}`, async t => {
    await runCyclesUntil(t, options(t, 'kill', members, cycles), REQUIRED_EVENTS);
  });

  test(`a power cut during defragmentation loses no write (etcd #14685), members: ${members}`, async t => {
    if (!(await requireFaultyDisk(t))) return;
    await runCyclesUntil(t, options(t, 'power-cut', members, cycles), { ...REQUIRED_EVENTS, changesUndone: 1 });
  });
}
