import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BurstDetector } from '../../../src/member/batching/burst-detector.js';
import { GroupCommitDelay } from '../../../src/member/batching/group-commit-delay.js';
import { SyncTimer } from '../../../src/member/log/sync-timer.js';
import { draftMessage } from '../../../src/member/raft/outbox.js';
import { type Message, MessageType } from '../../../src/member/raft/types.js';
import { entries } from '../log/support.js';

const NONE = { unsentCount: 0, unsentBytes: 0 };

/** A leader that has committed index 5, and has written its log up to index 9 at the time 100. */
function createLeader(slowMs = 0) {
  const stepped: Message[] = [];
  const raft = {
    isLeader: true,
    committedIndex: 5,
    appliedIndex: 5,
    hasUncommittedEntries: true,
    step: (message: Message) => stepped.push(message),
  };
  const delay = new GroupCommitDelay(raft, Object.assign(new SyncTimer(), { slowMs }));
  delay.wrote(9, 100);
  return { raft, delay, stepped };
}

test('a leader delays proposals for up to 2 ms, plus four fsyncs of a slow disk', () => {
  const { delay } = createLeader();
  assert.deepEqual(
    [delay.waitMs(100.5, NONE), delay.waitMs(102, NONE), createLeader(20).delay.waitMs(120, NONE)],
    [1.5, 0, 62],
  );
});

test('the group commit delay ends when the last write is committed, or the leader steps down', () => {
  const waitsMs = [{ committedIndex: 8 }, { committedIndex: 9 }, { isLeader: false }].map(change => {
    const { raft, delay } = createLeader();
    Object.assign(raft, change);
    return delay.waitMs(101, NONE);
  });
  assert.deepEqual(waitsMs, [1, 0, 0]);
});

test('a write during the group commit delay does not extend it', () => {
  const { delay } = createLeader();
  delay.wrote(10, 101);
  assert.equal(delay.waitMs(102, NONE), 0);
  delay.wrote(11, 102);
  assert.equal(delay.waitMs(102, NONE), 2);
});

test('forwarded proposals end the group commit delay when they fill a turn, and reach Raft once and in order', () => {
  const { delay, stepped } = createLeader();
  const messages = [2n, 3n].map(from => ({
    ...draftMessage(MessageType.Prop, from, 1n, 0),
    entries: entries(0, 0, 0, 512 << 10),
  }));
  const waitsMs = messages.map(message => {
    delay.hold(message);
    return delay.waitMs(101, NONE);
  });
  assert.deepEqual([waitsMs, stepped], [[1, 0], []]);
  delay.release();
  delay.release();
  assert.deepEqual([stepped, delay.waitMs(101, NONE)], [messages, 1]);
});

test('a leader on a slow disk lingers until its own and forwarded proposals replace the answered writes', () => {
  const { raft, delay } = createLeader(20);
  const own = (unsentCount: number) => ({ unsentCount, unsentBytes: unsentCount });
  Object.assign(raft, { committedIndex: 9, hasUncommittedEntries: false });
  assert.equal(delay.waitMs(120, own(1)), 10);
  raft.appliedIndex = 9;
  delay.hold({ ...draftMessage(MessageType.Prop, 2n, 1n, 0), entries: entries(1, 3, 0) });
  assert.deepEqual([delay.waitMs(121, own(1)), delay.waitMs(122, own(2))], [9, 0]);
});

test('a leader lingers for half of its last round, but at most for one fsync', () => {
  const waitsMs = [20, 30, 70].map(roundMs => {
    const { raft, delay } = createLeader(20);
    Object.assign(raft, { committedIndex: 9, hasUncommittedEntries: false });
    return delay.waitMs(100 + roundMs, { unsentCount: 1, unsentBytes: 1 });
  });
  assert.deepEqual(waitsMs, [10, 15, 20]);
});

test('a leader does not linger on a fast disk, after it has stepped down, or if it writes an entry of its own', () => {
  const cases = [
    [0, {}],
    [20, { isLeader: false }],
    [20, { hasUncommittedEntries: true }],
  ] as const;
  const waitsMs = cases.map(([slowMs, change]) => {
    const { raft, delay } = createLeader(slowMs);
    Object.assign(raft, { committedIndex: 9, hasUncommittedEntries: false }, change);
    return delay.waitMs(101, { unsentCount: 1, unsentBytes: 1 });
  });
  assert.deepEqual(waitsMs, [0, 0, 0]);
});

test('a burst is a number of writes without a gap of 10 ms', () => {
  const burst = new BurstDetector(3);
  const isInBurstAfter = (nowMs: number): boolean => {
    burst.appended(nowMs);
    return burst.isInBurst;
  };
  assert.deepEqual([0, 9, 18, 19, 29].map(isInBurstAfter), [false, false, true, true, false]);
});
