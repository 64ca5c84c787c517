import assert from 'node:assert/strict';
import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { normalize } from 'node:path';
import { describe, test } from 'node:test';
import { AssertionError } from '../../../src/base/assert.js';
import { Prng } from '../../../src/base/prng.js';
import { LogEnvironment } from '../../../src/member/log/log-environment.js';
import type { RaftLog } from '../../../src/member/log/raft-log.js';
import { entryBytes } from '../../../src/member/raft/types.js';
import { nodeFiles } from '../../../src/member/store/files.js';
import { lmdbDisk } from '../../../src/member/store/lmdb-disk.js';
import { inspectStamp, STAMP_FILE } from '../../../src/member/store/stamp.js';
import { StorageError, type StorageErrorKind } from '../../../src/member/store/storage-error.js';
import { SimulatedDisk } from '../../../src/simulator/disk/disk.js';
import { temporaryDirectory } from '../../support/directory.js';
import { watchedDisk } from '../../support/watched-disk.js';
import { SimulatedFiles } from './simulated-files.js';
import { CONF_STATE, confStateOf, contentOf, described, entries, entry, hardState, openLog, STAMP } from './support.js';

function fails(kind: StorageErrorKind, text?: RegExp): (error: unknown) => boolean {
  return error =>
    error instanceof StorageError && error.kind === kind && (text === undefined || text.test(error.message));
}

/** Moves everything to LMDB, as happens after an idle second. */
function moveAll(log: RaftLog, nowMs = 1_000_000): void {
  log.flushIfDue(nowMs);
  for (let later = nowMs + 5000; log.flushIfDue(later); later += 5000);
}

