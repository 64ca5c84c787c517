/**
 * The durable meta: a checksummed copy of the meta page of the last commit that is known to be on disk (commit-sync.ts).
 * Each of the two meta pages of a data file has one, in a sector that LMDB never writes:
 *
 *     0    the page's header, and LMDB's meta     rewritten by every second commit, without a sync
 *     512  bytes 40 to 160 of that commit's meta page, crc32c u32
 *
 * LMDB opens the newer of its two meta pages, whose tree a power cut may have left incomplete. So the durable meta is
 * written over both before LMDB opens the file. A file without one has no unsynced commit: formats 1 and 2 synced each.
 */
import { compareBytes } from '../../base/bytes.js';
import { type Files, writeFully } from './files.js';
import { META_OFFSET, META_START, PAGE_SIZES, readUint64 } from './lmdb-meta.js';
import { setUint64, viewOf } from './numbers.js';
import { CHECKSUM_BYTES, seal, verifiedValue } from './tables.js';

/** The part of a meta page that commits change, up to the transaction id. */
const META_BYTES = 120;
const TRANSACTION_OFFSET = META_OFFSET.transaction - META_START;
const COPY_START = 512;
const SEED = 0;

/** The meta pages of an open data file. */
export class MetaPages {
  readonly #files: Files;
  readonly #handle: number;
  readonly #pageBytes: number;

  constructor(files: Files, handle: number) {
    this.#files = files;
    this.#handle = handle;
    this.#pageBytes = viewOf(files.readAt(handle, META_OFFSET.freeList, 4)).getUint32(0, true);
  }

  /** Returns the meta of LMDB's last commit. */
  readLast(): Uint8Array {
    return findNewest([this.#read(0, META_START, META_BYTES), this.#read(1, META_START, META_BYTES)])!;
  }

  /** Returns the intact copies of the durable meta, of which there are at most two. */
  readCopies(): Uint8Array[] {
    // The file was never initialized, or it is damaged, which the validation reports.
    if (!PAGE_SIZES.includes(this.#pageBytes)) return [];
    const sealed = [0, 1].map(page => this.#read(page, COPY_START, META_BYTES + CHECKSUM_BYTES));
    return sealed.flatMap(copy => verifiedValue(copy, SEED) ?? []);
  }

  /** Returns the durable meta, or undefined if the file has none. */
  readDurable(): Uint8Array | undefined {
    return findNewest(this.readCopies());
  }

  /** Writes `meta` as the durable meta of one page, without a sync. */
  writeCopy(page: 0 | 1, meta: Uint8Array): void {
    const copy = new Uint8Array(META_BYTES + CHECKSUM_BYTES);
    copy.set(meta);
    seal(copy, SEED);
    this.#write(page, COPY_START, copy);
  }

  /** Makes the durable meta LMDB's last commit. It needs no sync, because each open repeats it. */
  restore(): void {
    const meta = this.readDurable();
    if (meta === undefined) return;
    const transaction = transactionOf(meta);
    const previous = meta.slice();
    setUint64(viewOf(previous), TRANSACTION_OFFSET, Math.max(0, transaction - 1));
    const page = transaction % 2;
    const isCurrent =
      compareBytes(this.#read(page, META_START, META_BYTES), meta) === 0 &&
      transactionOf(this.#read(1 - page, META_START, META_BYTES)) === transactionOf(previous);
    if (isCurrent) return;
    this.#write(page, META_START, meta);
    this.#write(1 - page, META_START, previous);
  }

  #read(page: number, offset: number, length: number): Uint8Array {
    return this.#files.readAt(this.#handle, page * this.#pageBytes + offset, length);
  }

  #write(page: number, offset: number, bytes: Uint8Array): void {
    writeFully(this.#files, this.#handle, bytes, bytes.length, page * this.#pageBytes + offset);
  }
}

/** The id of the transaction that wrote `meta`. */
export function transactionOf(meta: Uint8Array): number {
  return readUint64(viewOf(meta), TRANSACTION_OFFSET);
}

function findNewest(metas: readonly Uint8Array[]): Uint8Array | undefined {
  return metas.toSorted((left, right) => transactionOf(left) - transactionOf(right)).at(-1);
}
