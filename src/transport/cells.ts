/**
 * Numbers in shared memory that one thread writes and others read at any time.
 *
 * Stores and loads are atomic, so a reader that sees one store also sees all earlier ones. Plain accesses give that
 * order on x64, but not on ARM. Atomics take only integers, so a cell is accessed as the 64 bits of its number.
 *
 * Invariant: each cell has one writer at a time. A reader may run between two stores.
 */

/** One number and its bits, for conversions. */
const NUMBER = new Float64Array(1);
const BITS = new BigInt64Array(NUMBER.buffer);

export class Cells {
  readonly #bits: BigInt64Array;
  readonly #writerView: Float64Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#bits = new BigInt64Array(buffer);
    this.#writerView = new Float64Array(buffer);
  }

  get buffer(): SharedArrayBuffer {
    return this.#bits.buffer as SharedArrayBuffer;
  }

  get(cell: number): number {
    BITS[0] = Atomics.load(this.#bits, cell);
    return NUMBER[0] as number;
  }

  set(cell: number, value: number): void {
    // Most stores change nothing, and an atomic one costs about ten times as much as this check.
    if (this.lastWritten(cell) === value) return;
    NUMBER[0] = value;
    Atomics.store(this.#bits, cell, BITS[0] as bigint);
  }

  /** Like `get`, for the cell's writer only, whose plain load cannot race with a store. */
  protected lastWritten(cell: number): number {
    return this.#writerView[cell] as number;
  }
}
