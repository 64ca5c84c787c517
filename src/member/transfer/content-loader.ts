/**
 * Verifies the tuples of a received state as they arrive, and loads the parts that can be large: keys and leases. A
 * start does the same by reading the store, which would block a running member for seconds.
 */
import { compareBytes } from '../../base/bytes.js';
import { decodeLeaseRecord, type LeaseRecord } from '../../wire/lease-record.js';
import { Attachments } from '../lease/attachments.js';
import { IndexLoader } from '../mvcc/index-loader.js';
import {
  decodeSmall,
  isTombstone,
  isWellFormedKey,
  mainOf,
  RECORD_PREFIX,
  seedOf,
  smallKey,
  subOf,
  tableOf,
  unseal,
} from '../store/tables.js';
import { isValidTableKey } from '../table-keys.js';
import { brokenStream } from './tuples.js';

export class ContentLoader {
  readonly attachments = new Attachments();
  readonly keys = new IndexLoader(this.attachments);
  readonly leases: LeaseRecord[] = [];

  /** Adds the next tuple. Throws StorageError `corrupt`, after which the loader must be discarded. */
  add(treeKey: Uint8Array, stored: Uint8Array): void {
    try {
      if (treeKey[0]! < RECORD_PREFIX) this.#addEntry(treeKey, stored);
      else this.#addRecord(treeKey, stored);
    } catch (error) {
      // Only this loader has changed, so the member can continue even after a failed assertion.
      throw brokenStream((error as Error).message);
    }
  }

  #addEntry(treeKey: Uint8Array, stored: Uint8Array): void {
    const table = tableOf(treeKey[0]!);
    // The store checks the applied index, and rejects unknown tables, when it opens.
    if (table === undefined) return;
    const { key, value } = decodeSmall(treeKey, stored);
    if (compareBytes(smallKey(table, key), treeKey) !== 0 || !isValidTableKey(table, key, value)) {
      throw new Error(`a key of the table ${table} is invalid`);
    }
    if (table === 'lease') this.leases.push(decodeLeaseRecord(value));
  }

  #addRecord(treeKey: Uint8Array, stored: Uint8Array): void {
    if (treeKey[0] !== RECORD_PREFIX || !isWellFormedKey(treeKey)) throw new Error('the key of a record is invalid');
    this.keys.add(mainOf(treeKey), subOf(treeKey), isTombstone(treeKey), unseal(stored, seedOf(treeKey)));
  }
}
