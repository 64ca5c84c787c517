/**
 * Extracts grpc-status and grpc-message from header blocks. The load generator needs no other header.
 */

import { unescape as percentDecode } from 'node:querystring';
import { Decoder, type FieldSink } from '../http2/hpack/decoder.js';
import { HEADER_TABLE_BYTES_DEFAULT } from '../http2/hpack/encoder.js';
import type { HeaderField } from '../http2/hpack/field.js';

export class GrpcStatusReader implements FieldSink {
  readonly #decoder = new Decoder(HEADER_TABLE_BYTES_DEFAULT);
  #status: number | undefined;
  #message = '';

  /** The decoded grpc-message of the last block. */
  get message(): string {
    return this.#message === '' ? '' : percentDecode(this.#message);
  }

  /**
   * Decodes a complete header block. Blocks must be passed in connection order. Returns the value of grpc-status,
   * undefined if the block has none, or an error message if the block is invalid.
   */
  read(bytes: Uint8Array, start: number, end: number): number | string | undefined {
    this.#status = undefined;
    this.#message = '';
    return this.#decoder.decode(bytes, start, end, this) ?? this.#status;
  }

  field({ name, value }: HeaderField): void {
    if (name === 'grpc-status') this.#status = Number(value);
    else if (name === 'grpc-message') this.#message = value;
  }
}
