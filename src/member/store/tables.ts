/**
 * The tables of the state environment, and how their keys and values are encoded. All are in one tree; each has a
 * prefix.
 *
 *   0x01                                 applied (applied.ts)                              written by every commit
 *   0x02                                 stamp (stamp.ts)                                  written by the first commit
 *   0x10..0x1e  kind u8, key             the small tables below
 *   0x80        main u64, '_', sub u64   records: etcd's bucket `key`; one byte 't' more marks a tombstone
 *
 * Numbers in keys are big-endian, so that keys are sorted by revision. The prefix of the records is the greatest, so
 * that new revisions are appended at the end of the tree and fill its pages completely.
 *
 * Small tables: kind 0 precedes a key as it is. Kind 1 precedes the SHA-256 of a key of more than 128 bytes; the
 * value then begins with the key's length (u32) and the key. Keys may be empty.
 *
 * Every value ends with a crc32c (u32, little-endian) of the rest. Its seed is the location of the value: the revision
 * of a record, or the first byte of any other key. Reads return values without it.
 */
import { type ChecksummedPart, crc32c, crc32cAround } from '../../base/crc32c.js';
import { getKeyUint64, setKeyUint64, viewOf } from './numbers.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

/** etcd's buckets except `key`, and one table that is specific to kvorum. Names and numbers are kvorum's. */
const TABLE_PREFIXES = {
  meta: 0x10,
  members: 0x11,
  membersRemoved: 0x12,
  cluster: 0x13,
  lease: 0x14,
  alarm: 0x15,
  auth: 0x16,
  authUsers: 0x17,
  authRoles: 0x18,
  /** Not etcd's: checkpoints (checkpoints.ts). */
  checkpoints: 0x19,
} as const;
export type Table = keyof typeof TABLE_PREFIXES;

/** The small table with this prefix; undefined if there is none. */
export function tableOf(prefix: number): Table | undefined {
  return TABLES.find(table => TABLE_PREFIXES[table] === prefix);
}

export const TABLES = Object.keys(TABLE_PREFIXES) as Table[];

/**
 * The first key that belongs to no table of this format; undefined if all do. `firstKey` returns the first
 * key in [start, end).
 */
export function findUnknownKey(
  firstKey: (start: Uint8Array, end: Uint8Array) => Uint8Array | undefined,
): Uint8Array | undefined {
  const known = [APPLIED_KEY[0]!, STAMP_KEY[0]!, ...Object.values(TABLE_PREFIXES), RECORD_PREFIX, END_KEY[0]!];
  let next = 0;
  for (const prefix of known.sort((a, b) => a - b)) {
    const found = prefix > next ? firstKey(new Uint8Array([next]), new Uint8Array([prefix])) : undefined;
    if (found !== undefined) return found;
    next = prefix + 1;
  }
  return undefined;
}

export const APPLIED_KEY = new Uint8Array([0x01]);
export const STAMP_KEY = new Uint8Array([0x02]);
export const RECORD_PREFIX = 0x80;
/** Prefix, main, '_', sub. */
export const RECORD_KEY_BYTES = 18;
export const TOMBSTONE_KEY_BYTES = RECORD_KEY_BYTES + 1;
export const CHECKSUM_BYTES = 4;
/** All keys are in [FIRST_KEY, END_KEY). */
export const FIRST_KEY = new Uint8Array([0x00]);
export const END_KEY = new Uint8Array([0xff]);

const UNDERSCORE = 0x5f;
const TOMBSTONE = 0x74;
const LITERAL = 0;
const HASHED = 1;
/** Prefix, kind, SHA-256. */
const HASHED_KEY_BYTES = 34;
/** Below SAFE_KEY_BYTES_MAX (page-split.ts). Format 1 had 1,024. */
const LITERAL_KEY_BYTES_MAX = 128;
/** The longest key in the tree: prefix, kind and a literal key. */
export const KEY_BYTES_MAX = 2 + LITERAL_KEY_BYTES_MAX;
const LITTLE_ENDIAN = true;

/** Writes the key of a record into `target` (RECORD_KEY_BYTES, or TOMBSTONE_KEY_BYTES for a tombstone). */
export function writeRecordKey(target: Uint8Array, main: number, sub: number): void {
  target[0] = RECORD_PREFIX;
  setKeyUint64(target, 1, main);
  target[9] = UNDERSCORE;
  setKeyUint64(target, 10, sub);
  if (target.length === TOMBSTONE_KEY_BYTES) target[18] = TOMBSTONE;
}

/** The key that follows all records before revision `main` and precedes its own. */
export function beforeRevision(main: number): Uint8Array {
  const key = new Uint8Array(9);
  key[0] = RECORD_PREFIX;
  setKeyUint64(key, 1, main);
  return key;
}

export function mainOf(recordKey: Uint8Array): number {
  return getKeyUint64(recordKey, 1);
}

export function subOf(recordKey: Uint8Array): number {
  return getKeyUint64(recordKey, 10);
}

export function isTombstone(recordKey: Uint8Array): boolean {
  return recordKey.length === TOMBSTONE_KEY_BYTES;
}

/**
 * Returns whether a key of the tree has the form that this format writes. It checks the bytes of a key that neither the
 * checksum of the value nor the order of the tree protects.
 */
