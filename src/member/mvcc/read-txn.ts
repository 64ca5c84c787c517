/**
 * Reads a transaction that has only ranges, and writes the body of its TxnResponse, in chunks of bounded work:
 *
 *     the ranges of one branch ─> one is read in chunks ─> and written in chunks, after its length ─> the next
 *
 * The store may change between chunks. A range without a revision is therefore read at the revision at which the
 * transaction started. Once `isLost` is true, a compaction may have removed records that are still to be read, and the
 * body must not be continued.
 */

import { ProtoWriter } from '../../base/proto.js';
import type { RangeRequest } from '../../wire/kv.js';
import { writeRangeOpHead } from '../../wire/txn.js';
import type { Mvcc } from './mvcc.js';
import { RangeBody } from './range.js';

export class ReadTxnBody {
  readonly #mvcc: Mvcc;
  readonly #revision: number;
  readonly #ranges: readonly RangeRequest[];
  /** The number of ranges that were read to their end. */
  #done = 0;
  #range: RangeBody | undefined;
  /** The chunks of the range that is being read. */
  #reading: Uint8Array[] = [];
  /** The chunks of the last complete range that are still to be written. */
  #read: Uint8Array[] = [];

  /** `ranges` are those that chooseRanges (txn.ts) returned. */
  constructor(mvcc: Mvcc, ranges: readonly RangeRequest[]) {
    this.#mvcc = mvcc;
    this.#revision = mvcc.currentRevision;
    this.#ranges = ranges;
  }

  get isLost(): boolean {
    const unread = this.#ranges.slice(this.#done);
    return unread.some(({ revision }) => (revision > 0 ? revision : this.#revision) < this.#mvcc.compactRevision);
  }

  /** Writes about `bytesMax` bytes. Returns the unused budget, which is above 0 once the body is complete. */
  write(writer: ProtoWriter, bytesMax: number): number {
    let bytesLeft = bytesMax;
    while (bytesLeft > 0) {
      const chunk = this.#read.shift();
      if (chunk !== undefined) {
        writer.raw(chunk);
        bytesLeft -= chunk.length;
      } else if (this.#done < this.#ranges.length) {
        bytesLeft = this.#readNext(writer, bytesLeft);
      } else {
        return bytesLeft;
      }
    }
    return 0;
  }

  /** Reads about `bytesMax` of a range. Once all of it is read, writes its head. Returns as `write` does. */
  #readNext(writer: ProtoWriter, bytesMax: number): number {
    const range = this.#range ?? new RangeBody(this.#mvcc, this.#ranges[this.#done]!, this.#revision);
    const bytesLeft = range.write(scratch.reset(), bytesMax);
    if (bytesLeft === 0) {
      this.#range = range;
      this.#reading.push(scratch.finish());
      return 0;
    }
    const bytes = this.#reading.reduce((sum, { length }) => sum + length, scratch.length);
    writeRangeOpHead(writer, this.#revision, bytes);
    if (this.#range === undefined) {
      writer.raw(scratch.view());
    } else {
      this.#reading.push(scratch.finish());
      [this.#read, this.#reading, this.#range] = [this.#reading, [], undefined];
    }
    this.#done += 1;
    return bytesLeft;
  }
}

/** A member's thread reads one chunk at a time, so all transactions share one buffer. */
const scratch = new ProtoWriter();
