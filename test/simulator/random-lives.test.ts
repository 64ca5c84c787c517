/** Lives of whole clusters by seed: nothing that was promised is broken, and one seed is one life. */
import './compile-early.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seeds } from '../support/seeds.js';
import { type Plan, planOf } from './plan.js';
import { plants } from './plants.js';
import { live } from './story.js';

// long-plants.test.ts holds that these lives still show their mistakes.
for (const [mistake, { life }] of Object.entries(plants)) {
  if (life === undefined) continue;
  test(`seed ${life.seed} no longer finds that ${mistake}`, () => {
    live(planOf(life.seed, life.calls));
  });
}

test('a leader whose last WAL record has a flipped bit loses no acknowledged write', () => {
  const { faults, events } = live(planOf(49_530, 50));
  assert.ok(faults.rot !== undefined && events['starts with an uncertain log']! > 0, 'the seed still has its scenario');
});

test('short lives under faults', () => {
  const calls = 50;
  for (const seed of seeds(170, 1_700)) {
    try {
      live(planOf(seed, calls));
    } catch (error) {
      throw new Error(`npm run simulate -- --seed ${seed} --calls ${calls}`, { cause: error });
    }
  }
});

test('a seed is one life, whichever came before it', () => {
  const plans = Array.from({ length: 6 }, (_, at) => ({ ...planOf(50 + at, 50), limits: { ringBytes: 1 << 10 } }));
  const hashOf = (plan: Plan): string => live(plan).hash;
  assert.deepEqual(plans.map(hashOf), plans.toReversed().map(hashOf).reverse());
});

test('a seed is one life: the machine has no part in it', () => {
  const real = { now: performance.now, hrtime: process.hrtime.bigint, random: Math.random, date: Date.now };
  const first = live(planOf(5));
  let asked = 0;
  const counted =
    <T>(value: T) =>
    () => {
      asked += 1;
      return value;
    };
  performance.now = counted(0);
  process.hrtime.bigint = counted(0n);
  Math.random = counted(0);
  Date.now = counted(0);
  try {
    assert.deepEqual(live(planOf(5)), first);
  } finally {
    Object.assign(performance, { now: real.now });
    process.hrtime.bigint = real.hrtime;
    Math.random = real.random;
    Date.now = real.date;
  }
  assert.equal(asked, 0, 'nobody asked for the time or for chance');
});
