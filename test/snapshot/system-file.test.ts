/** Snapshot files on disk: sizes, digests, atomic writes, and the output of `kvorum snapshot check` and `status`. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { utf8Encode } from '../../src/base/bytes.js';
import { humanSize } from '../../src/base/go-format.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import type { DatabaseWriter } from '../../src/snapshot/bbolt/writer.js';
import { encodeRecordKey, SnapshotError } from '../../src/snapshot/buckets.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { SnapshotFile } from '../../src/snapshot/file.js';
import { formatStatus, snapshotStatus } from '../../src/snapshot/snapshot-status.js';
import { encodeKeyValue } from '../../src/wire/kv.js';
import { runKvorum } from '../support/command.js';
import { removeDirectory, temporaryDirectory } from '../support/directory.js';
import { assertMode } from '../support/platform.js';
import { runSubcommand } from '../support/subcommand.js';
import { buildDatabase, encodeDatabase, MemorySource } from './bbolt/support.js';
import { writeSnapshotFile } from './write-file.js';

let directory = '';
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => removeDirectory(directory));

interface Change {
  readonly main: number;
  readonly key: string;
  /** Undefined for a deletion. */
  readonly version: number | undefined;
}

/** Returns a function that writes an etcd database with these changes and values of 400 bytes. */
function fillWith(changes: readonly Change[], storageVersion?: string): (writer: DatabaseWriter) => void {
  return writer => {
    writer.bucket(utf8Encode('key'));
    for (const { main, key, version } of changes) {
      const tombstone = version === undefined;
      const kv = { key: utf8Encode(key), createRevision: 1, modRevision: main, version: version ?? 0 };
      const value = tombstone
        ? encodeKeyValue({ ...kv, createRevision: 0, modRevision: 0, value: new Uint8Array(0), lease: 0n })
        : encodeKeyValue({ ...kv, value: new Uint8Array(400), lease: 0n });
      writer.put(encodeRecordKey({ main, sub: 0, tombstone }), value);
    }
    writer.bucket(utf8Encode('meta'));
    if (storageVersion !== undefined) writer.put(utf8Encode('storageVersion'), utf8Encode(storageVersion));
  };
}

const changes: readonly Change[] = [
  { main: 2, key: 'a', version: 1 },
  { main: 3, key: 'b', version: 1 },
  { main: 4, key: 'a', version: 2 },
  { main: 5, key: 'b', version: undefined },
  { main: 6, key: 'gone before the compaction', version: undefined },
  { main: 7, key: 'c', version: 9 },
];

/** Runs `kvorum snapshot` in this process. */
async function runSnapshot(...args: string[]) {
  const { code, out, error } = await runSubcommand(snapshotCommand, ...args);
  return { status: code, stdout: out.replaceAll(directory, 'DIR'), stderr: error.replaceAll(directory, 'DIR') };
}

test('SnapshotFileWriter writes the database followed by its digest', () => {
  const path = join(directory, 'made.db');
  const length = writeSnapshotFile(path, fillWith(changes));
  const bytes = readFileSync(path);
  assert.equal(bytes.length, length);
  assert.equal(bytes.length % 4096, 32);
  const database = bytes.subarray(0, -32);
  assert.deepEqual(bytes.subarray(-32), createHash('sha256').update(database).digest());
  assert.deepEqual(new Uint8Array(database), buildDatabase(fillWith(changes)));
  assertMode(path, 0o600);
  assert.deepEqual(readdirSync(directory), ['made.db']);
});

test('an abandoned AtomicFile leaves no partial file and keeps an existing one', () => {
  const path = join(directory, 'made.db');
  writeSnapshotFile(path, fillWith(changes));
  const before = readFileSync(path);
  const broken = (writer: DatabaseWriter): void => {
    fillWith(changes)(writer);
    throw new Error('no more');
  };
  assert.throws(() => writeSnapshotFile(path, broken), /no more/);
  assert.throws(() => writeSnapshotFile(join(directory, 'other.db'), broken), /no more/);
  assert.deepEqual(readFileSync(path), before);
  assert.deepEqual(readdirSync(directory), ['made.db']);
});

