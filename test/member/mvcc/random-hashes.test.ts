import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { etcdErrorName } from '../../../src/wire/errors.js';
import { hashOf, hashOfCompaction } from '../../support/kv-hash-model.js';
import { KvModel } from '../../support/kv-model.js';
import { bodyOf, compact, put, remove, run } from '../../support/kv-requests.js';
import { KvSubject } from '../../support/kv-subject.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';
import { generateProgram, methods } from '../../support/programs.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

type Subject = KvSubject<MemoryStateStore>;

const WRITE_METHODS = new Set(['Put', 'DeleteRange', 'Txn', 'Compact']);
/** Only one generated program in ten has a valid compaction of its own. */
const COMPACTION_INTERVAL = 12;
const PROGRAM_OPTIONS = {
  bigValues: false,
  operationsMax: 60,
  leases: false,
};

/** The bodies of a program's writes that the model accepts, with the model that executed them. */
function writesOf(seed: number): {
  model: KvModel;
  requests: { method: 'Put' | 'DeleteRange' | 'Txn' | 'Compact'; body: Buffer }[];
} {
  const model = new KvModel();
  const requests = generateProgram(seed, 1n, PROGRAM_OPTIONS).flatMap(({ method, request, body, local }, at) => {
    if (!WRITE_METHODS.has(method) || request === undefined || local) return [];
    const write = method as 'Put' | 'DeleteRange' | 'Txn' | 'Compact';
    model.execute(write, decodeMessage(methods[write].request, body));
    const revision = model.revision - BigInt(seed % 3);
    if (at % COMPACTION_INTERVAL !== 0 || revision < 1n) return [{ method: write, body }];
    const compaction = encodeMessage('CompactionRequest', { revision });
    model.execute('Compact', decodeMessage('CompactionRequest', compaction));
    return [
      { method: write, body },
      { method: 'Compact' as const, body: compaction },
    ];
  });
  return { model, requests };
}

/** Compares every readable revision; a hash with another compact revision must be that of a compaction. */
function compareAll(subject: Subject, model: KvModel): void {
  const first = Math.max(1, Number(model.compacted));
  for (let revision = first; revision <= Number(model.revision); revision += 1) {
    const found = subject.hash(revision);
    assert.ok(found !== undefined && found.revision === revision);
    if (BigInt(found.compactRevision) === model.compacted) {
      assert.equal(found.hash, hashOf(model, BigInt(revision), model.compacted), `at ${revision}`);
    } else {
      assert.equal(
        BigInt(revision),
        model.compacted,
        'only the hash of the last compaction has an older compact revision',
      );
      assert.equal(found.hash, hashOfCompaction(model, BigInt(revision), BigInt(found.compactRevision)));
    }
  }
}

test('random histories hash as defined, before, during and after compactions and restarts', t => {
  const events = requireEvents(t, ['compacted histories', 'hashes during a compaction']);
  for (const seed of seeds(20, 150)) {
    const { model, requests } = writesOf(seed);
    const prng = new Prng(seed);
    const subject: Subject = new KvSubject(new MemoryStateStore());
    for (const { method, body } of requests) {
      subject.execute(method, body);
      if (prng.nextBelow(3) === 0) subject.applier.background(1 + prng.nextBelow(4));
    }
    const { compactRevision, finishedCompactRevision } = subject.applier.mvcc;
    if (compactRevision > 0) events.count('compacted histories');
    if (finishedCompactRevision < compactRevision) events.count('hashes during a compaction');
    compareAll(subject, model);
    subject.settle(2);
    compareAll(subject, model);
    subject.store.commit();
    subject.restart(subject.store.crash());
    compareAll(subject, model);
  }
});

test('members with different restart and compaction timing have equal hashes at equal revisions', t => {
  const events = requireEvents(t, ['hashes after a compaction']);
  for (const seed of seeds(15, 100)) {
    const { model, requests } = writesOf(seed);
    const prng = new Prng(seed);
    const lazy: Subject = new KvSubject(new MemoryStateStore());
    const restarting: Subject = new KvSubject(new MemoryStateStore());
    for (const { method, body } of requests) {
      lazy.execute(method, body, false);
      restarting.execute(method, body);
      restarting.applier.background(1 + prng.nextBelow(3));
      if (prng.nextBelow(4) === 0) restarting.store.commit();
      if (prng.nextBelow(6) === 0) restarting.restart(restarting.store.crash());
    }
    for (let revision = Number(model.compacted) + 1; revision <= Number(model.revision); revision += 1) {
      const hash = lazy.hash(revision);
      assert.ok(hash !== undefined, `seed ${seed}, revision ${revision}`);
      if (hash.compactRevision > 0) events.count('hashes after a compaction');
      assert.deepEqual(hash, restarting.hash(revision), `seed ${seed}, revision ${revision}`);
    }
  }
});

