/**
 * Compares the key index restored from a snapshot plus newer records with the index rebuilt from all records, under
 * arbitrary changes during and after the snapshot.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32c } from '../../../src/base/crc32c.js';
import { Prng } from '../../../src/base/prng.js';
import { Attachments } from '../../../src/member/lease/attachments.js';
import { Background } from '../../../src/member/mvcc/background.js';
import { IndexSnapshot, StoredIndexSnapshot } from '../../../src/member/mvcc/index-snapshot.js';
import { KeyIndex } from '../../../src/member/mvcc/key-index.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';
import { requireEvents } from '../../support/required-events.js';
import { fewOrMany, seeds } from '../../support/seeds.js';

const NO_VALUE = new Uint8Array(0);
const ROUNDS = fewOrMany(6, 60);

/** One run of a member's key space, with its leases and compactions. */
class KeySpace {
  readonly attachments = new Attachments();
  readonly mvcc: Mvcc;
  readonly background: Background;

  constructor(readonly store: MemoryStateStore) {
    this.mvcc = new Mvcc(store, this.attachments);
    this.background = new Background(this.mvcc);
  }

  write(change: (mvcc: Mvcc) => void): void {
    this.mvcc.begin();
    change(this.mvcc);
    this.mvcc.end();
  }

  /** Finishes all compactions and describes the complete state. */
  describe(): string[] {
    while (this.background.busy) this.background.step(1_000);
    const { index, currentRevision, compactRevision, finishedCompactRevision } = this.mvcc;
    this.attachments.check();
    const leases = [...this.attachments.attached].map(([slot, { id }]) => `${nameOf(index.table.key(slot))} on ${id}`);
    const lines = [`revision ${currentRevision}, compacted ${compactRevision} ${finishedCompactRevision}`];
    for (let main = Math.max(1, compactRevision); main <= currentRevision; main += 7) {
      lines.push(`${index.count(NO_VALUE, null, main)} at ${main}`);
    }
    return [...lines, ...describe(index), ...leases.sort()];
  }
}

/** Every key with its revisions and its generation. */
function describe(index: KeyIndex): string[] {
  const { table } = index;
  const lines: string[] = [];
  index.check();
  index.visitAll(slot => {
    const revisions = Array.from({ length: table.count(slot) }, (_, at) => {
      return `${table.mainAt(slot, at)}.${table.subAt(slot, at)}${table.tombstoneAt(slot, at) ? 't' : ''}`;
    });
    const generation = `created ${table.createdMain(slot)} version ${table.version(slot)}`;
    lines.push(`${nameOf(table.key(slot))}: ${revisions.join(' ')} ${generation}`);
    return true;
  });
  return lines;
}

/** Abbreviates a key to its first bytes and its length. */
function nameOf(key: Uint8Array): string {
  return `${Buffer.from(key.subarray(0, 12)).toString('latin1')} ${key.length}`;
}

function bytesOf(snapshot: IndexSnapshot): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk.slice());
  return concat(chunks);
}

function concat(chunks: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(chunks));
}

/** Derives the key length from `number`, so that many chunks are filled and some keys need a dedicated chunk. */
function keyOf(number: number): Buffer {
  const length = number % 900 === 13 ? 300_000 : (number * 37) % 900;
  return Buffer.from(`${String((number * 7919) % 10_007).padStart(5, '0')}/${'x'.repeat(length)}`);
}

/** A member that repeatedly writes, takes index snapshots during the writes, and crashes. */
class CrashLoop {
  readonly #prng: Prng;
  readonly #keys: number;
  #keySpace = new KeySpace(new MemoryStateStore());
  #snapshot: IndexSnapshot | undefined;
  #chunks: Uint8Array[] = [];
  /** Number of runs that started from an index snapshot. */
  restored = 0;

  constructor(seed: number, keys: number) {
    this.#prng = new Prng(seed);
    this.#keys = keys;
  }

