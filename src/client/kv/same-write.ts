/** Recognizes a write that was read before. */
import { equalBytes } from '../../base/bytes.js';
import type { KeyValue } from './results.js';

export type Write = Pick<KeyValue, 'keyBytes' | 'valueBytes' | 'modRevision'>;

/** Compares the key and the value too, because revisions repeat after a restore. */
export function isSameWrite(kv: Write, other: Write | undefined): boolean {
  if (kv.modRevision !== other?.modRevision) return false;
  return equalBytes(kv.keyBytes, other.keyBytes) && equalBytes(kv.valueBytes, other.valueBytes);
}
