import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { encodePut } from '../../../src/client/kv/requests.js';
import { EntryType, MessageType } from '../../../src/member/raft/types.js';
import type { Disk, Environment } from '../../../src/member/store/disk.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import {
  APPLIED_KEY,
  CHECKSUM_BYTES,
  encodeSmallValue,
  RECORD_KEY_BYTES,
  recordSeed,
  seal,
  smallKey,
  writeRecordKey,
} from '../../../src/member/store/tables.js';
import { encodeInternalRequest, InternalField } from '../../../src/wire/internal.js';
import { encodeKeyValue } from '../../../src/wire/kv.js';
import { encodeLeaseRecord, leaseKey } from '../../../src/wire/lease-record.js';
import { temporaryDirectory } from '../../support/directory.js';
import {
  appliedTuple,
  MemberWithRemotePeers,
  message,
  type Tuple,
  transferChunks,
  VOTERS,
} from '../untrusted/support.js';

const KEY = Buffer.from('key');
const SNAPSHOT = { index: 9, term: 2, confState: VOTERS };

function encodePutRecord(main: number): Uint8Array {
  return encodeKeyValue({ key: KEY, createRevision: 2, modRevision: main, version: 1, value: KEY, lease: 0n });
}

function recordTuple(main: number, record = encodePutRecord(main)): Tuple {
  const key = new Uint8Array(RECORD_KEY_BYTES);
  writeRecordKey(key, main, 0);
  const stored = Buffer.concat([record, Buffer.alloc(CHECKSUM_BYTES)]);
  seal(stored, recordSeed(main, 0));
  return [key, stored];
}

function leaseTuple(id: bigint, key = leaseKey(id)): Tuple {
  const treeKey = smallKey('lease', key);
  return [treeKey, encodeSmallValue(treeKey, key, encodeLeaseRecord({ id, ttlSeconds: 60, remainingSeconds: 0 }))];
}

function sendSnapshot(subject: MemberWithRemotePeers, tuples: readonly Tuple[]): void {
  const { index, term } = SNAPSHOT;
  const last = message(MessageType.Snap, term, { snapshot: SNAPSHOT });
  subject.sendTransfer(2n, transferChunks([appliedTuple(index, term), ...tuples], index, term, last));
}

/** Opens a follower on a disk that records its environments, and counts the state's entries that scans read. */
function openFollower(t: TestContext, isRemote = true) {
  const opened = { log: [] as Environment[], state: [] as Environment[] };
  let scannedEntries = 0;
  const disk: Disk = {
    ...lmdbDiskUnsynced,
    open(options) {
      const environment = lmdbDiskUnsynced.open(options);
      const scan = environment.scan.bind(environment);
      environment.scan = (start, end, visit) =>
        scan(start, end, (key, value) => {
          if (options.what === 'state') scannedEntries += 1;
          return visit(key, value);
        });
      opened[options.what].push(environment);
      return environment;
    },
  };
  const directory = temporaryDirectory(t);
  const subject = new MemberWithRemotePeers(directory, disk, isRemote);
  t.after(() => subject.member.abandon());
  return {
    member: subject.member,
    opened,
    scannedEntries: () => scannedEntries,
    listStates: () => readdirSync(directory).filter(name => name.startsWith('state-')),
    /** Transfers a snapshot with these tuples. Returns the member's rejections. */
    transfer(...tuples: Tuple[]): string[] {
      sendSnapshot(subject, tuples);
      return subject.run();
    },
  };
}

for (const peer of ['local', 'remote']) {
  test(`a follower opens the snapshot of a ${peer} leader once, and reads no record or lease again`, t => {
    const { member, opened, scannedEntries, transfer } = openFollower(t, peer === 'remote');
    const before = scannedEntries();
    assert.deepEqual(transfer(leaseTuple(1n), recordTuple(2), recordTuple(3), recordTuple(4)), []);
    assert.equal(member.revisions(KEY, 100, 100).length, 3);
    assert.equal(opened.state.length, 2, 'the initial state and the received one');
    assert.equal(scannedEntries(), before);
  });

  test(`a follower stores a snapshot and a committed entry that a ${peer} leader sends in one turn`, async t => {
    const directory = temporaryDirectory(t);
    const open = () => new MemberWithRemotePeers(directory, lmdbDiskUnsynced, peer === 'remote');
    let subject = open();
    t.after(() => subject.member.abandon());
    const { index, term } = SNAPSHOT;
    const data = encodeInternalRequest(InternalField.Put, encodePut(KEY, 'value', undefined), 2, 1);
    const entries = [{ type: EntryType.Normal, term, index: index + 1, data }];

    sendSnapshot(subject, [recordTuple(2)]);
    subject.step(message(MessageType.App, term, { index, logTerm: term, entries, commit: index + 1 }));
    assert.equal(subject.member.revisions(KEY, 100, 100).length, 2);

    await subject.member.abandon();
    subject = open();
    subject.run();
    assert.equal(subject.member.revisions(KEY, 100, 100).length, 2, 'after a crash');
  });
}

test('a follower rejects a snapshot with an invalid record or lease, and keeps its state', t => {
  const { member, listStates, transfer } = openFollower(t);
  const [key, stored] = recordTuple(3);
  const cases: Record<string, Tuple> = {
    'lease under the key of another': leaseTuple(1n, leaseKey(2n)),
    'wrong checksum': [key, recordTuple(4)[1]],
    'truncated key': [key.subarray(0, 12), stored],
    'key after all tables': [Uint8Array.of(0xff), stored],
    'malformed value': recordTuple(3, Uint8Array.of(0xff, 0xff)),
    'gap in the revisions': recordTuple(2 ** 33),
  };
  for (const [name, invalid] of Object.entries(cases)) {
    assert.equal(transfer(invalid).length, 1, name);
    assert.deepEqual(listStates(), ['state-1'], name);
    assert.deepEqual(member.revisions(KEY, 100, 100), [], name);
  }
});

test('a follower closes and removes a snapshot that Raft ignores', t => {
  const { opened, listStates, transfer } = openFollower(t);
  transfer(recordTuple(2));
  transfer(recordTuple(2));
  assert.deepEqual(listStates(), ['state-2']);
  assert.throws(() => opened.state[2]?.get(APPLIED_KEY), { kind: 'unusable' });
});

test('a follower closes and keeps a snapshot that its failed log may already reference', async t => {
  const { member, opened, listStates, transfer } = openFollower(t);
  t.mock.method(opened.log[0] as Environment, 'commit', () => {
    throw new Error('injected');
  });
  assert.throws(() => transfer(recordTuple(2)), /injected/);
  await member.abandon();
  assert.deepEqual(listStates(), ['state-1', 'state-2']);
  assert.throws(() => opened.state[1]?.get(APPLIED_KEY), { kind: 'unusable' });
});
