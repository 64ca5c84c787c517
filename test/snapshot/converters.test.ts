/** Round trips of random histories between a member's state and an etcd database. etcdctl.test.ts uses a real etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Encode } from '../../src/base/bytes.js';
import { Prng } from '../../src/base/prng.js';
import { Database } from '../../src/snapshot/bbolt/database.js';
import { BboltError, KEY_BYTES_MAX } from '../../src/snapshot/bbolt/format.js';
import { encodeRecordKey, SnapshotError, type StateTable } from '../../src/snapshot/buckets.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { snapshotStatus } from '../../src/snapshot/snapshot-status.js';
import { EtcdExporter } from '../../src/snapshot/to-etcd.js';
import { KvSubject } from '../support/kv-subject.js';
import { MemoryStateStore } from '../support/memory-state-store.js';
import { generateProgram } from '../support/programs.js';
import { buildDatabase, encodeDatabase, MemorySource, readContent } from './bbolt/support.js';
import { exportStore, IMPORTED_TABLES, importStore, POSITION } from './conversion.js';

function openDatabase(bytes: Uint8Array): Database {
  return Database.open(new MemorySource(bytes));
}

function stateOf(store: MemoryStateStore, tables: readonly StateTable[] = IMPORTED_TABLES): unknown {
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
function randomStore(seed: number): MemoryStateStore {
  const store = new MemoryStateStore();
  const subject = new KvSubject(store);
  const options = { undefinedSortTargets: true, bigValues: false, operationsMax: 120, leases: false };
  for (const { method, request, body, local } of generateProgram(seed, 1n, { ...options, revisionsInTxns: true })) {
    const isKv = method === 'Put' || method === 'DeleteRange' || method === 'Txn' || method === 'Compact';
    if (isKv && request !== undefined && !local) subject.execute(method, body);
    if (seed % 2 === 0) subject.applier.background(3);
  }
  const put = (table: StateTable, key: string | Uint8Array, value: string | Uint8Array): void =>
    store.put(table, bytesOf(key), bytesOf(value));
  for (let lease = 1; lease <= seed % 50; lease += 1) {
    const key = new Uint8Array(8).fill(0, 0, 7);
    key[7] = lease;
    put('lease', key, new Uint8Array([0x08, lease, 0x10, 60]));
  }
  put('auth', 'authEnabled', new Uint8Array([1]));
  put('auth', 'authRevision', new Uint8Array([0, 0, 0, 0, 0, 0, 0, 9]));
  put('authUsers', 'u'.repeat(2000), new Uint8Array([0x0a, 1, 0x75]));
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

test('export and import preserve random states and their hashes', () => {
  for (let seed = 1; seed <= 40; seed += 1) {
    const store = randomStore(seed);
    const file = buildDatabase(writer => exportStore(store, writer));
    assert.deepEqual(checkSnapshot(new MemorySource(file)).problems, [], `seed ${seed}`);
    const { store: copy, result } = importStore(openDatabase(file));
    assert.deepEqual(stateOf(copy), stateOf(store), `seed ${seed}`);
    const [ours, theirs] = [new KvSubject(copy), new KvSubject(store)];
    const { revision } = result;
    assert.ok(theirs.hash(revision) !== undefined && theirs.hash(revision + 1) === undefined, 'the current revision');
    assert.deepEqual(ours.hash(revision), theirs.hash(revision), `seed ${seed}`);
    assert.deepEqual(stateOf(copy, ['members', 'membersRemoved', 'cluster', 'alarm']), {
      ...(stateOf(store) as object),
      entries: [[], [], [], []],
    });
  }
});

test('an export has every bucket, and the index, term and configuration in meta', () => {
  const file = buildDatabase(writer => exportStore(randomStore(3), writer));
  const buckets = new Map(
    readContent(file).map(([name, entries]) => [
      Buffer.from(name, 'hex').toString(),
      new Map(entries.map(([key, value]) => [Buffer.from(key, 'hex').toString(), value])),
    ]),
  );
  assert.equal(
    [...buckets.keys()].join(' '),
    'alarm auth authRoles authUsers cluster key lease members members_removed meta',
  );
  const meta = buckets.get('meta');
  assert.equal(meta?.get('consistent_index'), '00000000000004d2');
  assert.equal(meta?.get('term'), '0000000000000005');
  assert.equal(
    Buffer.from(meta?.get('confState') ?? '', 'hex').toString(),
    '{"voters":[18446744073709551615,3],"learners":[4],"auto_leave":false}',
  );
  assert.equal(Buffer.from(meta?.get('storageVersion') ?? '', 'hex').toString(), '3.6.0');
  assert.equal(buckets.get('cluster')?.size, 0, 'the restored cluster sets its own version');
  assert.equal(buckets.get('members')?.size, 1);
  assert.equal(snapshotStatus(new MemorySource(file)).storageVersion, '3.6.0');
});

test('an empty state exports to a valid database', () => {
  const file = buildDatabase(writer => new EtcdExporter(writer, POSITION).finish());
  assert.deepEqual(checkSnapshot(new MemorySource(file)).problems, []);
  const { result } = importStore(openDatabase(file));
  assert.deepEqual(result, { records: 0, revision: 1 });
});

test('import keeps alarms when keepAlarms is set', () => {
  const file = buildDatabase(writer => exportStore(randomStore(3), writer));
  assert.equal(importStore(openDatabase(file), { keepAlarms: true }).store.list('alarm').length, 1);
});

test('bumpRevision adds an empty record and marks earlier revisions as compacted', () => {
  const store = randomStore(5);
  const file = buildDatabase(writer => exportStore(store, writer));
  const { revision } = importStore(openDatabase(file)).result;
  const { store: bumped, result } = importStore(openDatabase(file), { bumpRevision: 1000 });
  let last: unknown;
  bumped.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
    last = [main, sub, tombstone, value.length];
    return true;
  });
  const records = (stateOf(store) as { records: unknown[][] }).records;
  const lastMain = records.at(-1)?.[0] as number;
  assert.ok(revision >= lastMain);
  assert.deepEqual(last, [lastMain + 1000, 0, false, 0]);
  assert.equal(result.revision, lastMain + 1000);
  assert.equal(result.records, records.length + 1);
  assert.deepEqual(
    bumped.get('meta', utf8Encode('scheduledCompactRev')),
    encodeRecordKey({ main: lastMain + 1000, sub: 0, tombstone: false }),
  );
});

test('import and export reject records that etcd could not have written', () => {
  const record = encodeRecordKey({ main: 6, sub: 0, tombstone: false });
  const deletion = encodeRecordKey({ main: 6, sub: 0, tombstone: true });
  const withLease = buildDatabase(writer => {
    writer.bucket(utf8Encode('key'));
    writer.bucket(utf8Encode('lease'));
    writer.put(utf8Encode('id'), new Uint8Array(0));
  });
  const withRevision = (main: number): Uint8Array =>
    buildDatabase(writer => {
      writer.bucket(utf8Encode('key'));
      writer.put(encodeRecordKey({ main, sub: 0, tombstone: false }), new Uint8Array(0));
    });
  const files: [file: Uint8Array, message: RegExp][] = [
    [encodeDatabase([['meta', []]]), /no bucket "key"/],
    [
      buildDatabase(writer => {
        writer.bucket(utf8Encode('key'));
        writer.put(record, new Uint8Array(0));
        writer.put(deletion, new Uint8Array([0x0a, 1, 0x61]));
      }),
      /6_0: a put and a tombstone have the same revision/,
    ],
    [encodeDatabase([['key', [['short', '']]]]), /bucket key, a key of 5 bytes: its key is not a revision/],
    [withLease, /bucket lease, id: its key is not 8 bytes/],
    [withRevision(2 ** 52), /its key is not a revision/],
  ];
  for (const [file, message] of files) {
    assert.throws(
      () => importStore(openDatabase(file)),
      (error: unknown) => {
        assert.ok(error instanceof SnapshotError);
        assert.match(error.message, message);
        return true;
      },
    );
  }
  const last = 2 ** 52 - 1;
  assert.equal(importStore(openDatabase(withRevision(last))).result.revision, last);
  assert.throws(
    () => importStore(openDatabase(withRevision(last)), { bumpRevision: 2 }),
    /cannot bump the revision by 2/,
  );
  const long = new Uint8Array(KEY_BYTES_MAX + 1);
  const tooLong = () => buildDatabase(writer => new EtcdExporter(writer, POSITION).putEntry('authUsers', long, long));
  assert.throws(tooLong, /cannot export a key of 32769 bytes in authUsers/);
});

test('importing a randomly corrupted database gives a format error or a state that a member can open', () => {
  const intact = buildDatabase(writer => exportStore(randomStore(6), writer));
  const assertFormatError = (error: unknown): void =>
    assert.ok(error instanceof BboltError || error instanceof SnapshotError, String((error as Error).stack));
  const prng = new Prng(7);
  let opened = 0;
  for (let round = 0; round < 800; round += 1) {
    const damaged = intact.slice();
    for (let flips = 1 + prng.nextBelow(3); flips > 0; flips -= 1) {
      // Skip the first three pages. Another test covers corrupted meta pages.
      const at = 3 * 4096 + prng.nextBelow(damaged.length - 3 * 4096);
      damaged[at] = damaged[at]! ^ (1 << prng.nextBelow(8));
    }
    const { problems } = checkSnapshot(new MemorySource(damaged));
    try {
      snapshotStatus(new MemorySource(damaged));
    } catch (error) {
      assertFormatError(error);
      assert.ok(problems.length > 0);
    }
    let store: MemoryStateStore;
    try {
      store = importStore(openDatabase(damaged)).store;
    } catch (error) {
      assertFormatError(error);
      assert.ok(problems.length > 0);
      continue;
    }
    new KvSubject(store);
    opened += 1;
  }
  assert.ok(opened > 25 && opened < 775, `${opened} of 800 could be opened`);
});
