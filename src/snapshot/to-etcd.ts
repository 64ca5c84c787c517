/**
 * Exports a member's state as a database that etcd can restore.
 *
 *   putEntry(table, key, value)*   record(…)*   finish()      ──>   etcd's ten buckets, in file order
 *
 * The entries of the small tables come first, in any order, and are buffered in memory. Records come in revision order
 * and are streamed. Both have etcd's format byte for byte. `meta` additionally gets the index, term and configuration,
 * which a member stores elsewhere. The cluster version is omitted: the restored cluster sets its own, and a server
 * older than the stored version would not start.
 */

import { assert } from '../base/assert.js';
import { compareBytes, utf8Encode, writeUint64BE } from '../base/bytes.js';
import { encodeConfState } from '../wire/conf-state.js';
import { KEY_BYTES_MAX } from './bbolt/format.js';
import type { DatabaseWriter } from './bbolt/writer.js';
import {
  BUCKET_BY_TABLE,
  BUCKET_NAMES,
  type BucketName,
  encodeRecordKey,
  MetaKey,
  SnapshotError,
  type StateTable,
} from './buckets.js';

export interface StatePosition {
  /** The index of the last log entry that the state includes. */
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  /** The etcd version of the file's storage format, such as `3.6.0`. */
  readonly storageVersion: string;
}

type Entry = readonly [key: Uint8Array, value: Uint8Array];

export class EtcdExporter {
  readonly #writer: DatabaseWriter;
  readonly #entries = new Map<BucketName, Entry[]>(BUCKET_NAMES.map(name => [name, []]));
  #inRecords = false;

  constructor(writer: DatabaseWriter, position: StatePosition) {
    this.#writer = writer;
    this.#putMeta(MetaKey.ConsistentIndex, uint64(position.appliedIndex));
    this.#putMeta(MetaKey.Term, uint64(position.appliedTerm));
    this.#putMeta(MetaKey.ConfState, encodeConfState(position));
    this.#putMeta(MetaKey.StorageVersion, utf8Encode(position.storageVersion));
  }

  /**
   * Adds a table entry without copying it, so the caller must not modify it. Throws SnapshotError for an invalid key.
   */
  putEntry(table: StateTable, key: Uint8Array, value: Uint8Array): void {
    assert(!this.#inRecords, 'snapshot: table entries must precede the first record');
    if (key.length === 0 || key.length > KEY_BYTES_MAX) {
      throw new SnapshotError(
        `cannot export a key of ${key.length} bytes in ${table}: the limit is 1 to ${KEY_BYTES_MAX} bytes; ` +
          'delete the user or role with that name',
      );
    }
    if (table !== 'cluster') this.#entries.get(BUCKET_BY_TABLE[table])!.push([key, value]);
  }

  /** Adds a record. Revisions must ascend. The value is copied. */
  record(main: number, sub: number, tombstone: boolean, value: Uint8Array): void {
    if (!this.#inRecords) this.#beginRecords();
    this.#writer.put(encodeRecordKey({ main, sub, tombstone }), value);
  }

  /** Writes the remaining buckets. The caller must still finish the database writer. */
  finish(): void {
    if (!this.#inRecords) this.#beginRecords();
    for (const name of BUCKET_NAMES.slice(BUCKET_NAMES.indexOf('key') + 1)) this.#writeBucket(name);
  }

  #beginRecords(): void {
    for (const name of BUCKET_NAMES.slice(0, BUCKET_NAMES.indexOf('key'))) this.#writeBucket(name);
    this.#writer.bucket(utf8Encode('key'));
    this.#inRecords = true;
  }

  #writeBucket(name: BucketName): void {
    this.#writer.bucket(utf8Encode(name));
    const entries = this.#entries.get(name) as Entry[];
    for (const [key, value] of entries.sort(([left], [right]) => compareBytes(left, right))) {
      this.#writer.put(key, value);
    }
  }

  #putMeta(key: string, value: Uint8Array): void {
    this.#entries.get('meta')!.push([utf8Encode(key), value]);
  }
}

function uint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  writeUint64BE(bytes, 0, value);
  return bytes;
}
