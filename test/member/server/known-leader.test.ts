import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KnownLeader } from '../../../src/member/server/known-leader.js';

test("a silent leader counts as known for two election timeouts, the maximum of etcd's followers", () => {
  const known = new KnownLeader(1_000);
  assert.equal(known.isPresent(false, 5), false, 'no leader has sent a message');
  assert.equal(known.isPresent(true, 5), true, 'a leader is elected but has sent no message yet');
  known.recordMessage(10_000);
  assert.deepEqual(
    [10_000, 11_999, 12_000].map(nowMs => known.isPresent(false, nowMs)),
    [true, true, false],
  );
  known.recordMessage(12_500);
  assert.equal(known.isPresent(false, 14_000), true);
});
