/**
 * The log's LMDB environment. Entries are moved here from the WAL files, which are faster to sync.
 *
 *   'e' index(8, big-endian)   one entry (log-codec.ts)
 *   '!'                        everything else in one value, rewritten by every commit:
 *                              crc32c u32; version u32; stamp; flushed sequence; compacted index, term; last index;
 *                              state generation; bootstrapped u8; hard state; conf states: count u32, (index, state)*
 *
 * Entries in (compacted index, last index] are the log. Entries at or below the compacted index are garbage, which
 * later commits remove in batches. Every commit is one transaction, so '!' always describes exactly the
 * entries stored with it.
 */
import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes.js';
import { crc32c } from '../../base/crc32c.js';
import { type ConfState, ENTRY_OVERHEAD_BYTES, type Entry, type HardState, type Proposal } from '../raft/types.js';
import type { CommitSync } from '../store/commit-sync.js';
import { type Disk, dataFileIn, type Environment, type EnvironmentOptions, type Writer } from '../store/disk.js';
import { getKeyUint64, setKeyUint64, setUint64 } from '../store/numbers.js';
import { decodeStamp, encodeStamp, STAMP_BYTES, type Stamp } from '../store/stamp.js';
import { damagedFile, isCorruption, StorageError, StorageErrorKind } from '../store/storage-error.js';
import {
  Cursor,
  ENTRY_VALUE_HEADER_BYTES,
  readConfState,
  readEntryValue,
  readHardState,
  Scratch,
  writeConfState,
  writeEntryValue,
  writeHardState,
} from './log-codec.js';

/** A configuration and the index of its entry; 0 for the first one. */
export interface IndexedConfState {
  readonly index: number;
  readonly confState: ConfState;
}

export interface LogMeta {
  readonly stamp: Stamp;
  /** The first WAL sequence whose effect is not in this environment. */
  readonly flushedSequence: number;
  readonly compactedIndex: number;
  readonly compactedTerm: number;
  readonly lastIndex: number;
  /** The generation of the `state-<n>` directory that belongs to this log. */
  readonly stateGeneration: number;
  /** False until a bootstrap, a first append or a snapshot. */
  readonly bootstrapped: boolean;
  readonly hardState: HardState;
  /** Ascending by index and never empty. The first one is in effect at the compacted index. */
  readonly confStates: readonly IndexedConfState[];
}

/** The changes of one commit besides the meta value. */
interface LogChanges {
  /** The indexes of existing entries to remove first. */
  readonly remove: readonly number[];
  /** The entries to append, ascending, starting right after those that are left. */
  readonly append: readonly Entry[];
}

const PREFIX_ENTRY = 0x65;
/** Below the entries, because only the greatest keys of a tree can be appended. */
const META_KEY = new Uint8Array([0x21]);
/** All keys are in [FIRST_KEY, END_KEY). */
const FIRST_KEY = new Uint8Array([0x00]);
const END_KEY = new Uint8Array([0xff]);
const META_VERSION = 1;
const ENTRY_KEY_BYTES = 9;
const SCRATCH_BYTES = 64 << 10;
const SCRATCH_KEEP_BYTES = 1 << 20;
const PUT_OVERHEAD_BYTES = 32;
/** The approximate size of the meta value. */
const META_BYTES = 1024;

export class LogEnvironment {
  readonly #environment: Environment;
  readonly #file: string;
  readonly #scratch = new Scratch(SCRATCH_BYTES);
  readonly #key = new Uint8Array(ENTRY_KEY_BYTES);

  private constructor(environment: Environment) {
    this.#environment = environment;
    this.#file = dataFileIn(environment.directory);
    this.#key[0] = PREFIX_ENTRY;
  }

  static open(disk: Disk, options: EnvironmentOptions): LogEnvironment {
    return new LogEnvironment(disk.open(options));
  }

  /** Makes the commits durable. */
  get commitSync(): CommitSync {
    return this.#environment.commitSync;
  }

