/**
 * Tests index snapshots with manually driven turns: when they are written, and that a start yields the same index
 * as without a snapshot. long-index-snapshot-faults.test.ts has the crashes and the damaged files.
 */
import assert from 'node:assert/strict';
import nodeFs, { rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createImporter, openReceivedState, replaceState } from '../../../src/member/open.js';
import { lmdbDisk } from '../../../src/member/store/lmdb-disk.js';
import { StorageErrorKind } from '../../../src/member/store/storage-error.js';
import { StateExporter } from '../../../src/member/transfer/exporter.js';
import { temporaryDirectory } from '../../support/directory.js';
import { RecordingCalls } from '../../support/open-calls.js';
import {
  assertSameAsRebuild,
  describeStartup,
  intervalMs,
  listSnapshotFiles,
  MANY,
  MemberRun,
  prepareDirectory,
} from './index-snapshot-support.js';

test('an index snapshot is written once enough records are new, and replaces the previous one', async t => {
  const directory = join(temporaryDirectory(t), 'm1');
  const run = new MemberRun(directory);
  run.put(0, 100);
  run.turns();
  assert.deepEqual(listSnapshotFiles(directory), []);
  run.put(100, MANY);
  run.turns(10);
  const [first] = listSnapshotFiles(directory);
  assert.ok(first !== undefined);
  run.turns();
  assert.deepEqual(listSnapshotFiles(directory), [first]);
  run.put(0, MANY);
  run.turns(10);
  const [second, ...others] = listSnapshotFiles(directory);
  assert.ok(second !== first && others.length === 0);
  run.put(3, 50);
  await run.close();
  const { indexSnapshot, log } = await describeStartup(directory);
  assert.ok(indexSnapshot > MANY, `the start began at revision ${indexSnapshot}`);
  assert.deepEqual(log, []);
  await assertSameAsRebuild(directory, 'after two index snapshots');
});

test('new records set the pace of an index snapshot, and complete it without background turns', async t => {
  const directory = await prepareDirectory(t);
  const run = new MemberRun(directory);
  const revision = run.mvcc.currentRevision;
  const writtenBytes = (): number => statSync(listSnapshotFiles(directory).find(file => file.endsWith('new'))!).size;
  assert.equal(run.writer.turn(intervalMs), true);
  const firstSlice = writtenBytes();
  assert.ok(firstSlice <= 2 ** 18, `${firstSlice} bytes`);
  run.put(1, 2);
  run.writer.keepPace();
  assert.equal(writtenBytes(), firstSlice);
  for (let turn = 0; turn < 100 && run.snapshotRevision !== revision; turn += 1) {
    run.put(turn * 50, 50);
    run.writer.keepPace();
  }
  assert.equal(run.snapshotRevision, revision);
  await run.close();
  await assertSameAsRebuild(directory, 'after a paced index snapshot');
});

test('a durable member writes an index snapshot when it stops, and a non-durable member does not', async t => {
  for (const durable of [true, false]) {
    const directory = join(temporaryDirectory(t), 'm1');
    const run = new MemberRun(directory, durable);
    run.put(0, MANY);
    run.writer.close();
    await run.close();
    assert.equal(listSnapshotFiles(directory).length, durable ? 1 : 0);
    if (durable) assert.equal((await describeStartup(directory)).indexSnapshot, MANY + 1);
  }
});

function compact(run: MemberRun, revision: number): void {
  const { state } = run.member;
  run.mvcc.scheduleCompaction(revision);
  state.store.commit();
}

test('a compaction above an index snapshot invalidates it, and one below it is swept from the index', async t => {
  for (const [revision, isVoid] of [
    [MANY - 10, false],
    [MANY + 500, true],
  ] as const) {
    const directory = await prepareDirectory(t);
    const run = new MemberRun(directory);
    compact(run, revision);
    await run.close();
    const resumed = new MemberRun(directory);
    assert.ok(resumed.mvcc.indexSnapshotRevision > 0, 'no record is gone yet');
    while (resumed.member.state.applier.background(1_000));
    resumed.member.state.store.commit();
    await resumed.close();
    const next = new MemberRun(directory);
    assert.equal(next.mvcc.indexSnapshotRevision === 0, isVoid, `compacted at ${revision}`);
    while (next.member.state.applier.background(1_000));
    const swept = next.mvcc.index.size;
    await next.close();
    for (const file of listSnapshotFiles(directory)) rmSync(file);
    const bare = new MemberRun(directory);
    assert.equal(swept, bare.mvcc.index.size);
    bare.turns();
    assert.equal(listSnapshotFiles(directory).length, 1, 'the next snapshot does not wait for more records');
    await bare.close();
    await assertSameAsRebuild(directory, `compacted at ${revision}`);
  }
});

