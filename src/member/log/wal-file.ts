/**
 * A WAL file. It is preallocated, written from front to back, and reused.
 *
 *   0      header, first copy   (own sector)      magic, format, generation, seed, first sequence, stamp, crc32c
 *   4096   header, second copy  (own sector)      the same bytes
 *   8192   record, record, record, ...            each starts at a multiple of 8
 *          a completion mark, if the member is the only voter
 *          zeros, or the bytes of a previous use
 *
 *   record:  0 u32 crc32c of bytes 4..end, seeded with the header's seed
 *            4 u32 payload length     8 u32 crc of the record before (the seed for the first)
 *           12 u32 type              16 u32 generation
 *           20 u32 zero              24 u64 sequence         32 payload, zero padding to 8
 *
 * A record belongs to the current use of the file if its checksum, generation and sequence are right and it has the
 * checksum of its predecessor. Bytes of a previous use have another generation, another seed and smaller sequences.
 *
 * Both copies of a header are on disk before the first record of its generation is written, and a record is on disk
 * before the next one is written. Reading therefore stops at the first invalid record, which is
 *
 *   corrupt    if a later record of the same generation exists: the invalid record was acknowledged. Reading reports an
 *              error, and nothing is dropped;
 *   lost       if its mark exists: it was complete, and was damaged later. That is an error too, unless LMDB has the
 *              record (write-ahead-log.ts);
 *   unreadable if neither exists, but a part of its header is right. It was torn and never acknowledged, or acknowledged
 *              and damaged later. It is dropped, and the member's log is uncertain (raft/uncertain-log.ts);
 *   unwritten  otherwise.
 *
 * SIGKILL can end a write between two pages. A record that spans pages therefore gets its header last, so that a killed
 * process leaves it unwritten and the log certain. The exception is one position in 256, where a page ends inside the
 * header, after the predecessor's crc: a kill can leave that record unreadable. A power cut keeps no such order.
 * Writing the header last costs a second write, but no second fsync.
 *
 * A completion mark is a record header without a payload, type or link, and with the last record's sequence. It is
 * written after that record's fsync has returned, and the next record overwrites it. A mark is never synced: it
 * survives a kill, and a power cut may lose or tear it, which only loses the evidence. No order of sectors can put a
 * mark on disk before its record, and the marks of a previous use are invalid like its records. Neither a kill nor a
 * power cut can therefore make a record count as lost (S10). Releases that write no marks read one as unwritten space.
 */
import { assert, fail } from '../../base/assert.js';
import { crc32c, crc32cAround } from '../../base/crc32c.js';
import type { BackgroundSync } from '../../runtime/background-sync.js';
import { attempt, isNoSpaceError } from '../../runtime/file-errors.js';
import type { SyncMode } from '../../runtime/file-sync.js';
import type { Disk } from '../store/disk.js';
import { checkFullWrite, type Files, fillWithZeros, writeFully } from '../store/files.js';
import { getUint64, setUint64, viewOf } from '../store/numbers.js';
import type { SpacePolicy } from '../store/space-policy.js';
import { checkStamp, decodeStamp, encodeStamp, STAMP_BYTES, type Stamp } from '../store/stamp.js';
import { StorageError, StorageErrorKind } from '../store/storage-error.js';
import type { Scratch } from './log-codec.js';

export const WAL_RECORDS_START = 8192;
export const WAL_RECORD_HEADER_BYTES = 32;
/** The bytes of a file that cannot hold records: its header, and the mark of the last record. */
export const WAL_OVERHEAD_BYTES = WAL_RECORDS_START + WAL_RECORD_HEADER_BYTES;
const HEADER_BYTES = 64;
const HEADER_SECOND_COPY = 4096;
const MAGIC = 0x6c776b76;
const FORMAT = 1;
/** The smallest page size of any supported system. */
const PAGE_BYTES = 4096;

export interface WalHeader {
  readonly generation: number;
  /** Random, so that clients cannot choose payloads that look like records. */
  readonly seed: number;
  readonly firstSequence: number;
}

export interface WalRecord {
  readonly type: number;
  readonly sequence: number;
  readonly payload: Uint8Array;
}

