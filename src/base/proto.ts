/**
 * The protobuf wire format: a reader and a growable writer, independent of any message type.
 *
 *   message = { tag value }        tag = varint(field * 8 + wire type)
 *   wire type 0 varint, 1 eight bytes, 2 length + bytes, 3/4 group (skipped only), 5 four bytes
 *
 * 64-bit integers come in two forms. `int64` reads and writes a number, which is exact in the safe range and has the
 * right sign and magnitude beyond it. That is enough to compare revisions and limits. `bigint64` and `uint64` keep all
 * 64 bits. Byte fields are views of the input and are valid as long as it is.
 *
 * Input is untrusted: malformed data always throws ProtoError, never another error.
 * As in Go, a varint of more than 64 bits is malformed.
 */
import { assert } from './assert.js';
import { copyBytes, utf8Decode, utf8EncodeInto } from './bytes.js';

/** The input is not a valid message. `message` is safe to send to the client. */
export class ProtoError extends Error {
  override readonly name = 'ProtoError';
}

export const WireType = { Varint: 0, Fixed64: 1, Bytes: 2, StartGroup: 3, EndGroup: 4, Fixed32: 5 } as const;

/** Maximum nesting depth. Without it, a 1 MB message could overflow the stack. */
export const NESTING_MAX = 1000;

const TWO_TO_32 = 4_294_967_296;
const TWO_TO_63 = 2 ** 63;
const FIELD_MAX = 536_870_911;

let isLenient = false;

/**
 * Runs `read`, during which all readers drop the excess bits of a varint, and accept any end tag and depth of a group.
 * A log of kvorum 0.7 or earlier may have such a request, which was acknowledged.
 */
export function readLeniently<Value>(read: () => Value): Value {
  isLenient = true;
  try {
    return read();
  } finally {
    isLenient = false;
  }
}

/**
 * A cursor over bytes[position, end).
 *
 * Loop: `while (reader.more()) switch (reader.tag()) { case 0x0a: key = reader.bytes(); break; ...; default: skip }`.
 */
export class ProtoReader {
  private source: Uint8Array;
  /** The source's `buffer`, which is a slow getter. */
  private buffer: ArrayBufferLike | undefined;
  private position: number;
  private end: number;
  private depth = 0;
  // The last varint, as an unsigned low half and a signed high half.
  private low = 0;
  private high = 0;

  constructor(source: Uint8Array, start = 0, end = source.length) {
    this.source = source;
    this.position = start;
    this.end = end;
  }

  /** Returns whether the current message has another field. */
  more(): boolean {
    return this.position < this.end;
  }

  /** The offset in the source of the next byte to read. */
  get offset(): number {
    return this.position;
  }

  /** Reads the next tag (field number * 8 + wire type). Throws if the field number is 0 or too large. */
  tag(): number {
    const first = this.source[this.position] as number;
    let tag = first;
    if (this.position < this.end && first < 0x80) {
      this.position++;
    } else {
      this.varint();
      tag = (this.high >>> 0) * TWO_TO_32 + this.low;
    }
    if (tag < 8 || tag > FIELD_MAX * 8 + 7) {
      throw new ProtoError(`proto: illegal tag ${Math.floor(tag / 8)} (wire type ${tag % 8})`);
    }
    return tag;
  }

  /** Reads a signed 64-bit varint as a number: exact in the safe range, otherwise the nearest double. */
  int64(): number {
    const first = this.source[this.position] as number;
    if (this.position < this.end && first < 0x80) {
      this.position++;
      return first;
    }
    this.varint();
    return this.high * TWO_TO_32 + this.low;
  }

  /** Reads a signed 64-bit varint without loss of precision. */
  bigint64(): bigint {
    this.varint();
    return this.high === 0 ? BigInt(this.low) : (BigInt(this.high) << 32n) | BigInt(this.low);
  }

  /** Reads an unsigned 64-bit varint without loss of precision. */
  uint64(): bigint {
    this.varint();
    return (BigInt(this.high >>> 0) << 32n) | BigInt(this.low);
  }

