/**
 * An image of the key index: its arrays as they are in memory. A start takes them over instead of reading every record.
 * The image is copied a piece at a time while the index continues to change, and shows the index at one revision.
 *
 *   index's arrays | keys on leases | before-images | table of these parts | footer        each at a multiple of 8 bytes
 *
 *   arrays         copied as they are when their turn comes
 *   before-images  what they held at the image's revision, where that has changed since        (before-images.ts)
 *   keys on leases slot and lease id; a key that was written since is left out, its record tells
 *
 * A start adds the records that are newer than the image, as if they had just been written. The image may therefore be
 * older than the store, but no newer record may be missing: a compaction above the image's revision makes it void. The
 * index may still list records that compactions up to that revision have removed since, until it is swept
 * (survivors.ts).
 *
 * Only the layout that wrote an image can read it. LAYOUT counts the changes of what the parts contain.
 */
import { assert } from '../../base/assert.js';
import { type BeforeImages, undo } from './before-images.js';
import { type Part, PartReader } from './index-parts.js';
import type { KeyIndex } from './key-index.js';

/**
 * To be raised when the content of a part changes its meaning: in key-table.ts, histories.ts, key-tree.ts, key-branch.ts or
 * slab.ts.
 */
const LAYOUT = 4;
/** A machine with another byte order reads another number here. */
const MAGIC = 0x6b76_6978 * 2 ** 16 + LAYOUT;
const FOOTER_LENGTH = 8;
/** Parts longer than this are copied in pieces. */
const PIECE_BYTES = 2 ** 20;
/** The number of attached keys in a part. */
const ATTACHED_PER_PART = 8192;
const PADDING = new Uint8Array(8);
/** The table has a part's length times 16 and the size of its elements. */
const kinds = [Float64Array, Int32Array, Uint8Array] as const;

/** The keys that are attached to leases. */
export interface Attached {
  readonly attached: Iterable<readonly [slot: number, lease: { readonly id: bigint }]>;
}

/** What an image shows. */
export interface ImageRevisions {
  /** The image includes all changes up to this revision. */
  readonly revision: number;
  /** The image leaves out what the compactions up to this revision have removed. */
  readonly compacted: number;
}

export class IndexImage implements ImageRevisions {
  readonly revision: number;
  readonly compacted: number;
  /** The approximate size of the image. */
  readonly bytes: number;
  readonly #index: KeyIndex;
  readonly #attached: Attached;
  readonly #parts: Part[];
  readonly #rest: Iterable<Part>;
  readonly #before: BeforeImages;
  readonly #pieces: Iterator<Uint8Array, void>;

  /** Starts an image of the present index. It ends with `close`. */
  constructor(index: KeyIndex, attached: Attached, { revision, compacted }: ImageRevisions) {
    this.revision = revision;
    this.compacted = compacted;
    this.#index = index;
    this.#attached = attached;
    const { parts, rest, before } = index.capture();
    this.#parts = parts;
    this.#rest = rest;
    this.#before = before;
    this.bytes = parts.reduce((sum, { byteLength }) => sum + byteLength, 0);
    this.#pieces = this.#copy();
  }

  /**
   * The next piece, at most 1 MiB, which must be written before the index changes again. Undefined when the image is
   * complete.
   */
  next(): Uint8Array | undefined {
    const { done, value } = this.#pieces.next();
    return done === true ? undefined : value;
  }

  /** Stops following the changes of the index, whether the image is complete or not. */
  close(): void {
    this.#index.release();
  }

