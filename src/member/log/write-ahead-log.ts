/**
 * Two WAL files that are used alternately and form one sequence of records.
 *
 *     file 0: [ 17 18 19 20 21 ]  full     -> is reused once LMDB durably has everything before sequence 22
 *     file 1: [ 22 23 24 .     ]  current
 *
 * When the current file is full, appends continue in the other one if that is free. Otherwise the caller first moves
 * records to LMDB; a file is never reused before that. Sequences increase during the lifetime of the log, generations
 * count the uses of files. `flushed`, which LMDB stores, is the first sequence that LMDB does not have.
 *
 * Invariants, checked at open: the records from `flushed` on have no gaps across both files, and the older file reaches
 * up to the newer one's first sequence. No record that has a completion mark is missing after them. Anything else
 * means that acknowledged records are damaged, and is reported.
 */
import { join } from 'node:path';
import { assert } from '../../base/assert.js';
import type { SyncMode } from '../../runtime/file-sync.js';
import type { RequiredFile } from '../store/disk.js';
import type { Files } from '../store/files.js';
import type { SpacePolicy } from '../store/space-policy.js';
import type { Stamp } from '../store/stamp.js';
import { damagedFile, StorageError, StorageErrorKind } from '../store/storage-error.js';
import type { Scratch } from './log-codec.js';
import {
  createWalFile,
  readWalFile,
  WAL_OVERHEAD_BYTES,
  WAL_RECORD_HEADER_BYTES,
  type WalContent,
  WalFile,
  type WalHeader,
  type WalObserver,
  type WalRecord,
  type WalSpan,
  walRecordBytes,
} from './wal-file.js';

export const WAL_NAMES = ['wal-0', 'wal-1'] as const;
const NO_RECORDS = -1;
/** Files begin small: a cluster that writes little neither waits for more zeros nor keeps them on disk. */
const FILE_BYTES_INITIAL = 256 << 10;
const GROW_BYTES = 1 << 20;
/** Once the current file is filled to this ratio, the other one is extended. That leaves its records untouched. */
const GROW_FROM_RATIO = 0.25;

export interface WriteAheadLogOptions {
  readonly files: Files;
  readonly space: SpacePolicy;
  readonly directory: string;
  readonly stamp: Stamp;
  /** The size to which each of the two files grows under load, including its header. */
  readonly fileBytesMax: number;
  readonly wrote?: WalObserver | undefined;
}

/**
 * Creates both files. Returns the header of the first file, which is the newer one. The caller syncs the directory.
 */
export function createWriteAheadLog(options: WriteAheadLogOptions, mode: SyncMode): WalHeader {
  const { files, directory, stamp, fileBytesMax } = options;
  const fileBytes = Math.min(FILE_BYTES_INITIAL, fileBytesMax);
  const create = (name: string, generation: number): WalHeader => {
    const header = { generation, seed: newSeed(), firstSequence: 1 };
    createWalFile(files, join(directory, name), stamp, header, fileBytes, mode);
    return header;
  };
  const first = create(WAL_NAMES[0], 3);
  create(WAL_NAMES[1], 2);
  return first;
}

/** Removes both files, including unfinished ones. */
export function removeWriteAheadLog(files: Files, directory: string): void {
  for (const name of WAL_NAMES) {
    files.remove(join(directory, name));
    files.remove(join(directory, `${name}.new`));
  }
}

export interface Recovered {
  /** The acknowledged records that LMDB does not have, oldest first. Each is a view of its whole file. */
  readonly records: readonly WalRecord[];
  readonly nextSequence: number;
  readonly generation: number;
  /** Which of the two files was written last. */
  readonly newest: number;
  /** The last record of that file. */
  readonly last: WalSpan;
  /** The path of that file, if acknowledged records may be missing from its end. */
  readonly uncertainFile: string | undefined;
  /** Whether that file is shorter than any that kvorum writes, which no crash can cause. */
  readonly isTruncated: boolean;
  /** The size of each file, and the last sequence in it. */
  readonly files: readonly { readonly fileBytes: number; readonly lastSequence: number }[];
}

/**
 * Reads both files. `flushed` is the first sequence that LMDB does not have. Throws StorageError `corrupt` if
 * acknowledged records are damaged or missing, and `inconsistent` if a file is missing.
 */
