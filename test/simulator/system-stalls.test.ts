/** Long turns cause no election and lose no renewal, but they extend no lease, and are not seen across a cut link. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Peer } from '../../src/host/grpc/call.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Doorbell } from '../../src/transport/doorbell.js';
import type { Faults } from '../../src/transport/faults.js';
import { Method } from '../../src/wire/methods.js';
import { decode, encode } from '../../src/wire/schema.js';
import { type LoadFixture, withLoadFixture } from './load-fixture.js';

const TTL_MS = 5_000;
/** A tick, the host's response and a commit. */
const REVOCATION_MS = 200;
/** Two election timeouts, the idle interval in which the fault began, and the votes. */
const ELECTION_MS = 3_200;
const OTHER_PROCESS: Peer = { address: '10.0.0.1', port: 1, commonName: undefined };

/** Lets `members` begin a turn of `forMs`. */
function beginTurns({ cluster }: LoadFixture, members: readonly SimulatedMember[], forMs: number): void {
  for (const member of members) {
    const doorbell = new Doorbell(member.bell);
    doorbell.beginTurn(cluster.time.nowMs, member.running!.isLeader);
    member.busyMs = cluster.time.nowMs + forMs;
    cluster.time.after(forMs, () => doorbell.endTurn());
  }
}

/** Keeps `members` in turns of one second, until `done` returns true. Returns the elapsed time. */
function keepBusy(fixture: LoadFixture, members: readonly SimulatedMember[], done: () => boolean): number {
  const { cluster } = fixture;
  return fixture.measureMs(() => {
    for (let turn = 0; turn < 60 && !done(); turn += 1) {
      beginTurns(fixture, members, 1_000);
      cluster.run(cluster.time.nowMs + 1_001, done);
    }
  });
}

function grant(fixture: LoadFixture, ID: bigint): void {
  const request = encode('etcdserverpb.LeaseGrantRequest', { ID, TTL: BigInt(TTL_MS / 1_000) });
  assert.equal(fixture.request(fixture.leader, Method.LeaseGrant, request), 'ok');
}

/** Sends a renewal, by default from the host's thread. The result gets its TTL with the response. */
function renew({ port }: SimulatedMember, ID: bigint, peer?: Peer): { ttl?: bigint; cancel(): void } {
  const renewal: ReturnType<typeof renew> = { cancel: () => port.cancel(stream) };
  const received = (message: Uint8Array): void => {
    renewal.ttl = decode('etcdserverpb.LeaseKeepAliveResponse', message).TTL;
  };
  const stream = port.openStream(Method.LeaseKeepAlive, false, { received, ended: () => {}, ...(peer && { peer }) });
  port.send(stream, encode('etcdserverpb.LeaseKeepAliveRequest', { ID }));
  return renewal;
}

function listLeases({ leader }: LoadFixture): bigint[] {
  return leader.running!.state.applier.lessor.list();
}

function readTerms({ cluster }: LoadFixture): number[] {
  return cluster.members.map(({ running }) => running!.report().lastTerm);
}

const BUSY: Record<string, (fixture: LoadFixture) => readonly SimulatedMember[]> = {
  'the leader': ({ leader }) => [leader],
  'a follower': ({ followers }) => followers.slice(1),
  'both followers': ({ followers }) => followers,
  'all members': ({ cluster }) => cluster.members,
};

for (const [name, select] of Object.entries(BUSY)) {
  test(`a turn of 20 s in ${name} keeps the term and the renewed leases, and extends no abandoned one`, () => {
    withLoadFixture(fixture => {
      const { cluster, leader } = fixture;
      for (const id of [1n, 2n, 3n, 4n]) grant(fixture, id);
      const terms = readTerms(fixture);
      beginTurns(fixture, select(fixture), 20_000);
      fixture.wait(TTL_MS - 100);
      const busy = select(fixture);
      // A renewal at an idle member would be served, or reach its request timeout.
      const renewals = [1n, 2n].map((id, at) => renew(busy.at(-at)!, id));
      fixture.wait(300);
      const late = renew(busy[0]!, 3n);
      fixture.wait(20_000 - TTL_MS - 200 + 2 * REVOCATION_MS);
      assert.deepEqual(listLeases(fixture).sort(), [1n, 2n]);
      assert.deepEqual(
        [...renewals, late].map(({ ttl }) => ttl),
        [5n, 5n, 0n],
      );
      assert.ok(fixture.until(() => listLeases(fixture).length === 0) < TTL_MS + 500 + REVOCATION_MS);
      assert.deepEqual([cluster.leader === leader, readTerms(fixture)], [true, terms]);
    });
  });

  test(`an abandoned lease ends within its TTL and one turn, while every turn of ${name} takes a second`, () => {
    withLoadFixture(fixture => {
      grant(fixture, 1n);
      const terms = readTerms(fixture);
      const livedMs = keepBusy(fixture, select(fixture), () => listLeases(fixture).length === 0);
      const stallMs = name === 'a follower' ? 0 : 1_000;
      assert.ok(livedMs > TTL_MS - 1 && livedMs < TTL_MS + stallMs + REVOCATION_MS, `${livedMs} ms`);
      assert.deepEqual(readTerms(fixture), terms);
    });
  });
}

