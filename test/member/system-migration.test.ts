/** The migration of older formats, with a crash at each step. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FORMAT_VERSION } from '../../src/base/format.js';
import { RaftLog } from '../../src/member/log/raft-log.js';
import { migrateDirectory, prepareMigration } from '../../src/member/migration.js';
import { dataFileIn } from '../../src/member/store/disk.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { encodeStamp, inspectStamp, type Stamp } from '../../src/member/store/stamp.js';
import { stateDirectory } from '../../src/member/store/state-directory.js';
import { StateStore } from '../../src/member/store/state-store.js';
import { StorageError, StorageErrorKind } from '../../src/member/store/storage-error.js';
import { encodeSmallValue, smallKey } from '../../src/member/store/tables.js';
import { unpackSample } from '../host/data/samples.js';
import { CrashPoints } from '../support/crash-points.js';
import { temporaryDirectory } from '../support/directory.js';
import { watchedDisk } from '../support/watched-disk.js';
import { CONF_STATE, contentOf, entries, hardState } from './log/support.js';

const first: Stamp = { clusterId: 0xc1n, memberId: 0xa1n, formatVersion: 1 };
const newest: Stamp = { ...first, formatVersion: FORMAT_VERSION };
const zero = { main: 0, sub: 0 };

/** No fsync is needed, because these tests only kill the process. */
const disk = lmdbDiskUnsynced;

function openLog(directory: string, stamp: Stamp): RaftLog {
  return RaftLog.open({ directory, stamp, disk });
}

function openState(directory: string, stamp: Stamp, generation: number): StateStore {
  return StateStore.open({ directory: stateDirectory(directory, generation), stamp, mapSizeBytes: 1 << 26, disk });
}

/** Names at the lengths from which format 2 and format 1 hash them. */
const NAMES = [1, 128, 129, 900, 1024, 1025].map(length => Buffer.alloc(length, 'n'));

/** Adds users as format 1 stores them. They are the last keys so far, and only an append accepts their length. */
async function appendFormat1Users(directory: string): Promise<void> {
  const environment = disk.open({ what: 'state', directory, mapSizeBytes: 1 << 26 });
  environment.commit(0, writer => {
    for (const name of NAMES) {
      const key = name.length > 1024 ? smallKey('authUsers', name) : Uint8Array.of(0x17, 0, ...name);
      writer.append(key, encodeSmallValue(key, name, Buffer.from(`${name.length}`)));
    }
  });
  await environment.close();
}

/** Creates a member directory in format 1 with entries 1 to 9, of which 6 are applied. */
async function createFormat1Directory(directory: string): Promise<void> {
  const log = openLog(directory, first);
  log.bootstrap(entries(1, 3, 1), hardState(1, 3), CONF_STATE);
  log.append(entries(4, 9, 2), hardState(2, 7), true);
  log.setUncertainTerm(2);
  await openState(directory, first, log.stateGeneration).close();
  await appendFormat1Users(stateDirectory(directory, log.stateGeneration));
  const state = openState(directory, first, log.stateGeneration);
  for (let main = 2; main <= 6; main += 1) state.putRecord(main, 0, main === 5, new Uint8Array([main, 0, 1]));
  state.setApplied(6, 2);
  state.commit();
  await state.close();
  await log.abandon();
}

async function readMigrated(directory: string): Promise<unknown> {
  const log = openLog(directory, newest);
  const state = openState(directory, newest, log.stateGeneration);
  const records: unknown[] = [];
  state.scanRecords(zero, (main, _, tombstone, value) => records.push([main, tombstone, ...value]) > 0);
  const content = {
    records,
    users: NAMES.map(name => Number(Buffer.from(state.get('authUsers', name)!))),
    userCount: state.list('authUsers').length,
    uncertainTerm: log.uncertainTerm,
    applied: state.appliedIndex,
    log: contentOf(log),
    ...log.initialState(),
  };
  await state.close();
  await log.close();
  return content;
}

