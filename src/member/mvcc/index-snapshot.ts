/**
 * A snapshot of the key index: its arrays in their in-memory layout. Startup loads them instead of reading every
 * record. The snapshot is copied in chunks while the index keeps changing, and represents the index at one revision.
 *
 *   index arrays | leased keys | undo log | table of these parts | footer        each aligned to 8 bytes
 *
 *   index arrays   their contents at the time each chunk is copied
 *   undo log       the contents at the snapshot's revision, where they have changed since        (undo-log.ts)
 *   leased keys    slot and lease id; a key written since is omitted, because its newer record has the lease
 *
 * Startup replays the records that are newer than the snapshot. The snapshot may therefore be older than the store, but
 * no newer record may be missing: a compaction above the snapshot's revision invalidates it, and so does the rollback
 * of a change that was made before the snapshot was complete. Until it is swept (retained-revisions.ts), the index may
 * list records that compactions up to the snapshot's revision have since removed.
 *
 * A snapshot can only be read with the layout that wrote it. LAYOUT is the version of that layout.
 */
import { assert } from '../../base/assert.js';
import { type Part, PartReader } from './index-parts.js';
import type { KeyIndex } from './key-index.js';
import { type UndoLog, undo } from './undo-log.js';

/**
 * Increment this when the meaning of a part changes in key-table.ts, histories.ts, key-tree.ts, key-branch.ts or
 * slab.ts.
 */
const LAYOUT = 5;
/** A machine with another byte order reads another number here. */
const MAGIC = 0x6b76_6978 * 2 ** 16 + LAYOUT;
const FOOTER_LENGTH = 8;
/** Parts longer than this are copied in chunks. */
const CHUNK_BYTES = 2 ** 17;
/** The number of attached keys in a part. */
const ATTACHED_PER_PART = 8192;
const PADDING = new Uint8Array(8);
/** The table stores a part's length times 16, plus its element size. */
const PART_KINDS = [Float64Array, Int32Array, Uint8Array] as const;

/** The keys that are attached to leases. */
export interface LeasedKeys {
  readonly attached: Iterable<readonly [slot: number, lease: { readonly id: bigint }]>;
}

/** The revisions that an index snapshot represents. */
interface IndexSnapshotRevisions {
  /** The snapshot includes all changes up to this revision. */
  readonly revision: number;
  /** The snapshot omits the records that compactions up to this revision have removed. */
  readonly compacted: number;
}

export class IndexSnapshot implements IndexSnapshotRevisions {
  readonly revision: number;
  readonly compacted: number;
  /** The approximate size of the snapshot. */
  readonly bytes: number;
  readonly #index: KeyIndex;
  readonly #attached: LeasedKeys;
  readonly #parts: Part[];
  readonly #rest: Iterable<Part>;
  readonly #undoLog: UndoLog;
  readonly #chunks: Iterator<Uint8Array, void>;

  /** Starts a snapshot of the current index. The caller must call `close`. */
  constructor(index: KeyIndex, attached: LeasedKeys, { revision, compacted }: IndexSnapshotRevisions) {
    this.revision = revision;
    this.compacted = compacted;
    this.#index = index;
    this.#attached = attached;
    const { parts, rest, undoLog } = index.capture();
    this.#parts = parts;
    this.#rest = rest;
    this.#undoLog = undoLog;
    this.bytes = parts.reduce((sum, { byteLength }) => sum + byteLength, 0);
    this.#chunks = this.#copy();
  }

  /**
   * Returns the next chunk, at most 128 KiB, which must be written before the index changes again. Returns undefined when
   * the snapshot is complete.
   */
  next(): Uint8Array | undefined {
    const { done, value } = this.#chunks.next();
    return done === true ? undefined : value;
  }

  /** Stops tracking changes to the index, whether or not the snapshot is complete. */
  close(): void {
    this.#index.release();
  }

  *#copy(): Generator<Uint8Array, void> {
    const parts = this.#parts;
    for (const [at, part] of parts.entries()) {
      yield* splitIntoChunks(part);
      this.#undoLog.copied(at + 1);
    }
    this.#index.release();
    for (const part of this.#rest) {
      parts.push(part);
      yield* splitIntoChunks(part);
    }
    const indexParts = parts.length;
    for (const attached of this.#attachedParts()) {
      parts.push(attached);
      yield* splitIntoChunks(attached);
    }
    const attachedParts = parts.length - indexParts;
    for (const chunk of this.#undoLog.log) {
      parts.push(chunk);
      yield* splitIntoChunks(chunk);
    }
    const table = new Float64Array(parts.length);
    for (const [at, part] of parts.entries()) table[at] = part.length * 16 + part.BYTES_PER_ELEMENT;
    yield* splitIntoChunks(table);
    const counts = [parts.length, indexParts, attachedParts];
    yield* splitIntoChunks(new Float64Array([MAGIC, ...counts, this.revision, this.compacted, 0, 0]));
  }

  /** Triples of a slot and the two halves of a lease id. */
  *#attachedParts(): Generator<Int32Array, void> {
    let part = new Int32Array(ATTACHED_PER_PART * 3);
    let used = 0;
    for (const [slot, { id }] of this.#attached.attached) {
      // In the snapshot, its slot may belong to another key.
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

/** An index snapshot that was read from its file. */
export class StoredIndexSnapshot implements IndexSnapshotRevisions {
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
   * Parses a snapshot. Returns undefined if it was written with another layout or byte order. `bytes` must be 8-byte
   * aligned and not shared, because the index takes over their memory.
   */
  static from(bytes: Uint8Array): StoredIndexSnapshot | undefined {
    const numbers = Math.floor(bytes.length / 8);
    if (numbers < FOOTER_LENGTH) return undefined;
    const all = new Float64Array(bytes.buffer, bytes.byteOffset, numbers);
    const footer = all.subarray(numbers - FOOTER_LENGTH);
    if (footer[0] !== MAGIC) return undefined;
    const table = all.subarray(numbers - FOOTER_LENGTH - footer[1]!, numbers - FOOTER_LENGTH);
    const parts: Part[] = [];
    let at = bytes.byteOffset;
    for (const entry of table) {
      const kind = PART_KINDS.find(({ BYTES_PER_ELEMENT: size }) => size === entry % 16);
      assert(kind !== undefined, 'a part has one of three types', { entry });
      const part = new kind(bytes.buffer as ArrayBuffer, at, Math.floor(entry / 16));
      parts.push(part);
      at += padded(part.byteLength);
    }
    return new StoredIndexSnapshot(footer, parts);
  }

  /** Restores an empty index from the snapshot and calls `attach` for every leased key. Must be called only once. */
  restore(index: KeyIndex, attach: (slot: number, lease: bigint) => void): void {
    undo(this.#log as readonly Float64Array[], this.#indexParts);
    const parts = new PartReader(this.#indexParts);
    index.restore(parts);
    assert(parts.isAtEnd, 'every part of an index snapshot is consumed');
    for (const attached of this.#attachedParts) {
      for (let at = 0; at < attached.length; at += 3) {
        attach(attached[at]!, (BigInt(attached[at + 1]!) << 32n) | BigInt(attached[at + 2]! >>> 0));
      }
    }
  }
}

function* splitIntoChunks(part: Part): Generator<Uint8Array, void> {
  for (let at = 0; at < part.byteLength; at += CHUNK_BYTES) {
    yield new Uint8Array(part.buffer, part.byteOffset + at, Math.min(CHUNK_BYTES, part.byteLength - at));
  }
  const missing = padded(part.byteLength) - part.byteLength;
  if (missing > 0) yield PADDING.subarray(0, missing);
}

function padded(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}
