/**
 * grpc-status of header blocks: the load generator has to notice every call that failed, and needs no other header.
 */
import { Decoder, type FieldSink } from '../http2/hpack/decoder.js';
import { HEADER_TABLE_BYTES_DEFAULT } from '../http2/hpack/encoder.js';
import type { HeaderField } from '../http2/hpack/field.js';

export class GrpcStatusReader implements FieldSink {
  readonly #decoder = new Decoder(HEADER_TABLE_BYTES_DEFAULT);
  #status: number | undefined;

  /**
   * Reads one whole header block, in the order in which the connection carries them. Returns the value of grpc-status,
   * undefined when the block has none, or what is wrong with the block.
   */
  read(bytes: Uint8Array, start: number, end: number): number | string | undefined {
    this.#status = undefined;
    return this.#decoder.decode(bytes, start, end, this) ?? this.#status;
  }

  field({ name, value }: HeaderField): void {
    if (name === 'grpc-status') this.#status = Number(value);
  }
}
