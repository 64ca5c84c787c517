/** Tests for LogView, which must hide the boundary between persisted and unstable entries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_CONF_STATE } from '../../../src/member/raft/conf-change.js';
import { LogView } from '../../../src/member/raft/raft-log.js';
import { ENTRY_OVERHEAD_BYTES, type Entry, EntryType } from '../../../src/member/raft/types.js';
import { MemoryLog } from './support/memory-log.js';

const CONF_STATE = { ...EMPTY_CONF_STATE, voters: [1n] };

const entry = (index: number, term: number, bytes = 4): Entry => ({
  type: EntryType.Normal,
  term,
  index,
  data: new Uint8Array(bytes),
});

/** Creates a log with a snapshot at 2, entries 3..5 persisted (terms 1 1 2), and 6..7 in memory (terms 2 3). */
function createLog(): { log: LogView; storage: MemoryLog } {
  const storage = new MemoryLog();
  storage.installSnapshot({ index: 2, term: 1, confState: CONF_STATE });
  storage.append([entry(3, 1), entry(4, 1), entry(5, 2)], undefined, true);
  const log = new LogView(storage, 4, 3);
  log.append([entry(6, 2), entry(7, 3)]);
  return { log, storage };
}

const indexes = (entries: readonly Entry[]) => entries.map(({ index, term }) => `${index}/${term}`);

test('LogView returns terms and ranges across the stable/unstable boundary', () => {
  const { log } = createLog();
  assert.deepEqual([log.firstIndex(), log.stableIndex(), log.lastIndex(), log.lastTerm()], [3, 5, 7, 3]);
  const terms = [1, 2, 3, 4, 5, 6, 7, 8].map(index => log.term(index));
  assert.deepEqual(terms, [undefined, 1, 1, 1, 2, 2, 3, undefined]);
  assert.deepEqual(indexes(log.entries(3, 8, 1 << 20)), ['3/1', '4/1', '5/2', '6/2', '7/3']);
  assert.deepEqual(indexes(log.entries(6, 7, 1 << 20)), ['6/2']);
  assert.throws(() => log.entries(2, 5, 1), { name: 'AssertionError' }, 'compacted');
  assert.throws(() => log.entries(5, 9, 1), { name: 'AssertionError' }, 'beyond the end');
});

test('LogView.entries applies the byte limit across the boundary and returns at least one entry', () => {
  const { log } = createLog();
  const entrySize = 4 + ENTRY_OVERHEAD_BYTES;
  for (let count = 1; count <= 5; count++) {
    assert.equal(log.entries(3, 8, count * entrySize).length, count);
    assert.equal(log.entries(3, 8, (count + 1) * entrySize - 1).length, count);
  }
  assert.equal(log.entries(3, 8, 1).length, 1);
  assert.equal(log.entries(7, 8, 1).length, 1);
});

test('LogView.maybeAppend replaces a conflicting tail, whether unstable or persisted', () => {
  const { log, storage } = createLog();
  assert.equal(log.maybeAppend(6, 2, [entry(7, 4)]), 7);
  assert.deepEqual(indexes(log.unstable()), ['6/2', '7/4']);
  assert.equal(log.maybeAppend(4, 1, [entry(5, 4), entry(6, 4)]), 6);
  assert.deepEqual(indexes(log.unstable()), ['5/4', '6/4']);
  assert.deepEqual([log.stableIndex(), log.lastIndex(), log.term(5)], [4, 6, 4], 'the storage still has 5/2');
  assert.deepEqual(indexes(log.entries(3, 7, 1 << 20)), ['3/1', '4/1', '5/4', '6/4']);
  storage.append(log.unstable(), undefined, true);
  log.stableTo(6, 4);
  assert.deepEqual([log.hasUnstable(), log.stableIndex()], [false, 6]);
  assert.throws(() => log.maybeAppend(3, 1, [entry(4, 4)]), /never overwritten/);
});

test('LogView.maybeAppend does not truncate for known entries and rejects an unknown previous entry', () => {
  const { log } = createLog();
  assert.equal(log.maybeAppend(3, 1, [entry(4, 1), entry(5, 2)]), 5);
  assert.equal(log.lastIndex(), 7);
  assert.equal(log.maybeAppend(7, 2, []), undefined, 'term mismatch');
  assert.equal(log.maybeAppend(8, 3, []), undefined, 'beyond the end');
  assert.equal(log.maybeAppend(1, 1, []), undefined, 'compacted');
});

test('LogView.stableTo ignores an entry that was overwritten in the meantime', () => {
  const { log } = createLog();
  log.maybeAppend(6, 2, [entry(7, 4)]);
  log.stableTo(7, 3);
  assert.deepEqual(indexes(log.unstable()), ['6/2', '7/4']);
  log.stableTo(6, 2);
  assert.deepEqual(indexes(log.unstable()), ['7/4']);
});

test('LogView.findConflictByTerm skips one term at a time', () => {
  const { log } = createLog();
  assert.deepEqual(log.findConflictByTerm(7, 3), { index: 7, term: 3 });
  assert.deepEqual(log.findConflictByTerm(7, 2), { index: 6, term: 2 });
  assert.deepEqual(log.findConflictByTerm(7, 1), { index: 4, term: 1 });
  assert.deepEqual(log.findConflictByTerm(7, 0), { index: 1, term: undefined }, 'stops at the compacted part');
  assert.deepEqual(log.findConflictByTerm(99, 1), { index: 99, term: undefined }, 'beyond the end (raft 0c22de0)');
});

test('LogView.isUpToDate requires a later last term, or the same term and at least as many entries (§5.4.1)', () => {
  const { log } = createLog();
  assert.equal(log.isUpToDate(7, 3), true);
  assert.equal(log.isUpToDate(6, 3), false);
  assert.equal(log.isUpToDate(3, 4), true);
  assert.equal(log.isUpToDate(99, 2), false);
});

test('a snapshot replaces the whole log, and nothing is applied until it is installed', () => {
  const { log, storage } = createLog();
  const snapshot = { index: 20, term: 5, confState: CONF_STATE };
  log.restore(snapshot);
  assert.deepEqual([log.firstIndex(), log.lastIndex(), log.committed], [21, 20, 20]);
  assert.deepEqual([log.term(20), log.term(19), log.term(7)], [5, undefined, undefined]);
  log.maybeAppend(20, 5, [entry(21, 5)]);
  log.commitTo(21);
  assert.deepEqual(log.committedToApply(1 << 20), []);
  assert.throws(() => log.snapshotInstalled(20), { name: 'AssertionError' }, 'the storage has not installed it');
  storage.installSnapshot(snapshot);
  log.snapshotInstalled(20);
  assert.equal(log.pendingSnapshot(), undefined);
  assert.deepEqual(indexes(log.committedToApply(1 << 20)), ['21/5']);
  assert.throws(() => log.restore(snapshot), /only moves forward/);
});