export interface WalContent {
  readonly header: WalHeader;
  readonly records: readonly WalRecord[];
  readonly capacityBytes: number;
  /** The last record as stored in the file; no bytes if there is none. */
  readonly last: WalSpan;
  readonly tail: WalTail;
  /** The sequence of a record that is invalid although it has a mark; 0 for none. */
  readonly lostSequence: number;
}

/**
 * The bytes after the last valid record: `unwritten`, an `unreadable` record, a record that is `cut` by the end of the
 * file, or too few for a record in a `full` file.
 */
type WalTail = 'unwritten' | 'unreadable' | 'cut' | 'full';

export interface WalSpan {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** Called after a record was written, with its bytes and the milliseconds of the write and of the sync. */
export type WalObserver = (bytes: number, writeMs: number, syncMs: number) => void;

/** The size of a record with this payload. */
export function walRecordBytes(payloadBytes: number): number {
  return (WAL_RECORD_HEADER_BYTES + payloadBytes + 7) & ~7;
}

/**
 * Creates an empty file of the given generation, and renames it into place when it is complete. The zeros are actually
 * written, because blocks that are only reserved cost a journal commit at their first use. The caller syncs the
 * directory.
 */
export function createWalFile(
  files: Files,
  file: string,
  stamp: Stamp,
  header: WalHeader,
  capacityBytes: number,
  mode?: SyncMode,
): void {
  const temporary = `${file}.new`;
  const handle = files.open(temporary, true);
  try {
    fillWithZeros(files, handle, 0, capacityBytes);
    const block = encodeHeader(stamp, header);
    writeFully(files, handle, block, block.length, 0);
    files.datasync(handle, mode);
  } finally {
    files.close(handle);
  }
  files.rename(temporary, file);
}

/**
 * Reads header and records, whose payloads are views of the whole file's bytes. Throws StorageError `corrupt`,
 * `otherMember`, `inconsistent` (no such file).
 */
export function readWalFile(files: Files, file: string, stamp: Stamp): WalContent {
  const bytes = files.read(file);
  if (bytes === undefined) throw new StorageError(StorageErrorKind.Inconsistent, `the log file ${file} is missing`);
  const header = decodeHeader(bytes, stamp, file);
  if (bytes.length <= WAL_RECORDS_START) {
    throw new StorageError(StorageErrorKind.Corrupt, `the log file ${file} is truncated to ${bytes.length} bytes`);
  }
  const { records, tail, lostSequence } = readRecords(bytes, header, file);
  const sizes = records.map(({ payload }) => walRecordBytes(payload.length));
  const end = sizes.reduce((sum, size) => sum + size, WAL_RECORDS_START);
  const position = end - (sizes.at(-1) ?? 0);
  const last = { position, bytes: bytes.slice(position, end) };
  return { header, records, capacityBytes: bytes.length, last, tail, lostSequence };
}

/** Returns the records before the first invalid one, also if later ones are valid. Throws if the header is invalid. */
export function readLeadingRecords(files: Files, file: string, stamp: Stamp): WalRecord[] {
  const bytes = files.read(file);
  return bytes === undefined ? [] : readChain(bytes, decodeHeader(bytes, stamp, file)).records;
}

/** The file that is being written. After any failure it must not be used again. */
export class WalFile {
  readonly path: string;
  readonly #files: Files;
  readonly #space: SpacePolicy;
  readonly #handle: number;
  readonly #stamp: Stamp;
  readonly #wrote: WalObserver | undefined;
  readonly #mark = new Uint8Array(WAL_RECORD_HEADER_BYTES);
  readonly #markView = viewOf(this.#mark);
  readonly #markContent = this.#mark.subarray(4);
  #capacityBytes: number;
  #hasSyncedZeros: BackgroundSync = () => true;
  #generation = 0;
  #seed = 0;
  #previousCrc = 0;
  #position = WAL_RECORDS_START;

  constructor(
    { files, space }: Pick<Disk, 'files' | 'space'>,
    file: string,
    stamp: Stamp,
    capacityBytes: number,
    wrote?: WalObserver,
  ) {
    this.path = file;
    this.#wrote = wrote;
    this.#files = files;
    this.#space = space;
    this.#stamp = stamp;
    this.#capacityBytes = capacityBytes & ~7;
    this.#handle = files.open(file, false);
  }

