/**
 * Splits a body into its consecutive JSON objects as the bytes arrive.
 *
 *     complete in a chunk -> passed on without a copy
 *     split by a chunk    -> collected in blocks, up to `bytesMax`, and joined when it is complete
 *
 * An object that never becomes complete uses little more memory than its bytes.
 *
 * The splitter also limits the cost of parsing an object, which blocks all other clients: its length, and its number of
 * brackets, colons and commas outside of strings. 32768 of these are 4,000 puts in a transaction, or a few milliseconds
 * of the main thread.
 *
 * The splitter only finds the end of each object, by counting brackets outside of strings. The reader checks the JSON.
 * These characters are ASCII, so UTF-8 need not be decoded.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';

export interface ObjectSink {
  /** An object, valid during the call. Returns false to stop reading. */
  onObject(bytes: Uint8Array): boolean;
  /** An object is longer than allowed: `length` so far. Nothing more is read. */
  onTooLarge(length: number): void;
  /** An object has more than `marksMax` brackets, colons and commas. Nothing more is read. */
  onTooMany(marksMax: number): void;
  /** Something other than an object starts with this character. Nothing more is read. */
  onOther(character: string): void;
}

/** Small parts share a block of up to this size. */
const BLOCK_BYTES_MAX = 16 * 1024;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const COLON = 0x3a;
const WHITESPACE = [0x20, 0x09, 0x0a, 0x0d];
const MARKS_MAX = 32_768;

export class JsonSplitter {
  readonly #bytesMax: number;
  /** The beginning of a split object: full blocks, and the last one. */
  #held: Uint8Array[] = [];
  #last: Uint8Array = EMPTY_BYTES;
  /** How much of the last block is used. */
  #lastLength = 0;
  #heldLength = 0;
  #depth = 0;
  /** The number of brackets, colons and commas in the object so far. */
  #marks = 0;
  #inString = false;
  /** The next byte is escaped. */
  #escaped = false;

  /** `bytesMax` limits the length of an object. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether an object has begun and is not complete. */
  get midObject(): boolean {
    return this.#depth > 0;
  }

  /** The bytes that are kept of an incomplete object. */
  get heldBytes(): number {
    return this.#heldLength;
  }

  /** Reads the next chunk of the body. */
  read(bytes: Uint8Array, sink: ObjectSink): void {
    let start = 0;
    let at = 0;
    while (at < bytes.length) {
      if (this.#depth === 0) {
        start = skipWhitespace(bytes, at);
        if (start === bytes.length) return;
        if (bytes[start] !== 0x7b) return sink.onOther(String.fromCharCode(bytes[start]!));
        at = start;
        this.#marks = 0;
      }
      at = this.#scan(bytes, at);
      if (this.#marks > MARKS_MAX) return sink.onTooMany(MARKS_MAX);
      const length = this.#heldLength + at - start;
      if (length > this.#bytesMax) return sink.onTooLarge(length);
      if (this.#depth > 0) return this.#hold(bytes.subarray(start, at));
      if (!sink.onObject(this.#whole(bytes.subarray(start, at)))) return;
      start = at;
    }
  }

  /** Returns the position after the object's last byte, or the end of the chunk. */
  #scan(bytes: Uint8Array, from: number): number {
    let at = from;
    while (at < bytes.length) {
      if (this.#inString) {
        at = this.#skipString(bytes, at);
        continue;
      }
      const byte = bytes[at++];
      if (byte === QUOTE) this.#inString = true;
      else if (byte === COMMA || byte === COLON) this.#marks += 1;
      else if (byte === 0x7b || byte === 0x5b) {
        this.#depth += 1;
        this.#marks += 1;
      } else if (byte === 0x7d || byte === 0x5d) {
        this.#depth -= 1;
        if (this.#depth === 0) return at;
      }
    }
    return at;
  }

  /** Returns the position after the string's closing quote, or the end of the chunk. */
  #skipString(bytes: Uint8Array, from: number): number {
    let at = from;
    if (this.#escaped) at += 1;
    this.#escaped = false;
    // Within a string only quotes and backslashes matter, so the search is fast.
    while (at < bytes.length) {
      const byte = bytes[at++];
      if (byte === QUOTE) {
        this.#inString = false;
        return at;
      }
      if (byte !== BACKSLASH) continue;
      this.#escaped = at === bytes.length;
      at += 1;
    }
    return bytes.length;
  }

  /** Joins the object, whose last part in this chunk is `rest`. */
  #whole(rest: Uint8Array): Uint8Array {
    if (this.#heldLength === 0) return rest;
    this.#hold(rest);
    const whole = Buffer.concat([...this.#held, this.#last.subarray(0, this.#lastLength)]);
    this.#held = [];
    this.#last = EMPTY_BYTES;
    this.#lastLength = 0;
    this.#heldLength = 0;
    return whole;
  }

  #hold(part: Uint8Array): void {
    const fitting = part.subarray(0, this.#last.length - this.#lastLength);
    this.#last.set(fitting, this.#lastLength);
    this.#lastLength += fitting.length;
    this.#heldLength += fitting.length;
    if (fitting.length === part.length) return;
    const rest = part.subarray(fitting.length);
    this.#held.push(this.#last);
    this.#last = new Uint8Array(Math.max(rest.length, Math.min(this.#heldLength, BLOCK_BYTES_MAX)));
    this.#last.set(rest);
    this.#lastLength = rest.length;
    this.#heldLength += rest.length;
  }
}

function skipWhitespace(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && WHITESPACE.includes(bytes[at]!)) at++;
  return at;
}