  /** Undefined if the environment is new. Throws StorageError `corrupt`. */
  readMeta(): LogMeta | undefined {
    const value = this.#environment.get(META_KEY);
    const meta = value === undefined ? undefined : decodeMeta(value, this.#file);
    this.#checkLastKey(meta);
    return meta;
  }

  /** Up to `limit` indexes in [from, to) that have an entry, ascending. */
  presentIndexes(from: number, to: number, limit: number): number[] {
    const found: number[] = [];
    if (from >= to) return found;
    this.#environment.scanKeys(keyOf(from), keyOf(to), limit, key => found.push(getKeyUint64(key, 1)));
    return found;
  }

  /** The entry, its data copied. Throws StorageError `corrupt` when it is missing or fails its checksum. */
  readEntry(index: number): Entry {
    return this.readEntryUpTo(index, Number.POSITIVE_INFINITY)!;
  }

  /**
   * Like `readEntry`, but returns undefined without reading the entry if it weighs more than `bytesMax` (entryBytes).
   */
  readEntryUpTo(index: number, bytesMax: number): Entry | undefined {
    setKeyUint64(this.#key, 1, index);
    const value = this.#environment.get(this.#key);
    if (value === undefined) throw this.#missing(index);
    if (value.length - ENTRY_VALUE_HEADER_BYTES + ENTRY_OVERHEAD_BYTES > bytesMax) return undefined;
    try {
      return readEntryValue(value.slice(), index);
    } catch (error) {
      throw isCorruption(error) ? damagedFile(this.#file, error.message) : error;
    }
  }

  /**
   * Runs one transaction. Throws StorageError `mapFull` or `noSpace`, after which nothing is written, or a fatal
   * error.
   */
  commit(meta: LogMeta, { remove, append }: LogChanges): void {
    const changes = (writer: Writer): void => {
      for (const index of remove) this.#remove(writer, index);
      this.#append(writer, append);
      writer.put(META_KEY, encodeMeta(meta));
    };
    this.#environment.commit(META_BYTES + bytesOf(append), changes, remove.length);
    this.#scratch.shrinkTo(SCRATCH_KEEP_BYTES);
  }

  /** Reserves the space to append `entries` and remove up to `removals`. Throws `mapFull` or `noSpace`. */
  reserve(entries: readonly Proposal[], removals: number): void {
    this.#environment.reserve(META_BYTES + bytesOf(entries), removals);
  }

  /** Number of bytes that clients may add before this must be called again (Environment). */
  admissibleBytes(): number {
    return this.#environment.admissibleBytes();
  }

  sizeBytes(): number {
    return this.#environment.sizeBytes();
  }

  close(): Promise<void> {
    return this.#environment.close();
  }

  #remove(writer: Writer, index: number): void {
    setKeyUint64(this.#key, 1, index);
    if (!writer.remove(this.#key)) throw this.#missing(index);
  }

  /** The order of the tree does not protect its last key, and a last key that is too high would block every append. */
  #checkLastKey(meta: LogMeta | undefined): void {
    const last = this.#environment.lastKey(FIRST_KEY, END_KEY);
    if (last === undefined) return;
    if (meta === undefined) throw damagedFile(this.#file, "the log's meta value is missing");
    if (compareBytes(last, keyOf(meta.lastIndex)) > 0) {
      throw damagedFile(this.#file, `it has a key after the last log entry, ${meta.lastIndex}`);
    }
  }

  #missing(index: number): StorageError {
    return damagedFile(this.#file, `log entry ${index} is missing`);
  }

  #append(writer: Writer, entries: readonly Entry[]): void {
    const scratch = this.#scratch;
    for (const entry of entries) {
      scratch.length = 0;
      writeEntryValue(scratch, entry);
      setKeyUint64(this.#key, 1, entry.index);
      writer.append(this.#key, scratch.bytes.subarray(0, scratch.length));
    }
  }
}

/** The meta value of an empty log. */
export function emptyMeta(stamp: Stamp): LogMeta {
  return {
    stamp,
    flushedSequence: 1,
    compactedIndex: 0,
    compactedTerm: 0,
    lastIndex: 0,
    stateGeneration: 1,
    bootstrapped: false,
    hardState: { term: 0, vote: 0n, commit: 0 },
    confStates: [{ index: 0, confState: EMPTY_CONF_STATE }],
  };
}

const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

function bytesOf(entries: readonly Proposal[]): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length + ENTRY_VALUE_HEADER_BYTES + PUT_OVERHEAD_BYTES;
  return bytes;
}

function keyOf(index: number): Uint8Array {
  const key = new Uint8Array(ENTRY_KEY_BYTES);
  key[0] = PREFIX_ENTRY;
  setKeyUint64(key, 1, index);
  return key;
}

function encodeMeta(meta: LogMeta): Uint8Array {
  const target = new Scratch(256);
  target.length = 4;
  target.view.setUint32(target.length, META_VERSION, true);
  target.length += 4;
  target.bytes.set(encodeStamp(meta.stamp), target.length);
  target.length += STAMP_BYTES;
  for (const number of [
    meta.flushedSequence,
    meta.compactedIndex,
    meta.compactedTerm,
    meta.lastIndex,
    meta.stateGeneration,
  ]) {
    setUint64(target.view, target.length, number);
    target.length += 8;
  }
  target.bytes[target.length++] = meta.bootstrapped ? 1 : 0;
  writeHardState(target, meta.hardState);
  target.reserve(4);
  target.view.setUint32(target.length, meta.confStates.length, true);
  target.length += 4;
  for (const { index, confState } of meta.confStates) {
    target.reserve(8);
    setUint64(target.view, target.length, index);
    target.length += 8;
    writeConfState(target, confState);
  }
  target.view.setUint32(0, crc32c(target.bytes.subarray(4, target.length)), true);
  return target.bytes.subarray(0, target.length);
}

function decodeMeta(value: Uint8Array, file: string): LogMeta {
  const source = new Cursor(value);
  if (value.length < 8 || source.uint32() !== crc32c(value.subarray(4))) {
    throw damagedFile(file, "the log's meta value fails its checksum");
  }
  const version = source.uint32();
  if (version !== META_VERSION) {
    throw new StorageError(StorageErrorKind.Format, `the log's meta value has unknown version ${version}`);
  }
  const stamp = decodeStamp(source.take(STAMP_BYTES), "the log's meta value");
  const flushedSequence = source.uint64();
  const compactedIndex = source.uint64();
  const compactedTerm = source.uint64();
  const lastIndex = source.uint64();
  const stateGeneration = source.uint64();
  const bootstrapped = source.uint8() !== 0;
  const hardState = readHardState(source);
  const count = source.uint32();
  const confStates: IndexedConfState[] = [];
  for (let i = 0; i < count; i += 1) confStates.push({ index: source.uint64(), confState: readConfState(source) });
  assert(confStates.length > 0 && source.at === value.length, "the log's meta value has an impossible length");
  return {
    stamp,
    flushedSequence,
    compactedIndex,
    compactedTerm,
    lastIndex,
    stateGeneration,
    bootstrapped,
    hardState,
    confStates,
  };
}
