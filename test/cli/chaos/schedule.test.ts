/** The chaos schedule depends only on its seed, and no seed omits a kind of fault. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createSchedule } from '../../../src/cli/exec/chaos/schedule.js';

function take<Item>(items: Iterator<Item, never>, count: number): Item[] {
  return Array.from({ length: count }, () => items.next().value);
}

test('a seed gives the same schedule, in whichever order its two sequences are read', () => {
  const [first, second, other] = [createSchedule(7), createSchedule(7), createSchedule(8)];
  const requestFaults = take(first.requestFaults, 100);
  const clusterFaults = take(first.clusterFaults, 100);
  assert.deepEqual(take(second.clusterFaults, 100), clusterFaults);
  assert.deepEqual(take(second.requestFaults, 100), requestFaults);
  assert.notDeepEqual(take(other.requestFaults, 100), requestFaults);
  assert.notDeepEqual(take(other.clusterFaults, 100), clusterFaults);
});

test('the first round of every seed has every kind of fault, and its request faults fit into 40 writes', () => {
  for (let seed = 0; seed < 200; seed++) {
    const { requestFaults, clusterFaults } = createSchedule(seed);
    const round = take(requestFaults, 5);
    assert.deepEqual(
      round.map(fault => (fault.kind === 'error' ? `${fault.error} ${fault.when}` : fault.kind)).sort(),
      ['disconnect after', 'stall', 'stall', 'timeout after', 'timeout before'],
    );
    assert.ok(round.reduce((writes, { skip }) => writes + skip + 1, 0) <= 40);
    assert.equal(new Set(take(clusterFaults, 7).map(({ kind }) => kind)).size, 7);
  }
});
