/** A member survives a full disk, and reports it for as long as it rejects writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateImporter } from '../../src/member/transfer/importer.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Scalar } from '../../src/transport/metric-cells.js';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { Caller } from './caller.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

test('a member reports a full disk with its first rejection, and until it has space again', () =>
  withLoadFixture(fixture => {
    const { cluster, leader } = fixture;
    const isReported = (): boolean => leader.metrics.get(Scalar.isOutOfSpace) === 1;
    const errors: number[] = [];
    // After another put, the turn of the rejected one is no tick. Only a large put checks the free space again so soon.
    fixture.puts(1);
    leader.disk.fill(0);
    const request = { key: KEY, value: Buffer.alloc(300 << 10) };
    new Caller(cluster).call(leader, 'Put', request, { onError: code => errors.push(code) });
    fixture.until(() => errors.length > 0);
    assert.equal(isReported(), true);
    leader.disk.heal();
    fixture.until(() => !isReported());
    assert.ok(fixture.puts(1) > 0n);
  }));

const WRITES: Readonly<Record<string, (fixture: LoadFixture, follower: SimulatedMember) => unknown>> = {
  'a membership change': (fixture, { identity }) => {
    const request = encode('etcdserverpb.MemberUpdateRequest', { ID: identity.id, peerURLs: ['http://moved:2380'] });
    assert.equal(fixture.request(fixture.leader, Method.MemberUpdate, request), 'ok');
  },
  'an entry that makes its WAL grow': fixture =>
    fixture.call(fixture.leader, 'Put', { key: KEY, value: Buffer.alloc(100 << 10) }),
  'an entry that is larger than its WAL': fixture =>
    fixture.call(fixture.leader, 'Put', { key: KEY, value: Buffer.alloc(400 << 10) }),
};

for (const kind of ['reported', 'quota', 'copy-on-write'] as const) {
  for (const [name, write] of Object.entries(WRITES)) {
    test(`a follower whose disk has just filled up (${kind}) survives ${name}, and catches up later`, () =>
      withLoadFixture(fixture => {
        const follower = fixture.followers[0]!;
        fixture.call(follower, 'Put');
        follower.disk.fill(0, kind);
        write(fixture, follower);
        fixture.wait(1_000);
        follower.disk.heal();
        fixture.until(() => follower.disk.hasSpare);
        assert.equal(fixture.puts(1), fixture.call(follower, 'Range'));
      }));
  }
}

test('a follower whose disk fills up at the end of a snapshot discards it, and gets another', t =>
  withLoadFixture(
    fixture => {
      const { cluster } = fixture;
      const follower = fixture.followers[0]!;
      cluster.setLinkFaults((_, to) => ({ cut: to === follower.position }));
      const revision = fixture.puts(20, 50);
      const { finish } = StateImporter.prototype;
      function finishAndFill(this: StateImporter) {
        const imported = finish.call(this);
        follower.disk.fill(0);
        return imported;
      }
      const { mock } = t.mock.method(StateImporter.prototype, 'finish', finishAndFill, { times: 1 });
      cluster.setLinkFaults(() => ({}));
      fixture.until(() => mock.callCount() === 1);
      follower.disk.heal();
      fixture.until(() => follower.running!.state.applier.currentRevision === Number(revision));
    },
    { settings: { snapshotCount: 5, snapshotCatchUpEntries: 1 } },
  ));