  /** Reads a varint that must be a non-negative safe integer (an index or a term). */
  safeUint64(): number {
    const value = this.int64();
    if (value < 0 || !Number.isSafeInteger(value)) throw new ProtoError('proto: integer overflow');
    return value;
  }

  /** Reads an int32 or enum varint. Higher bits are truncated, as in Go. */
  int32(): number {
    this.varint();
    return this.low | 0;
  }

  uint32(): number {
    this.varint();
    return this.low;
  }

  bool(): boolean {
    this.varint();
    return this.low !== 0 || this.high !== 0;
  }

  /** The upper 32 bits, unsigned, of the varint that `varint` read last. */
  get highHalf(): number {
    return this.high >>> 0;
  }

  /** The lower 32 bits, unsigned, of the varint that `varint` read last. */
  get lowHalf(): number {
    return this.low;
  }

  /** Reads a byte field and returns a view of it. */
  bytes(): Uint8Array {
    const length = this.length();
    this.buffer ??= this.source.buffer;
    // Avoid subarray: it returns a Buffer for a Buffer and is 50% slower.
    const view = new Uint8Array(this.buffer, this.source.byteOffset + this.position, length);
    this.position += length;
    return view;
  }

  string(): string {
    const length = this.length();
    const start = this.position;
    this.position = start + length;
    const text = utf8Decode(this.source, start, start + length);
    if (text === undefined) throw new ProtoError('proto: string field contains invalid UTF-8');
    return text;
  }

  /** Enters an embedded message. Pass the result to `leave` once `more()` returns false. */
  enter(): number {
    const length = this.length();
    const outerEnd = this.end;
    this.end = this.position + length;
    this.depth++;
    if (this.depth > NESTING_MAX) throw new ProtoError('proto: exceeded maximum recursion depth');
    return outerEnd;
  }

  leave(outerEnd: number): void {
    assert(this.position === this.end, 'left an embedded message before its end');
    this.end = outerEnd;
    this.depth--;
  }

  /** Moves to the end of the message that was entered, and returns that end as an index into the source. */
  skipRest(): number {
    this.position = this.end;
    return this.end;
  }

  /** Skips the value of a field with an unknown number or another wire type, including the contents of a group. */
  skip(tag: number): void {
    const wireType = tag & 7;
    if (wireType === WireType.Varint) this.varint();
    else if (wireType === WireType.Bytes) this.advance(this.length());
    else if (wireType === WireType.Fixed64) this.advance(8);
    else if (wireType === WireType.Fixed32) this.advance(4);
    else if (wireType === WireType.StartGroup) this.skipGroup(tag);
    else if (wireType === WireType.EndGroup) throw new ProtoError('proto: wiretype end group for non-group');
    else throw new ProtoError(`proto: illegal wireType ${wireType}`);
  }

  /** Reads a length prefix. Throws if fewer bytes remain. */
  private length(): number {
    const length = this.int64();
    if (length < 0) throw new ProtoError('proto: negative length found during unmarshaling');
    if (length > this.end - this.position) throw new ProtoError('unexpected EOF');
    return length;
  }

  private advance(count: number): void {
    if (count > this.end - this.position) throw new ProtoError('unexpected EOF');
    this.position += count;
  }

  private skipGroup(startTag: number): void {
    const open = [startTag];
    while (open.length > 0) {
      if (open.length > NESTING_MAX && !isLenient) throw new ProtoError('proto: exceeded maximum recursion depth');
      const tag = this.tag();
      const wireType = tag & 7;
      if (wireType === WireType.StartGroup) open.push(tag);
      else if (wireType !== WireType.EndGroup) this.skip(tag);
      else if (open.pop() !== tag - 1 && !isLenient) throw new ProtoError('proto: mismatching end group marker');
    }
  }

