/**
 * Decodes the tuples of a state's stream into entries of the small tables and records of keys.
 */
import {
  decodeSmall,
  isTombstone,
  mainOf,
  RECORD_PREFIX,
  recordSeed,
  subOf,
  type Table,
  tableOf,
  unseal,
} from '../store/tables.js';

/** Keys and values are views of the tuple. */
interface ContentVisitor {
  entry(table: Table, key: Uint8Array, value: Uint8Array): void;
  record(main: number, sub: number, tombstone: boolean, value: Uint8Array): void;
}

/**
 * Passes a tuple to the visitor, except for the applied index. Throws StorageError `corrupt` if its checksum is wrong.
 */
export function visitTuple(treeKey: Uint8Array, stored: Uint8Array, visitor: ContentVisitor): void {
  const prefix = treeKey[0]!;
  if (prefix === RECORD_PREFIX) {
    const main = mainOf(treeKey);
    const sub = subOf(treeKey);
    visitor.record(main, sub, isTombstone(treeKey), unseal(stored, recordSeed(main, sub)));
    return;
  }
  const table = tableOf(prefix);
  // Checkpoints are internal to members.
  if (table === undefined || table === 'checkpoints') return;
  const { key, value } = decodeSmall(treeKey, stored);
  visitor.entry(table, key, value);
}
