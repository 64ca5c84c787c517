/**
 * The value that every commit of a state writes: the last applied entry, and a reference to the state's index snapshot,
 * if there is one (index-snapshot-file.ts).
 *
 *   index u64, term u64 [, revision u64, bytes u64, checksum u64 of the index snapshot], crc32c u32
 *
 * Releases without index snapshots read and write only the first two fields.
 */
import { compareBytes } from '../../base/bytes.js';
import type { IndexSnapshotRef } from './index-snapshot-file.js';
import { getUint64, setUint64, viewOf } from './numbers.js';
import { APPLIED_KEY, CHECKSUM_BYTES, seal, unseal } from './tables.js';

interface Applied {
  /** The last entry whose effects are in the state. */
  readonly index: number;
  readonly term: number;
  readonly indexSnapshot?: IndexSnapshotRef | undefined;
}

const ENTRY_BYTES = 16;
const INDEX_SNAPSHOT_REF_BYTES = 24;

export function encodeApplied({ index, term, indexSnapshot }: Applied): Uint8Array {
  const bytes = new Uint8Array(
    ENTRY_BYTES + (indexSnapshot === undefined ? 0 : INDEX_SNAPSHOT_REF_BYTES) + CHECKSUM_BYTES,
  );
  const view = viewOf(bytes);
  setUint64(view, 0, index);
  setUint64(view, 8, term);
  if (indexSnapshot !== undefined) {
    setUint64(view, ENTRY_BYTES, indexSnapshot.revision);
    setUint64(view, ENTRY_BYTES + 8, indexSnapshot.bytes);
    setUint64(view, ENTRY_BYTES + 16, indexSnapshot.checksum);
  }
  seal(bytes, APPLIED_KEY[0]!);
  return bytes;
}

/** Returns whether `stored` has this index and term, whatever its bytes are. Throws StorageError `corrupt`. */
export function isAppliedAt(stored: Uint8Array, index: number, term: number): boolean {
  const entry = unseal(stored, APPLIED_KEY[0]!).subarray(0, ENTRY_BYTES);
  return compareBytes(entry, encodeApplied({ index, term }).subarray(0, ENTRY_BYTES)) === 0;
}

/** Throws StorageError `corrupt`. */
export function decodeApplied(stored: Uint8Array): Applied {
  const view = viewOf(unseal(stored, APPLIED_KEY[0]!));
  const [index, term] = [getUint64(view, 0), getUint64(view, 8)];
  if (view.byteLength < ENTRY_BYTES + INDEX_SNAPSHOT_REF_BYTES) return { index, term };
  const indexSnapshot = {
    revision: getUint64(view, ENTRY_BYTES),
    bytes: getUint64(view, ENTRY_BYTES + 8),
    checksum: getUint64(view, ENTRY_BYTES + 16),
  };
  return { index, term, indexSnapshot };
}
