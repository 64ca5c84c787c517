/**
 * The key index from an image and the records behind it beside the one from all records, whatever happened while the
 * image was copied, and since.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32c } from '../../../src/base/crc32c.js';
import { Prng } from '../../../src/base/prng.js';
import { Attachments } from '../../../src/member/lease/attachments.js';
import { Background } from '../../../src/member/mvcc/background.js';
import { IndexImage, StoredImage } from '../../../src/member/mvcc/index-image.js';
import { KeyIndex } from '../../../src/member/mvcc/key-index.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';
import { fewOrMany, seeds } from '../../support/seeds.js';

const NO_VALUE = new Uint8Array(0);
const rounds = fewOrMany(15, 60);

/** A key space with its leases and its compactions, as a member has it. */
class Life {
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

  /** Everything that is known, once the compactions are finished. */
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

/** A long key by its first bytes and its length. */
function nameOf(key: Uint8Array): string {
  return `${Buffer.from(key.subarray(0, 12)).toString('latin1')} ${key.length}`;
}

function bytesOf(image: IndexImage): Uint8Array {
  const pieces: Uint8Array[] = [];
  for (let piece = image.next(); piece !== undefined; piece = image.next()) pieces.push(piece.slice());
  return joined(pieces);
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(pieces));
}

/** A key's length goes by its number: many chunks are filled, and some keys take one of their own. */
function keyOf(number: number): Buffer {
  const length = number % 900 === 13 ? 300_000 : (number * 37) % 900;
  return Buffer.from(`${String((number * 7919) % 10_007).padStart(5, '0')}/${'x'.repeat(length)}`);
}

/** A member that lives, writes images while it changes, and dies, over and over. */
class Lives {
  readonly #prng: Prng;
  readonly #keys: number;
  #life = new Life(new MemoryStateStore());
  #image: IndexImage | undefined;
  #pieces: Uint8Array[] = [];
  /** Lives that began with an image. */
  restored = 0;

  constructor(seed: number, keys: number) {
    this.#prng = new Prng(seed);
    this.#keys = keys;
  }

  step(): void {
    const { mvcc, background } = this.#life;
    const chance = this.#prng.nextBelow(1_000);
    if (chance < 800) this.#change();
    else if (chance < 808) background.compact(Math.max(1, mvcc.currentRevision - this.#prng.nextBelow(200)));
    else if (chance < 850) background.step(this.#prng.nextBelow(300));
    else if (chance < 860) this.#begin();
    else if (chance < 997) this.#copy(this.#prng.nextBelow(4) === 0 ? 60 : 1);
    else this.#dies();
  }

  #change(): void {
    this.#life.write(mvcc => {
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
    if (this.#image !== undefined || this.#life.mvcc.listsRemoved) return;
    this.#image = this.#life.mvcc.createImage();
    this.#pieces = [];
  }

  #copy(pieces: number): void {
    for (let left = pieces; left > 0 && this.#image !== undefined; left -= 1) {
      const piece = this.#image.next();
      if (piece !== undefined) {
        this.#pieces.push(piece.slice());
        continue;
      }
      this.#life.store.writeImage(this.#image.revision, joined(this.#pieces));
      this.#image = undefined;
    }
  }

  #dies(): void {
    const { store } = this.#life;
    // Everything was committed.
    store.commit();
    const bare = new Life(store.withoutImage());
    const next = new Life(store.crash());
    assert.equal(next.mvcc.imageRevision > 0, store.image !== undefined);
    if (store.image !== undefined) this.restored += 1;
    assert.deepEqual(next.describe(), bare.describe());
    this.#life = next;
    this.#image = undefined;
  }
}

test('an image shows the index as it was, however the index grows and shrinks while it is copied', () => {
  const prng = new Prng(11);
  const index = new KeyIndex();
  let main = 1;
  for (let round = 0; round < rounds; round += 1) {
    const shown = describe(index);
    const image = new IndexImage(index, { attached: [] }, { revision: main, compacted: 0 });
    const pieces: Uint8Array[] = [];
    for (let change = prng.nextBelow(2_500); change > 0; change -= 1) {
      main += 1;
      const key = keyOf(prng.nextBelow(3_000));
      if ((change >> 9) % 2 === round % 2) index.put(key, main, 0);
      else if (change % 16 === 0) {
        // Neighbours, so that leaves are joined with others that nothing has changed yet.
        for (const slot of index.slotsFrom(key, prng.nextBelow(70))) {
          main += 1;
          if (index.table.live(slot)) index.tombstone(slot, main, 0);
          index.dropOldest(slot, index.table.count(slot));
        }
      }
      const piece = prng.nextBelow(20) === 0 ? image.next() : undefined;
      if (piece !== undefined) pieces.push(piece.slice());
    }
    pieces.push(bytesOf(image));
    const restored = new KeyIndex();
    StoredImage.from(joined(pieces))!.restore(restored, () => {});
    assert.deepEqual(describe(restored), shown, `round ${round}`);
  }
});

for (const seed of seeds(1, 8)) {
  test(`an index from image and records is the one from records alone, seed ${seed}`, () => {
    const lives = new Lives(seed, seed % 2 === 0 ? 60 : 1_800);
    for (let step = 0; step < 6_000; step += 1) lives.step();
    assert.ok(lives.restored >= 3, `${lives.restored} lives began with an image`);
  });
}

function example(): Life {
  const life = new Life(new MemoryStateStore());
  for (let number = 0; number < 200; number += 1) {
    life.write(mvcc => mvcc.put(Buffer.from(`key ${(number * 31) % 150}`), NO_VALUE, BigInt(number % 4)));
  }
  life.write(mvcc => mvcc.deleteRange(Buffer.from('key 2'), Buffer.from('key 4')));
  return life;
}

test('a changed layout needs a new number: change LAYOUT together with this test', () => {
  const { mvcc } = example();
  const image = mvcc.createImage();
  // A part that is undone, too.
  const first = image.next();
  mvcc.begin();
  mvcc.put(Buffer.from('key 1'), NO_VALUE, 0n);
  mvcc.end();
  assert.ok(first !== undefined);
  assert.equal(crc32c(bytesOf(image), crc32c(first)).toString(16), '5d8271cb');
});

test('an image with another layout is ignored', () => {
  const bytes = bytesOf(example().mvcc.createImage());
  assert.equal(StoredImage.from(bytes)?.revision, 202);
  const footer = new Float64Array(bytes.buffer, bytes.length - 64, 8);
  footer[0]! += 1;
  assert.equal(StoredImage.from(bytes), undefined);
  assert.equal(StoredImage.from(new Uint8Array(0)), undefined);
});