const expected = {
  records: [2, 3, 4, 5, 6].map(main => [main, main === 5, main, 0, 1]),
  users: NAMES.map(name => name.length),
  userCount: NAMES.length,
  uncertainTerm: 2,
  confState: CONF_STATE,
  applied: 6,
  log: entries(7, 9, 2).map(({ index, term, data }) => [index, term, Buffer.from(data).toString('hex')]),
  hardState: hardState(2, 7),
};

test('an older format is migrated, whichever step the process is killed at', async t => {
  const base = temporaryDirectory(t);
  await createFormat1Directory(join(base, 'old'));
  const points = new CrashPoints(t);
  let steps = 0;
  for (let isDone = false; !isDone; steps += 1) {
    const directory = join(base, `${steps}`);
    cpSync(join(base, 'old'), directory, { recursive: true });
    points.crashAfter(steps);
    isDone = await points.live(() => void migrateDirectory(disk, directory, newest));
    let current = '';
    await points.live(() => {
      current = migrateDirectory(disk, directory, newest);
    });
    assert.equal(current, join(directory, 'format-3'));
    assert.deepEqual(readdirSync(directory), ['format-3'], `killed at step ${steps}`);
    assert.deepEqual(await readMigrated(current), expected, `killed at step ${steps}`);
  }
  assert.ok(steps > 30, `${steps} steps`);
});

for (const isBootstrapped of [false, true]) {
  test(`a member without a state is migrated with its ${isBootstrapped ? 'whole' : 'empty'} log`, async t => {
    const directory = temporaryDirectory(t);
    const old = openLog(directory, first);
    if (isBootstrapped) old.bootstrap(entries(1, 3, 1), hardState(1, 3), CONF_STATE);
    const describe = (log: RaftLog) => [log.bootstrapped, log.initialState(), contentOf(log)];
    const before = describe(old);
    await old.abandon();
    const log = openLog(migrateDirectory(disk, directory, newest), newest);
    const after = describe(log);
    await log.abandon();
    assert.deepEqual(after, before);
  });
}

test('a migration that runs out of space removes its files, and can be repeated', async t => {
  const directory = temporaryDirectory(t);
  await createFormat1Directory(directory);
  const before = readdirSync(directory);
  const full = watchedDisk(disk, what => {
    if (what === 'state') throw new StorageError(StorageErrorKind.NoSpace, 'injected');
  });
  assert.throws(() => migrateDirectory(full, directory, newest), { kind: 'noSpace' });
  assert.deepEqual(readdirSync(directory), before);
  assert.deepEqual(await readMigrated(migrateDirectory(disk, directory, newest)), expected);
});

test('a directory in the current format is left unchanged', async t => {
  const directory = temporaryDirectory(t);
  await createFormat1Directory(directory);
  const current = migrateDirectory(disk, directory, newest);
  const { mtimeMs } = statSync(directory);
  assert.equal(migrateDirectory(disk, directory, newest), current);
  assert.equal(statSync(directory).mtimeMs, mtimeMs);
});

test('a migration that is only prepared changes no data file that an earlier release uses', t => {
  const base = temporaryDirectory(t);
  unpackSample('release-0.7.0', base);
  const directory = join(base, 'kvorum.data', 'm1');
  const readDataFiles = () => ['log', 'state-1'].map(name => readFileSync(dataFileIn(join(directory, name))));
  const before = readDataFiles();
  const stamp = { ...inspectStamp(disk.files, directory)!, formatVersion: FORMAT_VERSION };
  assert.equal(prepareMigration(disk, directory, stamp), true);
  assert.deepEqual(readDataFiles(), before);
});

test("a newer format and another member's files are rejected without changes", async t => {
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, 'format-3'));
  writeFileSync(join(directory, 'format-3', 'stamp'), encodeStamp(newest));
  writeFileSync(join(directory, 'stamp'), encodeStamp(first));
  assert.throws(() => migrateDirectory(disk, directory, first), /written in format 3, newer than format 1/);
  const other = { ...newest, memberId: 5n };
  assert.throws(() => migrateDirectory(disk, directory, other), /belongs to member a1, not to member 5/);
  assert.deepEqual(readdirSync(directory), ['format-3', 'stamp']);
});
