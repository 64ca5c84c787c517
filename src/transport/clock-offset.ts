/**
 * How far `cluster.advance()` has moved the clock of leases, tokens and auto-compaction ahead of real time. One number in
 * shared memory serves all members, so a member that is paused, partitioned, down or added later has the same time.
 *
 * Invariant: the offset only grows, and only a leader that a quorum has just confirmed writes it.
 */
import { Cells } from './cells.js';

export class ClockOffset {
  readonly #cells: Cells;

  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(16)) {
    this.#cells = new Cells(buffer);
  }

  get buffer(): SharedArrayBuffer {
    return this.#cells.buffer;
  }

  get ms(): number {
    return this.#cells.get(0);
  }

  /** Whether leases do not age, because `advance` waits for their clients. Only the host sets it. */
  get isPaused(): boolean {
    return this.#cells.get(1) === 1;
  }

  set isPaused(isPaused: boolean) {
    this.#cells.set(1, Number(isPaused));
  }

  add(durationMs: number): void {
    this.#cells.set(0, this.ms + durationMs);
  }
}