export function recoverWriteAheadLog(options: WriteAheadLogOptions, flushed: number): Recovered {
  const contents = WAL_NAMES.map(name => readWalFile(options.files, join(options.directory, name), options.stamp));
  const newest = contents[0]!.header.generation > contents[1]!.header.generation ? 0 : 1;
  const inOrder = [contents[1 - newest]!, contents[newest]!];
  const records = inOrder.flatMap(content => content.records).filter(record => record.sequence >= flushed);
  let next = flushed;
  for (const record of records) {
    if (record.sequence !== next) throw missingRecordError(options.directory, next, record.sequence);
    next += 1;
  }
  const { firstSequence, generation } = contents[newest]!.header;
  if (firstSequence > next) throw missingRecordError(options.directory, next, firstSequence);
  const { lostSequence, last, capacityBytes } = contents[newest]!;
  const newestFile = join(options.directory, WAL_NAMES[newest]);
  if (lostSequence >= next) {
    throw damagedFile(newestFile, `its last record, number ${lostSequence}, was written completely and is invalid now`);
  }
  const files = contents.map(content => ({
    fileBytes: content.capacityBytes,
    lastSequence: content.records[content.records.length - 1]?.sequence ?? NO_RECORDS,
  }));
  const isTruncated = capacityBytes < Math.min(FILE_BYTES_INITIAL, options.fileBytesMax);
  const uncertainFile = mayHaveLostRecords(contents[newest]!, flushed, isTruncated) ? newestFile : undefined;
  return { records, nextSequence: next, generation, newest, last, uncertainFile, isTruncated, files };
}

function mayHaveLostRecords(newest: WalContent, flushed: number, isTruncated: boolean): boolean {
  const { header, records, tail, capacityBytes } = newest;
  const lacksFlushedRecords = header.firstSequence + records.length < flushed;
  if (tail === 'unwritten') return lacksFlushedRecords;
  if (tail === 'unreadable') return true;
  // shrink() cuts off records that LMDB already has.
  if (lacksFlushedRecords) return capacityBytes !== FILE_BYTES_INITIAL;
  return tail === 'cut' || isTruncated;
}

export class WriteAheadLog {
  readonly #wals: readonly WalFile[];
  readonly #fileBytesMax: number;
  /** Size of the last record that fit in neither file. */
  #rejectedBytes = 0;
  /** The highest sequence in each file, or NO_RECORDS. */
  readonly #lastSequences: number[];
  #current: number;
  #generation: number;
  #nextSequence: number;
  #flushed: number;

