/** Tests damage that leaves the file structure intact: it is detected when it is read, and never copied. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { utf8Encode } from '../../../src/base/bytes.js';
import { ENABLED_KEY } from '../../../src/member/auth/records.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { Defragmenter } from '../../../src/member/store/defragmenter.js';
import { dataFileIn } from '../../../src/member/store/disk.js';
import { lmdbDiskUnsynced as disk } from '../../../src/member/store/lmdb-disk.js';
import { stateDirectory } from '../../../src/member/store/state-directory.js';
import { StateStore } from '../../../src/member/store/state-store.js';
import { RECORD_KEY_BYTES, writeRecordKey } from '../../../src/member/store/tables.js';
import { checkTableKeys } from '../../../src/member/table-keys.js';
import { StateExporter } from '../../../src/member/transfer/exporter.js';
import { temporaryDirectory } from '../../support/directory.js';
import { openLog, STAMP } from '../log/support.js';

const OPTIONS = { disk, stamp: STAMP, mapSizeBytes: 1 << 28 };
const CORRUPT = { kind: 'corrupt', message: /state-1.data\.mdb is damaged/ };

function recordKey(main: number): Uint8Array {
  const key = new Uint8Array(RECORD_KEY_BYTES);
  writeRecordKey(key, main, 0);
  return key;
}

/** Opens a state with revisions 2 to 4, after the lowest bit of the byte at `offset` in `needle` was flipped. */
async function openDamaged(t: TestContext, needle: Uint8Array, offset: number) {
  const directory = temporaryDirectory(t);
  const options = { ...OPTIONS, directory: stateDirectory(directory, 1) };
  const written = StateStore.open(options);
  const mvcc = new Mvcc(written);
  for (const value of ['first', 'second', 'third']) {
    mvcc.begin();
    mvcc.put(utf8Encode('key'), utf8Encode(value), 0n);
    mvcc.end();
  }
  written.put('auth', ENABLED_KEY, Uint8Array.of(1));
  written.commit();
  await written.close();
  const file = dataFileIn(options.directory);
  const bytes = readFileSync(file);
  bytes[bytes.indexOf(needle) + offset]! ^= 1;
  writeFileSync(file, bytes);
  const store = StateStore.open(options);
  t.after(() => store.close());
  return { store, directory };
}

test('a record that fails its checksum is not exported to a peer or a backup', async t => {
  const exporter = StateExporter.start((await openDamaged(t, utf8Encode('second'), 0)).store);
  assert.throws(() => exporter.next(), CORRUPT);
  exporter.close();
});

test('a record that fails its checksum is not copied by a defragmentation', async t => {
  const { store, directory } = await openDamaged(t, utf8Encode('second'), 0);
  const defragmenter = new Defragmenter(store, { ...OPTIONS, directory, generation: 2 });
  assert.throws(() => defragmenter.finish(), CORRUPT);
  defragmenter.abandon();
});

test('a flipped bit in the key authEnabled is detected, and does not disable authentication', async t => {
  const { store } = await openDamaged(t, ENABLED_KEY, 5);
  assert.throws(() => checkTableKeys(store), CORRUPT);
});

test('a flipped bit in the high half of the last revision is detected', async t => {
  for (const offset of [4, 13]) {
    const { store } = await openDamaged(t, recordKey(4), offset);
    assert.throws(() => new Mvcc(store), CORRUPT);
  }
});

test('a record that the index lists and the file lacks is reported as damage', async t => {
  const { store } = await openDamaged(t, recordKey(3), 9);
  t.mock.method(store, 'scanRecords', () => {});
  assert.throws(() => new Mvcc(store).record(3, 0), CORRUPT);
});

test('a state that must exist is not created again when its file is empty or missing', async t => {
  const directory = stateDirectory(temporaryDirectory(t), 1);
  await StateStore.open({ ...OPTIONS, directory }).close();
  const open = () => StateStore.open({ ...OPTIONS, directory, mustExist: true });
  writeFileSync(dataFileIn(directory), '');
  assert.throws(open, CORRUPT);
  rmSync(directory, { recursive: true });
  assert.throws(open, { kind: 'inconsistent' });
  assert.equal(existsSync(directory), false);
});

test('a log that references a missing state does not remove the state that exists', async t => {
  const directory = temporaryDirectory(t);
  await openLog(directory).close();
  mkdirSync(stateDirectory(directory, 2));
  assert.throws(() => openLog(directory), { kind: 'inconsistent' });
  assert.ok(existsSync(stateDirectory(directory, 2)));
});