  /** Reads a varint of up to ten bytes into `low` and `high`. */
  varint(): void {
    const { source, end } = this;
    let position = this.position;
    let low = 0;
    let high = 0;
    for (let shift = 0; ; shift += 7) {
      if (position >= end) throw new ProtoError('unexpected EOF');
      const byte = source[position++] as number;
      const bits = byte & 0x7f;
      if (shift < 28) {
        low |= bits << shift;
      } else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else {
        if (shift === 63 && byte > (isLenient ? 0x7f : 1)) throw new ProtoError('proto: integer overflow');
        high |= bits << (shift - 32);
      }
      if (byte < 0x80) break;
    }
    this.position = position;
    this.low = low >>> 0;
    this.high = high | 0;
  }
}

/** Returns the encoded size of a non-negative integer as a varint. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  let size = 5;
  for (let rest = value / 0x8_0000_0000; rest >= 1; rest /= 128) size++;
  return size;
}

/** A larger slab, allocated for one very large message, is not reused. */
const REUSED_SLAB_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Writes consecutive messages into slabs of memory: call `reset()`, write the fields, then call `finish()`.
 *
 *   slab  [ finished | finished | start … position | free ]
 *
 * A finished message is a view of the slab that is never overwritten, so it can be kept without a copy. It keeps the
 * whole slab alive, and its `buffer` also holds other messages: copy it before storing it long-term or passing it to
 * structured clone. Separate small arrays would cost up to ten times as much (an allocation and a finalizer each). If
 * the message is copied immediately, use `view()` instead: the next message overwrites it, so no slabs accumulate.
 *
 * Methods named ...Field write the tag and the value. Unless documented otherwise, they omit proto3's zero value.
 */
export class ProtoWriter {
  private buffer: Uint8Array;
  private start = 0;
  private position = 0;

  constructor(private readonly slabBytes = 65_536) {
    this.buffer = new Uint8Array(slabBytes);
  }

  /** Bytes written since the last reset. */
  get length(): number {
    return this.position - this.start;
  }

  /** Starts a message, discarding any unfinished one. */
  reset(): this {
    if (this.buffer.length > REUSED_SLAB_BYTES_MAX) {
      this.buffer = new Uint8Array(this.slabBytes);
      this.start = 0;
    }
    this.position = this.start;
    return this;
  }

  /** Returns the message as a view that is valid until the next message is started. */
  view(): Uint8Array {
    return this.buffer.subarray(this.start, this.position);
  }

  /** Returns the message as a view that stays valid. */
  finish(): Uint8Array {
    const message = new Uint8Array(this.buffer.buffer as ArrayBuffer, this.start, this.position - this.start);
    // Align each message to 8 bytes, so that its size in a ring does not depend on earlier messages.
    this.start = Math.min(Math.ceil(this.position / 8) * 8, this.buffer.length);
    this.position = this.start;
    return message;
  }

  byte(value: number): void {
    this.reserve(1);
    this.buffer[this.position++] = value;
  }

