/** The metric of late heartbeats, after a stall in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Scalar } from '../../src/transport/metric-cells.js';
import { type LoadFixture, withLoadFixture } from './load-fixture.js';

function countAfterStall(fixture: LoadFixture): number {
  const { cluster, leader } = fixture;
  fixture.puts(3, 100);
  cluster.pause(leader, 800);
  fixture.wait(2_000);
  return leader.metrics.get(Scalar.heartbeatSendFailures);
}

test('a stalled leader counts a late heartbeat only if it has a follower', () => {
  const counts = [1, 3].map(members => withLoadFixture(countAfterStall, { members }));
  assert.deepEqual(counts, [0, 1]);
});
