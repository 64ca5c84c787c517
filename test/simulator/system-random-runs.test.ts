/** Seeded runs of a whole cluster violate no guarantee and are deterministic. */
import './compile-early.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { EVENTS, FULL_DISK_EVENTS } from './events.js';
import { addFullDisks, FAULT_KINDS, generatePlan, type Plan } from './plan.js';
import { runWorkload } from './workload.js';

test('a leader whose last WAL record has a flipped bit loses no acknowledged write', () => {
  // The seed of the fault selects the leader and a single bit.
  const faults = [{ kind: 'damaged last record', after: 20, seed: 2 }] as const;
  const { events } = runWorkload({ ...generatePlan(1, 50), thinkTimeMs: 1, faults, limits: {} });
  assert.deepEqual([events['last records with a flipped bit'], events['starts with an uncertain log']], [1, 1]);
});

test('a sole member starts after every power cut, and loses no acknowledged write to a damaged last record', t => {
  const reached = requireEvents(t, ['starts of a sole member refused', 'starts with an uncertain log']);
  const kinds = ['damaged last record', 'torn blackout', 'power', 'blackout'] as const;
  for (const seed of seeds(4, 40)) {
    const faults = Array.from({ length: 12 }, (_, at) => ({
      kind: kinds[at % kinds.length]!,
      after: 10 + 15 * at,
      seed: 100 * seed + at,
    }));
    const plan = { ...generatePlan(seed, 200), members: 1, syncMs: [], faults, limits: { walFileBytes: 16 << 10 } };
    reached.countAll(Object.entries(runWorkload(plan).events));
  }
});

test('members survive full disks, also those whose free space predicts no rejected write', t => {
  const reached = requireEvents(t, FULL_DISK_EVENTS);
  for (const seed of seeds(4, 60)) {
    const plan = addFullDisks({ ...generatePlan(seed, 200), thinkTimeMs: 200, faults: [] });
    reached.countAll(Object.entries(runWorkload(plan).events));
  }
});

test('a defragmentation that ends after the heal cuts no power, which would drop the calls of the checks', () => {
  // With this seed, the fault chooses the power cut.
  const faults = [{ kind: 'defragmentation', after: 20, seed: 3 }] as const;
  const plan = { ...generatePlan(3, 20), members: 3, logins: false, finalChecks: [], syncMs: [20], limits: {}, faults };
  const lines: string[] = [];
  runWorkload(plan, (_, line) => lines.push(line));
  const afterHeal = lines.slice(lines.indexOf('all faults are healed')).join('\n');
  assert.match(afterHeal, /finished defragmenting/);
  assert.doesNotMatch(afterHeal, /loses power/);
});

test('short simulation runs with random faults pass all checkers', async t => {
  const reached = requireEvents(t, [], [...FAULT_KINDS, ...EVENTS]);
  for (const seed of seeds(8, 500)) {
    await t.test(`SEEDS=${seed}`, async () => {
      // Lets the report of the previous seed reach the runner, whose watchdog waits for progress.
      await setImmediate();
      const calls = 50;
      try {
        const { faults, events } = runWorkload(generatePlan(seed, calls));
        reached.countAll(Object.entries({ ...faults, ...events }));
      } catch (error) {
        throw new Error(`npm run simulate -- --seed ${seed} --calls ${calls}`, { cause: error });
      }
    });
  }
});

test('a simulation run does not depend on the runs before it', () => {
  const plans = Array.from({ length: 6 }, (_, at) => ({
    ...generatePlan(50 + at, 50),
    limits: { ringBytes: 1 << 10 },
  }));
  const hashOf = (plan: Plan): string => runWorkload(plan).hash;
  assert.deepEqual(plans.map(hashOf), plans.toReversed().map(hashOf).reverse());
});

test('a simulation run does not depend on the real clock or random source', () => {
  const real = { now: performance.now, hrtime: process.hrtime.bigint, random: Math.random, date: Date.now };
  const first = runWorkload(generatePlan(5));
  let realCalls = 0;
  const counted =
    <T>(value: T) =>
    () => {
      realCalls += 1;
      return value;
    };
  performance.now = counted(0);
  process.hrtime.bigint = counted(0n);
  Math.random = counted(0);
  Date.now = counted(0);
  try {
    assert.deepEqual(runWorkload(generatePlan(5)), first);
  } finally {
    Object.assign(performance, { now: real.now });
    process.hrtime.bigint = real.hrtime;
    Math.random = real.random;
    Date.now = real.date;
  }
  assert.equal(realCalls, 0, 'the real clock and random source were not used');
});
