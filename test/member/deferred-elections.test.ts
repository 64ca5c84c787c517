/** A member whose elections are deferred. It runs in the test's thread, and the test acts as its peers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeMessage } from '../../src/member/raft/codec.js';
import { MessageType } from '../../src/member/raft/types.js';
import { Member } from '../../src/member/server/member.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { electionTicksOf } from '../../src/transport/control.js';
import { EnvelopeKind } from '../../src/transport/envelope.js';
import { temporaryDirectory } from '../support/directory.js';
import { createBoot } from './in-thread.js';

for (const release of ['allowElections', 'campaign'] as const) {
  test(`no election times out before ${release}()`, async t => {
    const { boot, peers } = createBoot(temporaryDirectory(t));
    const member = new Member({ ...boot, defersElections: true }, lmdbDiskUnsynced);
    t.after(() => member.close());
    let nowMs = 0;
    const countPreVotes = (ticks: number): number => {
      for (let tick = 0; tick < ticks; tick++) {
        nowMs += boot.settings.heartbeatIntervalMs;
        member.turn(nowMs, true);
      }
      const messages = peers[0].received(EnvelopeKind.Raft).map(({ payload }) => decodeMessage(payload));
      return messages.filter(({ type }) => type === MessageType.PreVote).length;
    };
    const ticks = 3 * electionTicksOf(boot.settings);
    assert.equal(countPreVotes(ticks), 0);
    member[release]();
    assert.ok(countPreVotes(ticks) > 1);
  });
}
