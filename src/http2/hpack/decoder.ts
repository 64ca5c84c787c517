/**
 * HPACK decoder (RFC 7541 §3, §6): header block bytes -> fields, in order.
 *
 *     1xxxxxxx  indexed field            01xxxxxx  literal, added to the table
 *     001xxxxx  table size update        0000xxxx  literal, not added        0001xxxx  literal, never indexed
 *
 * Every block must be decoded, even if its message is rejected, because the table is shared with the peer. A failure is
 * a connection error (COMPRESSION_ERROR), after which the decoder must not be used again.
 */
import { DynamicTable } from './dynamic-table.js';
import { HeaderField } from './field.js';
import { huffmanDecode } from './huffman.js';
import { STATIC_TABLE, STATIC_TABLE_LENGTH } from './static-table.js';

/** Receives the fields of a block one by one. Returning false aborts decoding because there are too many. */
export interface FieldSink {
  field(field: HeaderField): unknown;
}

const TOO_MANY = 'too many fields';

/** Larger integers are a connection error; no valid index, size or length comes close (RFC 7541 §5.1). */
const INTEGER_MAX = 2 ** 28;
const INVALID_INTEGER = -1;

export class Decoder {
  readonly #table: DynamicTable;
  readonly #tableBytesMax: number;
  /** Decoded octets of the string that is being read; grows to the longest one seen. */
  #scratch = new Uint8Array(256);
  #bytes: Uint8Array = new Uint8Array(0);
  #at = 0;
  #to = 0;

  /** `tableBytesMax` is the SETTINGS_HEADER_TABLE_SIZE that we announced. */
  constructor(tableBytesMax: number) {
    this.#tableBytesMax = tableBytesMax;
    this.#table = new DynamicTable(tableBytesMax);
  }

  /** Changes whenever the table does. While it stays the same, equal blocks decode to equal fields. */
  get tableVersion(): number {
    return this.#table.version;
  }

  /** The table's contents, for tests and debugging: newest first. */
  tableFields(): HeaderField[] {
    const fields: HeaderField[] = [];
    for (let offset = 0; offset < this.#table.length; offset += 1) fields.push(this.#table.get(offset)!);
    return fields;
  }

  get tableSizeBytes(): number {
    return this.#table.sizeBytes;
  }

  /** Decodes the block `bytes[from, to)`. Returns an error description, or undefined on success. */
  decode(bytes: Uint8Array, from: number, to: number, sink: FieldSink): string | undefined {
    this.#bytes = bytes;
    this.#at = from;
    this.#to = to;
    let first = true;
    while (this.#at < to) {
      const octet = bytes[this.#at]!;
      if (octet >= 0x80) {
        const field = this.#lookup(
          octet === 0xff || octet === 0x80 ? this.#readInteger(0x7f) : this.#readShortIndex(octet),
        );
        if (field === undefined) return 'index outside of the tables';
        if (sink.field(field) === false) return TOO_MANY;
      } else if (octet >= 0x20 && octet < 0x40) {
        if (!first) return 'table size update after a field';
        const sizeBytes = this.#readInteger(0x1f);
        if (sizeBytes === INVALID_INTEGER || sizeBytes > this.#tableBytesMax) return 'table size above the limit';
        this.#table.resize(sizeBytes);
        continue;
      } else {
        const field = this.#readLiteral(octet >= 0x40 ? 0x3f : 0x0f);
        if (field === undefined) return 'invalid literal field';
        if (octet >= 0x40) this.#table.insert(field);
        if (sink.field(field) === false) return TOO_MANY;
      }
      first = false;
    }
    return undefined;
  }

  /** Reads an index that fits in the prefix. This is the common case and takes one octet. */
  #readShortIndex(octet: number): number {
    this.#at += 1;
    return octet & 0x7f;
  }

  #lookup(index: number): HeaderField | undefined {
    if (index <= 0) return undefined;
    if (index <= STATIC_TABLE_LENGTH) return STATIC_TABLE[index];
    return this.#table.get(index - STATIC_TABLE_LENGTH - 1);
  }

  #readLiteral(prefixMax: number): HeaderField | undefined {
    const index = this.#readInteger(prefixMax);
    if (index === INVALID_INTEGER) return undefined;
    const name = index === 0 ? this.#readString() : this.#lookup(index)?.name;
    if (name === undefined) return undefined;
    const value = this.#readString();
    if (value === undefined) return undefined;
    return new HeaderField(name, value);
  }

  /** Reads an integer with the prefix mask `prefixMax` (RFC 7541 §5.1). Returns -1 if it is truncated or too large. */
  #readInteger(prefixMax: number): number {
    const bytes = this.#bytes;
    let value = bytes[this.#at]! & prefixMax;
    this.#at += 1;
    if (value < prefixMax) return value;
    for (let shift = 0; shift <= 28; shift += 7) {
      if (this.#at >= this.#to) return INVALID_INTEGER;
      const octet = bytes[this.#at]!;
      this.#at += 1;
      value += (octet & 0x7f) * 2 ** shift;
      if (octet < 0x80) return value <= INTEGER_MAX ? value : INVALID_INTEGER;
    }
    return INVALID_INTEGER;
  }

  #readString(): string | undefined {
    if (this.#at >= this.#to) return undefined;
    const isHuffman = this.#bytes[this.#at]! >= 0x80;
    const length = this.#readInteger(0x7f);
    if (length === INVALID_INTEGER || length > this.#to - this.#at) return undefined;
    const from = this.#at;
    this.#at += length;
    if (!isHuffman) return octetString(this.#bytes, from, this.#at);
    const decodedMax = Math.floor((length * 8) / 5);
    if (decodedMax > this.#scratch.length) this.#scratch = new Uint8Array(decodedMax * 2);
    const decoded = huffmanDecode(this.#bytes, from, this.#at, this.#scratch);
    return decoded === -1 ? undefined : octetString(this.#scratch, 0, decoded);
  }
}

/** Above this length a native copy is faster. */
const SHORT_BYTES_MAX = 1_024;

/** Returns `bytes[from, to)` as a string with one character per octet. */
function octetString(bytes: Uint8Array, from: number, to: number): string {
  if (to - from > SHORT_BYTES_MAX)
    return Buffer.from(bytes.buffer, bytes.byteOffset + from, to - from).toString('latin1');
  return String.fromCharCode.apply(null, bytes.subarray(from, to) as unknown as number[]);
}