  step(): void {
    const { mvcc, background } = this.#keySpace;
    const chance = this.#prng.nextBelow(1_000);
    if (chance < 800) this.#change();
    else if (chance < 808) background.compact(Math.max(1, mvcc.currentRevision - this.#prng.nextBelow(200)));
    else if (chance < 850) background.step(this.#prng.nextBelow(300));
    else if (chance < 860) this.#begin();
    else if (chance < 997) this.#copy(this.#prng.nextBelow(4) === 0 ? 60 : 1);
    else this.#crash();
  }

  #change(): void {
    this.#keySpace.write(mvcc => {
      const changed = new Set<number>();
      for (let count = 1 + this.#prng.nextBelow(3); count > 0; count -= 1) {
        const number = this.#prng.nextBelow(this.#keys);
        if (changed.has(number)) continue;
        changed.add(number);
        if (this.#prng.nextBelow(3) === 0) mvcc.deleteRange(keyOf(number), undefined);
        else mvcc.put(keyOf(number), NO_VALUE, BigInt(Math.max(0, this.#prng.nextBelow(9) - 4)) << 40n);
      }
    });
  }

  #begin(): void {
    if (this.#snapshot !== undefined || this.#keySpace.mvcc.needsSweep) return;
    this.#snapshot = this.#keySpace.mvcc.createIndexSnapshot();
    this.#chunks = [];
  }

  #copy(chunks: number): void {
    for (let left = chunks; left > 0 && this.#snapshot !== undefined; left -= 1) {
      const chunk = this.#snapshot.next();
      if (chunk !== undefined) {
        this.#chunks.push(chunk.slice());
        continue;
      }
      this.#keySpace.store.writeIndexSnapshot(this.#snapshot.revision, concat(this.#chunks));
      this.#snapshot = undefined;
    }
  }

  #crash(): void {
    const { store } = this.#keySpace;
    // Everything was committed.
    store.commit();
    const bare = new KeySpace(store.withoutIndexSnapshot());
    const next = new KeySpace(store.crash());
    assert.equal(next.mvcc.indexSnapshotRevision > 0, store.indexSnapshot !== undefined);
    if (store.indexSnapshot !== undefined) this.restored += 1;
    assert.deepEqual(next.describe(), bare.describe());
    this.#keySpace = next;
    this.#snapshot = undefined;
  }
}

test('an index snapshot is consistent while the index grows and shrinks during the copy', t => {
  const events = requireEvents(t, ['chunks copied between changes']);
  const prng = new Prng(11);
  const index = new KeyIndex();
  let main = 1;
  for (let round = 0; round < ROUNDS; round += 1) {
    const shown = describe(index);
    const snapshot = new IndexSnapshot(index, { attached: [] }, { revision: main, compacted: 0 });
    const chunks: Uint8Array[] = [];
    for (let change = prng.nextBelow(2_500); change > 0; change -= 1) {
      main += 1;
      const key = keyOf(prng.nextBelow(3_000));
      if ((change >> 9) % 2 === round % 2) index.put(key, main, 0);
      else if (change % 16 === 0) {
        // Remove adjacent keys, so that leaves are joined with unmodified ones.
        for (const slot of index.slotsFrom(key, prng.nextBelow(70))) {
          main += 1;
          if (index.table.live(slot)) index.tombstone(slot, main, 0);
          index.dropOldest(slot, index.table.count(slot));
        }
      }
      const chunk = prng.nextBelow(20) === 0 ? snapshot.next() : undefined;
      if (chunk !== undefined) chunks.push(chunk.slice());
    }
    events.count('chunks copied between changes', chunks.length);
    chunks.push(bytesOf(snapshot));
    const restored = new KeyIndex();
    StoredIndexSnapshot.from(concat(chunks))!.restore(restored, () => {});
    assert.deepEqual(describe(restored), shown, `round ${round}`);
  }
});

for (const seed of seeds(1, 4)) {
  test(`an index restored from a snapshot equals one rebuilt from records, seed ${seed}`, t => {
    const events = requireEvents(t, { 'starts from an index snapshot': 3 });
    const loop = new CrashLoop(seed, seed % 2 === 0 ? 60 : 1_800);
    for (let step = 0; step < 6_000; step += 1) loop.step();
    // With some seeds, few crashes follow the first complete snapshot.
    for (let step = 0; step < 60_000 && loop.restored < 3; step += 1) loop.step();
    events.count('starts from an index snapshot', loop.restored);
  });
}

function example(): KeySpace {
  const keySpace = new KeySpace(new MemoryStateStore());
  for (let number = 0; number < 200; number += 1) {
    keySpace.write(mvcc => mvcc.put(Buffer.from(`key ${(number * 31) % 150}`), NO_VALUE, BigInt(number % 4)));
  }
  keySpace.write(mvcc => mvcc.put(Buffer.alloc(200, 'long'), NO_VALUE, 0n));
  keySpace.write(mvcc => mvcc.deleteRange(Buffer.from('key 2'), Buffer.from('key 4')));
  return keySpace;
}

test('the index snapshot layout is unchanged; if it changes, increment LAYOUT and update this test', () => {
  const { mvcc } = example();
  const snapshot = mvcc.createIndexSnapshot();
  // Also produce an undo record.
  const first = snapshot.next();
  mvcc.begin();
  mvcc.put(Buffer.from('key 1'), NO_VALUE, 0n);
  mvcc.end();
  assert.ok(first !== undefined);
  assert.equal(crc32c(bytesOf(snapshot), crc32c(first)).toString(16), '6650301e');
});

test('an index snapshot with another layout is ignored', () => {
  const bytes = bytesOf(example().mvcc.createIndexSnapshot());
  assert.equal(StoredIndexSnapshot.from(bytes)?.revision, 203);
  const footer = new Float64Array(bytes.buffer, bytes.length - 64, 8);
  footer[0]! += 1;
  assert.equal(StoredIndexSnapshot.from(bytes), undefined);
  assert.equal(StoredIndexSnapshot.from(new Uint8Array(0)), undefined);
});
