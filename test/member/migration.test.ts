/** Tests migration with a fictitious format 2, which stores every value reversed, and a crash at each step. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FORMAT_VERSION } from '../../src/base/format.js';
import { RaftLog } from '../../src/member/log/raft-log.js';
import { MIGRATIONS, type Migration, migrateDirectory } from '../../src/member/migration.js';
import { nodeFiles } from '../../src/member/store/files.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { encodeStamp, type Stamp } from '../../src/member/store/stamp.js';
import { stateDirectory } from '../../src/member/store/state-directory.js';
import { StateStore } from '../../src/member/store/state-store.js';
import { CrashPoints } from '../support/crash-points.js';
import { temporaryDirectory } from '../support/directory.js';
import { CONF_STATE, contentOf, entries, hardState } from './log/support.js';

const first: Stamp = { clusterId: 0xc1n, memberId: 0xa1n, formatVersion: 1 };
const second: Stamp = { ...first, formatVersion: 2 };
const zero = { main: 0, sub: 0 };

/** No fsync is needed, because these tests only kill the process. */
const disk = lmdbDiskUnsynced;

function openLog(directory: string, stamp: Stamp): RaftLog {
  return RaftLog.open({ directory, stamp, disk });
}

function openState(directory: string, stamp: Stamp, generation: number): StateStore {
  return StateStore.open({ directory: stateDirectory(directory, generation), stamp, mapSizeBytes: 1 << 26, disk });
}

const toFormat2: Migration = (from, to, stamp) => {
  const next = { ...stamp, formatVersion: 2 };
  const [log, newLog] = [openLog(from, stamp), openLog(to, next)];
  const generation = newLog.stateGeneration + 1;
  const [state, newState] = [openState(from, stamp, log.stateGeneration), openState(to, next, generation)];
  state.scanRecords(zero, (main, sub, tombstone, value) => {
    newState.putRecord(main, sub, tombstone, value.slice().reverse());
    return true;
  });
  for (const [key, value] of state.list('authUsers')) newState.put('authUsers', key, value);
  newState.setApplied(state.appliedIndex, state.appliedTerm);
  newState.commit();
  const { hardState: storedHardState } = log.initialState();
  const { appliedIndex } = state;
  newLog.installSnapshot(log.metadataAt(appliedIndex), generation, { ...storedHardState, commit: appliedIndex });
  newLog.append(log.entries(appliedIndex + 1, log.lastIndex() + 1, Number.MAX_SAFE_INTEGER), storedHardState, true);
  // Everything is durable, so the stores only need closing.
  for (const each of [log, newLog]) void each.abandon();
  for (const each of [state, newState]) void each.close();
};

/** Creates a member directory in format 1 with entries 1 to 9, of which 6 are applied. */
async function createFormat1Directory(directory: string): Promise<void> {
  const log = openLog(directory, first);
  log.bootstrap(entries(1, 3, 1), hardState(1, 3), CONF_STATE);
  log.append(entries(4, 9, 2), hardState(2, 7), true);
  const state = openState(directory, first, log.stateGeneration);
  for (let main = 2; main <= 6; main += 1) state.putRecord(main, 0, main === 5, new Uint8Array([main, 0, 1]));
  state.put('authUsers', new Uint8Array([1]), new Uint8Array([2]));
  state.setApplied(6, 2);
  state.commit();
  await state.close();
  await log.abandon();
}

async function contentAsFormat2(directory: string): Promise<unknown> {
  const log = openLog(directory, second);
  const state = openState(directory, second, log.stateGeneration);
  const records: unknown[] = [];
  state.scanRecords(zero, (main, _, tombstone, value) => records.push([main, tombstone, ...value]) > 0);
  const content = {
    records,
    users: state.list('authUsers').map(([key, value]) => [...key, ...value]),
    applied: state.appliedIndex,
    log: contentOf(log),
    hardState: log.initialState().hardState,
  };
  await state.close();
  await log.close();
  return content;
}

const expected = {
  records: [2, 3, 4, 5, 6].map(main => [main, main === 5, 1, 0, main]),
  users: [[1, 2]],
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
    isDone = await points.live(() => void migrateDirectory(nodeFiles, directory, second, [toFormat2]));
    let current = '';
    await points.live(() => {
      current = migrateDirectory(nodeFiles, directory, second, [toFormat2]);
    });
    assert.equal(current, join(directory, 'format-2'));
    assert.deepEqual(readdirSync(directory), ['format-2'], `killed at step ${steps}`);
    assert.deepEqual(await contentAsFormat2(current), expected, `killed at step ${steps}`);
  }
  assert.ok(steps > 30, `${steps} steps`);
});

test('migrations run in sequence, and a directory in the current format is left unchanged', async t => {
  const directory = temporaryDirectory(t);
  const restamp: Migration = (_, to, stamp) => {
    writeFileSync(join(to, 'stamp'), encodeStamp({ ...stamp, formatVersion: stamp.formatVersion + 1 }));
  };
  assert.equal(migrateDirectory(nodeFiles, directory, first, []), directory);
  writeFileSync(join(directory, 'stamp'), encodeStamp(first));
  assert.equal(migrateDirectory(nodeFiles, directory, first, []), directory);
  const third = { ...first, formatVersion: 3 };
  const current = migrateDirectory(nodeFiles, directory, third, [restamp, restamp]);
  assert.equal(current, join(directory, 'format-3'));
  assert.deepEqual(readFileSync(join(current, 'stamp')), Buffer.from(encodeStamp(third)));
  const { mtimeMs } = statSync(directory);
  assert.equal(migrateDirectory(nodeFiles, directory, third, [restamp, restamp]), current);
  assert.equal(statSync(directory).mtimeMs, mtimeMs);
});

test("a newer format and another member's files are rejected without changes", async t => {
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, 'format-2'));
  writeFileSync(join(directory, 'format-2', 'stamp'), encodeStamp(second));
  writeFileSync(join(directory, 'stamp'), encodeStamp(first));
  assert.throws(() => migrateDirectory(nodeFiles, directory, first, []), /written in format 2, newer than format 1/);
  const other = { ...second, memberId: 5n };
  assert.throws(
    () => migrateDirectory(nodeFiles, directory, other, [toFormat2]),
    /belongs to member a1, not to member 5/,
  );
  assert.deepEqual(readdirSync(directory), ['format-2', 'stamp']);
});

test('there is a migration from every older format', () => {
  assert.equal(MIGRATIONS.length, FORMAT_VERSION - 1);
});