  /** The bytes that are left for records. */
  get freeBytes(): number {
    return Math.max(0, this.#capacityBytes - this.#position - this.#mark.length);
  }

  /** Bytes of the whole file. */
  get capacityBytes(): number {
    return this.#capacityBytes;
  }

  /**
   * Extends the file with zeros, and syncs them in the background, so that the next reset need not. Returns false if the
   * disk is full, or if the previous zeros are still being synced.
   */
  grow(bytes: number): boolean {
    if (!this.#hasSyncedZeros()) return false;
    if (!this.#space.tryWrite(() => fillWithZeros(this.#files, this.#handle, this.#capacityBytes, bytes))) {
      // Under a quota of btrfs this needs space too. The zeros may stay, as they do after a kill.
      attempt(() => this.#files.truncate(this.#handle, this.#capacityBytes));
      return false;
    }
    this.#capacityBytes += bytes;
    // On the same handle, this sync could take the error of a record that is written meanwhile.
    const handle = this.#files.open(this.path, false);
    try {
      this.#hasSyncedZeros = this.#files.beginDatasync(handle, 'batched');
    } finally {
      this.#files.close(handle);
    }
    return true;
  }

  /**
   * Truncates the file to `bytes`. No record in it may be needed, and it is full until its next use. Durable on return.
   * Returns false, and changes nothing, if even that needs more space than the disk has.
   */
  shrink(bytes: number): boolean {
    try {
      this.#files.truncate(this.#handle, bytes);
    } catch (error) {
      if (isNoSpaceError(error)) return false;
      throw error;
    }
    this.#files.datasync(this.#handle);
    this.#capacityBytes = bytes;
    this.#position = bytes;
    return true;
  }

  /** Rewrites bytes that were read from the file in place. Durable on return. */
  rewrite({ position, bytes }: WalSpan): void {
    this.#overwrite(bytes, bytes.length, position);
    this.#files.datasync(this.#handle);
  }

  /** Starts a new use of the file, which invalidates its current content. Durable on return. */
  reset(header: WalHeader): void {
    const block = encodeHeader(this.#stamp, header);
    this.#overwrite(block, block.length, 0);
    this.#files.datasync(this.#handle);
    this.adopt(header);
  }

  /** Starts the use of a file that was just created with this header, and so has no content to invalidate. */
  adopt(header: WalHeader): void {
    this.#generation = header.generation;
    this.#seed = header.seed;
    this.#previousCrc = header.seed;
    this.#position = WAL_RECORDS_START;
  }

  /**
   * Writes the record whose payload is in `scratch` between WAL_RECORD_HEADER_BYTES and `scratch.length`; the header is
   * added before it. Durable on return, with one sync.
   */
  append(scratch: Scratch, type: number, sequence: number): void {
    const payloadBytes = scratch.length - WAL_RECORD_HEADER_BYTES;
    const total = walRecordBytes(payloadBytes);
    assert(payloadBytes > 0 && total <= this.freeBytes, 'record does not fit', { total, space: this.freeBytes });
    scratch.reserve(total - scratch.length);
    const { bytes, view, gaps } = scratch;
    bytes.fill(0, scratch.length, total);
    view.setUint32(4, payloadBytes, true);
    view.setUint32(8, this.#previousCrc, true);
    view.setUint32(12, type, true);
    view.setUint32(16, this.#generation, true);
    view.setUint32(20, 0, true);
    setUint64(view, 24, sequence);
    const crc = crc32cAround(bytes, 4, scratch.length, gaps, this.#seed);
    view.setUint32(0, crc, true);
    const beganMs = performance.now();
    this.#writeRecord(scratch, total);
    const writtenMs = performance.now();
    this.#files.datasync(this.#handle);
    this.#wrote?.(total, writtenMs - beganMs, performance.now() - writtenMs);
    this.#previousCrc = crc;
    this.#position += total;
  }

  /** Marks the last record, which append() has made durable, as complete. The mark is not synced. */
  markComplete(sequence: number): void {
    const view = this.#markView;
    view.setUint32(16, this.#generation, true);
    setUint64(view, 24, sequence);
    view.setUint32(0, crc32c(this.#markContent, this.#seed), true);
    this.#overwrite(this.#mark, this.#mark.length, this.#position);
  }

  close(): void {
    this.#files.close(this.#handle);
  }

  #writeRecord(scratch: Scratch, total: number): void {
    const position = this.#position;
    const isInOnePage = (position % PAGE_BYTES) + total <= PAGE_BYTES;
    if (isInOnePage && scratch.gaps.length === 0) {
      this.#overwrite(scratch.bytes, total, position);
      return;
    }
    const payload = splitPayload(scratch, total);
    this.#space.writeUrgently(() => {
      const written = this.#files.writeChunks(this.#handle, payload, position + WAL_RECORD_HEADER_BYTES);
      checkFullWrite(written, total - WAL_RECORD_HEADER_BYTES);
      writeFully(this.#files, this.#handle, scratch.bytes, WAL_RECORD_HEADER_BYTES, position);
    });
  }

  #overwrite(bytes: Uint8Array, length: number, position: number): void {
    this.#space.writeUrgently(() => writeFully(this.#files, this.#handle, bytes, length, position));
  }
}

/** Returns the payload of a record of `length` bytes in chunks, with the data that belong into the gaps. */
function splitPayload({ bytes, gaps }: Scratch, length: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  let next = WAL_RECORD_HEADER_BYTES;
  for (const { at, data } of gaps) {
    chunks.push(bytes.subarray(next, at), data);
    next = at + data.length;
  }
  return next < length ? [...chunks, bytes.subarray(next, length)] : chunks;
}

/** The first two blocks of the file. */
function encodeHeader(stamp: Stamp, header: WalHeader): Uint8Array {
  const block = new Uint8Array(WAL_RECORDS_START);
  const copy = block.subarray(0, HEADER_BYTES);
  const view = viewOf(copy);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, FORMAT, true);
  view.setUint32(8, header.generation, true);
  view.setUint32(12, header.seed, true);
  setUint64(view, 16, header.firstSequence);
  copy.set(encodeStamp(stamp), 24);
  view.setUint32(HEADER_BYTES - 4, crc32c(copy.subarray(0, HEADER_BYTES - 4)), true);
  block.set(copy, HEADER_SECOND_COPY);
  return block;
}

/**
 * Returns the newer of the two copies that are valid. A valid copy of another member, or of another format, is not
 * damage.
 */
function decodeHeader(bytes: Uint8Array, stamp: Stamp, file: string): WalHeader {
  const copies = [0, HEADER_SECOND_COPY].map(at => bytes.subarray(at, at + HEADER_BYTES)).filter(isValidHeader);
  const expected = encodeStamp(stamp);
  const headers = copies
    .filter(copy => viewOf(copy).getUint32(4, true) === FORMAT && Buffer.compare(stampIn(copy), expected) === 0)
    .map(decodeHeaderCopy);
  const [first, second] = headers;
  if (first !== undefined) return second !== undefined && second.generation > first.generation ? second : first;
  const [other] = copies;
  if (other === undefined || bytes.length < WAL_RECORDS_START) {
    throw new StorageError(StorageErrorKind.Corrupt, `the log file ${file} has no valid header`);
  }
  const format = viewOf(other).getUint32(4, true);
  if (format !== FORMAT) {
    const text = `the log file ${file} has format ${format}; this version reads format ${FORMAT}`;
    throw new StorageError(StorageErrorKind.Format, text);
  }
  checkStamp(stamp, decodeStamp(stampIn(other), `the log file ${file}`), `the log file ${file}`);
  fail('checkStamp must reject a stamp that does not match', { file });
}

/** All formats of these files have the magic number, the format number and the checksum at the same offsets. */
function isValidHeader(copy: Uint8Array): boolean {
  if (copy.length < HEADER_BYTES) return false;
  const view = viewOf(copy);
  const checksum = crc32c(copy.subarray(0, HEADER_BYTES - 4));
  return view.getUint32(0, true) === MAGIC && view.getUint32(HEADER_BYTES - 4, true) === checksum;
}

function stampIn(copy: Uint8Array): Uint8Array {
  return copy.subarray(24, 24 + STAMP_BYTES);
}

function decodeHeaderCopy(copy: Uint8Array): WalHeader {
  const view = viewOf(copy);
  return {
    generation: view.getUint32(8, true),
    seed: view.getUint32(12, true),
    firstSequence: getUint64(view, 16),
  };
}

/** Returns the records up to the first invalid one, and the offset, sequence and predecessor's crc that it must have. */
function readChain(bytes: Uint8Array, header: WalHeader) {
  const view = viewOf(bytes);
  const records: WalRecord[] = [];
  let at = WAL_RECORDS_START;
  let sequence = header.firstSequence;
  let previousCrc = header.seed;
  for (;;) {
    const record = readRecord(bytes, view, at, header);
    if (record === undefined || record.sequence !== sequence || view.getUint32(at + 8, true) !== previousCrc) break;
    records.push(record);
    previousCrc = view.getUint32(at, true);
    at += walRecordBytes(record.payload.length);
    sequence += 1;
  }
  return { records, at, sequence, previousCrc };
}

function readRecords(bytes: Uint8Array, header: WalHeader, file: string) {
  const view = viewOf(bytes);
  const { records, at, sequence, previousCrc } = readChain(bytes, header);
  let lostSequence = 0;
  for (const later of findCandidateOffsets(bytes, at, header.generation)) {
    const record = readRecord(bytes, view, later, header);
    if (record === undefined || record.sequence < sequence) continue;
    if (record.payload.length === 0) {
      lostSequence = record.sequence;
      continue;
    }
    throw new StorageError(
      StorageErrorKind.Corrupt,
      `the log file ${file} is damaged: record ${sequence} at byte ${at} is invalid, but record ` +
        `${record.sequence} at byte ${later} is valid`,
    );
  }
  return { records, tail: classifyTail(bytes.subarray(at), header.generation, sequence, previousCrc), lostSequence };
}

function classifyTail(tail: Uint8Array, generation: number, sequence: number, previousCrc: number): WalTail {
  if (tail.length < WAL_RECORD_HEADER_BYTES) return 'full';
  const view = viewOf(tail);
  // Either test alone identifies the next record, so damage to one field does not hide it.
  const isLinked = view.getUint32(8, true) === previousCrc;
  const isNumbered = view.getUint32(16, true) === generation && view.getBigUint64(24, true) === BigInt(sequence);
  if (!isLinked && !isNumbered) return 'unwritten';
  return WAL_RECORD_HEADER_BYTES + view.getUint32(4, true) > tail.length ? 'cut' : 'unreadable';
}

/** Yields the offsets from `from` on at which a record of this generation may start. */
function* findCandidateOffsets(bytes: Uint8Array, from: number, generation: number): Generator<number> {
  const file = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  // The generation and the zeros after it. Buffer's search is native: this loop runs once, too seldom to be optimized.
  const field = Buffer.alloc(8);
  field.writeUInt32LE(generation);
  for (let at = file.indexOf(field, from + 16); at >= 0; at = file.indexOf(field, at + 1)) {
    if (at % 8 === 0) yield at - 16;
  }
}

/** The record or mark at `at`, if its length, generation and checksum are valid. */
function readRecord(bytes: Uint8Array, view: DataView, at: number, header: WalHeader): WalRecord | undefined {
  if (at + WAL_RECORD_HEADER_BYTES > bytes.length) return undefined;
  if (view.getUint32(at + 16, true) !== header.generation) return undefined;
  const payloadBytes = view.getUint32(at + 4, true);
  const end = at + WAL_RECORD_HEADER_BYTES + payloadBytes;
  if (end > bytes.length) return undefined;
  if (view.getUint32(at, true) !== crc32c(bytes.subarray(at + 4, end), header.seed)) return undefined;
  return {
    type: view.getUint32(at + 12, true),
    sequence: getUint64(view, at + 24),
    payload: bytes.subarray(at + WAL_RECORD_HEADER_BYTES, end),
  };
}
