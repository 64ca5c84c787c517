import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { Spare } from '../../../src/member/batching/spare.js';
import type { RaftLog } from '../../../src/member/log/raft-log.js';
import { draftMessage } from '../../../src/member/raft/outbox.js';
import { type Entry, MessageType, type Ready } from '../../../src/member/raft/types.js';
import { SimulatedDisk } from '../../../src/simulator/disk/disk.js';
import { CONF_STATE, entries, hardState, openLog } from '../log/support.js';

/** A follower in term 1 with the entries 1 and 2 on its disk, and 3 to 6 deferred at the times 100 and 105. */
function follower() {
  const disk = new SimulatedDisk(new Prng(1));
  const log = openLog('/m1', { disk });
  log.append(entries(1, 2, 1), hardState(1, 0), true);
  log.flushIfDue(0);
  const acknowledged: number[] = [];
  const spare = new Spare(log, ({ index }) => acknowledged.push(index));
  assert.ok(spare.defers(readyOf(entries(3, 4, 1)), 100));
  assert.ok(spare.defers(readyOf(entries(5, 6, 1), { hardState: hardState(1, 4) }), 105));
  const lastAfterPowerCut = (): number => {
    disk.cutPower();
    return openLog('/m1', { disk }).lastIndex();
  };
  return { log, spare, acknowledged, lastAfterPowerCut };
}

function readyOf(added: readonly Entry[], other: Partial<Ready> = {}): Ready {
  const answer = { ...draftMessage(MessageType.AppResp, 1n, 2n, 1), index: added.at(-1)?.index ?? 0 };
  const nothing = { softState: undefined, hardState: undefined, snapshot: undefined, readStates: [], sendNow: [] };
  return { ...nothing, entries: added, committedEntries: [], sendAfterPersist: [answer], mustSync: true, ...other };
}

test('deferred entries can be read, but are neither on disk nor acknowledged', () => {
  const { log, spare, acknowledged, lastAfterPowerCut } = follower();
  assert.deepEqual([log.lastIndex(), spare.dueMs, acknowledged, lastAfterPowerCut()], [6, 110, [], 2]);
});

test('settling writes them, and sends the furthest acknowledgement once', () => {
  const { spare, acknowledged, lastAfterPowerCut } = follower();
  assert.ok(spare.defers(readyOf([]), 106));
  spare.settle(1);
  spare.settle(1);
  assert.deepEqual([spare.dueMs, acknowledged, lastAfterPowerCut()], [Number.POSITIVE_INFINITY, [6], 6]);
});

test('I10: the leader of a former term gets no acknowledgement', () => {
  const { spare, acknowledged } = follower();
  spare.settle(2);
  assert.deepEqual(acknowledged, []);
});

test('nothing is deferred that is overdue, large, or more than an append', () => {
  const { spare } = follower();
  const next = entries(7, 7, 1);
  assert.equal(spare.defers(readyOf(next), 110), false);
  const refused = {
    large: readyOf(entries(7, 7, 1, 1 << 20)),
    replacing: readyOf(entries(6, 6, 2)),
    'a new term': readyOf(next, { hardState: hardState(2, 4) }),
    'a vote': readyOf(next, { hardState: { ...hardState(1, 4), vote: 77n } }),
    'another promise': readyOf(next, { sendAfterPersist: [draftMessage(MessageType.PreVoteResp, 1n, 3n, 2)] }),
  };
  for (const [name, ready] of Object.entries(refused)) assert.equal(spare.defers(ready, 106), false, name);
});

const otherWrites: Record<string, (log: RaftLog) => unknown> = {
  'a vote': log => log.append([], hardState(2, 4), true),
  'a replaced entry': log => log.append(entries(6, 6, 2), hardState(2, 4), true),
  'a configuration': log => log.setConfState(CONF_STATE, 4),
  'a switch of the state': log => log.switchState(2),
  'a close': log => log.close(),
};
for (const [name, write] of Object.entries(otherWrites)) {
  test(`${name} takes the deferred entries to the disk`, async () => {
    const { log, lastAfterPowerCut } = follower();
    await write(log);
    assert.equal(lastAfterPowerCut(), 6);
  });
}
