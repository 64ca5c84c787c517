/**
 * An independent, byte-by-byte description of formats 1 to 3. They differ in the stamp's version, in long keys, which
 * system-migration.test.ts describes for format 1, and in the durable meta of format 3. A change that fails these tests is
 * a new format and needs a migration.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RaftLog } from '../../src/member/log/raft-log.js';
import { lmdbDisk } from '../../src/member/store/lmdb-disk.js';
import { StateStore, type Table } from '../../src/member/store/state-store.js';
import { temporaryDirectory } from '../support/directory.js';
import { CONF_STATE, entry, hardState, STAMP } from './log/support.js';

type Part = string | readonly number[] | Uint8Array;

/** Text and bytes as hexadecimal digits. */
const hex = (...parts: Part[]): string => Buffer.concat(parts.map(part => Buffer.from(part as string))).toString('hex');

const u32 = (value: number): number[] => [0, 8, 16, 24].map(shift => (value >>> shift) & 255);
const u64 = (value: number | bigint): number[] =>
  Array.from({ length: 8 }, (_, at) => Number((BigInt(value) >> BigInt(at * 8)) & 255n));
const u64BigEndian = (value: number): number[] => u64(value).reverse();

/** CRC-32C, a bit at a time. */
function checksum(bytes: Uint8Array, seed = 0): number {
  let register = ~seed;
  for (const byte of bytes) {
    register ^= byte;
    for (let bit = 0; bit < 8; bit += 1) register = (register >>> 1) ^ (register & 1 ? 0x82f63b78 : 0);
  }
  return ~register >>> 0;
}

function bytesOf(...parts: Part[]): Buffer {
  return Buffer.from(hex(...parts), 'hex');
}

/** Bytes followed (`sealed`) or preceded (`withLeadingChecksum`) by their checksum. */
const sealed = (seed: number, ...parts: Part[]): string => hex(...parts, u32(checksum(bytesOf(...parts), seed)));
const withLeadingChecksum = (seed: number, ...parts: Part[]): string =>
  hex(u32(checksum(bytesOf(...parts), seed)), ...parts);

const stampOf = (version: number): Buffer => Buffer.from(sealed(0, 'kvst', u32(version), u64(0xc1), u64(0xa1)), 'hex');

/** Every key and value of an environment, in the tree's order. */
async function treeOf(directory: string, what: 'log' | 'state'): Promise<[string, string][]> {
  const environment = lmdbDisk.open({ what, directory, mapSizeBytes: 1 << 30 });
  const found: [string, string][] = [];
  environment.scan(
    new Uint8Array([0]),
    new Uint8Array([255, 255]),
    (key, value) => found.push([hex(key), hex(value)]) > 0,
  );
  await environment.close();
  return found;
}

