/**
 * Small helpers over Uint8Array: order, equality, hex, UTF-8 and big-endian 64-bit integers.
 *
 * Nothing here copies unless its name says so. A 64-bit integer is a number where the caller knows that it is a safe
 * integer (indexes, terms, revisions) and a bigint where all 64 bits count (member, cluster and lease ids).
 */
import { assert } from './assert.js';

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

const TWO_TO_32 = 4_294_967_296;
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Above this length, a call into C++ is cheaper than a loop over the bytes. */
const LOOP_BYTES_MAX = 64;
/** Long arrays often differ within this many bytes, which saves that call. */
const HEAD_BYTES = 8;

/** Returns whether `length` bytes are processed faster by Buffer than by a loop. The console's page has no Buffer. */
export function prefersBuffer(length: number): boolean {
  return length > LOOP_BYTES_MAX && typeof Buffer !== 'undefined';
}

/**
 * Compares lexicographically by byte; a proper prefix sorts first. Returns a negative number, 0 or a positive number.
 */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  const end = prefersBuffer(length) ? HEAD_BYTES : length;
  for (let i = 0; i < end; i++) {
    const difference = (left[i] as number) - (right[i] as number);
    if (difference !== 0) return difference;
  }
  return end < length ? Buffer.compare(left, right) : left.length - right.length;
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  for (let i = 0; i < left.length; i++) {
    if (left[i] !== right[i]) return false;
  }
  return true;
}

/** Returns a new array with the parts concatenated. */
export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const result = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    result.set(part, offset);
    offset += part.length;
  }
  return result;
}

/** From this size on, a call into C++ is cheaper than V8's built-in copy from or to shared memory. */
const NATIVE_COPY_BYTES_MIN = 2048;

/** Copies `source` to `target` at `offset`, using the fastest method for its length. The two must not overlap. */
export function copyBytes(source: Uint8Array, target: Uint8Array, offset: number): void {
  const length = source.length;
  if (length >= NATIVE_COPY_BYTES_MIN) {
    // Filling with a full-length pattern is a single memcpy, regardless of alignment.
    Buffer.prototype.fill.call(target, source, offset, offset + length);
  } else if (length > 16) {
    target.set(source, offset);
  } else {
    for (let i = 0; i < length; i++) target[offset + i] = source[i] as number;
  }
}

/** From this size on, zeroing memory that is about to be overwritten costs more than a call into C++. */
const UNZEROED_BYTES_MIN = 4096;

/**
 * Allocates possibly uninitialized memory with the same alignment as `address`. V8 copies from shared memory word by
 * word if both sides have the same alignment, and otherwise byte by byte, which is five times slower.
 */
export function allocateAligned(address: number, length: number): Uint8Array<ArrayBuffer> {
  const offset = address & 7;
  const bytes = offset + length;
  const buffer = bytes < UNZEROED_BYTES_MIN ? new ArrayBuffer(bytes) : Buffer.allocUnsafeSlow(bytes).buffer;
  return new Uint8Array(buffer as ArrayBuffer, offset, length);
}

/** Returns a copy with its own memory. For large arrays it is faster than `slice`, which first zeroes that memory. */
export function cloneBytes(source: Uint8Array): Uint8Array<ArrayBuffer> {
  const copy = allocateAligned(0, source.length);
  copyBytes(source, copy, 0);
  return copy;
}

/** Returns a plain Uint8Array on the same memory. Its `slice` copies, unlike that of a Buffer. */
export function plainBytes({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** Returns the smallest key greater than `key`, in the order of compareBytes. */
export function successorKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Returns whether a request's `range_end` is a single zero byte, which means no upper bound. */
export function isOpenEnded(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

/** Returns lowercase hex with two digits per byte. */
export function bytesToHex(bytes: Uint8Array): string {
  let hex = '';
  for (const byte of bytes) hex += byte.toString(16).padStart(2, '0');
  return hex;
}

export function utf8Encode(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Writes `text` as UTF-8 at `offset` and returns the byte length. `target` needs three bytes per UTF-16 code unit. */
export function utf8EncodeInto(text: string, target: Uint8Array, offset: number): number {
  return encoder.encodeInto(text, target.subarray(offset)).written;
}

/** Decodes bytes[start, end), which may be shared memory. Returns undefined if they are not valid UTF-8. */
export function utf8Decode(bytes: Uint8Array, start = 0, end = bytes.length): string | undefined {
  if (end - start <= 64) {
    const ascii = asciiDecode(bytes, start, end);
    if (ascii !== undefined) return ascii;
  }
  const view = bytes.subarray(start, end);
  try {
    // TextDecoder rejects shared memory. The console's page has no global SharedArrayBuffer to compare with.
    return decoder.decode(bytes.buffer instanceof ArrayBuffer ? view : new Uint8Array(view));
  } catch {
    return undefined;
  }
}

function asciiDecode(bytes: Uint8Array, start: number, end: number): string | undefined {
  let text = '';
  for (let i = start; i < end; i++) {
    const byte = bytes[i] as number;
    if (byte > 0x7f) return undefined;
    text += String.fromCharCode(byte);
  }
  return text;
}

/** Writes a non-negative safe integer as 8 bytes, most significant first. */
export function writeUint64BE(target: Uint8Array, offset: number, value: number): void {
  writeUint32BE(target, offset, Math.floor(value / TWO_TO_32));
  writeUint32BE(target, offset + 4, value >>> 0);
}

/** Reads 8 bytes as a number; asserts that it is a safe integer. */
export function readUint64BE(source: Uint8Array, offset: number): number {
  const value = readUint32BE(source, offset) * TWO_TO_32 + readUint32BE(source, offset + 4);
  assert(Number.isSafeInteger(value), 'a 64-bit integer is beyond the safe range', { value });
  return value;
}

/** Writes the low 64 bits of `value`, most significant byte first. */
export function writeBigUint64BE(target: Uint8Array, offset: number, value: bigint): void {
  writeUint32BE(target, offset, Number((value >> 32n) & 0xffff_ffffn));
  writeUint32BE(target, offset + 4, Number(value & 0xffff_ffffn));
}

export function readBigUint64BE(source: Uint8Array, offset: number): bigint {
  return (BigInt(readUint32BE(source, offset)) << 32n) | BigInt(readUint32BE(source, offset + 4));
}

function writeUint32BE(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value >>> 24;
  target[offset + 1] = value >>> 16;
  target[offset + 2] = value >>> 8;
  target[offset + 3] = value;
}

function readUint32BE(source: Uint8Array, offset: number): number {
  const high = ((source[offset] as number) << 24) | ((source[offset + 1] as number) << 16);
  return (high | ((source[offset + 2] as number) << 8) | (source[offset + 3] as number)) >>> 0;
}

/** Returns whether a field of a message holds bytes. `instanceof` would miss a Buffer in a test runner's sandbox. */
export function isByteArray(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value);
}
