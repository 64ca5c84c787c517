/** Answers a RangeRequest from a snapshot, as a cluster that was restored from it would. */
import { compareBytes, equalBytes, isOpenEnded, utf8Decode } from '../base/bytes.js';
import { encodeBase64 } from '../base/json-bytes.js';
import { EtcdErrorCode, etcdError } from '../wire/errors.js';
import { decodeKeyValue, keyValueWithoutValue, type RangeRequest, type RangeResult, SortTarget } from '../wire/kv.js';
import { isLimited, RangeOrder, type SortFields } from '../wire/range-order.js';
import { Database } from './bbolt/database.js';
import type { ByteSource } from './bbolt/format.js';
import { decodeRecordKey, MetaKey, SnapshotError, type StateTable } from './buckets.js';
import { importFromEtcd, type StateSink } from './from-etcd.js';

interface SnapshotRange extends RangeResult {
  /** The snapshot's current revision. */
  readonly revision: number;
}

/**
 * Reads the whole snapshot once, and keeps only the keys of the range in memory. Throws BboltError or SnapshotError
 * if it is invalid, and SnapshotError with etcd's text if the request is.
 */
export function readRange(source: ByteSource, request: RangeRequest): SnapshotRange {
  if (request.key.length === 0) throw toError(EtcdErrorCode.EmptyKey);
  const collector = new RangeCollector(request);
  const steps = importFromEtcd(Database.open(source), collector);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  const { revision } = step.value;
  if (request.revision > revision) throw toError(EtcdErrorCode.FutureRev);
  if (request.revision > 0 && request.revision < collector.compactRevision) throw toError(EtcdErrorCode.Compacted);

  const records = collector.listRecords();
  const { limit, countOnly, keysOnly } = request;
  if (countOnly) return { kvs: [], more: false, count: records.length, revision };
  const order = new RangeOrder<SortFields & { readonly record: Uint8Array }>(request);
  for (const record of isLimited(request) ? records.slice(0, limit + 1) : records) {
    order.add({ record, ...decodeKeyValue(record) });
  }
  const { candidates, more } = order.finish();
  const kvs = candidates.map(({ record }) => (keysOnly ? keyValueWithoutValue(record, request) : record));
  return { kvs, more, count: records.length, revision };
}

class RangeCollector implements StateSink {
  compactRevision = 0;
  readonly #request: RangeRequest;
  readonly #needsValues: boolean;
  /** The latest record of each live key, by the key in base64. */
  readonly #records = new Map<string, Uint8Array>();

  constructor(request: RangeRequest) {
    this.#request = request;
    this.#needsValues = !request.countOnly && (!request.keysOnly || request.sortTarget === SortTarget.Value);
  }

  put(table: StateTable, key: Uint8Array, value: Uint8Array): void {
    const name = table === 'meta' ? utf8Decode(key) : undefined;
    if (name !== MetaKey.ScheduledCompact && name !== MetaKey.FinishedCompact) return;
    this.compactRevision = Math.max(this.compactRevision, decodeRecordKey(value)?.main ?? 0);
  }

  putRecord(main: number, _sub: number, tombstone: boolean, record: Uint8Array): void {
    const { revision } = this.#request;
    // A restore with a bumped revision writes an empty record.
    if (record.length === 0 || (revision > 0 && main > revision)) return;
    const { key } = decodeKeyValue(record);
    if (!this.#includes(key)) return;
    if (tombstone) this.#records.delete(encodeBase64(key));
    else {
      const kept = this.#needsValues ? record : keyValueWithoutValue(record, this.#request);
      this.#records.set(encodeBase64(key), new Uint8Array(kept));
    }
  }

  /** Returns the records in key order. */
  listRecords(): Uint8Array[] {
    return [...this.#records.values()]
      .map(record => ({ record, key: decodeKeyValue(record).key }))
      .sort((left, right) => compareBytes(left.key, right.key))
      .map(({ record }) => record);
  }

  #includes(key: Uint8Array): boolean {
    const { key: first, rangeEnd } = this.#request;
    if (rangeEnd.length === 0) return equalBytes(key, first);
    return compareBytes(key, first) >= 0 && (isOpenEnded(rangeEnd) || compareBytes(key, rangeEnd) < 0);
  }
}

function toError(code: EtcdErrorCode): SnapshotError {
  return new SnapshotError(etcdError(code).message);
}
