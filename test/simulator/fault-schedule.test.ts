/** When a schedule begins and ends its faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { FaultSchedule } from '../../src/simulator/fault-schedule.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { VirtualTime } from '../../src/simulator/time.js';

const MEMBER = {} as SimulatedMember;

function createSchedule(seed: number) {
  const time = new VirtualTime(seed);
  const state = { begun: 0, active: 0, isEnabled: true, responder: undefined as unknown, onEnd: (): void => {} };
  const begin = (_durationMs: number, responder: unknown) => {
    assert.equal(state.active, 0, 'two faults are active');
    state.begun += 1;
    state.active += 1;
    state.responder = responder;
    return () => {
      state.active -= 1;
      state.onEnd();
    };
  };
  const schedule = new FaultSchedule(time, new Prng(seed), { gapMsMax: 6_000, begin }, () => state.isEnabled);
  const pass = (durationMs: number): void => {
    const endMs = time.nowMs + durationMs;
    while (time.dueMs <= endMs) {
      time.nowMs = time.dueMs;
      time.next();
    }
    time.nowMs = endMs;
  };
  const exchange = (): void => {
    schedule.onRequest();
    schedule.onResponse(MEMBER);
    pass(0);
  };
  schedule.scheduleNext();
  return { schedule, state, pass, exchange };
}

test('the first request triggers a fault with every seed, at the response or without one', () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const answered = createSchedule(seed);
    answered.exchange();
    assert.deepEqual([answered.state.active, answered.state.responder], [1, MEMBER]);
    const unanswered = createSchedule(seed);
    unanswered.schedule.onRequest();
    unanswered.pass(3);
    assert.deepEqual([unanswered.state.begun, unanswered.state.responder], [1, undefined]);
  }
});

for (const [requests, faults] of [
  [10, 5.4],
  [1_000, 23],
  [100_000, 41],
] as const) {
  test(`${requests} requests trigger about ${faults} faults, one at a time`, () => {
    const runs = 40;
    let begun = 0;
    for (let seed = 1; seed <= runs; seed += 1) {
      const { state, exchange } = createSchedule(seed);
      for (let request = 0; request < requests; request += 1) exchange();
      begun += state.begun;
    }
    assert.ok(Math.abs(begun / runs / faults - 1) < 0.1, `${begun / runs} faults`);
  });
}

test('faults continue by time after one that a request has triggered', () => {
  const { state, pass, exchange } = createSchedule(1);
  exchange();
  pass(120_000);
  assert.ok(state.begun > 10, `${state.begun} faults`);
});

test('no fault begins once the end of the previous one has disabled the schedule', () => {
  const { state, pass, exchange } = createSchedule(1);
  state.onEnd = () => {
    state.isEnabled = false;
  };
  for (let request = 0; request < 100; request += 1) exchange();
  assert.equal(state.isEnabled, false);
  pass(60_000);
  assert.deepEqual([state.begun, state.active], [1, 0]);
});
