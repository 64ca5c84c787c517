import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KnownLeader } from '../../../src/member/server/known-leader.js';

test('a leader that is gone counts as known for as long as the longest timeout that etcd’s followers draw', () => {
  const known = new KnownLeader(1_000);
  assert.equal(known.counts(false, 5), false, 'nobody has ever been heard');
  assert.equal(known.counts(true, 5), true, 'elected, and not heard yet');
  known.heard(10_000);
  assert.deepEqual(
    [10_000, 11_999, 12_000].map(nowMs => known.counts(false, nowMs)),
    [true, true, false],
  );
  known.heard(12_500);
  assert.equal(known.counts(false, 14_000), true);
});
