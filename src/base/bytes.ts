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

/** Byte-wise order, a proper prefix first: negative, zero or positive. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  for (let i = 0; i < length; i++) {
    const difference = (left[i] as number) - (right[i] as number);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  for (let i = 0; i < left.length; i++) {
    if (left[i] !== right[i]) return false;
  }
  return true;
}

/** One new array with the parts behind each other. */
export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/** From here on a call into C++ costs less than V8's own way to copy from or to shared memory. */
const nativeCopyBytesMin = 2048;

/** Copies `source` to `target` at `offset`, in the quickest way for its length. The two must not overlap. */
export function copyBytes(source: Uint8Array, target: Uint8Array, offset: number): void {
  const length = source.length;
  if (length >= nativeCopyBytesMin) {
    // Filling with a pattern of the full length is one memcpy, however the two are aligned.
    Buffer.prototype.fill.call(target, source, offset, offset + length);
  } else if (length > 16) {
    target.set(source, offset);
  } else {
    for (let i = 0; i < length; i++) target[offset + i] = source[i] as number;
  }
}

/** From here on zeros that are written over at once cost more than a call into C++. */
const unzeroedBytesMin = 4096;

/**
 * Memory for a copy of bytes that stand at `address`, with what it held before. V8 copies from shared memory by words when
 * both sides are aligned alike, and byte by byte, five times as slowly, otherwise: so it begins where they do.
 */
export function memoryLike(address: number, length: number): Uint8Array<ArrayBuffer> {
  const offset = address & 7;
  const bytes = offset + length;
  const buffer = bytes < unzeroedBytesMin ? new ArrayBuffer(bytes) : Buffer.allocUnsafeSlow(bytes).buffer;
  return new Uint8Array(buffer as ArrayBuffer, offset, length);
}

/** The first key greater than this one, in the order of compareBytes. */
export function keyBehind(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Whether the `range_end` of a request says that there is no upper bound: one zero byte. */
export function isOpenEnded(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

/** Lower-case hex, two digits a byte. */
export function bytesToHex(bytes: Uint8Array): string {
  let hex = '';
  for (const byte of bytes) hex += byte.toString(16).padStart(2, '0');
  return hex;
}

export function utf8Encode(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Writes the text's UTF-8 at `offset` and returns its length; `target` has room for three bytes a UTF-16 unit. */
export function utf8EncodeInto(text: string, target: Uint8Array, offset: number): number {
  return encoder.encodeInto(text, target.subarray(offset)).written;
}

/** The text in bytes[start, end), or undefined when it is not valid UTF-8. Works on shared memory too. */
export function utf8Decode(bytes: Uint8Array, start = 0, end = bytes.length): string | undefined {
  if (end - start <= 64) {
    const ascii = asciiDecode(bytes, start, end);
    if (ascii !== undefined) return ascii;
  }
  const view = bytes.subarray(start, end);
  try {
    // TextDecoder refuses shared memory.
    return decoder.decode(bytes.buffer instanceof SharedArrayBuffer ? new Uint8Array(view) : view);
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
