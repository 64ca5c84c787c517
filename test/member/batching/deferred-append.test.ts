import assert from 'node:assert/strict';
import { normalize } from 'node:path';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { CommitTimer } from '../../../src/member/batching/commit-timer.js';
import { DeferredAppend } from '../../../src/member/batching/deferred-append.js';
import type { RaftLog } from '../../../src/member/log/raft-log.js';
import { SyncTimer } from '../../../src/member/log/sync-timer.js';
import { draftMessage } from '../../../src/member/raft/outbox.js';
import { type Entry, MessageType, type Ready } from '../../../src/member/raft/types.js';
import { SimulatedDisk } from '../../../src/simulator/disk/disk.js';
import { CONF_STATE, entries, hardState, openLog } from '../log/support.js';

/** A follower in term 1 with the entries 1 and 2 on its disk, and 3 to 6 deferred at the times 100 and 105. */
function follower() {
  const disk = new SimulatedDisk(new Prng(1));
  const log = openLog(normalize('/m1'), { disk });
  log.append(entries(1, 2, 1), hardState(1, 0), true);
  log.flushIfDue(0);
  const acknowledged: number[] = [];
  const deferred = new DeferredAppend(log, new SyncTimer(), new CommitTimer(), ({ index }) => acknowledged.push(index));
  assert.ok(deferred.tryDefer(readyOf(entries(3, 4, 1)), 100));
  assert.ok(deferred.tryDefer(readyOf(entries(5, 6, 1), { hardState: hardState(1, 4) }), 105));
  const lastAfterPowerCut = (): number => {
    disk.cutPower();
    return openLog(normalize('/m1'), { disk }).lastIndex();
  };
  return { log, deferred, acknowledged, lastAfterPowerCut };
}

function readyOf(added: readonly Entry[], other: Partial<Ready> = {}): Ready {
  const response = { ...draftMessage(MessageType.AppResp, 1n, 2n, 1), index: added.at(-1)?.index ?? 0 };
  const nothing = { softState: undefined, hardState: undefined, snapshot: undefined, readStates: [], sendNow: [] };
  return { ...nothing, entries: added, committedEntries: [], sendAfterPersist: [response], mustSync: true, ...other };
}

test('deferred entries can be read, but are neither on disk nor acknowledged', () => {
  const { log, deferred, acknowledged, lastAfterPowerCut } = follower();
  assert.deepEqual([log.lastIndex(), deferred.dueMs, acknowledged, lastAfterPowerCut()], [6, 110, [], 2]);
});

test('flush writes the deferred entries and sends the highest acknowledgement once', () => {
  const { deferred, acknowledged, lastAfterPowerCut } = follower();
  assert.ok(deferred.tryDefer(readyOf([]), 106));
  deferred.flush(1);
  deferred.flush(1);
  assert.deepEqual([deferred.dueMs, acknowledged, lastAfterPowerCut()], [Number.POSITIVE_INFINITY, [6], 6]);
});

test('I10: the leader of a previous term gets no acknowledgement', () => {
  const { deferred, acknowledged } = follower();
  deferred.flush(2);
  assert.deepEqual(acknowledged, []);
});

test('a Ready is not deferred if it is overdue, large, or more than an append', () => {
  const { deferred } = follower();
  const next = entries(7, 7, 1);
  assert.equal(deferred.tryDefer(readyOf(next), 110), false);
  const rejected = {
    large: readyOf(entries(7, 7, 1, 1 << 20)),
    replacing: readyOf(entries(6, 6, 2)),
    'a new term': readyOf(next, { hardState: hardState(2, 4) }),
    'a vote': readyOf(next, { hardState: { ...hardState(1, 4), vote: 77n } }),
    'a vote response': readyOf(next, { sendAfterPersist: [draftMessage(MessageType.PreVoteResp, 1n, 3n, 2)] }),
  };
  for (const [name, ready] of Object.entries(rejected)) assert.equal(deferred.tryDefer(ready, 106), false, name);
});

test('entries that are too many to defer share one WAL record with the deferred ones', () => {
  const disk = new SimulatedDisk(new Prng(1));
  const log = openLog(normalize('/m1'), { disk, walFileBytes: 2 << 20 });
  // The first record makes the other file grow, and the second one switches to it.
  for (const index of [1, 2]) {
    log.append(entries(index, index, 1, 200 << 10), hardState(1, 0), true);
    log.flushIfDue(0);
  }
  const synced: string[] = [];
  disk.onSync = name => synced.push(name);
  const last = entries(4, 4, 1, 300 << 10);
  assert.deepEqual([log.defer(entries(3, 3, 1, 300 << 10), undefined), log.defer(last, undefined)], [true, false]);
  log.append(last, undefined, true);
  assert.deepEqual(synced, ['wal-1']);
  disk.cutPower();
  assert.equal(openLog(normalize('/m1'), { disk }).lastIndex(), 4);
});

const otherWrites: Record<string, (log: RaftLog) => unknown> = {
  'a vote': log => log.append([], hardState(2, 4), true),
  'a replaced entry': log => log.append(entries(6, 6, 2), hardState(2, 4), true),
  'a configuration': log => log.setConfState(CONF_STATE, 4),
  'a switch of the state': log => log.switchState(2),
  'a close': log => log.close(),
};
for (const [name, write] of Object.entries(otherWrites)) {
  test(`${name} writes the deferred entries`, async () => {
    const { log, lastAfterPowerCut } = follower();
    await write(log);
    assert.equal(lastAfterPowerCut(), 6);
  });
}
