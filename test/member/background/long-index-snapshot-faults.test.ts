/** A start yields the same index as without an index snapshot, after a crash and whatever happened to the files. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CrashPoints } from '../../support/crash-points.js';
import { temporaryDirectory } from '../../support/directory.js';
import {
  assertSameAsRebuild,
  describeStartup,
  listSnapshotFiles,
  MemberRun,
  prepareDirectory,
} from './index-snapshot-support.js';

test('F4: a crash at any step of writing an index snapshot loses no data', async t => {
  const origin = await prepareDirectory(t);
  const points = new CrashPoints(t);
  const stepsMax = 10_000;
  const live = async (steps: number): Promise<number> => {
    const directory = join(temporaryDirectory(t), 'm1');
    cpSync(origin, directory, { recursive: true });
    let made = steps;
    await points.live(() => {
      const run = new MemberRun(directory);
      points.crashAfter(steps);
      run.turns();
      made = steps - points.left;
    });
    await points.live(() => assertSameAsRebuild(directory, `crash at step ${steps}`));
    return made;
  };
  const steps = await live(stepsMax);
  t.diagnostic(`${steps} steps`);
  assert.ok(steps > 50 && steps < stepsMax, `${steps} steps`);
  // The steps in the middle only write chunks, so one of them is enough.
  for (const step of [0, 1, 2, steps >> 1, ...Array.from({ length: 8 }, (_, at) => steps - 8 + at)]) await live(step);
});

test('F5: a torn index snapshot causes a full rebuild and one log line', async t => {
  const origin = await prepareDirectory(t);
  const [name] = listSnapshotFiles(origin).map(file => file.slice(origin.length));
  const length = readFileSync(join(origin, name!)).length;
  const damages: [string, (file: string) => void][] = [
    ['missing', file => rmSync(file)],
    ['cut', file => truncateSync(file, length - 4_096)],
    ['empty', file => truncateSync(file, 0)],
    ['with a page of zeros', file => overwrite(file, length - 8_192, Buffer.alloc(4_096))],
    ['with another byte', file => overwrite(file, 100_000, Buffer.from([77]))],
  ];
  for (const [damage, make] of damages) {
    const directory = join(temporaryDirectory(t), 'm1');
    cpSync(origin, directory, { recursive: true });
    make(join(directory, name!));
    const { lines, log, indexSnapshot } = await describeStartup(directory);
    assert.equal(indexSnapshot, 0, damage);
    assert.deepEqual(
      log,
      ['warn rebuilt the key index from all records: the index snapshot is damaged or missing'],
      damage,
    );
    assert.deepEqual(lines, (await describeStartup(origin)).lines, damage);
    assert.deepEqual(listSnapshotFiles(directory), [], damage);
  }
});

function overwrite(file: string, at: number, bytes: Buffer): void {
  const content = readFileSync(file);
  assert.notDeepEqual(content.subarray(at, at + bytes.length), bytes);
  bytes.copy(content, at);
  writeFileSync(file, content);
}

test('F5: an index snapshot that is newer than the state is ignored', async t => {
  const origin = await prepareDirectory(t);
  const later = join(temporaryDirectory(t), 'm1');
  cpSync(origin, later, { recursive: true });
  const run = new MemberRun(later);
  run.put(17, 100);
  run.writer.close();
  await run.close();
  const [newer] = listSnapshotFiles(later);
  cpSync(newer!, newer!.replace(later, origin));
  for (const file of listSnapshotFiles(origin)) if (!file.endsWith(newer!.slice(later.length))) rmSync(file);
  const { indexSnapshot, lines } = await describeStartup(origin);
  assert.equal(indexSnapshot, 0);
  assert.deepEqual(lines, (await describeStartup(origin, true)).lines);
});

test('an index snapshot is ignored after an older version without snapshot support has written', async t => {
  const directory = await prepareDirectory(t);
  const older = new MemberRun(directory);
  // Such a version writes records and drops the snapshot reference.
  older.member.state.store.setIndexSnapshot(undefined);
  older.put(5, 30);
  await older.close();
  assert.equal(listSnapshotFiles(directory).length, 1);
  const { indexSnapshot, log } = await describeStartup(directory);
  assert.equal(indexSnapshot, 0);
  assert.deepEqual(log, ['info rebuilt the key index from all records: there is no index snapshot']);
  await assertSameAsRebuild(directory, 'after an older version');
});

/** Schedules and commits a compaction. */