for (const formatVersion of [1, 2, 3]) {
  const stamp = stampOf(formatVersion);
  const owner = { ...STAMP, formatVersion };

  test(`format ${formatVersion}: the state's tables, records and checksums are unchanged`, async t => {
    const directory = temporaryDirectory(t);
    const store = StateStore.open({ disk: lmdbDisk, directory, stamp: owner, mapSizeBytes: 1 << 30 });
    const tables: readonly [Table, number][] = [
      ['meta', 0x10],
      ['members', 0x11],
      ['membersRemoved', 0x12],
      ['cluster', 0x13],
      ['lease', 0x14],
      ['alarm', 0x15],
      ['auth', 0x16],
      ['authUsers', 0x17],
      ['authRoles', 0x18],
    ];
    for (const [table] of tables) store.put(table, Buffer.from('key'), Buffer.from('value'));
    store.putRecord(2, 0, false, Buffer.from('put'));
    store.putRecord(0x1_0000_0002, 3, true, Buffer.from('deleted'));
    store.setApplied(7, 3);
    store.commit();
    await store.close();
    const seed = (main: number, sub: number) => (main + sub * 0x9e3779b1) >>> 0;
    assert.deepEqual(await treeOf(directory, 'state'), [
      ['01', sealed(1, u64(7), u64(3))],
      ['02', hex(stamp)],
      ...tables.map(([, prefix]) => [hex([prefix, 0], 'key'), sealed(prefix, 'value')]),
      [hex([0x80], u64BigEndian(2), '_', u64BigEndian(0)), sealed(seed(2, 0), 'put')],
      [hex([0x80], u64BigEndian(0x1_0000_0002), '_', u64BigEndian(3), 't'), sealed(seed(0x1_0000_0002, 3), 'deleted')],
    ]);
  });

  test(`format ${formatVersion}: the log's entries and metadata, the WAL files and the stamp are unchanged`, async t => {
    const directory = temporaryDirectory(t);
    const log = RaftLog.open({ disk: lmdbDisk, directory, stamp: owner });
    const [first, second] = [entry(1, 1), entry(2, 5)];
    log.bootstrap([first], hardState(1, 1), CONF_STATE);
    log.append([second], hardState(5, 1), true);
    await log.abandon();
    assert.equal(hex(readFileSync(join(directory, 'stamp'))), hex(stamp));

    const noMembers = u32(0);
    const confState = [0, ...u32(1), ...u64(0xa1), ...noMembers, ...noMembers, ...noMembers];
    const positions = [1, 0, 0, 1, 1].flatMap(u64);
    const hardStateBytes = (term: number) => [...u64(term), ...u64(0xa1), ...u64(1)];
    assert.deepEqual(await treeOf(join(directory, 'log'), 'log'), [
      ['21', withLeadingChecksum(0, u32(1), stamp, positions, [1], hardStateBytes(1), u32(1), u64(0), confState)],
      [hex('e', u64BigEndian(1)), withLeadingChecksum(1, [0], u64(1), first.data)],
    ]);

    const files = ['wal-0', 'wal-1'].map(name => readFileSync(join(directory, name)));
    const generation = (file: Buffer) => file.readUInt32LE(8);
    const wal = files.reduce((a, b) => (generation(a) > generation(b) ? a : b));
    const randomSeed = wal.readUInt32LE(12);
    const header = sealed(0, 'vkwl', u32(1), u32(generation(wal)), u32(randomSeed), u64(1), stamp, new Uint8Array(8));
    assert.equal(hex(wal.subarray(0, 64)), header);
    assert.equal(hex(wal.subarray(4096, 4160)), header);
    // The new term gets a separate record, before that of the entry.
    const termRecord = withLeadingChecksum(
      randomSeed,
      [24, randomSeed, 1, generation(wal), 0].flatMap(u32),
      u64(1),
      hardStateBytes(5),
    );
    const payload = bytesOf(hardStateBytes(5), u32(1), u64(2), u32(9 + second.data.length), [0], u64(5), second.data);
    const fields = [payload.length, wal.readUInt32LE(8192), 3, generation(wal), 0].flatMap(u32);
    const records = termRecord + withLeadingChecksum(randomSeed, fields, u64(2), payload);
    assert.equal(hex(wal.subarray(8192, 8192 + records.length / 2)), records);
  });
}

test('formats 2 and 3: a key of more than 128 bytes is hashed, and precedes its value', async t => {
  const directory = temporaryDirectory(t);
  const store = StateStore.open({ disk: lmdbDisk, directory, stamp: STAMP, mapSizeBytes: 1 << 30 });
  const literal = 'n'.repeat(128);
  const hashed = 'n'.repeat(129);
  for (const name of [literal, hashed]) store.put('authRoles', Buffer.from(name), Buffer.from('value'));
  store.commit();
  await store.close();
  assert.deepEqual((await treeOf(directory, 'state')).slice(2), [
    [hex([0x18, 0], literal), sealed(0x18, 'value')],
    [hex([0x18, 1], createHash('sha256').update(hashed).digest()), sealed(0x18, u32(129), hashed, 'value')],
  ]);
});

test("format 3: both meta pages of a data file have a copy of the durable commit's meta", async t => {
  const directory = temporaryDirectory(t);
  // This is the first transaction, so LMDB writes its second meta page.
  const store = StateStore.open({ disk: lmdbDisk, directory, stamp: STAMP, mapSizeBytes: 1 << 30 });
  const pageBytes = store.pageBytes();
  await store.close();
  const file = readFileSync(join(directory, 'data.mdb'));
  const meta = file.subarray(pageBytes + 40, pageBytes + 160);
  assert.equal(hex(meta.subarray(112)), hex(u64(1)));
  for (const start of [512, pageBytes + 512]) assert.equal(hex(file.subarray(start, start + 124)), sealed(0, meta));
});
