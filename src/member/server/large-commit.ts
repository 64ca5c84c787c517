/**
 * Delays the commit of a very large buffer, such as that of a deletion of a million keys. Applying the entry and
 * committing it take a second each, and a renewal needs the client's member, the leader and a quorum. The delay lets the
 * members serve renewals in between, and commit one after another:
 *
 *     m1   [ apply ]   [ commit ]
 *     m2   [ apply ]                  [ commit ]
 *     m3   [ apply ]                                   [ commit ]
 *
 * The log has the entries meanwhile, so the delay risks no write.
 */

/** An ordinary commit has a few thousand operations, and takes milliseconds. */
const LARGE_OPERATIONS_MIN = 100_000;
/** Enough for a renewal, and for a peer to see that this member has begun its commit (../peer-links.ts). */
const GAP_TICKS = 3;
/** Members whose positions differ by a multiple of this may commit together. */
const POSITIONS = 3;
/** Bounds the buffer's growth while peers stay busy. */
const DELAY_TICKS_MAX = 100;

export class LargeCommit {
  /** Whether the commit must wait, as of the last `update`. */
  isWaiting = false;
  readonly #calmTicksMin: number;
  /** The ticks since the buffer has become large, and those of them since a peer was last busy. */
  #ticks = 0;
  #calmTicks = 0;

  constructor(position: number) {
    this.#calmTicksMin = GAP_TICKS * (1 + (position % POSITIONS));
  }

  /** Called each tick. */
  tick(isPeerBusy: boolean): void {
    this.#ticks += 1;
    this.#calmTicks = isPeerBusy ? 0 : this.#calmTicks + 1;
  }

  /** Sets `isWaiting` for a buffer with `operations`. Called in every turn that could commit. */
  update(operations: number): void {
    const isLarge = operations >= LARGE_OPERATIONS_MIN;
    this.isWaiting = isLarge && this.#calmTicks < this.#calmTicksMin && this.#ticks < DELAY_TICKS_MAX;
    if (isLarge) return;
    this.#ticks = 0;
    this.#calmTicks = 0;
  }
}