  /** Writes a non-negative safe integer. */
  varint(value: number): void {
    this.reserve(10);
    const buffer = this.buffer;
    let position = this.position;
    let rest = value;
    while (rest > 0x7fff_ffff) {
      buffer[position++] = (rest & 0x7f) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest > 0x7f) {
      buffer[position++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    buffer[position++] = rest;
    this.position = position;
  }

  /** Writes a 64-bit varint from its unsigned 32-bit halves. */
  varint64(high: number, low: number): void {
    this.reserve(10);
    const buffer = this.buffer;
    let position = this.position;
    let restLow = low >>> 0;
    let restHigh = high >>> 0;
    while (restHigh !== 0 || restLow > 0x7f) {
      buffer[position++] = (restLow & 0x7f) | 0x80;
      restLow = ((restLow >>> 7) | (restHigh << 25)) >>> 0;
      restHigh >>>= 7;
    }
    buffer[position++] = restLow;
    this.position = position;
  }

  /** Writes a signed integer, clamped to 64 bits. Negative values take ten bytes. */
  int64(value: number): void {
    if (value >= 0 && value <= Number.MAX_SAFE_INTEGER) this.varint(value);
    else if (value >= TWO_TO_63) this.varint64(0x7fff_ffff, 0xffff_ffff);
    else if (value < -TWO_TO_63) this.varint64(0x8000_0000, 0);
    else this.varint64(Math.floor(value / TWO_TO_32), value - Math.floor(value / TWO_TO_32) * TWO_TO_32);
  }

  /** Writes the low 64 bits of `value`, which may be signed or unsigned. */
  bigint64(value: bigint): void {
    this.varint64(Number((value >> 32n) & 0xffff_ffffn), Number(value & 0xffff_ffffn));
  }

  /** Writes bytes without a tag or length. */
  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    copyBytes(bytes, this.buffer, this.position);
    this.position += bytes.length;
  }

  tag(field: number, wireType: number): void {
    this.varint(field * 8 + wireType);
  }

  int64Field(field: number, value: number): void {
    if (value === 0) return;
    this.tag(field, WireType.Varint);
    this.int64(value);
  }

  bigint64Field(field: number, value: bigint): void {
    if (value === 0n) return;
    this.tag(field, WireType.Varint);
    this.bigint64(value);
  }

  boolField(field: number, value: boolean): void {
    if (!value) return;
    this.tag(field, WireType.Varint);
    this.byte(1);
  }

  bytesField(field: number, value: Uint8Array): void {
    if (value.length > 0) this.messageField(field, value);
  }

  stringField(field: number, value: string): void {
    if (value !== '' && !this.shortAsciiField(field, value)) this.textField(field, value);
  }

  /** Writes a string, sizing the length prefix as if it were ASCII. Moves it in the rare case that the prefix grows. */
  private textField(field: number, value: string): void {
    this.tag(field, WireType.Bytes);
    this.reserve(10 + 3 * value.length);
    const guessed = varintSize(value.length);
    const written = utf8EncodeInto(value, this.buffer, this.position + guessed);
    const size = varintSize(written);
    if (size !== guessed) {
      const from = this.position + guessed;
      this.buffer.copyWithin(this.position + size, from, from + written);
    }
    this.varint(written);
    this.position += written;
  }

  /** Fast path for up to 64 ASCII characters. Returns false and writes nothing for any other string. */
  private shortAsciiField(field: number, value: string): boolean {
    const length = value.length;
    if (length > 64) return false;
    const previousLength = this.length;
    this.tag(field, WireType.Bytes);
    this.byte(length);
    this.reserve(length);
    const { buffer, position } = this;
    for (let i = 0; i < length; i++) {
      const code = value.charCodeAt(i);
      if (code > 0x7f) {
        this.position = this.start + previousLength;
        return false;
      }
      buffer[position + i] = code;
    }
    this.position = position + length;
    return true;
  }

  /** Writes an already encoded embedded message, even if it is empty. */
  messageField(field: number, encoded: Uint8Array): void {
    this.tag(field, WireType.Bytes);
    this.varint(encoded.length);
    this.raw(encoded);
  }

  /** Starts an embedded message whose length is not known yet. Pass the result to `close`. */
  open(field: number): number {
    this.tag(field, WireType.Bytes);
    this.byte(0);
    return this.position - this.start;
  }

  /** Finishes an embedded message. Writes its length, and moves the body if the length needs more than one byte. */
  close(opened: number): void {
    const length = this.length - opened;
    if (length < 0x80) {
      this.buffer[this.start + opened - 1] = length;
      return;
    }
    // Reserve the longest varint now: growing the buffer below would lose the bytes after `position`.
    this.reserve(10);
    const extra = varintSize(length) - 1;
    const bodyStart = this.start + opened;
    this.buffer.copyWithin(bodyStart + extra, bodyStart, this.position);
    this.position = bodyStart - 1;
    this.varint(length);
    this.position += length;
  }

  /** Ensures capacity for `count` more bytes. If the slab is too small, moves the current message to a new one. */
  private reserve(count: number): void {
    if (this.position + count <= this.buffer.length) return;
    const written = this.position - this.start;
    const slab = new Uint8Array(Math.max(this.slabBytes, 2 * (written + count)));
    slab.set(this.buffer.subarray(this.start, this.position));
    this.buffer = slab;
    this.start = 0;
    this.position = written;
  }
}
