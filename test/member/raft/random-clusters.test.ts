/** Random clusters under random faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { Simulation } from './support/simulation.js';

const SEEDS = seeds(20, 600);

test(`${SEEDS.length} random clusters keep the Raft invariants under faults and recover`, t => {
  const often = SEEDS.length + 1;
  const required = {
    applied: often,
    readsConfirmed: often,
    snapshotsInstalled: often,
    confChanges: often,
    recordsLost: often / 4,
  };
  const events = requireEvents(t, required);
  for (const seed of SEEDS) {
    try {
      const result = new Simulation(seed).run();
      for (const name of Object.keys(required) as (keyof typeof required)[]) events.count(name, result[name]);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
});

test('the same seed reproduces the same Raft simulation run (I24)', () => {
  for (const seed of [7, 8, 9]) {
    assert.deepEqual(new Simulation(seed).run(), new Simulation(seed).run());
  }
});