describe('raft log', () => {
  test('a new log is empty and not bootstrapped', async context => {
    const directory = temporaryDirectory(context);
    assert.equal(inspectStamp(nodeFiles, directory), undefined);
    const log = openLog(directory);
    assert.equal(log.bootstrapped, false);
    assert.equal(log.firstIndex(), 1);
    assert.equal(log.lastIndex(), 0);
    assert.equal(log.term(0), 0);
    assert.equal(log.term(1), undefined);
    assert.equal(log.stateGeneration, 1);
    assert.deepEqual(log.initialState().hardState, { term: 0, vote: 0n, commit: 0 });
    assert.deepEqual(inspectStamp(nodeFiles, directory), STAMP);
    await log.close();
  });

  test('a record stays atomic after a failed sync and a power cut during the next start', () => {
    const previous = entries(1, 4, 1);
    const replaced = [...previous.slice(0, 2), ...entries(3, 6, 2)];
    for (let calls = 0; calls < 16; calls += 1) {
      const disk = new SimulatedDisk(new Prng(calls));
      const open = () => openLog(normalize('/m1'), { disk, moveEntriesMax: 1 });
      const first = open();
      first.append(previous, hardState(1, 0), true);
      first.append([], hardState(2, 0), true);
      disk.failAfter(1);
      assert.throws(() => first.append(replaced.slice(2), hardState(2, 4), true), /EIO/);
      disk.cutAfter(calls);
      try {
        open();
      } catch (error) {
        assert.ok(error instanceof StorageError && error.kind === 'io', String(error));
      }
      disk.cutPower();
      const log = open();
      const { commit } = log.initialState().hardState;
      assert.deepEqual(contentOf(log), described(commit === 4 ? replaced : previous), `after ${calls} calls`);
    }
  });

  test('a directory that an older version left unfinished is recreated in the current format', async context => {
    const directory = temporaryDirectory(context);
    await openLog(directory).abandon();
    await fs.rm(path.join(directory, STAMP_FILE));
    const stamp = { ...STAMP, formatVersion: STAMP.formatVersion + 1 };
    const log = openLog(directory, { stamp });
    log.bootstrap(entries(1, 3, 1), hardState(1, 3), CONF_STATE);
    await log.close();
    assert.deepEqual(inspectStamp(nodeFiles, directory), stamp);
    const again = openLog(directory, { stamp });
    assert.equal(contentOf(again).length, 3);
    await again.close();
  });

  test('bootstrap, appends and a replaced suffix are recovered from WAL records after a crash', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory);
    log.bootstrap(entries(1, 3, 1), hardState(1, 3), CONF_STATE);
    log.append(entries(4, 9, 1), hardState(2, 3), true);
    log.append(entries(6, 7, 2), hardState(2, 5), true);
    log.append([], hardState(3, 5, 0xb2n), true);
    const expected = described([...entries(1, 5, 1), ...entries(6, 7, 2)]);
    assert.deepEqual(contentOf(log), expected);
    await log.abandon();
    const again = openLog(directory);
    assert.equal(again.bootstrapped, true);
    assert.deepEqual(contentOf(again), expected);
    assert.deepEqual(again.initialState(), { hardState: hardState(3, 5, 0xb2n), confState: CONF_STATE });
    assert.equal(again.term(7), 2);
    assert.equal(again.term(8), undefined);
    await again.close();
  });

  test('a change of only the commit index is deferred to the next write', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory);
    log.append(entries(1, 5, 1), hardState(1, 0), true);
    log.append([], hardState(1, 4), false);
    assert.equal(log.initialState().hardState.commit, 4);
    await log.abandon();
    const again = openLog(directory);
    assert.equal(again.initialState().hardState.commit, 0);
    again.append([], hardState(1, 4), false);
    again.append([entry(6, 1)], undefined, true);
    await again.abandon();
    const third = openLog(directory);
    assert.equal(third.initialState().hardState.commit, 4);
    await third.close();
  });

  test('entries moved to LMDB read the same, and a conflicting suffix replaces them there too', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory, { cacheBytesMax: 0 });
    log.append(entries(1, 50, 1), hardState(1, 10), true);
    moveAll(log);
    assert.deepEqual(contentOf(log), described(entries(1, 50, 1)));
    log.append(entries(20, 25, 2), hardState(2, 10), true);
    const expected = described([...entries(1, 19, 1), ...entries(20, 25, 2)]);
    assert.deepEqual(contentOf(log), expected);
    await log.abandon();
    log = openLog(directory, { cacheBytesMax: 0 });
    assert.deepEqual(contentOf(log), expected);
    log.append(entries(26, 60, 2), undefined, true);
    moveAll(log);
    await log.close();
    log = openLog(directory);
    assert.deepEqual(contentOf(log), [...expected, ...described(entries(26, 60, 2))]);
    await log.close();
  });

  test('compaction moves the first index and survives a close; the garbage is removed from LMDB', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory);
    log.append(entries(1, 3000, 1, 10), hardState(1, 2500), true);
    moveAll(log);
    log.compact(2400);
    assert.equal(log.firstIndex(), 2401);
    assert.equal(log.term(2400), 1);
    assert.equal(log.term(2399), undefined);
    assert.throws(() => log.entries(2400, 2402, 1000), AssertionError);
    assert.deepEqual(log.snapshotMetadata().index, 2400);
    moveAll(log);
    await log.close();
    log = openLog(directory);
    assert.equal(log.firstIndex(), 2401);
    assert.deepEqual(contentOf(log), described(entries(2401, 3000, 1, 10)));
    assert.throws(() => log.compact(2600), AssertionError);
    await log.close();
  });

  test('entries that are compacted before they were moved never reach LMDB, and nothing is lost', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory);
    let last = 0;
    for (let round = 0; round < 40; round += 1) {
      log.append(entries(last + 1, last + 100, 1, 200), hardState(1, last), true);
      last += 100;
      log.append([], hardState(1, last), false);
      log.compact(last - 20);
      log.flushIfDue(0);
    }
    const expected = described(entries(last - 19, last, 1, 200));
    assert.deepEqual(contentOf(log), expected);
    await log.abandon();
    log = openLog(directory);
    assert.equal(log.lastIndex(), last);
    assert.deepEqual(contentOf(log).slice(-20), expected);
    await log.close();
  });

  test('large entries can be compacted before they reach LMDB, and 8 MiB of them stay for followers', async context => {
    const bytes = 100_000;
    const log = openLog(temporaryDirectory(context), { walFileBytes: 16 << 20 });
    let last = 0;
    let compactions = 0;
    while (last < 600) {
      log.append(entries(last + 1, last + 4, 1, bytes), hardState(1, last), true);
      last += 4;
      log.append([], hardState(1, last), false);
      const { largeEntriesIndex } = log;
      if (largeEntriesIndex !== undefined) {
        compactions += 1;
        log.compact(largeEntriesIndex);
        assert.ok((last - largeEntriesIndex) * bytes > 7.9 * 2 ** 20, 'the tail is retained for followers');
      }
      log.flushIfDue(0);
    }
    assert.ok(compactions > 0);
    assert.ok(log.sizeBytes() < 16 << 20, `${log.sizeBytes()} bytes of 60 MB are in LMDB`);
    await log.close();
    const small = openLog(temporaryDirectory(context));
    for (let index = 1; index < 4_000; index += 100) {
      small.append(entries(index, index + 99, 1, 200), hardState(1, index - 1), true);
      assert.equal(small.largeEntriesIndex, undefined);
      small.flushIfDue(0);
    }
    await small.close();
  });

  test('a compaction that was written with an append survives a crash', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory);
    log.append(entries(1, 100, 1), hardState(1, 0), true);
    log.append([], hardState(1, 90), false);
    log.compact(80);
    await log.abandon();
    log = openLog(directory);
    assert.equal(log.firstIndex(), 1, 'nothing was written since');
    log.append([], hardState(1, 90), false);
    log.compact(80);
    log.append(entries(101, 105, 2), undefined, true);
    await log.abandon();
    log = openLog(directory);
    assert.deepEqual([log.firstIndex(), log.term(80), log.initialState().hardState.commit], [81, 1, 90]);
    assert.deepEqual(contentOf(log), described([...entries(81, 100, 1), ...entries(101, 105, 2)]));
    await log.close();
  });

  test('WAL files grow under load, and the log reads the same after a crash', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory, { walFileBytes: 4 << 20 });
    const sizes = () =>
      Promise.all(['wal-0', 'wal-1'].map(async name => (await fs.stat(path.join(directory, name))).size));
    assert.deepEqual(await sizes(), [256 << 10, 256 << 10]);
    let last = 0;
    while (Math.min(...(await sizes())) < 4 << 20) {
      log.append(entries(last + 1, last + 50, 1, 2000), hardState(1, last), true);
      last += 50;
      log.append([], hardState(1, last), false);
      log.compact(last - 60);
      log.flushIfDue(0);
      assert.ok(last < 10_000, 'the files do not grow');
    }
    log.append(entries(last + 1, last + 50, 1, 2000), undefined, true);
    const expected = contentOf(log);
    assert.ok(log.sizeBytes() < 1 << 20, 'entries that are compacted in time never reach LMDB');
    await log.abandon();
    const again = openLog(directory);
    assert.deepEqual(contentOf(again).slice(-expected.length), expected);
    await again.close();
  });

  test('a WAL file grows before its records are moved, and a power cut during that loses nothing', () => {
    for (let calls = 0, isCut = true; isCut; calls += 1) {
      const disk = new SimulatedDisk(new Prng(calls));
      const open = () => openLog(normalize('/m1'), { disk, walFileBytes: 1 << 20 });
      const log = open();
      // The third entry begins the second file.
      const written = entries(1, 3, 1, 100_000);
      for (const each of written) log.append([each], hardState(1, each.index), true);
      disk.cutAfter(calls);
      try {
        log.flushIfDue(0);
        isCut = false;
      } catch (error) {
        if (error instanceof AssertionError) throw error;
      }
      if (!isCut) assert.equal(disk.files.read(normalize('/m1/wal-0'))?.length, 1 << 20);
      disk.cutPower();
      const again = open();
      assert.deepEqual([contentOf(again), again.uncertainTerm], [described(written), 0], `cut after ${calls} calls`);
    }
  });

  test('close shrinks the WAL files, and a power cut during it loses nothing', async () => {
    for (let calls = 0, isCut = true; isCut; calls += 1) {
      const { disk, open, sizes, log } = grownLog(calls);
      assert.deepEqual(sizes(), [1 << 20, 1 << 20]);
      disk.cutAfter(calls);
      isCut = await log.close().then(
        () => false,
        () => true,
      );
      disk.cutPower();
      if (!isCut) assert.deepEqual(sizes(), [256 << 10, 256 << 10]);
      open().append([entry(19, 1, 100_000)], undefined, true);
      disk.cutPower();
      assert.deepEqual(contentOf(open()), described(entries(1, 19, 1, 100_000)), `cut after ${calls} calls`);
    }
  });

  test('a long idle period shrinks the WAL files, and a power cut during it loses nothing', () => {
    for (let calls = 0, isCut = true; isCut; calls += 1) {
      const { disk, open, sizes, log } = grownLog(calls);
      while (log.flushIfDue(29_999));
      assert.deepEqual(sizes(), [1 << 20, 1 << 20]);
      disk.cutAfter(calls);
      let acknowledged = 18;
      try {
        while (log.flushIfDue(30_000));
        assert.deepEqual(sizes(), [256 << 10, 256 << 10]);
        for (; acknowledged < 22; acknowledged += 1) log.append([entry(acknowledged + 1, 1, 100_000)], undefined, true);
        isCut = false;
      } catch (error) {
        assert.ok(fails('io')(error), String(error));
      }
      disk.cutPower();
      const found = open();
      assert.ok(found.lastIndex() >= acknowledged, `cut after ${calls} calls`);
      assert.deepEqual(contentOf(found), described(entries(1, found.lastIndex(), 1, 100_000)));
    }
  });

  test('an append larger than a WAL file is written to LMDB in one transaction', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory, { walFileBytes: 64 << 10 });
    log.append(entries(1, 4, 1, 100), hardState(1, 0), true);
    log.append(entries(3, 10, 2, 50_000), hardState(2, 2), true);
    log.append(entries(11, 12, 2, 100), hardState(2, 10), true);
    const expected = contentOf(log);
    assert.equal(expected.length, 12);
    await log.abandon();
    const again = openLog(directory);
    assert.deepEqual(contentOf(again), expected);
    assert.deepEqual(again.initialState().hardState, hardState(2, 10));
    await again.close();
  });

  test('entries() stops at the byte limit but returns at least one', async context => {
    const log = openLog(temporaryDirectory(context));
    log.append(entries(1, 10, 1, 84), undefined, true);
    assert.equal(log.entries(1, 11, 3 * entryBytes(entry(1, 1, 84))).length, 3);
    assert.equal(log.entries(1, 11, 1).length, 1);
    assert.equal(log.entries(4, 6, 1_000_000).length, 2);
    await log.close();
  });

  test('terms and sizes are known without reading the entry', async context => {
    const directory = temporaryDirectory(context);
    const reading = context.mock.method(LogEnvironment.prototype, 'readEntryUpTo').mock;
    const readSince = (from: number) => reading.calls.slice(from).filter(({ result }) => result !== undefined).length;
    let log = openLog(directory, { cacheBytesMax: 0 });
    log.append(entries(1, 20, 1, 1000), hardState(1, 0), true);
    log.append(entries(15, 30, 2, 1000), hardState(2, 29), true);
    moveAll(log);
    log.append([entry(31, 4, 100_000)], hardState(4, 30), true);
    moveAll(log);
    assert.equal(log.entries(31, 32, 1).length, 1, 'uncommitted entries stay cached');
    const termsOf = () => [1, 14, 15, 30, 31].map(index => log.term(index));
    assert.deepEqual(termsOf(), [1, 1, 2, 2, 4]);
    log.append([], hardState(4, 31), false);
    log.compact(10);
    assert.equal(readSince(0), 0);
    log.append([entry(32, 4)], undefined, true);
    assert.equal(log.entries(29, 33, 3 * entryBytes(entry(1, 1, 1000))).length, 2, 'the third is too large');
    assert.equal(log.entries(31, 33, 1000, 0).length, 0);
    assert.equal(readSince(0), 2);
    await log.close();
    // A reopened log knows no terms. Each is read once, except between two known entries of the same term.
    log = openLog(directory, { cacheBytesMax: 0 });
    const opened = reading.callCount();
    for (let vote = 0; vote < 3; vote += 1) assert.deepEqual([log.term(31), log.term(15), log.term(30)], [4, 2, 2]);
    assert.equal(log.term(22), 2);
    assert.equal(readSince(opened), 3);
    await log.close();
  });

  test('append asserts that it leaves no gap and replaces no committed entry', async context => {
    const log = openLog(temporaryDirectory(context));
    log.append(entries(1, 10, 1), hardState(1, 5), true);
    assert.throws(() => log.append(entries(12, 13, 1), undefined, true), AssertionError);
    assert.throws(() => log.append(entries(5, 6, 2), undefined, true), AssertionError);
    assert.throws(() => log.append([entry(11, 1), entry(13, 1)], undefined, true), AssertionError);
    await log.close();
  });

  test('configurations are durable and chosen by the applied index', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory);
    log.bootstrap(entries(1, 1, 1), hardState(1, 1), CONF_STATE);
    log.append(entries(2, 20, 1), hardState(1, 20), true);
    log.setConfState(confStateOf(1n, 2n), 5);
    log.setConfState(confStateOf(1n, 2n, 3n), 12);
    await log.abandon();
    log = openLog(directory);
    assert.deepEqual(log.initialState().confState, confStateOf(1n, 2n, 3n));
    assert.deepEqual(log.metadataAt(11).confState, confStateOf(1n, 2n));
    assert.deepEqual(log.metadataAt(4).confState, CONF_STATE);
    assert.deepEqual(log.reconcile(8, 1), confStateOf(1n, 2n));
    log.setConfState(confStateOf(1n, 2n, 3n), 12);
    log.compact(12);
    assert.deepEqual(log.snapshotMetadata(), { index: 12, term: 1, confState: confStateOf(1n, 2n, 3n) });
    moveAll(log);
    await log.close();
    log = openLog(directory);
    assert.deepEqual(log.snapshotMetadata(), { index: 12, term: 1, confState: confStateOf(1n, 2n, 3n) });
    await log.close();
  });

  test('reconcile raises the commit index and rejects a state that does not match the log', async context => {
    const log = openLog(temporaryDirectory(context));
    log.append(entries(1, 10, 2), hardState(2, 3), true);
    log.reconcile(7, 2);
    assert.equal(log.initialState().hardState.commit, 7);
    assert.throws(() => log.reconcile(11, 2), fails('inconsistent', /does not belong/));
    assert.throws(() => log.reconcile(7, 1), fails('inconsistent'));
    log.compact(6);
    assert.throws(() => log.reconcile(3, 2), fails('inconsistent'));
    await log.close();
  });

  test('installSnapshot atomically empties the log and switches to the new state', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory);
    log.append(entries(1, 2000, 1, 20), hardState(1, 100), true);
    moveAll(log);
    log.append(entries(2001, 2100, 1, 20), undefined, true);
    await fs.mkdir(path.join(directory, 'state-1'));
    await fs.mkdir(path.join(directory, 'state-2'));
    log.installSnapshot({ index: 1500, term: 3, confState: confStateOf(1n, 9n) }, 2);
    assert.deepEqual([log.firstIndex(), log.lastIndex(), log.term(1500), log.stateGeneration], [1501, 1500, 3, 2]);
    assert.deepEqual(log.initialState(), { hardState: hardState(3, 1500, 0n), confState: confStateOf(1n, 9n) });
    await log.abandon();
    log = openLog(directory);
    assert.deepEqual([log.firstIndex(), log.lastIndex(), log.term(1500), log.stateGeneration], [1501, 1500, 3, 2]);
    assert.deepEqual(log.initialState(), { hardState: hardState(3, 1500, 0n), confState: confStateOf(1n, 9n) });
    assert.deepEqual((await fs.readdir(directory)).sort(), ['log', 'stamp', 'state-2', 'wal-0', 'wal-1']);
    log.append(entries(1501, 1600, 3), hardState(3, 1550), true);
    moveAll(log);
    await log.close();
    log = openLog(directory);
    assert.deepEqual(contentOf(log), described(entries(1501, 1600, 3)));
    await log.close();
  });

  test('the log opens after a crash between a snapshot and the committed entries that follow it', async context => {
    const directory = temporaryDirectory(context);
    let log = openLog(directory);
    log.installSnapshot({ index: 10, term: 2, confState: confStateOf(1n) }, 2, hardState(3, 12));
    await log.abandon();
    log = openLog(directory);
    assert.deepEqual(log.initialState().hardState, hardState(3, 10));
    await log.close();
  });

  test('a directory of another cluster, member or format is rejected with a specific error', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory);
    log.append(entries(1, 3, 1), hardState(1, 0), true);
    await log.close();
    const open = (stamp: object) => () => openLog(directory, { stamp: { ...STAMP, ...stamp } });
    assert.throws(open({ clusterId: 9n }), fails('otherCluster', /belongs to cluster c1, not to cluster 9/));
    assert.throws(open({ memberId: 9n }), fails('otherMember', /belongs to member a1.*swapped/));
    assert.throws(open({ formatVersion: 0 }), fails('format', /newer/));
    await fs.rm(path.join(directory, 'stamp'));
    assert.throws(open({ memberId: 9n }), fails('otherMember'));
    await openLog(directory).close();
    assert.deepEqual(inspectStamp(nodeFiles, directory), STAMP);
  });

  test('a directory without its log or one of its WAL files is rejected', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory);
    log.append(entries(1, 3, 1), hardState(1, 0), true);
    await log.close();
    await fs.rename(path.join(directory, 'wal-1'), path.join(directory, 'elsewhere'));
    assert.throws(() => openLog(directory), fails('inconsistent', /wal-1 is missing/));
    await fs.rename(path.join(directory, 'elsewhere'), path.join(directory, 'wal-1'));
    await openLog(directory).close();
    await fs.rm(path.join(directory, 'log'), { recursive: true });
    assert.throws(() => openLog(directory), fails('inconsistent', /must not vote again/));
  });

  test('a flipped bit in an entry that LMDB holds is detected when it is read', async context => {
    const directory = temporaryDirectory(context);
    const log = openLog(directory);
    log.append([{ ...entry(1, 1), data: Buffer.from('a needle in the haystack') }], hardState(1, 0), true);
    await log.close();
    const file = path.join(directory, 'log', 'data.mdb');
    const bytes = await fs.readFile(file);
    for (let at = bytes.indexOf('needle'); at >= 0; at = bytes.indexOf('needle', at + 1)) bytes[at]! ^= 4;
    await fs.writeFile(file, bytes);
    const damaged = openLog(directory);
    assert.throws(() => damaged.entries(1, 2, 1000), fails('corrupt', /log entry 1 fails its checksum/));
    await damaged.close();
  });

  test('after a failed write the log rejects all further writes', async context => {
    const directory = temporaryDirectory(context);
    let failing = false;
    const disk = watchedDisk(lmdbDisk, what => {
      if (failing && what === 'files') throw new Error('EIO: i/o error, fdatasync');
    });
    let log = openLog(directory, { disk });
    log.append(entries(1, 3, 1), hardState(1, 0), true);
    failing = true;
    assert.throws(() => log.append(entries(4, 5, 1), undefined, true), fails('io', /EIO/));
    failing = false;
    assert.throws(() => log.append(entries(4, 5, 1), undefined, true), fails('unusable', /failed earlier/));
    assert.throws(() => log.flushIfDue(0), fails('unusable'));
    await log.close();
    log = openLog(directory);
    assert.equal(log.lastIndex(), 3);
    await log.close();
    assert.throws(() => log.append([], hardState(2, 0), true), fails('unusable', /closed/));
  });

  test('a full log rejects entries before an append would fail, but accepts elections', async context => {
    const directory = temporaryDirectory(context);
    // A full map behaves like a full disk.
    const full = openLog(directory, { mapSizeBytes: (4 << 20) + (200 << 10) });
    let last = 0;
    let accepted = 5;
    for (let turn = 1; accepted === 5; turn += 1) {
      const next = entries(last + 1, last + 5, 1, 1_000);
      accepted = full.countAppendable([], next);
      if (accepted > 0) full.append(next.slice(0, accepted), hardState(1, last), true);
      last += accepted;
      full.flushIfDue(turn * 200);
      assert.ok(turn < 400, 'two files of 256 KiB must fill up');
    }
    assert.equal(full.countAppendable([], entries(last + 1, last + 5, 1, 1_000)), 0);
    for (let term = 2; term < 100; term += 1) {
      const elected = [{ ...entry(last + 1, term), data: new Uint8Array(0) }];
      assert.equal(full.countAppendable([], elected), 1);
      full.append(elected, hardState(term, last), true);
      last += 1;
    }
    assert.equal(full.isBackedUp, true, 'client writes are rejected');
    const expected = contentOf(full);
    await full.abandon();
    const log = openLog(directory);
    assert.deepEqual(contentOf(log), expected);
    const next = entries(last + 1, last + 5, 100, 1_000);
    assert.equal(log.countAppendable([], next), 5);
    log.append(next, undefined, true);
    await log.close();
  });

  test('a record that a failed sync left in the page cache is rewritten before the next record', async context => {
    const directory = temporaryDirectory(context);
    const files = new SimulatedFiles();
    const disk = { ...lmdbDisk, files };
    let log = openLog(directory, { disk });
    log.append(entries(1, 3, 1), hardState(1, 0), true);
    files.beforeSync = () => {
      throw new Error('EIO: i/o error, fdatasync');
    };
    assert.throws(() => log.append(entries(4, 5, 1), undefined, true), fails('io', /EIO/));
    files.beforeSync = () => {};
    await log.abandon();
    log = openLog(directory, { disk });
    assert.equal(log.lastIndex(), 5, 'still readable');
    log.append(entries(6, 6, 1), undefined, true);
    await log.abandon();
    files.crash(() => false);
    log = openLog(directory, { disk });
    assert.deepEqual(contentOf(log), described(entries(1, 6, 1)));
    await log.close();
  });
});

/** Creates a log on an in-memory disk, with 18 entries that have made both WAL files grow. */
function grownLog(seed: number) {
  const disk = new SimulatedDisk(new Prng(seed));
  const open = () => openLog(normalize('/m1'), { disk, walFileBytes: 1 << 20 });
  const sizes = () => ['wal-0', 'wal-1'].map(name => disk.files.read(normalize(`/m1/${name}`))?.length);
  const log = open();
  for (let index = 1; index <= 18; index += 1) {
    log.append([entry(index, 1, 100_000)], hardState(1, index), true);
    log.flushIfDue(0);
  }
  return { disk, open, sizes, log };
}
