/** The log reports that it may have lost acknowledged entries, and loses no term, vote or configuration. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { RaftLog } from '../../../src/member/log/raft-log.js';
import { readWalFile, WAL_RECORD_HEADER_BYTES, WAL_RECORDS_START } from '../../../src/member/log/wal-file.js';
import { nodeFiles } from '../../../src/member/store/files.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { temporaryDirectory } from '../../support/directory.js';
import { confStateOf, entries, hardState, openLog, STAMP } from './support.js';

const TERM = 3;
const CONF_STATE = confStateOf(0xa1n, 0xb2n);

function open(directory: string): RaftLog {
  return openLog(directory, { disk: lmdbDiskUnsynced, walFileBytes: 4 << 20 });
}

/** Writes entries 1 to 3, calls `writeLast`, and crashes. Returns the log's directory and its last record. */
async function crashAfter(
  t: TestContext,
  writeLast = (log: RaftLog) => log.append(entries(4, 4, TERM), undefined, true),
) {
  const directory = temporaryDirectory(t);
  const log = open(directory);
  log.bootstrap([], hardState(1, 0), CONF_STATE);
  log.append(entries(1, 3, TERM), hardState(TERM, 2), true);
  writeLast(log);
  await log.abandon();
  const file = join(directory, 'wal-0');
  const { last, records } = readWalFile(nodeFiles, file, STAMP);
  return { directory, file, start: last.position, bytes: WAL_RECORD_HEADER_BYTES + records.at(-1)!.payload.length };
}

function flipBit(file: string, position: number): void {
  const content = readFileSync(file);
  content[position]! ^= 1 << (position % 8);
  writeFileSync(file, content);
}

/** Opens the log, and crashes again. */
async function reopen(directory: string) {
  const log = open(directory);
  const found = { uncertainTerm: log.uncertainTerm, lastIndex: log.lastIndex(), ...log.initialState() };
  await log.abandon();
  return found;
}

test('a log is certain after a crash between two writes', async t => {
  const { directory } = await crashAfter(t);
  const { uncertainTerm, lastIndex } = await reopen(directory);
  assert.deepEqual([uncertainTerm, lastIndex], [0, 4]);
});

test('a log is certain after it has shrunk its files at close', async t => {
  const directory = temporaryDirectory(t);
  const log = open(directory);
  for (let index = 1; index <= 100; index += 1) {
    log.append(entries(index, index, TERM, 9_000), hardState(TERM, 0), true);
    log.flushIfDue(0);
  }
  await log.close();
  const { uncertainTerm, lastIndex } = await reopen(directory);
  assert.deepEqual([uncertainTerm, lastIndex], [0, 100]);
});

test('a flipped bit in any byte of the last record makes the log uncertain', async t => {
  const { bytes } = await crashAfter(t);
  for (let at = 0; at < bytes; at += 1) {
    const { directory, file, start } = await crashAfter(t);
    flipBit(file, start + at);
    const { uncertainTerm, lastIndex } = await reopen(directory);
    assert.deepEqual([uncertainTerm, lastIndex], [TERM, 3], `byte ${at}`);
  }
});

test('a file that is truncated before or within the last record makes the log uncertain', async t => {
  for (const kept of [0, 8, 40]) {
    const { directory, file, start } = await crashAfter(t);
    truncateSync(file, start + kept);
    assert.equal((await reopen(directory)).uncertainTerm, TERM, `${kept} bytes of the record`);
  }
});

test('a file that is truncated to its header is corrupt', async t => {
  const { directory, file } = await crashAfter(t);
  truncateSync(file, WAL_RECORDS_START);
  assert.throws(() => open(directory), { kind: 'corrupt' });
});

test('a damaged last record loses no term and no vote', async t => {
  const voted = hardState(TERM + 4, 2, 0xb2n);
  for (const appended of [[], entries(4, 4, voted.term)]) {
    const { directory, file, start } = await crashAfter(t, log => log.append(appended, voted, true));
    flipBit(file, start);
    const found = await reopen(directory);
    assert.deepEqual([found.hardState, found.uncertainTerm], [voted, voted.term]);
  }
});

test('a damaged last record loses no configuration', async t => {
  const grown = confStateOf(0xa1n, 0xb2n, 0xc3n);
  const { directory, file, start } = await crashAfter(t, log => log.setConfState(grown, 2));
  flipBit(file, start);
  assert.deepEqual((await reopen(directory)).confState, grown);
});

test('the uncertain term survives restarts and damage, until an entry of a later term is committed', async t => {
  const { directory, file, start } = await crashAfter(t);
  const mark = join(directory, 'uncertain-term');
  flipBit(file, start);
  await reopen(directory);
  assert.equal((await reopen(directory)).uncertainTerm, TERM);
  flipBit(mark, 0);
  assert.equal((await reopen(directory)).uncertainTerm, TERM);
  const log = open(directory);
  log.append(entries(4, 4, TERM + 2), hardState(TERM + 2, 4), true);
  await log.abandon();
  assert.equal((await reopen(directory)).uncertainTerm, 0);
  assert.equal(existsSync(mark), false);
});
