/** The log of a sole voter does not open without a record that was complete, and opens after every crash. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { RaftLog } from '../../../src/member/log/raft-log.js';
import { readWalFile, WAL_RECORD_HEADER_BYTES } from '../../../src/member/log/wal-file.js';
import { WAL_NAMES } from '../../../src/member/log/write-ahead-log.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { temporaryDirectory } from '../../support/directory.js';
import { SimulatedFiles } from './simulated-files.js';
import { CONF_STATE, confStateOf, entries, hardState, openLog, STAMP } from './support.js';

const CORRUPT = { kind: 'corrupt' };

/** Returns an open log with entries 1 and 2, whose WAL files are in memory. */
function createLog(t: TestContext, { confState = CONF_STATE, durable = true } = {}) {
  const directory = temporaryDirectory(t);
  const files = new SimulatedFiles();
  const open = () => openLog(directory, { disk: { ...lmdbDiskUnsynced, durable, files }, walFileBytes: 24 << 10 });
  const log = open();
  log.bootstrap([], hardState(1, 0), confState);
  append(log);
  append(log);
  const readNewerFile = () =>
    WAL_NAMES.map(name => join(directory, name))
      .map(file => ({ file, ...readWalFile(files, file, STAMP) }))
      .sort((a, b) => b.header.generation - a.header.generation)[0]!;
  /** Returns a function that flips a bit at an offset from the start of the present last record. */
  const createFlipper = () => {
    const { file, last } = readNewerFile();
    return (at: number): void => {
      files.content(file).written[last.position + at]! ^= 1 << (at % 8);
    };
  };
  const reopen = async () => {
    const reopened = open();
    const found = { lastIndex: reopened.lastIndex(), isUncertain: reopened.uncertainTerm > 0 };
    await reopened.abandon();
    return found;
  };
  return { log, files, open, reopen, readNewerFile, createFlipper };
}

function append(log: RaftLog, dataBytes = 40): void {
  const index = log.lastIndex() + 1;
  log.append(entries(index, index, 1, dataBytes), undefined, true);
}

test('a flipped bit in any byte of the last record prevents every open, until it is undone', async t => {
  const { log, open, reopen, readNewerFile, createFlipper } = createLog(t);
  await log.abandon();
  const flip = createFlipper();
  const recordBytes = WAL_RECORD_HEADER_BYTES + readNewerFile().records.at(-1)!.payload.length;
  for (let at = 0; at < recordBytes; at += 1) {
    flip(at);
    assert.throws(open, CORRUPT, `byte ${at}`);
    flip(at);
  }
  assert.deepEqual(await reopen(), { lastIndex: 2, isUncertain: false });
});

test('a last record that is overwritten with zeros prevents the open', async t => {
  const { log, files, open, readNewerFile } = createLog(t);
  append(log, 9_000);
  await log.abandon();
  const { file, last } = readNewerFile();
  files.content(file).written.fill(0, last.position, last.position + last.bytes.length);
  assert.throws(open, CORRUPT);
});

test('a damaged record prevents the open at every position, up to the end of a reused file', async t => {
  const { log, files, readNewerFile, createFlipper } = createLog(t);
  const generations = new Set<number>();
  for (let count = 0; count < 600; count += 1) {
    append(log, 8 * (count % 13));
    const { file, header } = readNewerFile();
    const flip = createFlipper();
    flip(WAL_RECORD_HEADER_BYTES);
    assert.ok(readWalFile(files, file, STAMP).lostSequence > 0, `record ${count}`);
    flip(WAL_RECORD_HEADER_BYTES);
    generations.add(header.generation);
  }
  await log.abandon();
  assert.ok(generations.size > 2);
});

test('a file that is truncated before or within the last record prevents the open', async t => {
  for (const kept of [0, 8, 40]) {
    const { log, files, open, readNewerFile } = createLog(t);
    await log.abandon();
    const { file, last } = readNewerFile();
    files.truncate(files.open(file, false), last.position + kept);
    assert.throws(open, CORRUPT, `${kept} bytes of the record`);
  }
});

test('a damaged completion mark loses nothing', async t => {
  for (let at = 0; at < WAL_RECORD_HEADER_BYTES; at += 4) {
    const { log, reopen, readNewerFile, createFlipper } = createLog(t);
    await log.abandon();
    createFlipper()(readNewerFile().last.bytes.length + at);
    assert.equal((await reopen()).lastIndex, 2);
  }
});

test('a damaged last record that LMDB has does not prevent the open', async t => {
  const { log, reopen, createFlipper } = createLog(t);
  await log.close();
  createFlipper()(WAL_RECORD_HEADER_BYTES);
  assert.equal((await reopen()).lastIndex, 2);
});

for (const [title, options] of [
  ['with another voter', { confState: confStateOf(STAMP.memberId, 0xb2n) }],
  ['of a learner', { confState: { ...confStateOf(0xb2n), learners: [STAMP.memberId] } }],
  ['on a disk that is not synced', { durable: false }],
] as const) {
  test(`a log ${title} has no marks, like those of earlier releases, and drops a damaged last record`, async t => {
    const { log, reopen, createFlipper } = createLog(t, options);
    await log.abandon();
    createFlipper()(WAL_RECORD_HEADER_BYTES);
    assert.deepEqual(await reopen(), { lastIndex: 1, isUncertain: true });
  });
}

test('a log marks its records once the other voter is removed', async t => {
  const { log, open, createFlipper } = createLog(t, { confState: confStateOf(STAMP.memberId, 0xb2n) });
  log.setConfState(CONF_STATE, 2);
  append(log);
  await log.abandon();
  createFlipper()(WAL_RECORD_HEADER_BYTES);
  assert.throws(open, CORRUPT);
});

test('a log opens with its acknowledged entries whichever sectors of a record over a reused file survive', async t => {
  const outcomes = new Set<string>();
  for (let survivors = 0; survivors < 32; survivors += 1) {
    const { log, files, reopen, readNewerFile } = createLog(t);
    const { generation } = readNewerFile().header;
    while (readNewerFile().header.generation < generation + 2) append(log, 1_700);
    const acknowledged = log.lastIndex();
    files.beforeSync = () => assert.fail('power cut');
    assert.throws(() => append(log, 1_700), { kind: 'io' });
    await log.abandon();
    files.beforeSync = () => {};
    let sector = 0;
    files.crash(() => (survivors & (1 << sector++)) !== 0);
    assert.ok(sector >= 4 && sector <= 5, `${sector} sectors`);
    const { lastIndex, isUncertain } = await reopen();
    outcomes.add(`${lastIndex - acknowledged} ${isUncertain ? 'torn' : 'certain'}`);
  }
  assert.deepEqual([...outcomes].sort(), ['0 certain', '0 torn', '1 certain']);
});
