/**
 * kill -9 of the whole process at random points. No acknowledged or read value is lost, the server restarts without
 * manual repair, and all members have the same data.
 */
import { test } from 'node:test';
import { fewOrMany, isThorough, singleSeed } from '../support/seeds.js';
import { runCyclesUntil } from './cycles.js';
import { COMPACT_OFTEN, planKvorum } from './server-run.js';

for (const { members, cycles } of [
  { members: 3, cycles: fewOrMany(1, 6) },
  { members: 1, cycles: fewOrMany(0, 3) },
]) {
  if (cycles === 0) continue;
  test(`no acknowledged write is lost in ${cycles} random kill -9 cycles, members: ${members}`, async t => {
    const seed = singleSeed(t);
    const plan = (root: string) => planKvorum(root, members, COMPACT_OFTEN);
    const options = {
      plan,
      crash: 'kill',
      cycles,
      cyclesPerDirectory: 25,
      seed,
      ...(!isThorough && { moments: 'load' as const }),
    } as const;
    await runCyclesUntil(t, options, { acknowledged: cycles + 1 });
  });
}
