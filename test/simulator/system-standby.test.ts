/** Standby in simulated time: members save turns and fsyncs, and clients observe no difference. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MEMBER_DEFAULTS } from '../../src/host/config/defaults.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Doorbell } from '../../src/transport/doorbell.js';
import { Scalar } from '../../src/transport/metric-cells.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

/** Enough puts for the followers to go on standby. */
const PUTS = 50;
/** The leader's wait for a slow follower, and the time for the turns around it. */
const STALL_MS = 10 + 2;
/** Settings with which a test cannot pass because of a tick. */
const RARE_TICKS = { settings: { heartbeatIntervalMs: 2_000, electionTimeoutMs: 20_000 } };

const isOnStandby = ({ bell }: SimulatedMember): boolean => new Doorbell(bell).isOnStandby;
const readRevision = ({ metrics }: SimulatedMember): bigint => BigInt(metrics.get(Scalar.currentRevision));

for (const pauseMs of [0, 20]) {
  test(`a serializable read at a follower on standby sees the last put, with ${pauseMs} ms between puts`, () =>
    withLoadFixture(fixture => {
      for (const member of fixture.followers) {
        const revision = fixture.puts(PUTS, pauseMs);
        assert.ok(isOnStandby(member));
        assert.equal(fixture.call(member, 'Range', { key: KEY, serializable: true }), revision);
        fixture.wait(1);
        assert.equal(isOnStandby(member), false);
      }
    }));

  test(`a follower with a watcher delivers an event within 1 ms of the response, with ${pauseMs} ms between puts`, () =>
    withLoadFixture(fixture => {
      const from = fixture.puts(PUTS, pauseMs);
      for (const { position } of fixture.followers) fixture.watchers.follow(position, from);
      fixture.wait(5);
      for (let count = 0; count < 2 * PUTS; count += 1) {
        const revision = fixture.puts(1, pauseMs);
        assert.ok(fixture.until(() => fixture.watchers.haveReceived(revision)) < 1);
      }
    }));
}

test('a follower on standby catches up with 500 large puts before it serves a read', () =>
  withLoadFixture(
    fixture => {
      const put = () => fixture.call(fixture.leader, 'Put', { key: KEY, value: Buffer.alloc(8 << 10) });
      for (const member of fixture.followers) {
        const revision = Array.from({ length: 500 }, put).at(-1);
        assert.equal(fixture.call(member, 'Range', { key: KEY, serializable: true }), revision);
      }
    },
    { limits: { ringBytes: 8 << 20 } },
  ));

test('followers on standby apply the last put within 100 ms, and leave the standby when the puts end', () =>
  withLoadFixture(fixture => {
    const revision = fixture.puts(PUTS);
    assert.ok(fixture.until(() => fixture.followers.every(member => readRevision(member) === revision)) < 101);
    fixture.until(() => !fixture.followers.some(isOnStandby));
  }, RARE_TICKS));

for (const method of ['Put', 'Range'] as const) {
  for (const members of [3, 5]) {
    test(`a follower that hangs delays only one ${method} of a cluster of ${members}, by at most 10 ms`, () =>
      withLoadFixture(
        fixture => {
          const measureCall = (): number => fixture.measureMs(() => fixture.call(fixture.leader, method));
          for (const member of fixture.followers) {
            fixture.puts(PUTS);
            fixture.wait(1);
            fixture.cluster.hang(member, 60_000);
            assert.ok(measureCall() < STALL_MS);
            for (let count = 0; count < 20; count += 1) assert.ok(measureCall() < 2);
            fixture.cluster.resume(member);
          }
        },
        { ...RARE_TICKS, members },
      ));
  }
}

test('a slow follower stays outside the quorum although it catches up between the puts', () =>
  withLoadFixture(fixture => {
    for (const { position } of fixture.followers) {
      const delay = { minDelayMs: 50, maxDelayMs: 50 };
      fixture.cluster.setLinkFaults((_, to) => (to === position ? delay : {}));
      fixture.puts(1, 500);
      for (let count = 0; count < 5; count += 1) {
        fixture.wait(500);
        assert.ok(fixture.measureMs(() => fixture.puts(1)) < 2);
      }
    }
  }));

test('a failover after a partition takes no longer on average if a follower is on standby', t => {
  const measureMeanMs = (settleMs: number): number => {
    const measure = (fixture: LoadFixture): number => {
      const { cluster, leader } = fixture;
      fixture.puts(PUTS, 5);
      fixture.wait(settleMs);
      cluster.setLinkFaults((from, to) => ({ cut: from === leader.position || to === leader.position }));
      return fixture.until(() => (cluster.leader ?? leader) !== leader);
    };
    const times = Array.from({ length: 30 }, (_, seed) => withLoadFixture(measure, { seed }));
    return times.reduce((sum, ms) => sum + ms) / times.length;
  };
  const [laggingMs, equalMs] = [measureMeanMs(0), measureMeanMs(101)];
  t.diagnostic(`${laggingMs.toFixed(0)} ms with a lagging follower, ${equalMs.toFixed(0)} ms without`);
  assert.ok(laggingMs < equalMs + MEMBER_DEFAULTS.heartbeatIntervalMs);
});