function createSubject(...operations: readonly Message[]): Subject {
  const subject = new KvSubject(new MemoryStateStore());
  for (const operation of operations) run(subject, operation);
  return subject;
}

test('HashKV treats revision 0 as the newest and rejects compacted and future revisions', () => {
  const subject = createSubject(put('a'), put('b'), put('c'));
  assert.deepEqual(subject.hash(0), subject.hash(4));
  compact(subject, 3);
  const errorAt = (revision: number): string => {
    const error = subject.applier.hashKv(
      revision,
      () => 0,
      () => {},
    );
    return error === undefined ? 'none' : etcdErrorName(error);
  };
  assert.deepEqual([2, 3, 5].map(errorAt), ['Compacted', 'none', 'FutureRev']);
});

test('the hash of a compaction is cached with the previous compact revision until a restart', () => {
  const subject = createSubject(put('a'), put('a'), put('b'), remove('a'));
  const before = subject.hash(4);
  compact(subject, 4);
  subject.settle(1);
  assert.deepEqual(subject.hash(4), before);
  assert.equal(subject.hash(4)?.compactRevision, -1);
  assert.equal(subject.hash(5)?.compactRevision, 4);
  compact(subject, 5);
  subject.settle(1);
  assert.equal(subject.hash(5)?.compactRevision, 4);
  assert.equal(subject.hash(4)?.compactRevision, -1, 'also below the compact revision');
  subject.store.commit();
  subject.restart(subject.store.crash());
  assert.equal(subject.hash(5)?.compactRevision, 5);
  assert.equal(subject.hash(4), undefined);
});

test('the hash is correct for a compaction that retains only a tombstone at its revision', () => {
  const model = new KvModel();
  const subject = createSubject();
  for (const op of [put('a'), remove('a')]) {
    run(subject, op);
    const member = Object.keys(op)[0] === 'request_put' ? 'Put' : 'DeleteRange';
    model.execute(member, decodeMessage(`${member}Request`, bodyOf(op)));
    compact(subject, subject.applier.currentRevision);
    subject.settle(1);
  }
  assert.equal(subject.hash(3)?.compactRevision, 2);
  assert.equal(subject.hash(3)?.hash, hashOfCompaction(model, 3n, 2n));
});

test('the hash is correct for a compaction that retains nothing, at a revision skipped by a restore', () => {
  const model = new KvModel();
  const subject = createSubject(put('a'));
  compact(subject, 2);
  subject.settle(1);
  run(subject, remove('a'));
  for (const op of [put('a'), remove('a')]) {
    const member = Object.keys(op)[0] === 'request_put' ? 'Put' : 'DeleteRange';
    model.execute(member, decodeMessage(`${member}Request`, bodyOf(op)));
  }
  subject.store.putRecord(1_000, 0, false, Buffer.alloc(0));
  subject.store.commit();
  subject.restart(subject.store.crash());
  compact(subject, 500);
  subject.settle(1);
  assert.equal(subject.hash(500)?.compactRevision, 2);
  assert.equal(subject.hash(500)?.hash, hashOfCompaction(model, 500n, 2n));
});

test('the hash cache holds ten hashes', () => {
  const subject = createSubject(...Array.from({ length: 14 }, () => put('a')));
  for (let revision = 2; revision <= 13; revision += 1) {
    compact(subject, revision);
    subject.settle();
  }
  assert.equal(subject.hash(3), undefined);
  assert.equal(subject.hash(4)?.compactRevision, 3);
  assert.equal(subject.hash(13)?.compactRevision, 12);
});

test('a compaction that is scheduled before the previous one finishes caches no hash', () => {
  const subject = createSubject(put('a'), put('a'), put('a'), put('b'));
  compact(subject, 3);
  compact(subject, 5);
  subject.settle(1);
  assert.equal(subject.hash(3)?.compactRevision, -1);
  assert.equal(subject.hash(5)?.compactRevision, 5);
});

test('a hash in progress pauses compaction and sees a consistent set of records', () => {
  const subject = createSubject(put('a'), put('a'), put('b'), put('a'));
  const expected = subject.hash(5);
  let encoded: Uint8Array | undefined;
  subject.applier.hashKv(
    5,
    () => 0,
    response => {
      encoded = response;
    },
  );
  subject.applier.background(1);
  compact(subject, 5);
  run(subject, put('c'));
  while (encoded === undefined) subject.applier.background(1);
  assert.equal(decodeMessage('HashKVResponse', encoded).hash, expected?.hash);
  assert.equal(decodeMessage('HashKVResponse', encoded).compact_revision, -1n);
  assert.equal((decodeMessage('HashKVResponse', encoded).header as Message).revision, 5n);
  assert.equal(subject.applier.mvcc.finishedCompactRevision, -1);
  subject.settle(1);
  assert.equal(subject.applier.mvcc.finishedCompactRevision, 5);
});
