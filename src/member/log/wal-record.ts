/**
 * The content of a WAL record: up to four parts in this order, each indicated by a bit of the record's type.
 *
 *   8  compaction   index u64, term u64 of the last entry that is compacted
 *   1  hard state
 *   2  entries      count u32, first index u64, then each entry after its length u32
 *   4  conf state   index u64 of the entry that created it, then the configuration
 */
import { assert } from '../../base/assert.js';
import type { Entry, HardState } from '../raft/types.js';
import { setUint64 } from '../store/numbers.js';
import {
  Cursor,
  ENTRY_HEADER_BYTES,
  HARD_STATE_BYTES,
  readConfState,
  readEntry,
  readHardState,
  type Scratch,
  writeConfState,
  writeEntry,
  writeHardState,
} from './log-codec.js';
import type { IndexedConfState } from './log-environment.js';
import type { WalRecord } from './wal-file.js';

const HAS_HARD_STATE = 1;
const HAS_ENTRIES = 2;
const HAS_CONF_STATE = 4;
const HAS_COMPACTION = 8;
const COMPACTION_BYTES = 16;
const ENTRIES_HEADER_BYTES = 12;
/** Maximum size of an append's record, excluding its entries. */
export const RECORD_PARTS_BYTES = COMPACTION_BYTES + HARD_STATE_BYTES + ENTRIES_HEADER_BYTES;

/** Entries up to `index` are compacted; `term` is that of the last one. */
export interface Compaction {
  readonly index: number;
  readonly term: number;
}

/** The content of one append. */
export interface LogWrite {
  readonly compaction: Compaction | undefined;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

export interface LogRecord extends Omit<LogWrite, 'compaction'> {
  readonly sequence: number;
  readonly confState: IndexedConfState | undefined;
}

/** The size of an entry with this much data. */
export function loggedEntryBytes(dataBytes: number): number {
  return 4 + ENTRY_HEADER_BYTES + dataBytes;
}

/** The number of bytes that writeLogRecord() will add. */
export function logRecordBytes({ compaction, hardState, entries }: LogWrite): number {
  let bytes = (compaction === undefined ? 0 : COMPACTION_BYTES) + (hardState === undefined ? 0 : HARD_STATE_BYTES);
  if (entries.length > 0) bytes += ENTRIES_HEADER_BYTES;
  for (const entry of entries) bytes += loggedEntryBytes(entry.data.length);
  return bytes;
}

/** Adds the payload to `target` and returns the record's type. */
export function writeLogRecord(target: Scratch, { compaction, hardState, entries }: LogWrite): number {
  let type = 0;
  if (compaction !== undefined) {
    type |= HAS_COMPACTION;
    target.reserve(COMPACTION_BYTES);
    setUint64(target.view, target.length, compaction.index);
    setUint64(target.view, target.length + 8, compaction.term);
    target.length += COMPACTION_BYTES;
  }
  if (hardState !== undefined) {
    type |= HAS_HARD_STATE;
    writeHardState(target, hardState);
  }
  if (entries.length > 0) {
    type |= HAS_ENTRIES;
    writeEntries(target, entries);
  }
  return type;
}

/** Adds the payload of a record that only has a configuration, and returns the record's type. */
export function writeConfStateRecord(target: Scratch, { index, confState }: IndexedConfState): number {
  target.reserve(8);
  setUint64(target.view, target.length, index);
  target.length += 8;
  writeConfState(target, confState);
  return HAS_CONF_STATE;
}

/** The compaction that a record contains, if any. */
export function compactionIn({ type, payload }: WalRecord): Compaction | undefined {
  if ((type & HAS_COMPACTION) === 0) return undefined;
  const source = new Cursor(payload);
  return { index: source.uint64(), term: source.uint64() };
}

/**
 * Returns the other parts of a record, without the entries up to `compactedIndex`, which are the majority after a crash
 * under load. The last entry is always returned, because it shows that later entries in the log were replaced. Entries
 * above `compactedIndex` are copied, because the log retains them for a long time; the others are views of the record.
 */
export function readLogRecord({ type, payload, sequence }: WalRecord, compactedIndex: number): LogRecord {
  const source = new Cursor(payload, (type & HAS_COMPACTION) !== 0 ? COMPACTION_BYTES : 0);
  const hardState = (type & HAS_HARD_STATE) !== 0 ? readHardState(source) : undefined;
  const entries = (type & HAS_ENTRIES) !== 0 ? readEntries(source, compactedIndex) : [];
  const confState =
    (type & HAS_CONF_STATE) !== 0 ? { index: source.uint64(), confState: readConfState(source) } : undefined;
  assert(source.at === payload.length, 'log record has unknown parts', { sequence, type });
  return { sequence, hardState, entries, confState };
}

function writeEntries(target: Scratch, entries: readonly Entry[]): void {
  target.reserve(ENTRIES_HEADER_BYTES);
  target.view.setUint32(target.length, entries.length, true);
  setUint64(target.view, target.length + 4, entries[0]!.index);
  target.length += ENTRIES_HEADER_BYTES;
  for (const entry of entries) {
    target.reserve(4);
    target.view.setUint32(target.length, ENTRY_HEADER_BYTES + entry.data.length, true);
    target.length += 4;
    writeEntry(target, entry, entry.checksum);
  }
}

function readEntries(source: Cursor, compactedIndex: number): Entry[] {
  const count = source.uint32();
  let index = source.uint64();
  const lastIndex = index + count - 1;
  // Skip compacted entries by their length, without allocating objects.
  for (; index <= compactedIndex && index < lastIndex; index += 1) source.skip(source.uint32());
  const rest = source.bytes.subarray(source.at);
  const kept = new Cursor(index <= compactedIndex ? rest : rest.slice());
  const entries: Entry[] = [];
  for (; index <= lastIndex; index += 1) entries.push(readEntry(kept, index, kept.uint32()));
  // The record's next part follows what `kept` has read.
  source.skip(kept.at);
  return entries;
}