test('a defragmented state and a state received from the leader each get a new index snapshot', async t => {
  const directory = await prepareDirectory(t);
  const run = new MemberRun(directory);
  run.defragmentation.request(new RecordingCalls().make(1));
  while (run.defragmentation.turn(run.nowMs));
  run.writer.turn(run.nowMs);
  const copy = `state-${run.member.log.stateGeneration}/`;
  assert.ok(!listSnapshotFiles(directory).some(file => file.includes(copy)));
  assert.equal(run.snapshotRevision, undefined);
  run.turns();
  assert.equal(run.snapshotRevision, run.mvcc.currentRevision);

  const { log } = run.member;
  run.member.state.store.setApplied(20, 5);
  const exporter = StateExporter.start(run.member.state.store);
  const importer = createImporter(run.member);
  for (let frame = exporter.next(); frame !== undefined; frame = exporter.next()) importer.write(frame);
  exporter.close();
  const received = openReceivedState(run.member, importer.finish());
  const { appliedIndex: index, appliedTerm: term } = received.store;
  log.installSnapshot({ index, term, confState: log.initialState().confState }, importer.generation);
  replaceState(run.member, received);
  run.writer.turn(run.nowMs);
  assert.equal(run.snapshotRevision, undefined);
  run.turns();
  assert.equal(run.snapshotRevision, run.mvcc.currentRevision);
  await run.close();
  assert.deepEqual(
    run.log.filter(line => line.startsWith('warn')),
    [],
  );
  await assertSameAsRebuild(directory, 'after a copy and a snapshot');
});

test('with low disk space no index snapshot is written, and one in progress is aborted', async t => {
  let freeBytes = 2 ** 40;
  t.mock.method(nodeFs, 'statfsSync', () => {
    return { bavail: freeBytes / 512, bfree: freeBytes / 512, blocks: 2 ** 40, bsize: 512 };
  });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const directory = join(temporaryDirectory(t), 'm1');
  const run = new MemberRun(directory);
  run.put(0, MANY);
  freeBytes = 2 ** 30;
  run.turns();
  assert.deepEqual(listSnapshotFiles(directory), []);
  freeBytes = 2 ** 31;
  run.nowMs += intervalMs;
  assert.equal(run.writer.turn(run.nowMs), true);
  assert.match(listSnapshotFiles(directory).join(), /index-new$/);
  freeBytes = 2 ** 29;
  assert.equal(run.writer.turn(run.nowMs), false);
  assert.deepEqual(listSnapshotFiles(directory), []);
  await run.close();
  await assertSameAsRebuild(directory, 'with low disk space');
});

test('an index snapshot is written early after a second without writes', async t => {
  const run = new MemberRun(join(temporaryDirectory(t), 'm1'));
  const snapshotRevisionAt = (nowMs: number): number | undefined => {
    while (run.writer.turn(nowMs));
    return run.snapshotRevision;
  };
  run.put(0, MANY);
  assert.equal(snapshotRevisionAt(2_000), undefined);
  run.put(MANY, 1);
  assert.deepEqual([3_000, 3_999, 4_000].map(snapshotRevisionAt), [undefined, undefined, run.mvcc.currentRevision]);
  await run.close();
});

test('the index snapshot threshold counts records, not transactions, including those before a restart', async t => {
  const directory = join(temporaryDirectory(t), 'm1');
  const run = new MemberRun(directory);
  run.put(0, MANY);
  run.turns();
  run.putAtOnce(MANY);
  run.turns();
  assert.equal(run.snapshotRevision, MANY + 2);
  run.putAtOnce(MANY);
  await run.close();
  const next = new MemberRun(directory);
  next.writer.close();
  assert.equal(next.snapshotRevision, MANY + 3);
  await next.close();
});

test('records that a checkpoint restore rolled back do not count toward the index snapshot threshold', async t => {
  const run = new MemberRun(join(temporaryDirectory(t), 'm1'));
  run.put(0, MANY);
  run.turns();
  run.putAtOnce(MANY);
  run.mvcc.rollBack(MANY + 1, run.mvcc.compactRevision);
  run.putAtOnce(1);
  run.turns();
  assert.equal(run.snapshotRevision, MANY + 1);
  await run.close();
});

for (const restarts of [false, true]) {
  const when = restarts ? 'after a restart' : 'in the same run';
  test(`a key that was deleted during an index snapshot keeps its lease if that is rolled back ${when}`, async t => {
    const directory = join(temporaryDirectory(t), 'm1');
    let run = new MemberRun(directory);
    run.put(0, MANY);
    const { currentRevision, compactRevision } = run.mvcc;
    assert.equal(run.writer.turn(intervalMs), true);
    run.mvcc.begin();
    run.mvcc.deleteRange(Buffer.from('key 10'), Buffer.from('key 11'));
    run.mvcc.end();
    run.turns();
    assert.equal(run.snapshotRevision, currentRevision);
    if (restarts) {
      await run.close();
      run = new MemberRun(directory);
    }
    run.mvcc.rollBack(currentRevision, compactRevision);
    run.member.state.store.commit();
    await run.close();
    await assertSameAsRebuild(directory, when);
  });
}

