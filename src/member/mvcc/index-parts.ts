/** The arrays that make up an index snapshot. Writers and readers must use the same order. */
import { assert } from '../../base/assert.js';

export type Part = Float64Array | Int32Array | Uint8Array;

/** Returns the parts of an index snapshot in order. */
export class PartReader {
  readonly #parts: readonly Part[];
  #next = 0;

  constructor(parts: readonly Part[]) {
    this.#parts = parts;
  }

  get isAtEnd(): boolean {
    return this.#next === this.#parts.length;
  }

  numbers(): Float64Array {
    return this.#take(Float64Array);
  }

  integers(): Int32Array {
    return this.#take(Int32Array);
  }

  bytes(): Uint8Array {
    return this.#take(Uint8Array);
  }

  #take<Kind extends Part>(kind: new () => Kind): Kind {
    const part = this.#parts[this.#next];
    assert(part instanceof kind, 'the parts of an index snapshot match its layout', { part: this.#next });
    this.#next += 1;
    return part;
  }
}
