import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Encode } from '../../src/base/bytes.js';
import { encodeMetaPage, PageKind, readMetas, viewOf, writePageHeader } from '../../src/snapshot/bbolt/format.js';
import { DatabaseWriter } from '../../src/snapshot/bbolt/writer.js';
import { encodeRecordKey, MetaKey } from '../../src/snapshot/buckets.js';
import { RevisionReader } from '../../src/snapshot/stream-revision.js';

const PAGE_BYTES = 512;
const encode = (main: number) => encodeRecordKey({ main, sub: 0, tombstone: false });

/** Returns a database whose records have the revisions from 2 on, and values of the given lengths. */
function createDatabase(lengths: readonly number[], meta: Record<string, number> = {}): Buffer {
  const chunks: Uint8Array[] = [];
  const writer = new DatabaseWriter(chunk => chunks.push(chunk.slice()), { pageSize: PAGE_BYTES });
  // A user's name may look like a revision.
  writer.bucket(utf8Encode('authUsers'));
  writer.put(encode(1_000_000), new Uint8Array(300));
  writer.bucket(utf8Encode('key'));
  for (const [at, length] of lengths.entries()) writer.put(encode(at + 2), new Uint8Array(length).fill(2));
  writer.bucket(utf8Encode('meta'));
  for (const [name, revision] of Object.entries(meta)) writer.put(utf8Encode(name), encode(revision));
  const { head } = writer.finish();
  return Buffer.concat([head, ...chunks]);
}

/** Returns the results for the chunks of `bytes`. */
function read(bytes: Uint8Array, chunkBytes = 32_768): number[] {
  const reader = new RevisionReader();
  const results = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) results.push(reader.add(bytes.subarray(at, at + chunkBytes)));
  return results.filter(result => result !== undefined);
}

test('the revision of a stream is that of its last record, for any tree and any size of chunks', () => {
  const mixed = Array.from({ length: 700 }, (_, at) => (at % 9 === 0 ? 1_100 : 3));
  for (const lengths of [[], [1], [400], [5_000, 1], [1, 5_000], mixed]) {
    const file = Buffer.concat([createDatabase(lengths), new Uint8Array(32)]);
    for (const chunkBytes of [100, PAGE_BYTES, 32_768]) assert.deepEqual(read(file, chunkBytes), [lengths.length + 1]);
  }
});

test('the revision of a stream is that of a compaction which has removed the last records', () => {
  for (const name of [MetaKey.ScheduledCompact, MetaKey.FinishedCompact]) {
    assert.deepEqual(read(createDatabase([1, 1], { [name]: 9 })), [9]);
    assert.deepEqual(read(createDatabase([1, 1], { [name]: 2 })), [3]);
  }
  assert.deepEqual(read(createDatabase([], { [MetaKey.FinishedCompact]: 8, [MetaKey.ScheduledCompact]: 9 })), [9]);
});

test('free pages with later records or with garbage do not change the revision of a stream', () => {
  const database = createDatabase([400, 400]);
  const later = createDatabase([400, 400, 400, 400, 400, 400, 400, 400, 400, 400]);
  const file = Buffer.concat([database, later.subarray(database.length)]);
  const { current } = readMetas({ length: database.length, read: (at, length) => file.subarray(at, at + length) });
  file.set(encodeMetaPage(0, { ...current, highWater: file.length / PAGE_BYTES }));
  // The freelist becomes the rest of a large block, whose other pages are in use again.
  writePageHeader(viewOf(file), 2 * PAGE_BYTES, { id: 2, flags: PageKind.Leaf, count: 60_000, overflow: 5 });
  assert.deepEqual(read(file), [3]);
});

test('a stream that is truncated or is no database has no revision', () => {
  assert.deepEqual(read(createDatabase([1]).subarray(0, -1)), []);
  assert.deepEqual(read(new Uint8Array(100_000).fill(7)), []);
});
