/**
 * Remembers streams that were reset, because the peer may already have sent frames for them (RFC 9113 §5.1, "closed").
 *
 * A ring buffer of the last n ids. Only the largest evicted id is kept of older ones, and frames for streams up to that
 * id are ignored.
 */
export class ResetStreams {
  readonly #capacity: number;
  /** Allocated with the first reset, because most connections never have one. */
  #ids = new Uint32Array(0);
  #byPeer = new Uint8Array(0);
  #next = 0;
  #largestEvictedId = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Remembers a stream that the peer or we have reset. */
  add(streamId: number, byPeer: boolean): void {
    if (this.#ids.length === 0) {
      this.#ids = new Uint32Array(this.#capacity);
      this.#byPeer = new Uint8Array(this.#capacity);
    }
    const evicted = this.#ids[this.#next]!;
    if (evicted > this.#largestEvictedId) this.#largestEvictedId = evicted;
    this.#ids[this.#next] = streamId;
    this.#byPeer[this.#next] = byPeer ? 1 : 0;
    this.#next = (this.#next + 1) % this.#ids.length;
  }

  /** Returns which side reset the stream, or undefined if no reset is known. */
  find(streamId: number): 'peer' | 'us' | undefined {
    const at = this.#ids.indexOf(streamId);
    if (at !== -1) return this.#byPeer[at] === 1 ? 'peer' : 'us';
    return streamId <= this.#largestEvictedId ? 'us' : undefined;
  }
}
