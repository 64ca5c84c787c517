import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Loop, type LoopMember } from '../../../src/member/server/loop.js';
import { Doorbell } from '../../../src/transport/doorbell.js';
import { createBoot } from '../in-thread.js';

/** Runs a turn for each of `actions`, and one more. Returns how the loop slept after each action. */
async function recordSleeps(t: TestContext, sharesThread: boolean, actions: ((doorbell: Doorbell) => void)[]) {
  const { boot } = createBoot('unused');
  const doorbell = new Doorbell(boot.doorbell);
  const sleeps: string[] = [];
  t.mock.method(doorbell, 'block', () => sleeps.push('block') > 0);
  t.mock.method(doorbell, 'wait', () => void sleeps.push('event loop'));
  const member = {
    ending: false,
    isLeader: false,
    turn: () => {
      member.ending = actions.length === 0;
      actions.shift()?.(doorbell);
      return 1;
    },
    metrics: { turned: () => {}, woke: () => {} },
    isSettled: () => true,
    hasTimedWork: () => false,
    takeActivity: () => false,
    requestPeerTicks: () => {},
    deferTick: () => {},
  };
  // No tick becomes due, which would replace a sleep.
  const settings = { ...boot.settings, heartbeatIntervalMs: 3_600_000 };
  await new Loop(member satisfies LoopMember, doorbell, { ...boot, settings }, sharesThread).run();
  return sleeps;
}

test('a member blocks between turns, except while a control call is in flight', async t => {
  const begin = (doorbell: Doorbell): void => doorbell.beginControlCall();
  const end = (doorbell: Doorbell): void => doorbell.endControlCall();
  const sleeps = await recordSleeps(t, false, [() => {}, begin, begin, end, end]);
  assert.deepEqual(sleeps, ['block', 'event loop', 'event loop', 'event loop', 'block']);
});

test('a member that shares its thread never blocks', async t => {
  assert.deepEqual(await recordSleeps(t, true, [() => {}, () => {}]), ['event loop', 'event loop']);
});
