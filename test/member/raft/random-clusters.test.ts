/** Random clusters under random faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seeds } from '../../support/seeds.js';
import { Simulation } from './support/simulation.js';

const SEEDS = seeds(20, 600);

test(`${SEEDS.length} random clusters keep the Raft invariants under faults and recover`, () => {
  const total = { applied: 0, readsConfirmed: 0, snapshotsInstalled: 0, confChanges: 0 };
  let recordsLost = 0;
  for (const seed of SEEDS) {
    try {
      const result = new Simulation(seed).run();
      total.applied += result.applied;
      total.readsConfirmed += result.readsConfirmed;
      total.snapshotsInstalled += result.snapshotsInstalled;
      recordsLost += result.recordsLost;
      total.confChanges += result.confChanges;
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
  if (SEEDS.length === 1) return;
  // Guard against a simulation that exercises too little to find bugs.
  for (const [what, count] of Object.entries(total)) assert.ok(count > SEEDS.length, `${what}: only ${count}`);
  assert.ok(recordsLost > SEEDS.length / 4, `records lost: only ${recordsLost}`);
});

test('the same seed reproduces the same Raft simulation run (I24)', () => {
  for (const seed of [7, 8, 9]) {
    assert.deepEqual(new Simulation(seed).run(), new Simulation(seed).run());
  }
});
