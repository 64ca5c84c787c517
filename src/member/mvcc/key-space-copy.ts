/**
 * A copy of the key space with its history, from which a checkpoint is restored after a compaction.
 *
 * Invariant: a copy is the same on every member. It omits the records that a pending compaction will remove.
 */
import { cloneBytes } from '../../base/bytes.js';
import { decode, encode, type MessageInput } from '../../wire/schema.js';
import type { Mvcc } from './mvcc.js';
import { RetainedRevisions } from './retained-revisions.js';
import { FINISHED_COMPACT_KEY, type MvccStorage, SCHEDULED_COMPACT_KEY, writeMetaRevision } from './storage.js';

/** A record counts with this much more than its size, because many small ones take longer to restore than a large one. */
const RECORD_OVERHEAD_BYTES = 1024;

/** Returns the records up to `revision`, or undefined if they take more than `bytesMax`. */
export function copyKeySpace(mvcc: Mvcc, revision: number, bytesMax: number): Uint8Array | undefined {
  const retained = new RetainedRevisions(mvcc);
  const records: MessageInput<'kvorumpb.CopiedRecord'>[] = [];
  let bytes = 0;
  mvcc.storage.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
    if (main > revision) return false;
    if (main <= retained.revision && !retained.keeps(main, sub, value)) return true;
    bytes += value.length + RECORD_OVERHEAD_BYTES;
    records.push({ main, sub, tombstone, value: cloneBytes(value) });
    return bytes <= bytesMax;
  });
  return bytes <= bytesMax ? encode('kvorumpb.KeySpaceCopy', { records }) : undefined;
}

/** Replaces all records with those of `copy`. The caller must then load a new Mvcc from `storage`. */
export function replaceKeySpace(storage: MvccStorage, copy: Uint8Array, compactRevision: number): void {
  storage.rollBack(0);
  for (const { main, sub, tombstone, value } of decode('kvorumpb.KeySpaceCopy', copy).records) {
    storage.putRecord(Number(main), sub, tombstone, value);
  }
  for (const key of [SCHEDULED_COMPACT_KEY, FINISHED_COMPACT_KEY]) {
    if (compactRevision < 0) storage.delete('meta', key);
    else writeMetaRevision(storage, key, compactRevision);
  }
}
