/**
 * Computes the status of a snapshot in the same way as the etcd version that wrote it.
 *
 *   hash       CRC-32C of each bucket's name followed by its keys and values, in file order
 *   revision   the main revision of the last record in `key`
 *   keys       with a storage version (3.6): the live keys; otherwise: the records of all buckets
 *   size       the pages in use
 *
 * The file is validated while it is read. An invalid file has no status.
 */

import { toByteString } from '../base/byte-string.js';
import { utf8Decode } from '../base/bytes.js';
import { crc32c } from '../base/crc32c.js';
import { formatGoTable, humanSize } from '../base/go-format.js';
import { ProtoError } from '../base/proto.js';
import { decodeKeyValue } from '../wire/kv.js';
import { type CheckVisitor, checkDatabase } from './bbolt/checker.js';
import { BboltError, type ByteSource } from './bbolt/format.js';
import type { Leaf } from './bbolt/tree.js';
import { decodeRecordKey, MetaKey, SnapshotError } from './buckets.js';

interface SnapshotStatus {
  readonly hash: number;
  readonly revision: number;
  readonly totalKeys: number;
  readonly totalSizeBytes: number;
  /** Undefined for a file from before etcd 3.6. */
  readonly storageVersion: string | undefined;
}

/** Returns the status. Throws BboltError with the first problem, or SnapshotError if the database is not etcd's. */
export function snapshotStatus(source: ByteSource): SnapshotStatus {
  const summary = new Summary();
  const totalSizeBytes = visitAll(source, summary);
  if (!summary.hasKeys) throw new SnapshotError('not an etcd database: it has no bucket "key"');
  let totalKeys = summary.records;
  if (summary.storageVersion !== undefined) {
    // The storage version is at the end of the file. Counting live keys takes memory per key, so it is a second pass.
    const live = new LiveKeys();
    visitAll(source, live);
    totalKeys = live.count;
  }
  const { hash, revision, storageVersion } = summary;
  return { hash, revision, totalKeys, totalSizeBytes, storageVersion };
}

function visitAll(source: ByteSource, visitor: CheckVisitor): number {
  const { meta, problems } = checkDatabase(source, visitor);
  const problem = problems[0];
  if (meta === undefined || problem !== undefined) throw new BboltError(problem ?? 'not a bbolt database');
  return meta.highWater * meta.pageSize;
}

class Summary implements CheckVisitor {
  hash = 0;
  records = 0;
  revision = 0;
  hasKeys = false;
  storageVersion: string | undefined;
  #bucket: string | undefined;

  bucket(name: Uint8Array): void {
    this.hash = crc32c(name, this.hash);
    this.#bucket = utf8Decode(name);
    if (this.#bucket === 'key') this.hasKeys = true;
  }

  leaf(leaf: Leaf): void {
    for (let at = 0; at < leaf.count; at += 1) {
      this.hash = crc32c(leaf.isBucket(at) ? leaf.key(at) : leaf.keyAndValue(at), this.hash);
    }
    this.records += leaf.count;
    if (this.#bucket === 'key' && leaf.count > 0) {
      this.revision = decodeRecordKey(leaf.key(leaf.count - 1))?.main ?? this.revision;
    }
    if (this.#bucket === 'meta') {
      for (let at = 0; at < leaf.count; at += 1) {
        if (utf8Decode(leaf.key(at)) === MetaKey.StorageVersion) this.storageVersion = utf8Decode(leaf.value(at));
      }
    }
  }
}

/**
 * Counts the keys whose last record is not a tombstone. The set is sharded, because a Set holds at most 2^24 entries.
 */
class LiveKeys implements CheckVisitor {
  readonly #keys = Array.from({ length: 64 }, () => new Set<string>());
  #inKeys = false;

  get count(): number {
    return this.#keys.reduce((sum, part) => sum + part.size, 0);
  }

  bucket(name: Uint8Array): void {
    this.#inKeys = utf8Decode(name) === 'key';
  }

  leaf(leaf: Leaf): void {
    if (!this.#inKeys) return;
    for (let at = 0; at < leaf.count; at += 1) {
      const value = leaf.value(at);
      const revision = decodeRecordKey(leaf.key(at));
      if (revision === undefined || value.length === 0) continue;
      const key = decodeUserKey(value);
      const part = this.#keys[crc32c(key) % 64]!;
      const name = toByteString(key);
      if (revision.tombstone) part.delete(name);
      else part.add(name);
    }
  }
}

function decodeUserKey(value: Uint8Array): Uint8Array {
  try {
    return decodeKeyValue(value).key;
  } catch (error) {
    if (error instanceof ProtoError) throw new SnapshotError(`cannot decode a record: ${error.message}`);
    throw error;
  }
}

export const STATUS_FORMATS = ['simple', 'json', 'fields', 'table'] as const;
export type StatusFormat = (typeof STATUS_FORMATS)[number];

/** Formats a status as etcdctl (before 3.6) or etcdutl (3.6 and later) prints it. */
export function formatStatus(status: SnapshotStatus, format: StatusFormat): string {
  const { hash, revision, totalKeys, totalSizeBytes, storageVersion } = status;
  const cells: [head: string, cell: string][] = [
    ['HASH', hash.toString(16)],
    ['REVISION', String(revision)],
    ['TOTAL KEYS', String(totalKeys)],
    ['TOTAL SIZE', humanSize(totalSizeBytes)],
  ];
  if (storageVersion !== undefined) cells.push(['VERSION', storageVersion]);
  if (format === 'simple') return `${cells.map(([, cell]) => cell).join(', ')}\n`;
  if (format === 'table')
    return formatGoTable(
      cells.map(([head]) => head),
      [cells.map(([, cell]) => cell)],
    );
  const version = storageVersion === undefined ? undefined : JSON.stringify(storageVersion);
  if (format === 'json') {
    const end = version === undefined ? '' : `,"version":${version}`;
    return `{"hash":${hash},"revision":${revision},"totalKey":${totalKeys},"totalSize":${totalSizeBytes}${end}}\n`;
  }
  const lines = [`"Hash" : ${hash}`, `"Revision" : ${revision}`, `"Keys" : ${totalKeys}`, `"Size" : ${totalSizeBytes}`];
  if (storageVersion !== undefined) lines.push(`"Version" : ${storageVersion}`);
  return `${lines.join('\n')}\n`;
}