export function isWellFormedKey(key: Uint8Array): boolean {
  if (key[0] !== RECORD_PREFIX)
    return key.length === 1 || key[1] === LITERAL || (key[1] === HASHED && key.length === HASHED_KEY_BYTES);
  const hasLength = key.length === RECORD_KEY_BYTES || (key.length === TOMBSTONE_KEY_BYTES && key[18] === TOMBSTONE);
  return hasLength && key[9] === UNDERSCORE && (key[10]! | key[11]! | key[12]! | key[13]!) === 0;
}

/** Returns the seed of the checksum of the value at a key of the tree. */
export function seedOf(key: Uint8Array): number {
  return key[0] === RECORD_PREFIX ? recordSeed(mainOf(key), subOf(key)) : key[0]!;
}

/** The seed of a record's checksum, which rejects a value that was written for another revision. */
export function recordSeed(main: number, sub: number): number {
  return (main + sub * 0x9e3779b1) >>> 0;
}

/** Loaded at first use: long keys are rare, and loading node:crypto takes a starting member thread 10 ms. */
function sha256(bytes: Uint8Array): Uint8Array {
  return process.getBuiltinModule('node:crypto').createHash('sha256').update(bytes).digest();
}

/** The key of a small table's entry in the tree. */
export function smallKey(table: Table, key: Uint8Array): Uint8Array {
  const hashed = key.length > LITERAL_KEY_BYTES_MAX;
  const rest = hashed ? sha256(key) : key;
  const result = new Uint8Array(2 + rest.length);
  result[0] = TABLE_PREFIXES[table];
  result[1] = hashed ? HASHED : LITERAL;
  result.set(rest, 2);
  return result;
}

/** The value of a small table's entry in the tree: the key if it is long, the value, the checksum. */
export function encodeSmallValue(treeKey: Uint8Array, key: Uint8Array, value: Uint8Array): Uint8Array {
  const prefix = treeKey[1] === HASHED ? 4 + key.length : 0;
  const result = new Uint8Array(prefix + value.length + CHECKSUM_BYTES);
  if (prefix > 0) {
    viewOf(result).setUint32(0, key.length, LITTLE_ENDIAN);
    result.set(key, 4);
  }
  result.set(value, prefix);
  seal(result, treeKey[0]!);
  return result;
}

/** Key and value of a small table's entry, as views. Throws StorageError `corrupt`. */
export function decodeSmall(treeKey: Uint8Array, stored: Uint8Array): { key: Uint8Array; value: Uint8Array } {
  return splitSmall(treeKey, unseal(stored, treeKey[0]!));
}

/** Key and value of a small table's entry, as views. `value` is the stored value without its checksum. */
export function splitSmall(treeKey: Uint8Array, value: Uint8Array): { key: Uint8Array; value: Uint8Array } {
  if (treeKey[1] === LITERAL) return { key: treeKey.subarray(2), value };
  const length = viewOf(value).getUint32(0, LITTLE_ENDIAN);
  return { key: value.subarray(4, 4 + length), value: value.subarray(4 + length) };
}

/** The first key of a small table and the one after its last. */
export function tableRange(table: Table): { start: Uint8Array; end: Uint8Array } {
  const prefix = TABLE_PREFIXES[table];
  return { start: new Uint8Array([prefix]), end: new Uint8Array([prefix + 1]) };
}

/** Writes the checksum into the last four bytes of `bytes`. */
export function seal(bytes: Uint8Array, seed: number): void {
  const end = bytes.length - CHECKSUM_BYTES;
  writeChecksum(bytes, end, crc32c(bytes.subarray(0, end), seed));
}

/** Writes `value` and its checksum to `target` at `offset`. `checksummed` is a part of the value. */
export function sealInto(
  target: Uint8Array,
  offset: number,
  value: Uint8Array,
  seed: number,
  checksummed?: ChecksummedPart,
): void {
  target.set(value, offset);
  const checksum =
    checksummed === undefined ? crc32c(value, seed) : crc32cAround(value, 0, value.length, [checksummed], seed);
  writeChecksum(target, offset + value.length, checksum);
}

/** Returns `stored` without its checksum, as a view. Throws StorageError `corrupt` if the checksum is wrong. */
export function unseal(stored: Uint8Array, seed: number): Uint8Array {
  const value = verifiedValue(stored, seed);
  if (value !== undefined) return value;
  throw new StorageError(StorageErrorKind.Corrupt, `a stored value of ${stored.length} bytes fails its checksum`);
}

/** Returns `stored` without its checksum, as a view; undefined if the checksum is wrong. */
export function verifiedValue(stored: Uint8Array, seed: number): Uint8Array | undefined {
  const end = stored.length - CHECKSUM_BYTES;
  if (end < 0) return undefined;
  const value = stored.subarray(0, end);
  return crc32c(value, seed) === readChecksum(stored, end) ? value : undefined;
}

/** The crc32c of a value with its seed, computed from the stored checksum, which must be valid. */
export function checksumOf(stored: Uint8Array): number {
  return readChecksum(stored, stored.length - CHECKSUM_BYTES);
}

function writeChecksum(target: Uint8Array, at: number, checksum: number): void {
  target[at] = checksum;
  target[at + 1] = checksum >>> 8;
  target[at + 2] = checksum >>> 16;
  target[at + 3] = checksum >>> 24;
}

function readChecksum(source: Uint8Array, at: number): number {
  return (source[at]! | (source[at + 1]! << 8) | (source[at + 2]! << 16) | (source[at + 3]! << 24)) >>> 0;
}
