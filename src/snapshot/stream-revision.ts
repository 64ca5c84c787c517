/**
 * Finds the revision of a snapshot while it is downloaded. etcd sends no header with a snapshot, so only the database
 * says which writes it has.
 *
 * Pages arrive in file order, not in tree order, and a free page may have older or newer data than the snapshot. Each
 * page is therefore reduced to its highest revision and its children, and the tree is walked at the end:
 *
 *     root -> the buckets `key` and `meta` -> the last record, and the revisions of compactions
 *
 * A compaction counts because it may have removed the last record. The summaries take about 16 bytes per page.
 */
import { concatBytes, EMPTY_BYTES, utf8Decode } from '../base/bytes.js';
import {
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  getUint64,
  type Meta,
  PAGE_HEADER_BYTES,
  PageKind,
  readMetaAt,
  readPageHeader,
  viewOf,
} from './bbolt/format.js';
import { Leaf } from './bbolt/tree.js';
import { decodeRecordKey, MetaKey } from './buckets.js';

/** No database is shorter, and its first meta page ends within these bytes. */
const HEAD_BYTES = 512;

/** A page whose overflow pages are still arriving. */
interface OpenBlock {
  readonly page: number;
  readonly lastPage: number;
  readonly parts: Uint8Array[];
}

export class RevisionReader {
  /** In a stream, the first meta page is the active one. A string says why the stream is no database. */
  #meta: Meta | string | undefined;
  /** The bytes after the last whole page. */
  #rest: Uint8Array = EMPTY_BYTES;
  /** A free page can claim overflow pages that were reused since, so blocks may overlap. */
  #open: OpenBlock[] = [];
  /** The highest revision in each page that has arrived. */
  readonly #revisions: number[] = [];
  readonly #children = new Map<number, number[]>();

  /**
   * Adds the next bytes, and returns the revision if they complete the database. Never returns one for a stream that is
   * truncated or is no database.
   */
  add(chunk: Uint8Array): number | undefined {
    if (typeof this.#meta === 'string' || this.#revisions.length === this.#meta?.highWater) return undefined;
    this.#rest = concatBytes(this.#rest, chunk);
    const head = this.#rest;
    if (head.length >= HEAD_BYTES) {
      this.#meta ??= readMetaAt({ length: head.length, read: (at, length) => head.subarray(at, at + length) }, 0, 0);
    }
    if (typeof this.#meta !== 'object') return undefined;
    const { pageSize, highWater, root } = this.#meta;
    while (this.#rest.length >= pageSize) {
      this.#addPage(this.#rest.subarray(0, pageSize), highWater);
      this.#rest = this.#rest.subarray(pageSize);
      if (this.#revisions.length === highWater) return this.#walk(root);
    }
    return undefined;
  }

  #addPage(bytes: Uint8Array, highWater: number): void {
    const page = this.#revisions.push(0) - 1;
    const { id, overflow } = readPageHeader(viewOf(bytes), 0);
    if (id === page && page + overflow < highWater) this.#open.push({ page, lastPage: page + overflow, parts: [] });
    for (const { page: first, lastPage, parts } of this.#open) {
      parts.push(bytes);
      if (lastPage !== page) continue;
      try {
        this.#summarize(first, parts.length === 1 ? bytes : Buffer.concat(parts));
      } catch (error) {
        // The page is free, and was partly overwritten.
        if (!(error instanceof RangeError)) throw error;
      }
    }
    this.#open = this.#open.filter(({ lastPage }) => lastPage > page);
  }

  /** `bytes` are the block at `page`, or a bucket that is inline in it. */
  #summarize(page: number, bytes: Uint8Array): void {
    const view = viewOf(bytes);
    const { flags: kind, count } = readPageHeader(view, 0);
    if (kind === PageKind.Branch) {
      for (let at = 0; at < count; at += 1) {
        this.#addChild(page, getUint64(view, PAGE_HEADER_BYTES + at * ELEMENT_BYTES + 8));
      }
    }
    if (kind !== PageKind.Leaf || count === 0) return;
    const leaf = new Leaf({ where: '', kind, count, bytes, view });
    if (this.#addRevision(page, leaf.key(count - 1))) return;
    for (let at = 0; at < count; at += 1) {
      const name = utf8Decode(leaf.key(at));
      const value = leaf.value(at);
      if (name === MetaKey.ScheduledCompact || name === MetaKey.FinishedCompact) this.#addRevision(page, value);
      if (!leaf.isBucket(at) || (name !== 'key' && name !== 'meta')) continue;
      const root = getUint64(viewOf(value), 0);
      if (root === 0) this.#summarize(page, value.subarray(BUCKET_HEADER_BYTES));
      else this.#addChild(page, root);
    }
  }

  /** Returns false if `encoded` is no revision. */
  #addRevision(page: number, encoded: Uint8Array): boolean {
    const revision = decodeRecordKey(encoded);
    if (revision !== undefined) this.#revisions[page] = Math.max(this.#revisions[page]!, revision.main);
    return revision !== undefined;
  }

  #addChild(page: number, child: number): void {
    const children = this.#children.get(page);
    if (children === undefined) this.#children.set(page, [child]);
    else children.push(child);
  }

  #walk(root: number): number {
    // An empty store has the revision 1.
    let revision = 1;
    const pending = [root];
    for (let page = pending.pop(); page !== undefined; page = pending.pop()) {
      revision = Math.max(revision, this.#revisions[page] ?? 0);
      for (const child of this.#children.get(page) ?? []) pending.push(child);
      // This ends a cycle in a damaged file.
      this.#children.delete(page);
    }
    return revision;
  }
}
