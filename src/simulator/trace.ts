/** A 64-bit hash, in two halves, of all events of a run. Equal seeds produce equal hashes. */
export class Trace {
  #left = 0x811c9dc5;
  #right = 0x9e3779b9;

  get hash(): string {
    return [this.#left, this.#right].map(half => (half >>> 0).toString(16).padStart(8, '0')).join('');
  }

  add(value: number): void {
    this.#left = Math.imul(this.#left ^ value, 0x01000193);
    this.#right = Math.imul((this.#right << 5) ^ (this.#right >>> 27) ^ value, 0x85ebca6b);
  }

  addBytes(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += 1) this.add(bytes[at]!);
  }
}
