/** The metric of the round trip between two members, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PeerHistogram } from '../../src/transport/metric-cells.js';
import { withLoadFixture } from './load-fixture.js';

test('the round trip of a delayed link is measured, also if it exceeds the interval of keep-alives', () => {
  for (const delayMs of [200, 1_000]) {
    withLoadFixture(fixture => {
      const { metrics } = fixture.leader;
      const read = () => {
        const { counts, sum } = metrics.read(PeerHistogram.roundTripFine, metrics.peers()[0]!.from);
        return { count: counts.reduce((total, count) => total + count), sum };
      };
      const before = read();
      fixture.cluster.setLinkFaults(() => ({ minDelayMs: delayMs, maxDelayMs: delayMs }));
      fixture.until(() => read().count >= before.count + 3);
      const meanMs = (1_000 * (read().sum - before.sum)) / 3;
      assert.ok(Math.abs(meanMs - 2 * delayMs) < 10, `${meanMs} ms`);
    });
  }
});