  /**
   * For `flushed`, see recoverWriteAheadLog(). start() must be called before the first append, once the records of the
   * older file are in LMDB.
   */
  constructor(options: WriteAheadLogOptions, recovered: Recovered, flushed: number) {
    this.#generation = recovered.generation;
    this.#nextSequence = recovered.nextSequence;
    this.#flushed = flushed;
    this.#fileBytesMax = options.fileBytesMax;
    this.#wals = WAL_NAMES.map((name, at) => {
      const file = join(options.directory, name);
      return new WalFile(options, file, options.stamp, recovered.files[at]!.fileBytes, options.wrote);
    });
    this.#lastSequences = recovered.files.map(file => file.lastSequence);
    this.#current = recovered.newest;
  }

  /**
   * Makes sure that the recovered records are on disk. The last one may only be in the page cache, and after a failed
   * sync another sync would succeed without it, so it is written again. Throws the error of the disk.
   */
  rewriteLastRecord({ records, newest, last }: Recovered): void {
    if (records.length > 0 && last.bytes.length > 0) this.#wals[newest]!.rewrite(last);
  }

  /**
   * Starts a new use of the older file, which must be free. The newer one is reused only after its records are in LMDB,
   * so that a torn record at its end stays in place. If this open has created the files, `created` is the header of
   * the newer one, which is used as it is. Throws on a disk error.
   */
  start(created: WalHeader | undefined): void {
    assert(!this.waitsForMove, 'WAL file restarted before its records were moved to LMDB');
    if (created === undefined) this.#begin(1 - this.#current);
    else this.#wals[this.#current]!.adopt(created);
  }

  get requiredFiles(): RequiredFile[] {
    return this.#wals.map(({ path, capacityBytes }) => ({ path, isOpen: true, bytesMin: capacityBytes }));
  }

  get nextSequence(): number {
    return this.#nextSequence;
  }

  /**
   * Whether the other file waits for LMDB. The caller should then move records before the current file is full, too.
   */
  get waitsForMove(): boolean {
    return this.otherLastSequence >= this.#flushed;
  }

  /** The highest sequence that the next use of a file overwrites. */
  get otherLastSequence(): number {
    return this.#lastSequences[1 - this.#current]!;
  }

  /** The used share of the current file, from 0 to 1. */
  get fillRatio(): number {
    const wal = this.#wals[this.#current]!;
    return 1 - wal.freeBytes / (wal.capacityBytes - WAL_OVERHEAD_BYTES);
  }

  /**
   * Whether a payload of this size fits in the current file or in the other one. If not, the other one will grow until
   * it does.
   */
  fits(payloadBytes: number): boolean {
    const needed = walRecordBytes(payloadBytes);
    if (needed <= this.#wals[this.#current]!.freeBytes || needed <= this.#otherCapacityBytes) return true;
    this.#rejectedBytes = needed;
    return false;
  }

  /** The largest payload that can be written before any record is moved to LMDB. */
  get payloadBytesMax(): number {
    const space = this.#wals[this.#current]!.freeBytes;
    const bytes = this.waitsForMove ? space : Math.max(space, this.#otherCapacityBytes);
    return Math.max(0, bytes - WAL_RECORD_HEADER_BYTES);
  }

  /** Whether a payload of this size fits in the current file. */
  hasSpaceFor(payloadBytes: number): boolean {
    return walRecordBytes(payloadBytes) <= this.#wals[this.#current]!.freeBytes;
  }

  /**
   * Extends the other file by `stepScale` steps if the current one is filling up, or if a record fit in neither. Returns
   * whether it did. Throws like append().
   */
  growIfDue(stepScale = 1): boolean {
    const other = this.#wals[1 - this.#current]!;
    const missing = this.#fileBytesMax - other.capacityBytes;
    const isDue = this.fillRatio >= GROW_FROM_RATIO || this.#otherCapacityBytes < this.#rejectedBytes;
    if (missing <= 0 || !isDue) return false;
    return other.grow(Math.min(GROW_BYTES * stepScale, missing));
  }

  /** Writes one record, which is durable on return, and returns its sequence. A disk error is fatal. */
  append(scratch: Scratch, type: number): number {
    const payloadBytes = scratch.length - WAL_RECORD_HEADER_BYTES;
    if (!this.hasSpaceFor(payloadBytes)) {
      assert(!this.waitsForMove, 'WAL file reused before its records were moved to LMDB');
      this.#begin(1 - this.#current);
    }
    const sequence = this.#nextSequence;
    this.#wals[this.#current]!.append(scratch, type, sequence);
    this.#lastSequences[this.#current] = sequence;
    this.#nextSequence = sequence + 1;
    return sequence;
  }

  /** Marks the last record as complete, so that its loss prevents the next open. Throws like append(). */
  markComplete(): void {
    this.#wals[this.#current]!.markComplete(this.#nextSequence - 1);
  }

  /** Records that LMDB has everything before `sequence`. That must be durable before a file is reused or truncated. */
  setFlushed(sequence: number): void {
    assert(sequence >= this.#flushed && sequence <= this.#nextSequence, 'flushed sequence out of order', {
      sequence,
      flushed: this.#flushed,
      next: this.#nextSequence,
    });
    this.#flushed = sequence;
  }

  /**
   * Truncates both files to their initial size, if all records are in LMDB. A truncated record is dropped at the next
   * open. Returns whether a file has become shorter. Throws on a disk error.
   */
  shrink(): boolean {
    if (this.#flushed < this.#nextSequence) return false;
    const long = this.#wals.filter(wal => wal.capacityBytes > FILE_BYTES_INITIAL);
    return long.map(wal => wal.shrink(FILE_BYTES_INITIAL)).includes(true);
  }

  close(): void {
    for (const wal of this.#wals) wal.close();
  }

  get #otherCapacityBytes(): number {
    return this.#wals[1 - this.#current]!.capacityBytes - WAL_OVERHEAD_BYTES;
  }

  #begin(at: number): void {
    this.#generation += 1;
    this.#wals[at]!.reset({ generation: this.#generation, seed: newSeed(), firstSequence: this.#nextSequence });
    this.#lastSequences[at] = NO_RECORDS;
    this.#current = at;
  }
}

function newSeed(): number {
  return (Math.random() * 2 ** 32) >>> 0;
}

function missingRecordError(directory: string, expected: number, found: number): StorageError {
  return new StorageError(
    StorageErrorKind.Corrupt,
    `the log files ${join(directory, 'wal-*')} are damaged: record ${expected} is missing, the next one is ${found}`,
  );
}
