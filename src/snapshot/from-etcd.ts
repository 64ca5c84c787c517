/**
 * Imports an etcd database into a member's state: records, leases, users, roles and the compaction revision.
 *
 * Data that is specific to the source cluster is not imported: its members, versions, index, term and configuration,
 * and by default its alarms, which refer to its members. Unknown buckets and meta keys are skipped. Every record is
 * validated first, and one that etcd could not have written causes a SnapshotError.
 *
 * A restore can bump the revision, so that clients that have seen later revisions than the snapshot's never see it
 * decrease. This adds an empty record at the last revision + `bumpRevision` and marks everything before it as
 * compacted.
 */
import { EMPTY_BYTES, utf8Decode, utf8Encode } from '../base/bytes.js';
import { type Bucket, type Database, escapeName } from './bbolt/database.js';
import {
  BUCKET_BY_TABLE,
  BUCKET_NAMES,
  type BucketName,
  checkRecord,
  decodeRecordKey,
  describeRecordKey,
  encodeRecordKey,
  MetaKey,
  SnapshotError,
  type StateTable,
} from './buckets.js';
import { RecordOrder } from './record-order.js';

/** Receives the imported state. Keys and values are valid only during the call. */
export interface StateSink {
  put(table: StateTable, key: Uint8Array, value: Uint8Array): void;
  /** Called in ascending order of revision. */
  putRecord(main: number, sub: number, tombstone: boolean, value: Uint8Array): void;
}

export interface FromEtcdOptions {
  readonly keepAlarms?: boolean;
  /** The amount to add to the revision. 0 leaves it unchanged. */
  readonly bumpRevision?: number;
  /** Called periodically with the number of bytes read since the previous call, excluding padding and branch pages. */
  readonly progress?: (bytes: number) => void;
}

export interface ImportResult {
  readonly records: number;
  /** The current revision: that of the last record, or of a later compaction. */
  readonly revision: number;
}

const TABLES: ReadonlyMap<BucketName, StateTable> = new Map(
  Object.entries(BUCKET_BY_TABLE).map(([table, bucket]) => [bucket, table as StateTable]),
);
const SKIPPED_BUCKETS: ReadonlySet<BucketName> = new Set(['members', 'members_removed', 'cluster']);
const IMPORTED_META_KEYS: ReadonlySet<string> = new Set([MetaKey.ScheduledCompact, MetaKey.FinishedCompact]);
const REVISION_MAX = 2 ** 52;
const IMPORTED_AUTH_KEYS: ReadonlySet<string> = new Set(['authEnabled', 'authRevision']);

/**
 * Passes the content of a database to `sink`. Yields after each leaf, so that the caller can commit or do other work.
 * Throws BboltError or SnapshotError, in which case the caller must discard what the sink has received.
 */
export function* importFromEtcd(
  database: Database,
  sink: StateSink,
  options: FromEtcdOptions = {},
): Generator<undefined, ImportResult> {
  const importer = new Importer(sink, options);
  for (const bucket of database.buckets()) {
    const name = utf8Decode(bucket.name);
    const known = BUCKET_NAMES.find(candidate => candidate === name);
    if (known === 'key') yield* importer.records(bucket);
    else if (known !== undefined && (known !== 'alarm' || options.keepAlarms === true))
      yield* importer.table(known, bucket);
  }
  return importer.finish();
}

class Importer {
  readonly #sink: StateSink;
  readonly #options: FromEtcdOptions;
  #records = 0;
  readonly #order = new RecordOrder();
  #hasKeyBucket = false;

  constructor(sink: StateSink, options: FromEtcdOptions) {
    this.#sink = sink;
    this.#options = options;
  }

  *records(bucket: Bucket): Generator<undefined> {
    this.#hasKeyBucket = true;
    for (const leaf of bucket.leaves()) {
      for (let at = 0; at < leaf.count; at += 1) {
        const key = leaf.key(at);
        const value = leaf.value(at);
        validateRecord('key', key, value, leaf.isBucket(at));
        const revision = decodeRecordKey(key)!;
        const problem = this.#order.addRecord(revision, value);
        if (problem !== undefined) throw new SnapshotError(`bucket key, ${describeRecordKey(key)}: ${problem}`);
        this.#records += 1;
        this.#sink.putRecord(revision.main, revision.sub, revision.tombstone, value);
      }
      this.#options.progress?.(leaf.bytes.length);
      yield;
    }
    const { bumpRevision = 0 } = this.#options;
    if (bumpRevision === 0) return;
    const bumped = { main: this.#order.last.main + bumpRevision, sub: 0, tombstone: false };
    if (bumped.main > REVISION_MAX) throw new SnapshotError(`cannot bump the revision by ${bumpRevision}`);
    this.#order.addRecord(bumped, EMPTY_BYTES);
    this.#sink.putRecord(bumped.main, 0, false, EMPTY_BYTES);
    this.#records += 1;
  }

  *table(name: BucketName, bucket: Bucket): Generator<undefined> {
    for (const leaf of bucket.leaves()) {
      for (let at = 0; at < leaf.count; at += 1) {
        const key = leaf.key(at);
        const value = leaf.value(at);
        validateRecord(name, key, value, leaf.isBucket(at));
        if (!SKIPPED_BUCKETS.has(name)) this.#importEntry(name, key, value);
      }
      this.#options.progress?.(leaf.bytes.length);
      yield;
    }
  }

  finish(): ImportResult {
    if (!this.#hasKeyBucket) throw new SnapshotError('not an etcd database: it has no bucket "key"');
    const { main } = this.#order.last;
    if ((this.#options.bumpRevision ?? 0) > 0) {
      const key = utf8Encode(MetaKey.ScheduledCompact);
      const value = encodeRecordKey({ main, sub: 0, tombstone: false });
      this.#order.addMeta(key, value);
      this.#sink.put('meta', key, value);
    }
    const problem = this.#order.findProblem();
    if (problem !== undefined) throw new SnapshotError(problem);
    return { records: this.#records, revision: Math.max(main, this.#order.compactRevision, 1) };
  }

  #importEntry(name: BucketName, key: Uint8Array, value: Uint8Array): void {
    const text = utf8Decode(key) ?? '';
    if (name === 'auth' && !IMPORTED_AUTH_KEYS.has(text)) return;
    if (name === 'meta') {
      if (!IMPORTED_META_KEYS.has(text)) return;
      // The compaction at the bumped revision supersedes the one in the file.
      if (text === MetaKey.ScheduledCompact && (this.#options.bumpRevision ?? 0) > 0) return;
      this.#order.addMeta(key, value);
    }
    this.#sink.put(TABLES.get(name)!, key, value);
  }
}

function validateRecord(name: BucketName, key: Uint8Array, value: Uint8Array, isBucket: boolean): void {
  const problem = isBucket ? 'it is a bucket' : checkRecord(name, key, value);
  if (problem === undefined) return;
  throw new SnapshotError(`bucket ${name}, ${name === 'key' ? describeRecordKey(key) : escapeName(key)}: ${problem}`);
}
