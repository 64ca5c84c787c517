/**
 * CRC-32C (Castagnoli): the checksum of etcd's logs and of HashKV, and of our own records.
 *
 * Parameters (RFC 3720 §12.1, appendix B.4): reflected polynomial 0x82F63B78, initial value and final xor 0xFFFFFFFF.
 * The check value of the ASCII digits '123456789' is 0xE3069283. Node's `zlib.crc32` has another polynomial.
 *
 * It uses slicing: table[k][b] is the checksum of byte b followed by k zero bytes, so the lookups of one step are
 * independent. Short inputs are processed here, 8 bytes per step. Long ones are copied into a WebAssembly module
 * (crc32c-module.ts) that processes 16 bytes per step, which is twice as fast. From a few hundred bytes on, they are
 * first folded to a short remainder, which is several times faster again.
 *
 * Invariant: crc32c(a ‖ b) === crc32c(b, crc32c(a)), for every split.
 *
 * The checksum is linear in its initial value: crc32c(b, p) ^ crc32c(b, q) is (p ^ q) multiplied by x^(8 · length of b)
 * modulo the polynomial. Once bytes have been checksummed, their checksum for any other `previous` can therefore be
 * computed without reading them again (crc32cRebase). This takes 0.05 µs per byte of the length value.
 */
import {
  BYTE_FOLD_REST_BYTES,
  REST_AT,
  STEP_BYTES,
  startModule,
  TABLE_BYTES,
  WINDOW_AT,
  WINDOW_BYTES,
  WORD_FOLD_REST_BYTES,
} from './crc32c-module.js';

const POLYNOMIAL_REFLECTED = 0x82f63b78;
/** From this size on, the WebAssembly path saves more than the copy and the call cost. */
const LONG_BYTES_MIN = 128;
/** From these sizes on, each fold saves more than it costs. */
const BYTE_FOLD_BYTES_MIN = 2 * BYTE_FOLD_REST_BYTES;
const WORD_FOLD_BYTES_MIN = 6 * 1024;

const table = buildTable();

/** Processes the whole steps (STEP_BYTES each) of `bytes`. A register is an inverted checksum. */
type LongUpdater = (bytes: Uint8Array, register: number) => number;
/** Created lazily, so a thread without long inputs does not pay for it. */
let updateLong: LongUpdater | undefined;

/**
 * Returns the checksum of `bytes` as an unsigned 32-bit number. `previous` is the checksum of the preceding bytes, so a
 * long input can be processed in chunks.
 */
export function crc32c(bytes: Uint8Array, previous = 0): number {
  if (bytes.length < LONG_BYTES_MIN) return ~updateShort(bytes, 0, ~previous) >>> 0;
  updateLong ??= createLongUpdater();
  const end = bytes.length - (bytes.length % STEP_BYTES);
  let register = ~previous;
  for (let at = 0; at < end; at += WINDOW_BYTES) {
    register = updateLong(bytes.length <= WINDOW_BYTES ? bytes : bytes.subarray(at, at + WINDOW_BYTES), register);
  }
  return ~updateShort(bytes, end, register) >>> 0;
}

/**
 * Returns crc32c(bytes, previous) without reading the bytes, given `checksum` = crc32c(bytes, oldPrevious) and their
 * `length`.
 */
export function crc32cRebase(previous: number, checksum: number, oldPrevious: number, length: number): number {
  powers ??= buildPowers();
  let difference = previous ^ oldPrevious;
  for (let rest = length, level = 0; rest > 0; rest >>>= 8, level += 256) {
    if ((rest & 0xff) !== 0) difference = multiply(difference, powers[level + (rest & 0xff)]!);
  }
  return (checksum ^ difference) >>> 0;
}

/** Bytes with a known crc32c, and their offset in a larger buffer. */
export interface ChecksummedPart {
  readonly at: number;
  readonly data: Uint8Array;
  readonly checksum: number;
}

/** Returns crc32c(bytes.subarray(from, to), previous) without reading `parts`, which must ascend within that range. */
export function crc32cAround(
  bytes: Uint8Array,
  from: number,
  to: number,
  parts: readonly ChecksummedPart[],
  previous: number,
): number {
  let crc = previous;
  let next = from;
  for (const { at, data, checksum } of parts) {
    crc = crc32cRebase(crc32c(bytes.subarray(next, at), crc), checksum, 0, data.length);
    next = at + data.length;
  }
  return crc32c(bytes.subarray(next, to), crc);
}

/**
 * Returns crc32c(bytes.subarray(from, to)), given `checksum` = crc32c(bytes). Reads only the bytes outside the range.
 */
export function crc32cWithin(bytes: Uint8Array, from: number, to: number, checksum: number): number {
  rowOfTop ??= buildRowOfTop();
  let register = ~checksum;
  for (let at = bytes.length - 1; at >= to; at -= 1) {
    const row = rowOfTop[register >>> 24]!;
    register = ((register ^ table[row]!) << 8) | (row ^ bytes[at]!);
  }
  return crc32cRebase(0, ~register, crc32c(bytes.subarray(0, from)), to - from);
}