test('verifyDigest detects a flipped bit at any position', () => {
  const path = join(directory, 'made.db');
  writeSnapshotFile(path, fillWith(changes));
  const intact = readFileSync(path);
  for (let at = 0; at < intact.length; at += 97) {
    const damaged = Buffer.from(intact);
    damaged[at] = damaged[at]! ^ (1 << (at % 8));
    writeFileSync(path, damaged);
    const file = SnapshotFile.open(path);
    assert.throws(() => file.verifyDigest(), SnapshotError);
    file.close();
  }
});

test('SnapshotFile.open rejects a size that is not whole sectors plus an optional digest', () => {
  const path = join(directory, 'cut.db');
  const intact = buildDatabase(fillWith(changes));
  for (const length of [0, 1, 31, 33, 511, 513, 4096 + 31, intact.length - 1]) {
    writeFileSync(path, intact.subarray(0, length));
    assert.throws(() => SnapshotFile.open(path), new RegExp(`is not a snapshot, or is truncated: ${length} bytes`));
  }
  assert.throws(() => SnapshotFile.open(join(directory, 'none')), /none: no such file or directory$/);
  assert.throws(() => SnapshotFile.open(directory), /is not a file$/);
});

test('SnapshotFile.read returns the right bytes across cache windows and rejects a read past the end', () => {
  const path = join(directory, 'long.db');
  const bytes = new Uint8Array(5 << 20).map((_, at) => (at * 7 + (at >> 9)) & 0xff);
  writeFileSync(path, bytes);
  const file = SnapshotFile.open(path);
  for (let at = 0; at < bytes.length - 200_000; at += 40_961) {
    for (const length of [0, 1, 4096, 70_000, 200_000]) {
      assert.ok(Buffer.from(bytes.subarray(at, at + length)).equals(file.read(at, length)), `${length} at ${at}`);
    }
  }
  assert.throws(() => file.read(bytes.length - 1, 2), /beyond the file/);
  file.close();
});

test('status counts records in a file from before 3.6, and keys in one from 3.6', () => {
  const old = snapshotStatus(new MemorySource(buildDatabase(fillWith(changes))));
  assert.deepEqual([old.revision, old.totalKeys, old.storageVersion], [7, 6, undefined]);
  const recent = snapshotStatus(new MemorySource(buildDatabase(fillWith(changes, '3.6.0'))));
  assert.deepEqual([recent.revision, recent.totalKeys, recent.storageVersion], [7, 2, '3.6.0']);
  const status = { ...recent, hash: 0xbb392e0a, revision: 60, totalKeys: 136, totalSizeBytes: 3_645_440 };
  assert.equal(formatStatus(status, 'simple'), 'bb392e0a, 60, 136, 3.6 MB, 3.6.0\n');
  assert.equal(
    formatStatus(status, 'json'),
    '{"hash":3141086730,"revision":60,"totalKey":136,"totalSize":3645440,"version":"3.6.0"}\n',
  );
  assert.equal(
    formatStatus(status, 'fields'),
    '"Hash" : 3141086730\n"Revision" : 60\n"Keys" : 136\n"Size" : 3645440\n"Version" : 3.6.0\n',
  );
});

test('humanSize formats sizes as etcdctl does', () => {
  const sizes = [
    0,
    9,
    10,
    999,
    1000,
    1049,
    1050,
    9949,
    9950,
    10_000,
    10_500,
    11_500,
    999_449,
    999_499,
    24_576,
    3_645_440,
    2 ** 31,
  ];
  const texts = ['0 B', '9 B', '10 B', '999 B', '1.0 kB', '1.0 kB', '1.1 kB', '9.9 kB', '10 kB', '10 kB'];
  assert.deepEqual(sizes.map(humanSize), [
    ...texts,
    '10 kB',
    '12 kB',
    '999 kB',
    '1000 kB',
    '25 kB',
    '3.6 MB',
    '2.1 GB',
  ]);
});

