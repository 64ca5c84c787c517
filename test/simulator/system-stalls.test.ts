/** A member that is busy with one long turn causes no election, and costs no lease its time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Doorbell } from '../../src/transport/doorbell.js';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { type LoadFixture, withLoadFixture } from './load-fixture.js';

const TTL_MS = 5_000;

/** Lets `members` spend `forMs` in one turn. */
function stall(fixture: LoadFixture, members: readonly SimulatedMember[], forMs: number): void {
  for (const member of members) {
    new Doorbell(member.bell).beginTurn();
    fixture.cluster.hang(member, forMs);
  }
  fixture.wait(forMs);
  for (const { bell } of members) new Doorbell(bell).endTurn();
}

const STALLED: Record<string, (fixture: LoadFixture) => readonly SimulatedMember[]> = {
  'the leader': ({ leader }) => [leader],
  'a follower': ({ followers }) => followers.slice(1),
  'both followers': ({ followers }) => followers,
};

for (const [name, select] of Object.entries(STALLED)) {
  test(`a turn of 20 s in ${name} keeps the term and a lease of 5 s, which then expires`, () => {
    withLoadFixture(fixture => {
      const { cluster, leader } = fixture;
      const grant = encode('etcdserverpb.LeaseGrantRequest', { ID: 7n, TTL: BigInt(TTL_MS / 1_000) });
      assert.equal(fixture.request(leader, Method.LeaseGrant, grant), 'ok');
      const { lastTerm } = leader.running!.report();
      const hasLease = (): boolean => leader.running!.state.applier.lessor.has(7n);
      stall(fixture, select(fixture), 20_000);
      const leftMs = fixture.until(() => !hasLease());
      assert.ok(leftMs > TTL_MS / 2 && leftMs < TTL_MS + 2_000, `the lease had ${leftMs} ms left`);
      assert.deepEqual([cluster.leader === leader, leader.running!.report().lastTerm], [true, lastTerm]);
    });
  });
}

test('a leader whose turn does not end is replaced', () => {
  withLoadFixture(fixture => {
    const { cluster, leader } = fixture;
    new Doorbell(leader.bell).beginTurn();
    cluster.hang(leader, 600_000);
    assert.ok(cluster.run(cluster.time.nowMs + 60_000, () => (cluster.leader ?? leader) !== leader));
  });
});
