/**
 * A request's header section and its validation (RFC 9113 §8.1.1, §8.2, §8.3).
 *
 * `HeadBuilder` receives the fields of one block from the HPACK decoder. If the block is too large it keeps counting,
 * so that the decoder processes all of it, but stores nothing beyond the limit.
 *
 * A finished head is immutable and may be shared by all requests with the same header bytes.
 */
import type { FieldSink } from './hpack/decoder.js';
import { FieldKind, type HeaderField } from './hpack/field.js';

export interface RequestHead {
  readonly method: string;
  readonly scheme: string;
  readonly path: string;
  /** `:authority`, or an empty string. */
  readonly authority: string;
  /** The regular fields in wire order. */
  readonly fields: readonly HeaderField[];
  /** `content-length`, or -1. */
  readonly contentLength: number;
  /** Sum of the fields' sizes, as SETTINGS_MAX_HEADER_LIST_SIZE counts them. */
  readonly listBytes: number;
  /** Cache slot for the layer above, so that it analyzes a head shared by many requests only once. */
  memo: unknown;
}

/** Bit mask of the required pseudo-headers, by kind. */
const REQUIRED_PSEUDO = (1 << FieldKind.Method) | (1 << FieldKind.Scheme) | (1 << FieldKind.Path);

export class HeadBuilder implements FieldSink {
  readonly #listBytesMax: number;
  readonly #fieldsMax: number;
  #fields: HeaderField[] = [];
  #listBytes = 0;
  #fieldsSeen = 0;
  #pseudoSeen = 0;
  #malformed = false;
  #method = '';
  #scheme = '';
  #path = '';
  #authority = '';
  #contentLength = -1;

  /**
   * `listBytesMax` limits the total field size, counted as for SETTINGS_MAX_HEADER_LIST_SIZE. Decoding is aborted above
   * twice that size or above `fieldsMax` fields.
   */
  constructor(listBytesMax: number, fieldsMax: number) {
    this.#listBytesMax = listBytesMax;
    this.#fieldsMax = fieldsMax;
  }

  /** Resets the builder for a new block. */
  start(): void {
    this.#fields = [];
    this.#listBytes = 0;
    this.#fieldsSeen = 0;
    this.#pseudoSeen = 0;
    this.#malformed = false;
    this.#method = '';
    this.#scheme = '';
    this.#path = '';
    this.#authority = '';
    this.#contentLength = -1;
  }

  field(field: HeaderField): boolean {
    this.#listBytes += field.sizeBytes;
    this.#fieldsSeen += 1;
    if (this.#listBytes <= this.#listBytesMax) this.#add(field);
    return this.#listBytes <= 2 * this.#listBytesMax && this.#fieldsSeen <= this.#fieldsMax;
  }

  #add(field: HeaderField): void {
    if (field.malformed) this.#malformed = true;
    const kind = field.kind;
    if (kind === FieldKind.Regular) {
      this.#fields.push(field);
    } else if (kind >= FieldKind.ContentLength) {
      this.#addRegular(field);
    } else {
      this.#addPseudo(field);
    }
  }

  get tooLarge(): boolean {
    return this.#listBytes > this.#listBytesMax;
  }

  /** Returns the request head, or undefined if the block is malformed. */
  request(): RequestHead | undefined {
    if (this.#malformed || (this.#pseudoSeen & REQUIRED_PSEUDO) !== REQUIRED_PSEUDO || this.#path === '')
      return undefined;
    return {
      method: this.#method,
      scheme: this.#scheme,
      path: this.#path,
      authority: this.#authority,
      fields: this.#fields,
      contentLength: this.#contentLength,
      listBytes: this.#listBytes,
      memo: undefined,
    };
  }

  /** Returns the trailer fields, or undefined if they are malformed. Trailers must not contain pseudo-headers. */
  trailers(): readonly HeaderField[] | undefined {
    return this.#malformed || this.#pseudoSeen !== 0 ? undefined : this.#fields;
  }

  #addRegular(field: HeaderField): void {
    this.#fields.push(field);
    if (field.kind === FieldKind.ConnectionSpecific) this.#malformed = true;
    else if (field.kind === FieldKind.Te) this.#malformed ||= field.value !== 'trailers';
    else this.#setContentLength(field.value);
  }

  #setContentLength(value: string): void {
    const length = /^\d{1,15}$/.test(value) ? Number(value) : -1;
    if (length === -1 || (this.#contentLength !== -1 && this.#contentLength !== length)) this.#malformed = true;
    this.#contentLength = length;
  }

  #addPseudo(field: HeaderField): void {
    const bit = 1 << field.kind;
    if (this.#fields.length > 0 || (this.#pseudoSeen & bit) !== 0 || field.kind === FieldKind.PseudoOther)
      this.#malformed = true;
    this.#pseudoSeen |= bit;
    if (field.kind === FieldKind.Path) this.#path = field.value;
    else if (field.kind === FieldKind.Method) this.#method = field.value;
    else if (field.kind === FieldKind.Scheme) this.#scheme = field.value;
    else this.#authority = field.value;
  }
}
