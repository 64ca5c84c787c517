/**
 * Numbers in shared memory that one thread writes and others read at any time, with plain loads and stores and no
 * locks.
 *
 * Invariant: each cell has one writer. A reader may see a torn view of two cells, so each must be meaningful alone.
 */
export class Cells {
  protected readonly cells: Float64Array;

  constructor(buffer: SharedArrayBuffer) {
    this.cells = new Float64Array(buffer);
  }

  get buffer(): SharedArrayBuffer {
    return this.cells.buffer as SharedArrayBuffer;
  }

  get(cell: number): number {
    return this.cells[cell] as number;
  }

  set(cell: number, value: number): void {
    this.cells[cell] = value;
  }
}
