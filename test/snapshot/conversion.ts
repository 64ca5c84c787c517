/** Converts between a member's state and an etcd database, in memory. */
import type { Database } from '../../src/snapshot/bbolt/database.js';
import type { DatabaseWriter } from '../../src/snapshot/bbolt/writer.js';
import { type FromEtcdOptions, type ImportResult, importFromEtcd } from '../../src/snapshot/from-etcd.js';
import { EtcdExporter, type StatePosition } from '../../src/snapshot/to-etcd.js';
import { MemoryStateStore } from '../support/memory-state-store.js';

export const POSITION: StatePosition = {
  appliedIndex: 1234,
  appliedTerm: 5,
  voters: [2n ** 64n - 1n, 3n],
  learners: [4n],
  storageVersion: '3.6.0',
};
export const IMPORTED_TABLES = ['auth', 'authUsers', 'authRoles', 'lease', 'meta'] as const;
const ALL_TABLES = [...IMPORTED_TABLES, 'members', 'membersRemoved', 'cluster', 'alarm'] as const;

/** Writes a store as an etcd database. */
export function exportStore(store: MemoryStateStore, writer: DatabaseWriter): void {
  const converter = new EtcdExporter(writer, POSITION);
  for (const table of ALL_TABLES) {
    // Reversed, to show that the order of a table's entries does not matter.
    for (const [key, value] of store.list(table).reverse()) converter.putEntry(table, key, value);
  }
  store.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
    converter.record(main, sub, tombstone, value);
    return true;
  });
  converter.finish();
}

/** Reads an etcd database into a store. */
export function importStore(
  database: Database,
  options?: FromEtcdOptions,
): { store: MemoryStateStore; result: ImportResult } {
  const store = new MemoryStateStore();
  const steps = importFromEtcd(database, store, options);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return { store, result: step.value };
  }
}