/** Maps a top byte to its row in the first table. Top bytes are unique, so a step can be undone. Built lazily. */
let rowOfTop: Uint8Array | undefined;

function buildRowOfTop(): Uint8Array {
  const rows = new Uint8Array(256);
  for (let row = 0; row < 256; row += 1) rows[table[row]! >>> 24] = row;
  return rows;
}

/** x^(8 · byte · 256^level) at [level * 256 + byte]. Built lazily. */
let powers: Int32Array | undefined;

function buildPowers(): Int32Array {
  const entries = new Int32Array(4 * 256);
  let factor = 1 << 23;
  for (let at = 0; at < entries.length; at += 256) {
    // The highest bit is x^0.
    entries[at] = 1 << 31;
    for (let byte = 1; byte < 256; byte += 1) entries[at + byte] = multiply(entries[at + byte - 1]!, factor);
    factor = multiply(entries[at + 255]!, factor);
  }
  return entries;
}

/** Multiplies modulo the polynomial. */
function multiply(left: number, right: number): number {
  let product = 0;
  let shifted = right;
  for (let bit = 31; bit >= 0; bit -= 1) {
    product ^= shifted & -((left >>> bit) & 1);
    shifted = (shifted >>> 1) ^ (POLYNOMIAL_REFLECTED & -(shifted & 1));
  }
  return product;
}

/** Like {@link crc32c}, but never loads WebAssembly. For threads that checksum only a few kilobytes. */
export function crc32cInJavaScript(bytes: Uint8Array, previous = 0): number {
  return ~updateShort(bytes, 0, ~previous) >>> 0;
}

/** Makes this thread compute checksums without WebAssembly, whose memory reserves about 10 GiB of address space. */
export function avoidWebAssembly(): void {
  updateLong ??= updateLongInJavaScript;
}

function updateLongInJavaScript(bytes: Uint8Array, register: number): number {
  return updateShort(bytes.subarray(0, bytes.length - (bytes.length % STEP_BYTES)), 0, register);
}

function createLongUpdater(): LongUpdater {
  try {
    return createWebAssemblyUpdater();
  } catch (error) {
    // The process has no address space left for the module's memory.
    if (error instanceof RangeError) return updateLongInJavaScript;
    throw error;
  }
}

function createWebAssemblyUpdater(): LongUpdater {
  const { memory, sum, foldBytes, foldWords } = startModule();
  new Int32Array(memory.buffer, 0, table.length).set(table);
  const all = new Uint8Array(memory.buffer);
  const firstWord = new Int32Array(memory.buffer, WINDOW_AT, 1);
  return (bytes, register) => {
    all.set(bytes, WINDOW_AT);
    const end = WINDOW_AT + bytes.length - (bytes.length % STEP_BYTES);
    if (bytes.length < BYTE_FOLD_BYTES_MIN) return sum(WINDOW_AT, end, register);
    // With the register in the first word, the bytes that folding clears add nothing to a register of 0.
    firstWord[0]! ^= register;
    if (bytes.length < WORD_FOLD_BYTES_MIN) {
      foldBytes(WINDOW_AT, end);
      return sum(REST_AT, REST_AT + BYTE_FOLD_REST_BYTES, 0);
    }
    foldWords(WINDOW_AT, end);
    return sum(REST_AT, REST_AT + WORD_FOLD_REST_BYTES, 0);
  };
}

/** Processes the bytes from offset `from` on in JavaScript. */
function updateShort(bytes: Uint8Array, from: number, register: number): number {
  const end = bytes.length;
  const endOfSteps = end - ((end - from) & 7);
  let crc = register;
  let at = from;
  while (at < endOfSteps) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      table[1792 + (crc & 0xff)]! ^
      table[1536 + ((crc >>> 8) & 0xff)]! ^
      table[1280 + ((crc >>> 16) & 0xff)]! ^
      table[1024 + (crc >>> 24)]! ^
      table[768 + bytes[at + 4]!]! ^
      table[512 + bytes[at + 5]!]! ^
      table[256 + bytes[at + 6]!]! ^
      table[bytes[at + 7]!]!;
    at += 8;
  }
  while (at < end) {
    crc = (crc >>> 8) ^ table[(crc ^ bytes[at]!) & 0xff]!;
    at += 1;
  }
  return crc;
}

/** Builds STEP_BYTES consecutive tables of 256 entries. */
function buildTable(): Int32Array {
  const entries = new Int32Array((STEP_BYTES * TABLE_BYTES) / 4);
  for (let byte = 0; byte < 256; byte += 1) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL_REFLECTED : crc >>> 1;
    entries[byte] = crc;
  }
  for (let at = 256; at < entries.length; at += 1) {
    const shorter = entries[at - 256]!;
    entries[at] = (shorter >>> 8) ^ entries[shorter & 0xff]!;
  }
  return entries;
}