const LOST_RENEWALS: Record<string, (fixture: LoadFixture, follower: SimulatedMember) => void> = {
  'at a paused member': ({ cluster }, follower) => cluster.pause(follower, 60_000),
  'behind a cut link to the leader': ({ cluster }, { position }) =>
    cluster.setLinkFaults(from => ({ cut: from === position })),
  'behind a link that drops everything': ({ cluster }, { position }) =>
    cluster.setLinkFaults(from => ({ dropRate: from === position ? 1 : 0 })),
};

for (const [name, inject] of Object.entries(LOST_RENEWALS)) {
  test(`a renewal that waits ${name} keeps no lease`, () => {
    withLoadFixture(fixture => {
      const follower = fixture.followers[0]!;
      grant(fixture, 1n);
      inject(fixture, follower);
      const renewal = renew(follower, 1n);
      assert.ok(fixture.until(() => listLeases(fixture).length === 0) < TTL_MS + REVOCATION_MS);
      assert.equal(renewal.ttl, undefined);
    });
  });
}

test('a renewal that waits at a busy member keeps its lease only until its client has gone', () => {
  withLoadFixture(fixture => {
    grant(fixture, 1n);
    beginTurns(fixture, fixture.followers.slice(0, 1), 25_000);
    const renewal = renew(fixture.followers[0]!, 1n);
    fixture.wait(2 * TTL_MS);
    assert.deepEqual(listLeases(fixture), [1n]);
    renewal.cancel();
    assert.ok(fixture.until(() => listLeases(fixture).length === 0) < REVOCATION_MS);
  });
});

test('a client in another process has a whole TTL after a response that a long turn has delayed', () => {
  withLoadFixture(fixture => {
    const follower = fixture.followers[0]!;
    const { lessor } = fixture.leader.running!.state.applier;
    grant(fixture, 1n);
    fixture.wait(1_500);
    const renewal = renew(follower, 1n, OTHER_PROCESS);
    fixture.until(() => lessor.timesLeft().get(1n) === TTL_MS);
    beginTurns(fixture, [follower], 4_000);
    assert.ok(fixture.until(() => renewal.ttl === 5n) >= 4_000, 'the response has waited');
    const livedMs = fixture.until(() => listLeases(fixture).length === 0);
    assert.ok(livedMs >= TTL_MS && livedMs < TTL_MS + REVOCATION_MS, `${livedMs} ms`);
  });
});

test('a delayed response keeps a lease only for that delay, if the clock is advanced to its expiry', () => {
  withLoadFixture(fixture => {
    const follower = fixture.followers[0]!;
    grant(fixture, 1n);
    beginTurns(fixture, [follower], 300);
    const renewal = renew(follower, 1n, OTHER_PROCESS);
    fixture.until(() => renewal.ttl === 5n);
    fixture.cluster.clockOffset.add(TTL_MS);
    fixture.cluster.requestTicks();
    assert.ok(fixture.until(() => listLeases(fixture).length === 0) < 300 + REVOCATION_MS);
  });
});

const CUTS: Record<string, (from: number, to: number, leader: number) => Partial<Faults>> = {
  'is partitioned': (from, to, leader) => ({ cut: from === leader || to === leader }),
  'cannot send': (from, _to, leader) => ({ cut: from === leader }),
  'loses every message that it sends': (from, _to, leader) => ({ dropRate: from === leader ? 1 : 0 }),
};

for (const [name, findFaults] of Object.entries(CUTS)) {
  test(`a busy leader that ${name} is replaced within the usual time`, () => {
    withLoadFixture(fixture => {
      const { cluster, leader, followers } = fixture;
      cluster.setLinkFaults((from, to) => findFaults(from, to, leader.position));
      const electedMs = keepBusy(fixture, [leader], () => followers.some(({ running }) => running!.isLeader));
      assert.ok(electedMs < ELECTION_MS, `${electedMs} ms`);
    });
  });
}

test('a busy follower does not keep a partitioned leader from stepping down', () => {
  withLoadFixture(fixture => {
    const { cluster, leader, followers } = fixture;
    cluster.setLinkFaults((from, to) => ({ cut: from === leader.position || to === leader.position }));
    assert.ok(keepBusy(fixture, followers, () => !leader.running!.isLeader) < ELECTION_MS);
  });
});

test('a former leader that is busy after its restart delays no election', () => {
  withLoadFixture(fixture => {
    const { cluster, leader, followers } = fixture;
    cluster.kill(leader);
    cluster.start(leader);
    const electedMs = keepBusy(fixture, [leader], () => followers.some(({ running }) => running!.isLeader));
    assert.ok(electedMs < ELECTION_MS, `${electedMs} ms`);
  });
});

test('a leader whose turn does not end is replaced', () => {
  withLoadFixture(fixture => {
    const { cluster, leader } = fixture;
    beginTurns(fixture, [leader], 600_000);
    assert.ok(cluster.run(cluster.time.nowMs + 60_000, () => (cluster.leader ?? leader) !== leader));
  });
});
