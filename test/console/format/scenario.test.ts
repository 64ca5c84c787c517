/** The state machine of the guided scenario. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  advanceScenario,
  beginScenario,
  describeScenario,
  findObstacle,
  type Scenario,
} from '../../../src/console/format/scenario.js';
import type { MemberState } from '../../../src/lab/responses.js';
import { sampleState } from './sample-state.js';

const CUTS = ['m1 m2', 'm1 m3'];
const isolating: Scenario = { step: 'isolating', member: 'm1', index: 0, divergent: 0 };
/** The new leader's log has the entries up to 10 from the previous term. */
const elected: Partial<MemberState> = {
  term: 3,
  leader: 'm2',
  lastIndex: 20,
  commitIndex: 20,
  terms: [
    [1, 2],
    [11, 3],
  ],
};
const majority = { m2: { ...elected, role: 'leader' }, m3: elected } as const;

test('each step of the scenario ends only when the cluster state shows its outcome', () => {
  let scenario = beginScenario(sampleState());
  const stepAfter = (...args: Parameters<typeof sampleState>): string => {
    scenario = advanceScenario(scenario, sampleState(...args));
    return scenario.step;
  };
  assert.equal(stepAfter(), 'writing');
  assert.equal(stepAfter({ m1: { commitIndex: 20 } }), 'ready');
  scenario = isolating;
  assert.equal(stepAfter(), 'isolating');
  assert.equal(stepAfter({}, CUTS), 'electing');
  assert.equal(stepAfter({ ...majority, m1: { lastIndex: 12 } }, CUTS), 'electing', 'm1 has not stepped down');
  const isolated = { role: 'follower', leader: null, lastIndex: 14 } as const;
  assert.equal(stepAfter({ ...majority, m1: isolated }, CUTS), 'diverged');
  assert.equal(stepAfter({ ...majority, m1: isolated }), 'healing');
  assert.equal(stepAfter({ ...majority, m1: { ...isolated, leader: 'm2' } }), 'healing');
  assert.equal(stepAfter({ ...majority, m1: { ...elected, role: 'follower' } }), 'done');
  assert.equal(scenario.divergent, 4);
});

test('the scenario does not count an uncommitted entry that the new leader has as discarded', () => {
  const m1 = { role: 'follower', leader: null, commitIndex: 9, lastIndex: 14 } as const;
  const scenario = advanceScenario(isolating, sampleState({ ...majority, m1 }, CUTS));
  assert.match(describeScenario({ ...scenario, step: 'done' }), /m1 has discarded 4 /);
});

test('the scenario ends if another client kills the isolated member or heals it before the election', () => {
  assert.equal(advanceScenario(isolating, sampleState({ m1: { state: 'down' } }, CUTS)).step, 'interrupted');
  assert.equal(advanceScenario({ ...isolating, step: 'electing' }, sampleState()).step, 'interrupted');
});

test('the scenario needs three voters and a cluster without faults', () => {
  assert.equal(findObstacle(sampleState()), undefined);
  assert.match(findObstacle(sampleState({ m3: { role: 'learner', isLearner: true } })) ?? '', /Add 1 member/);
  assert.match(findObstacle(sampleState({}, ['m2 m3'])) ?? '', /without faults/);
});
