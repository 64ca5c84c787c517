/**
 * Free-space accounting of the Raft log: whether the WAL files may grow, whether moves to LMDB have to wait, and
 * whether client writes must be rejected. The free space is measured periodically, not for each write.
 */
import type { LogEnvironment } from './log-environment.js';

/** How long a free-space measurement stays valid. */
const CHECK_INTERVAL_MS = 100;
/** The WAL files grow only if this much space is left for clients, so they stay small on a small disk. */
const GROWTH_FREE_BYTES_MIN = 16 << 20;
/**
 * Once the disk is full, at most this many bytes are accepted from clients at a time. Every member then has space for
 * them, wherever its files are.
 */
const BYTES_WHILE_FULL_MAX = 48 << 10;

export class FreeSpaceTracker {
  readonly #environment: LogEnvironment;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #mayGrow = false;
  #areMovesBlocked = false;
  /** Whether the disk was too full for client writes at the last check. */
  #isFull = false;
  /** Bytes written to the WAL since the disk became full, or since the last move. */
  #bytesWhileFull = 0;

  constructor(environment: LogEnvironment) {
    this.#environment = environment;
  }

  /** Whether the last check found enough free space for the WAL files to grow. */
  get mayGrow(): boolean {
    return this.#mayGrow;
  }

  /** Whether a move to LMDB has run out of space since the last check. */
  get areMovesBlocked(): boolean {
    return this.#areMovesBlocked;
  }

  /** Measures the free space and unblocks moves, unless the last measurement is still valid. */
  checkIfDue(nowMs: number): void {
    if (nowMs - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = nowMs;
    const freeBytes = this.#environment.admissibleBytes();
    this.#mayGrow = freeBytes >= GROWTH_FREE_BYTES_MIN;
    if (!this.#isFull) this.#bytesWhileFull = 0;
    this.#isFull = freeBytes <= 0;
    this.#areMovesBlocked = false;
  }

  /** Returns whether client writes must be rejected. `waitsForMove` is whether a full WAL file waits for LMDB. */
  mustRejectWrites(waitsForMove: boolean): boolean {
    return this.#isFull ? this.#bytesWhileFull >= BYTES_WHILE_FULL_MAX : this.#areMovesBlocked && waitsForMove;
  }

  /** Accounts for a record that is written to the WAL. */
  recordWrite(bytes: number): void {
    this.#bytesWhileFull += bytes;
  }

  /** Accounts for a completed move to LMDB. */
  recordMove(): void {
    this.#bytesWhileFull = 0;
  }

  /** Blocks moves until the next check, after one has run out of space. */
  blockMoves(): void {
    this.#areMovesBlocked = true;
  }
}