test('a commit that does not fit brings back no index snapshot that a rollback has invalidated', async t => {
  const directory = join(temporaryDirectory(t), 'm1');
  const run = new MemberRun(directory);
  const { store } = run.member.state;
  run.put(0, MANY);
  run.turns();
  t.mock.method(store, 'tryCommit', () => false);
  const commit = t.mock.method(store, 'commit', () => {});
  run.mvcc.rollBack(MANY - 10, run.mvcc.compactRevision);
  run.put(100, MANY);
  run.turns();
  commit.mock.restore();
  store.commit();
  await run.close();
  await assertSameAsRebuild(directory, 'after a full disk');
});

test('an index snapshot is written early at a high write rate', async t => {
  const run = new MemberRun(join(temporaryDirectory(t), 'm1'));
  const snapshotRevision: (number | undefined)[] = [];
  for (let round = 0; round < 4; round += 1) {
    run.putAtOnce(25_000);
    while (run.writer.turn(run.nowMs));
    run.member.state.store.commitSync.sync();
    snapshotRevision.push(run.snapshotRevision);
  }
  assert.deepEqual(snapshotRevision, [undefined, 3, 3, 5]);
  await run.close();
});

test('the index snapshot threshold is lower when the member is idle or stops', async t => {
  const run = new MemberRun(join(temporaryDirectory(t), 'm1'));
  run.putAtOnce(20 * MANY);
  run.turns();
  run.putAtOnce(MANY);
  run.turns();
  assert.equal(run.snapshotRevision, 2);
  run.turns();
  assert.equal(run.snapshotRevision, 3);
  run.putAtOnce(MANY);
  run.writer.close();
  assert.equal(run.snapshotRevision, 4);
  await run.close();
});

const MEBIBYTE = 2 ** 20;
/** The index snapshot of this many keys has several mebibytes. */
const LARGE = 10 * MANY;

/** Returns a member with a large index snapshot, and with enough new records for the next one. */
function openLarge(t: TestContext) {
  const directory = join(temporaryDirectory(t), 'm1');
  const run = new MemberRun(directory);
  run.putAtOnce(LARGE);
  run.turns();
  run.putAtOnce(LARGE);
  run.nowMs += intervalMs;
  return { directory, run, previous: listSnapshotFiles(directory)[0]! };
}

test('a large index snapshot is synced after each mebibyte', async t => {
  const { directory, run, previous } = openLarge(t);
  const { mock: syncs } = t.mock.method(lmdbDisk.files, 'beginDatasync', () => () => true);
  run.turns();
  const [current, ...others] = listSnapshotFiles(directory);
  assert.deepEqual([current === previous, others, run.snapshotRevision], [false, [], 3]);
  const bytesPerSync = statSync(current!).size / (syncs.callCount() + 1);
  assert.ok(bytesPerSync > 0.75 * MEBIBYTE && bytesPerSync < 1.25 * MEBIBYTE, `${bytesPerSync} bytes`);
  await run.close();
  await assertSameAsRebuild(directory, 'after a second large snapshot');
});

test('the previous index snapshot stays until the reference to the next one is durable', async t => {
  const { directory, run, previous } = openLarge(t);
  const { size } = statSync(previous);
  while (run.writer.turn(run.nowMs));
  assert.deepEqual([run.writer.turn(run.nowMs), run.snapshotRevision, statSync(previous).size], [false, 3, size]);
  await Promise.all([run.member.log.abandon(), run.member.state.store.abandon()]);
  const { indexSnapshot, log } = await describeStartup(directory);
  assert.deepEqual([indexSnapshot, log, listSnapshotFiles(directory)], [2, [], [previous]]);
});

test('a failed sync of an index snapshot stops the member, unless the disk is full', async t => {
  const { directory, run, previous } = openLarge(t);
  let code = 'ENOSPC';
  const { mock } = t.mock.method(lmdbDisk.files, 'beginDatasync', () => () => {
    throw Object.assign(new Error(code), { code, syscall: 'fdatasync' });
  });
  while (run.writer.turn(run.nowMs));
  assert.deepEqual([mock.callCount(), listSnapshotFiles(directory)], [1, [previous]]);
  code = 'EIO';
  assert.throws(() => run.turns(), { kind: StorageErrorKind.Io });
  mock.restore();
  run.writer.abandon();
  await run.close();
});
