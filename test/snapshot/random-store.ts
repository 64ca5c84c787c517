/** Random states of a member, and their comparison. */
import { utf8Encode } from '../../src/base/bytes.js';
import { Database } from '../../src/snapshot/bbolt/database.js';
import type { StateTable } from '../../src/snapshot/buckets.js';
import { encode } from '../../src/wire/schema.js';
import { compact } from '../support/kv-requests.js';
import { KvSubject } from '../support/kv-subject.js';
import { MemoryStateStore } from '../support/memory-state-store.js';
import { generateProgram } from '../support/programs.js';
import { MemorySource } from './bbolt/support.js';
import { IMPORTED_TABLES } from './conversion.js';

export function openDatabase(bytes: Uint8Array): Database {
  return Database.open(new MemorySource(bytes));
}

export function stateOf(store: MemoryStateStore, tables: readonly StateTable[] = IMPORTED_TABLES): unknown {
  const records: unknown[] = [];
  store.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
    records.push([main, sub, tombstone, Buffer.from(value).toString('hex')]);
    return true;
  });
  const entries = tables.map(table =>
    store.list(table).map(pair => pair.map(bytes => Buffer.from(bytes).toString('hex'))),
  );
  return { records, entries };
}

/** Returns a store after random puts, deletes, transactions and compactions, with entries in all other tables. */
export function randomStore(seed: number): MemoryStateStore {
  const store = new MemoryStateStore();
  const subject = new KvSubject(store);
  const options = { bigValues: false, operationsMax: 120, leases: false };
  for (const { method, request, body, local } of generateProgram(seed, 1n, options)) {
    const isKv = method === 'Put' || method === 'DeleteRange' || method === 'Txn' || method === 'Compact';
    if (isKv && request !== undefined && !local) subject.execute(method, body);
    if (seed % 2 === 0) subject.applier.background(3);
  }
  // Few generated programs have a valid compaction of their own.
  if (seed % 4 < 2) compact(subject, Math.ceil(subject.applier.currentRevision / 2));
  if (seed % 4 === 0) subject.settle();
  const put = (table: StateTable, key: string | Uint8Array, value: string | Uint8Array): void =>
    store.put(table, bytesOf(key), bytesOf(value));
  for (let lease = 1; lease <= seed % 50; lease += 1) {
    const key = new Uint8Array(8).fill(0, 0, 7);
    key[7] = lease;
    put('lease', key, new Uint8Array([0x08, lease, 0x10, 60]));
  }
  put('auth', 'authEnabled', new Uint8Array([1]));
  put('auth', 'authRevision', new Uint8Array([0, 0, 0, 0, 0, 0, 0, 9]));
  put('authUsers', 'u'.repeat(2000), encode('authpb.User', { name: bytesOf('u'.repeat(2000)) }));
  put('authRoles', 'root', new Uint8Array([0x0a, 4, 0x72, 0x6f, 0x6f, 0x74]));
  put('members', 'a1', '{"id":161,"peerURLs":["http://x"]}');
  put('membersRemoved', 'b2', 'removed');
  put('cluster', 'clusterVersion', '3.6.0');
  put('alarm', new Uint8Array([0x08, 0xa1, 0x01, 0x10, 1]), new Uint8Array(0));
  return store;
}

function bytesOf(text: string | Uint8Array): Uint8Array {
  return typeof text === 'string' ? utf8Encode(text) : text;
}
