/** Validates a snapshot offline, in one pass: the bbolt structure and etcd's records. */
import { utf8Decode } from '../base/bytes.js';
import { type CheckVisitor, checkDatabase } from './bbolt/checker.js';
import { escapeName } from './bbolt/database.js';
import type { ByteSource } from './bbolt/format.js';
import type { Leaf } from './bbolt/tree.js';
import { checkRecord, decodeRecordKey, describeRecordKey } from './buckets.js';
import { RecordOrder } from './record-order.js';

interface SnapshotCheck {
  /** One line per problem. Empty if the file is valid. */
  readonly problems: readonly string[];
  readonly pages: number;
  readonly records: number;
  /** The main revision of the last record. */
  readonly revision: number;
}

/** Maximum number of record problems to report. They follow the problems of the database structure. */
const CONTENT_PROBLEMS_MAX = 100;

/** Checks an etcd database, excluding its digest. Problems are returned, not thrown. */
export function checkSnapshot(source: ByteSource): SnapshotCheck {
  const content = new ContentCheck();
  const { meta, problems } = checkDatabase(source, content);
  if (meta !== undefined && problems.length === 0 && !content.hasKeys) {
    content.problems.push('not an etcd database: it has no bucket "key"');
  }
  const orderProblem = content.order.findProblem();
  if (orderProblem !== undefined) content.problems.push(orderProblem);
  const { records, revision } = content;
  return { problems: [...problems, ...content.problems], pages: meta?.highWater ?? 0, records, revision };
}

class ContentCheck implements CheckVisitor {
  readonly problems: string[] = [];
  readonly order = new RecordOrder();
  records = 0;
  revision = 0;
  hasKeys = false;
  #bucket = '';

  bucket(name: Uint8Array): void {
    this.#bucket = utf8Decode(name) ?? '';
    if (this.#bucket === 'key') this.hasKeys = true;
  }

  leaf(leaf: Leaf): void {
    this.records += leaf.count;
    for (let at = 0; at < leaf.count && this.problems.length < CONTENT_PROBLEMS_MAX; at += 1) {
      const key = leaf.key(at);
      const problem = leaf.isBucket(at) ? 'it is a bucket' : this.#checkEntry(key, leaf.value(at));
      if (problem === undefined) continue;
      const name = this.#bucket === 'key' ? describeRecordKey(key) : escapeName(key);
      this.problems.push(`bucket ${this.#bucket}, ${name}: ${problem}`);
    }
    if (this.#bucket === 'key' && leaf.count > 0) {
      this.revision = decodeRecordKey(leaf.key(leaf.count - 1))?.main ?? this.revision;
    }
  }

  #checkEntry(key: Uint8Array, value: Uint8Array): string | undefined {
    const problem = checkRecord(this.#bucket, key, value);
    if (problem !== undefined) return problem;
    if (this.#bucket === 'meta') this.order.addMeta(key, value);
    return this.#bucket === 'key' ? this.order.addRecord(decodeRecordKey(key)!, value) : undefined;
  }
}
