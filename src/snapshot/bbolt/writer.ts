/**
 * Writes a bbolt database in one pass: buckets in name order, entries in key order.
 *
 *   pages 0, 1   meta pages, created last by `finish`
 *   page 2       an empty freelist, because every page is used
 *   page 3…      leaves and branches, as they fill up
 *
 * Everything after the meta pages is passed to `write` in order, in chunks. A caller that writes a file fills in the
 * meta pages at the end. A caller that must send them first can write the same entries twice, because the output is
 * deterministic. Memory use: one chunk, and one unfinished page per tree level.
 */
import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes.js';
import {
  BUCKET_ELEMENT,
  encodeMetaPage,
  type Meta,
  PAGE_SIZE_DEFAULT,
  PageKind,
  viewOf,
  writePageHeader,
} from './format.js';
import { type PageSink, TreeBuilder } from './tree-builder.js';

const CHUNK_BYTES = 256 << 10;
const FREELIST_PAGE = 2;
const TXID = 1n;

interface FinishedDatabase {
  /** Both meta pages. They belong at the start of the file, before everything that was written. */
  readonly head: Uint8Array;
  /** The length of the entire database. */
  readonly lengthBytes: number;
}

export interface WriterOptions {
  /** A power of two; default 4096. */
  readonly pageSize?: number;
}

export class DatabaseWriter {
  readonly #sink: ChunkedSink;
  readonly #root: TreeBuilder;
  #bucket: TreeBuilder | undefined;
  #name: Uint8Array | undefined;

  /** `write` receives the file from its third page on. A chunk is valid only during the call. */
  constructor(write: (chunk: Uint8Array) => void, { pageSize = PAGE_SIZE_DEFAULT }: WriterOptions = {}) {
    this.#sink = new ChunkedSink(pageSize, write);
    this.#root = new TreeBuilder(this.#sink);
    const freelist = viewOf(this.#sink.allocate(1));
    writePageHeader(freelist, 0, { id: FREELIST_PAGE, flags: PageKind.Freelist, count: 0, overflow: 0 });
  }

  /** Finishes the previous bucket and starts a new one. Names must ascend. */
  bucket(name: Uint8Array): void {
    assert(this.#name === undefined || compareBytes(this.#name, name) < 0, 'bbolt: bucket names must ascend');
    this.#endBucket();
    this.#name = name.slice();
    this.#bucket = new TreeBuilder(this.#sink);
  }

  /** Adds an entry to the current bucket. Keys must ascend. The key and value are copied. */
  put(key: Uint8Array, value: Uint8Array): void {
    assert(this.#bucket !== undefined, 'bbolt: an entry before the first bucket');
    this.#bucket.put(key, value);
  }

  /** Writes the remaining pages and returns the meta pages. */
  finish(): FinishedDatabase {
    this.#endBucket();
    const root = this.#root.finish();
    this.#sink.flush();
    const { pageSize, nextPage } = this.#sink;
    const meta: Meta = { pageSize, root, freelist: FREELIST_PAGE, highWater: nextPage, txid: TXID };
    const head = new Uint8Array(2 * pageSize);
    head.set(encodeMetaPage(0, meta));
    // As in a snapshot that bbolt streams, the second meta page is the same, but one transaction older.
    head.set(encodeMetaPage(1, { ...meta, txid: TXID - 1n }), pageSize);
    return { head, lengthBytes: nextPage * pageSize };
  }

  #endBucket(): void {
    if (this.#bucket === undefined) return;
    this.#root.put(this.#name as Uint8Array, this.#bucket.finishBucket(), BUCKET_ELEMENT);
    this.#bucket = undefined;
  }
}

class ChunkedSink implements PageSink {
  readonly pageSize: number;
  readonly #write: (chunk: Uint8Array) => void;
  readonly #chunk: Uint8Array;
  #used = 0;
  #nextPage = FREELIST_PAGE;
  /** A pending block that is larger than a chunk. */
  #oversizedBlock: Uint8Array | undefined;

  constructor(pageSize: number, write: (chunk: Uint8Array) => void) {
    this.pageSize = pageSize;
    this.#write = write;
    this.#chunk = new Uint8Array(Math.max(CHUNK_BYTES, pageSize));
  }

  get nextPage(): number {
    return this.#nextPage;
  }

  allocate(pages: number): Uint8Array {
    const bytes = pages * this.pageSize;
    if (this.#oversizedBlock !== undefined || this.#used + bytes > this.#chunk.length) this.flush();
    this.#nextPage += pages;
    if (bytes > this.#chunk.length) {
      this.#oversizedBlock = new Uint8Array(bytes);
      return this.#oversizedBlock;
    }
    this.#used += bytes;
    return this.#chunk.subarray(this.#used - bytes, this.#used).fill(0);
  }

  flush(): void {
    if (this.#used > 0) this.#write(this.#chunk.subarray(0, this.#used));
    if (this.#oversizedBlock !== undefined) this.#write(this.#oversizedBlock);
    this.#used = 0;
    this.#oversizedBlock = undefined;
  }
}