test('checkSnapshot reports invalid records with their bucket and key', () => {
  const entries = (bucket: string, key: string | Uint8Array, value: string | Uint8Array) =>
    buildDatabase(writer => {
      for (const name of ['key', 'lease', 'members', 'meta']) {
        writer.bucket(utf8Encode(name));
        if (name !== bucket) continue;
        writer.put(
          typeof key === 'string' ? utf8Encode(key) : key,
          typeof value === 'string' ? utf8Encode(value) : value,
        );
      }
    });
  const findProblems = (file: Uint8Array): readonly string[] => checkSnapshot(new MemorySource(file)).problems;
  const record = encodeRecordKey({ main: 6, sub: 1, tombstone: false });
  assert.deepEqual(
    findProblems(entries('key', record, '')),
    [],
    'a restore with a bumped revision writes an empty record',
  );
  assert.deepEqual(findProblems(entries('key', 'odd', '')), [
    'bucket key, a key of 3 bytes: its key is not a revision',
  ]);
  assert.deepEqual(findProblems(entries('key', record, 'x')), [
    'bucket key, 6_1: cannot decode its value: unexpected EOF',
  ]);
  const kv = { key: record, createRevision: 7, modRevision: 6, version: 1, value: record, lease: 0n };
  assert.deepEqual(findProblems(entries('key', record, encodeKeyValue(kv))), [
    'bucket key, 6_1: invalid create revision 7 or version 1',
  ]);
  assert.deepEqual(findProblems(entries('key', record, encodeKeyValue({ ...kv, modRevision: 5 }))), [
    'bucket key, 6_1: its value has mod revision 5',
  ]);
  assert.deepEqual(findProblems(entries('lease', '12345678', new Uint8Array([8, 1]))), [
    'bucket lease, 12345678: its value has a different lease id',
  ]);
  assert.deepEqual(findProblems(entries('meta', 'finishedCompactRev', '8')), [
    'bucket meta, finishedCompactRev: its value is not a revision',
  ]);
  assert.deepEqual(findProblems(entries('members', 'xyz', '{}')), ['bucket members, xyz: its key is not a member id']);
  assert.deepEqual(findProblems(encodeDatabase([['other', []]])), ['not an etcd database: it has no bucket "key"']);
});

test('snapshot check and snapshot status succeed for a valid file', async () => {
  const path = join(directory, 'good.db');
  writeSnapshotFile(path, fillWith(changes));
  assert.deepEqual(await runSnapshot('check', path), {
    status: 0,
    stdout: 'DIR/good.db: whole; revision 7, 6 records, 5 pages, digest verified\n',
    stderr: '',
  });
  const status = await runSnapshot('status', path, '--write-out=table');
  assert.equal(status.status, 0);
  assert.match(
    status.stdout,
    /\| +HASH +\| REVISION \| TOTAL KEYS \| TOTAL SIZE \|\n.*\n\| +[0-9a-f]+ \| +7 \| +6 \| +20 kB \|/,
  );
});

test('the snapshot command prints one line and exits with 1 for an invalid file or argument', async () => {
  const path = join(directory, 'bad.db');
  const damaged = buildDatabase(fillWith(changes));
  damaged[3 * 4096 + 16 + 8] = 99;
  writeFileSync(path, damaged);
  const problem = 'page 3: element 1 is not contiguous with the previous one';
  assert.deepEqual(await runSnapshot('check', path), { status: 1, stdout: '', stderr: `DIR/bad.db: ${problem}\n` });
  const { code, stdout, stderr } = await runKvorum(['snapshot', 'status', path]);
  assert.deepEqual({ code, stdout, stderr }, { code: 1, stdout: '', stderr: `kvorum: ${path}: ${problem}\n` });
  // The command prints every StartError in that way.
  const missing = join(directory, 'none.db');
  const fails: [args: string[], message: string][] = [
    [['status', missing], `${missing}: no such file or directory`],
    [['status'], 'snapshot status takes one file'],
    [
      ['status', path, '-w', 'xml'],
      'xml is not an output format of snapshot status; use one of simple, json, fields, table',
    ],
    [['status', path, '--what'], 'unknown flag --what'],
    [
      ['mend', path],
      'unknown command snapshot mend; there are save, status, check, restore; see kvorum snapshot --help',
    ],
  ];
  for (const [args, message] of fails) await assert.rejects(runSnapshot(...args), { name: 'StartError', message });
});