  *#copy(): Generator<Uint8Array, void> {
    const parts = this.#parts;
    for (const [at, part] of parts.entries()) {
      yield* piecesOf(part);
      this.#before.copied(at + 1);
    }
    this.#index.release();
    for (const part of this.#rest) {
      parts.push(part);
      yield* piecesOf(part);
    }
    const indexParts = parts.length;
    for (const attached of this.#attachedParts()) {
      parts.push(attached);
      yield* piecesOf(attached);
    }
    const attachedParts = parts.length - indexParts;
    for (const piece of this.#before.log) {
      parts.push(piece);
      yield* piecesOf(piece);
    }
    const table = new Float64Array(parts.length);
    for (const [at, part] of parts.entries()) table[at] = part.length * 16 + part.BYTES_PER_ELEMENT;
    yield* piecesOf(table);
    const counts = [parts.length, indexParts, attachedParts];
    yield* piecesOf(new Float64Array([MAGIC, ...counts, this.revision, this.compacted, 0, 0]));
  }

  /** Triples of a slot and the two halves of a lease id. */
  *#attachedParts(): Generator<Int32Array, void> {
    let part = new Int32Array(ATTACHED_PER_PART * 3);
    let used = 0;
    for (const [slot, { id }] of this.#attached.attached) {
      // In the image, its slot may belong to another key.
      if (this.#index.table.newestMain(slot) > this.revision) continue;
      part[used] = slot;
      part[used + 1] = Number(id >> 32n);
      part[used + 2] = Number(BigInt.asIntN(32, id));
      used += 3;
      if (used < part.length) continue;
      yield part;
      part = new Int32Array(ATTACHED_PER_PART * 3);
      used = 0;
    }
    yield part.subarray(0, used);
  }
}

/** An image that was read from its file. */
export class StoredImage implements ImageRevisions {
  readonly revision: number;
  readonly compacted: number;
  readonly #indexParts: readonly Part[];
  readonly #attachedParts: readonly Part[];
  readonly #log: readonly Part[];

  private constructor(footer: Float64Array, parts: readonly Part[]) {
    const indexParts = footer[2]!;
    const logFrom = indexParts + footer[3]!;
    this.revision = footer[4]!;
    this.compacted = footer[5]!;
    this.#indexParts = parts.slice(0, indexParts);
    this.#attachedParts = parts.slice(indexParts, logFrom);
    this.#log = parts.slice(logFrom);
  }

  /**
   * Undefined if another version or kind of machine wrote it. `bytes` must start at a multiple of 8 and have their own
   * memory, which the index will use.
   */
  static from(bytes: Uint8Array): StoredImage | undefined {
    const numbers = Math.floor(bytes.length / 8);
    if (numbers < FOOTER_LENGTH) return undefined;
    const all = new Float64Array(bytes.buffer, bytes.byteOffset, numbers);
    const footer = all.subarray(numbers - FOOTER_LENGTH);
    if (footer[0] !== MAGIC) return undefined;
    const table = all.subarray(numbers - FOOTER_LENGTH - footer[1]!, numbers - FOOTER_LENGTH);
    const parts: Part[] = [];
    let at = bytes.byteOffset;
    for (const entry of table) {
      const kind = kinds.find(({ BYTES_PER_ELEMENT: size }) => size === entry % 16);
      assert(kind !== undefined, 'a part has one of three types', { entry });
      const part = new kind(bytes.buffer as ArrayBuffer, at, Math.floor(entry / 16));
      parts.push(part);
      at += padded(part.byteLength);
    }
    return new StoredImage(footer, parts);
  }

  /** Restores an empty index from the image, and calls `attach` for every key on a lease. To be called once. */
  restore(index: KeyIndex, attach: (slot: number, lease: bigint) => void): void {
    undo(this.#log as readonly Float64Array[], this.#indexParts);
    const parts = new PartReader(this.#indexParts);
    index.restore(parts);
    assert(parts.isAtEnd, 'every part of an image belongs to something');
    for (const attached of this.#attachedParts) {
      for (let at = 0; at < attached.length; at += 3) {
        attach(attached[at]!, (BigInt(attached[at + 1]!) << 32n) | BigInt(attached[at + 2]! >>> 0));
      }
    }
  }
}

function* piecesOf(part: Part): Generator<Uint8Array, void> {
  for (let at = 0; at < part.byteLength; at += PIECE_BYTES) {
    yield new Uint8Array(part.buffer, part.byteOffset + at, Math.min(PIECE_BYTES, part.byteLength - at));
  }
  const missing = padded(part.byteLength) - part.byteLength;
  if (missing > 0) yield PADDING.subarray(0, missing);
}

function padded(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}
