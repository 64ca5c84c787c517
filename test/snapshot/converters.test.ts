/** Conversions between a member's state and an etcd database. long-etcdctl.test.ts uses etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Encode } from '../../src/base/bytes.js';
import { KEY_BYTES_MAX } from '../../src/snapshot/bbolt/format.js';
import { encodeRecordKey, SnapshotError } from '../../src/snapshot/buckets.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { snapshotStatus } from '../../src/snapshot/snapshot-status.js';
import { EtcdExporter } from '../../src/snapshot/to-etcd.js';
import { buildDatabase, encodeDatabase, MemorySource, readContent } from './bbolt/support.js';
import { exportStore, importStore, POSITION } from './conversion.js';
import { openDatabase, randomStore, stateOf } from './random-store.js';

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

test('import, check and export reject records that etcd could not have written', () => {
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
    [
      buildDatabase(writer => {
        writer.bucket(utf8Encode('key'));
        writer.put(encodeRecordKey({ main: 2 ** 40, sub: 0, tombstone: true }), new Uint8Array([0x0a, 1, 0x61]));
      }),
      /revision 1099511627776 cannot follow revision 0/,
    ],
    [encodeDatabase([['key', [['short', '']]]]), /bucket key, a key of 5 bytes: its key is not a revision/],
    [withLease, /bucket lease, id: its key is not 8 bytes/],
    [withRevision(2 ** 52), /its key is not a revision/],
  ];
  for (const [file, message] of files) {
    assert.match(checkSnapshot(new MemorySource(file)).problems.join(), message);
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
