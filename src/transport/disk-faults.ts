/**
 * Injected disk faults: flags in shared memory that the host sets and member/store/faulty-disk.ts applies. They persist
 * across restarts of the member.
 */
import { realClock } from '../runtime/real-clock.js';

/**
 * Faults to inject into a member's disk. They persist across restarts of the member.
 *
 * @example
 * const faults: Partial<DiskFaults> = { delayMs: 200 };
 */
export interface DiskFaults {
  /**
   * Extra latency of every fsync, in milliseconds. At most 60,000.
   *
   * @default 0
   */
  readonly delayMs: number;
  /**
   * Makes the next fsync fail, once. As with a real I/O error, the member exits without acknowledging that write.
   *
   * @default false
   */
  readonly failNextSync: boolean;
  /**
   * Simulates a full disk: writes are rejected and reads are still served.
   *
   * @default false
   */
  readonly full: boolean;
}

const NO_DISK_FAULTS: DiskFaults = { delayMs: 0, failNextSync: false, full: false };

const DELAY_MS = 0;
const FAIL_NEXT_SYNC = 1;
const FULL = 2;
/** The number of callers that need the member to finish its turn. While it is above 0, syncs are not delayed. */
const INTERRUPTS = 3;
/** Counts the changes of the other cells. A delayed sync waits on it. */
const CHANGES = 4;

export class DiskFaultCells {
  readonly #cells: Int32Array;
  readonly #onDelay: (() => void) | undefined;

  /** `onDelay` is called before this thread blocks for an injected delay. */
  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(20), onDelay?: () => void) {
    this.#cells = new Int32Array(buffer);
    this.#onDelay = onDelay;
  }

  get buffer(): SharedArrayBuffer {
    return this.#cells.buffer as SharedArrayBuffer;
  }

  /** Sets the given faults and clears the others. */
  set(faults: Partial<DiskFaults>): void {
    const { delayMs, failNextSync, full } = { ...NO_DISK_FAULTS, ...faults };
    // Atomic, because the member's thread reads them.
    Atomics.store(this.#cells, DELAY_MS, delayMs);
    Atomics.store(this.#cells, FAIL_NEXT_SYNC, failNextSync ? 1 : 0);
    Atomics.store(this.#cells, FULL, full ? 1 : 0);
    this.#notify();
  }

  get delayMs(): number {
    return Atomics.load(this.#cells, DELAY_MS);
  }

  /** Ends a delay in progress, and delays no sync until `work` has settled. */
  async withoutDelay<Result>(work: Promise<Result>): Promise<Result> {
    Atomics.add(this.#cells, INTERRUPTS, 1);
    this.#notify();
    try {
      return await work;
    } finally {
      Atomics.sub(this.#cells, INTERRUPTS, 1);
    }
  }

  get failsNextSync(): boolean {
    return Atomics.load(this.#cells, FAIL_NEXT_SYNC) === 1;
  }

  get isFull(): boolean {
    return Atomics.load(this.#cells, FULL) === 1;
  }

  /** Whether any fault is set. */
  get isFaulty(): boolean {
    return this.delayMs > 0 || this.failsNextSync || this.isFull;
  }

  /** Call on every fsync. Applies the delay, and throws if a failure was injected. */
  sync(): void {
    this.#delay();
    this.#failIfDue();
  }

  /** Like {@link sync}, for an fsync in the background. Returns a function that tells whether the delay has ended. */
  beginSync(): () => boolean {
    this.#failIfDue();
    const startedMs = realClock.nowMs();
    return () => realClock.nowMs() - startedMs >= this.delayMs;
  }

  #failIfDue(): void {
    if (Atomics.exchange(this.#cells, FAIL_NEXT_SYNC, 0) === 0) return;
    throw Object.assign(new Error('EIO: i/o error, fdatasync'), { code: 'EIO', syscall: 'fdatasync' });
  }

  /** Blocks for the delay, which may change meanwhile. */
  #delay(): void {
    if (this.delayMs === 0) return;
    this.#onDelay?.();
    const startedMs = realClock.nowMs();
    for (;;) {
      // Read first, so that the wait returns at once if a change follows.
      const changes = Atomics.load(this.#cells, CHANGES);
      const leftMs = startedMs + this.delayMs - realClock.nowMs();
      if (leftMs <= 0 || Atomics.load(this.#cells, INTERRUPTS) > 0) return;
      Atomics.wait(this.#cells, CHANGES, changes, leftMs);
    }
  }

  #notify(): void {
    Atomics.add(this.#cells, CHANGES, 1);
    Atomics.notify(this.#cells, CHANGES);
  }
}
