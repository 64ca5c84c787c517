/**
 * Schedules reads fairly between a member's clients, so that a small read does not wait for all the large ones before
 * it. Fairness is measured in bytes read.
 *
 *     read ─── queue empty, turn's limit not reached ──> runs immediately
 *        `──── else ─> queue of its source ── served in rounds, QUANTUM_BYTES per source ──> runs
 *                        │          ^         (deficit round robin, Shreedhar and Varghese 1995)
 *                      pause      resume
 *                        `> paused ─'
 *
 * The size of a read is known only after it has run. A source may therefore exceed its share; it then skips the
 * following rounds. A source is a connection, or a hash bucket of several if there are too many (stochastic fair
 * queueing, McKenney 1990; transport/envelope.ts).
 *
 * The host pauses a source whose client does not read its responses. The reads of a paused source wait until the host
 * resumes it or the client cancels them. Their memory is bounded.
 *
 * A turn reads less, or nothing, if the host has not yet consumed the responses of earlier turns. Otherwise every small
 * response would queue up after those bytes in the ring, and the host's notice to pause a client would be delayed too.
 *
 * A large range is read in chunks, so a small read waits for only one or two of them. Writes, leases and watches never
 * wait in these queues.
 *
 * Invariants: a read that was added runs once, unless its call ends first. A source is active while it has reads and is
 * not paused. `#size` counts the reads of active sources, `#pausedBytes` the memory of paused ones.
 */
import { assert } from '../../base/assert.js';

/** A read that waits to be scheduled, or for its client to read earlier responses. */
export interface FairRead {
  readonly source: number;
  readonly requestBytes: number;
  /**
   * Runs the read and sends the response. Returns the size of the response, or the bytes read if that is more. An
   * incomplete read queues itself again.
   */
  run(): number;
}

/** Maximum number of bytes that one turn may read. */
export const TURN_BYTES_MAX = 512 * 1024;
const QUANTUM_BYTES = 64 * 1024;
/** Fixed cost of a read, in addition to its bytes. */
const READ_OVERHEAD_BYTES = 256;
/** Memory of a paused read in addition to its request, including the host's state for its call. */
const PAUSED_READ_OVERHEAD_BYTES = 512;
/** Total memory that paused reads may use. A source below its share may always add more. */
export const PAUSED_BYTES_MAX = 32 * 1024 * 1024;
export const PAUSED_SHARE_BYTES = 64 * 1024;

interface Source {
  /** Oldest first. */
  readonly reads: Set<FairRead>;
  /** The deficit counter: bytes that the source may still read in this round. Negative if it has exceeded its share. */
  deficitBytes: number;
  /** The memory of its waiting reads. */
  waitingBytes: number;
  isPaused: boolean;
}

export class FairReads {
  readonly #sources = new Map<number, Source>();
  /** Sources with runnable reads; the first one is served next. */
  #activeSources: Source[] = [];
  /** The source that is being served. It becomes active again after its share. */
  #served: Source | undefined;
  #size = 0;
  #turnBytes = 0;
  readonly #paused = new Map<number, Source>();
  #pausedBytes = 0;

  /** The number of runnable reads, which excludes those of paused sources. */
  get size(): number {
    return this.#size;
  }

  /** The number of waiting reads of paused sources. */
  get pausedSize(): number {
    let size = 0;
    for (const { reads } of this.#paused.values()) size += reads.size;
    return size;
  }

  /** Starts a turn. `unconsumedBytes` is the size of earlier responses that the host has not consumed yet. */
  begin(unconsumedBytes: number): void {
    this.#turnBytes = unconsumedBytes;
  }

  /** Whether a read of this source may run without waiting. The caller then runs it and calls `spend`. */
  mayServe(sourceId: number): boolean {
    return this.#size === 0 && this.#turnBytes < TURN_BYTES_MAX && !this.#paused.has(sourceId);
  }

  /** Charges a completed read of `bytes` to the current turn. */
  spend(bytes: number): void {
    this.#turnBytes += bytes + READ_OVERHEAD_BYTES;
  }

  /** Queues a read. Returns false if paused reads use too much memory already. */
  add(read: FairRead): boolean {
    const source = this.#source(read.source);
    if (source.isPaused && this.#pausedBytes > PAUSED_BYTES_MAX && source.waitingBytes > PAUSED_SHARE_BYTES)
      return false;
    if (source.reads.size === 0 && !source.isPaused && source !== this.#served) this.#activeSources.push(source);
    source.reads.add(read);
    this.#count(source, read, 1);
    return true;
  }

  /** Removes a read whose call is closed, if it is still queued. */
  remove(read: FairRead): void {
    const source = this.#sources.get(read.source);
    if (source === undefined || !source.reads.delete(read)) return;
    this.#count(source, read, -1);
    if (source.reads.size === 0) this.#deactivate(source);
  }

  /** Pauses a source whose client does not read its responses. */
  pause(sourceId: number): void {
    const source = this.#source(sourceId);
    if (source.isPaused) return;
    source.isPaused = true;
    source.deficitBytes = Math.min(0, source.deficitBytes);
    this.#paused.set(sourceId, source);
    this.#pausedBytes += source.waitingBytes;
    this.#size -= source.reads.size;
    this.#deactivate(source);
  }

  /** Resumes a source whose client reads again or has disconnected. */
  resume(sourceId: number): void {
    const source = this.#paused.get(sourceId);
    if (source === undefined) return;
    source.isPaused = false;
    this.#paused.delete(sourceId);
    this.#pausedBytes -= source.waitingBytes;
    this.#size += source.reads.size;
    if (source.reads.size > 0) this.#activeSources.push(source);
  }

  /** Runs reads until the turn's limit is reached. */
  serve(): void {
    while (this.#size > 0 && this.#turnBytes < TURN_BYTES_MAX) {
      const source = this.#activeSources.shift();
      assert(source !== undefined, 'a source with runnable reads must be active');
      this.#served = source;
      source.deficitBytes += QUANTUM_BYTES;
      for (const read of source.reads) {
        if (source.deficitBytes <= 0 || this.#turnBytes >= TURN_BYTES_MAX) break;
        source.reads.delete(read);
        this.#count(source, read, -1);
        const bytes = read.run();
        this.spend(bytes);
        source.deficitBytes -= bytes + READ_OVERHEAD_BYTES;
      }
      this.#served = undefined;
      if (source.reads.size > 0) this.#activeSources.push(source);
      else source.deficitBytes = Math.min(0, source.deficitBytes);
    }
  }

  #source(sourceId: number): Source {
    let source = this.#sources.get(sourceId);
    if (source === undefined) {
      source = { reads: new Set(), deficitBytes: 0, waitingBytes: 0, isPaused: false };
      this.#sources.set(sourceId, source);
    }
    return source;
  }

  /** Counts a read that was queued (`by` is 1) or removed (-1). */
  #count(source: Source, read: FairRead, by: 1 | -1): void {
    const bytes = by * (read.requestBytes + PAUSED_READ_OVERHEAD_BYTES);
    source.waitingBytes += bytes;
    if (source.isPaused) this.#pausedBytes += bytes;
    else this.#size += by;
  }

  #deactivate(source: Source): void {
    const at = this.#activeSources.indexOf(source);
    if (at !== -1) this.#activeSources.splice(at, 1);
  }
}
