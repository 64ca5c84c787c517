/**
 * Faults of a member's disk: switches in shared memory that the host sets and the disk obeys
 * (member/store/faulty-disk.ts). They outlive restarts of the member.
 */
import { realClock } from '../runtime/real-clock.js';

/** Faults of a member's disk. */
export interface DiskFaults {
  /** How much longer every sync takes; at most a minute. */
  readonly delayMs: number;
  /** The next sync fails, once. The member acknowledges nothing of that write and dies, as with a real error. */
  readonly failNextSync: boolean;
  /** The disk has no room: writes are refused, reads are answered. */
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

  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(20)) {
    this.#cells = new Int32Array(buffer);
  }

  get buffer(): SharedArrayBuffer {
    return this.#cells.buffer as SharedArrayBuffer;
  }

  /** Sets the given faults and clears the others. */
  set(faults: Partial<DiskFaults>): void {
    const { delayMs, failNextSync, full } = { ...NO_DISK_FAULTS, ...faults };
    // Atomic, as the member reads them.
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

  get isFull(): boolean {
    return Atomics.load(this.#cells, FULL) === 1;
  }

  /** To be called when the disk syncs. Waits for the delay, and throws if the sync is to fail. */
  sync(): void {
    if (this.delayMs > 0) this.#delay();
    if (Atomics.exchange(this.#cells, FAIL_NEXT_SYNC, 0) === 0) return;
    throw Object.assign(new Error('EIO: i/o error, fdatasync'), { code: 'EIO', syscall: 'fdatasync' });
  }

  /** Blocks for the delay, which may change meanwhile. */
  #delay(): void {
    const beganMs = realClock.nowMs();
    for (;;) {
      // Read first, so that the wait returns at once if a change follows.
      const changes = Atomics.load(this.#cells, CHANGES);
      const leftMs = beganMs + this.delayMs - realClock.nowMs();
      if (leftMs <= 0 || Atomics.load(this.#cells, INTERRUPTS) > 0) return;
      Atomics.wait(this.#cells, CHANGES, changes, leftMs);
    }
  }

  #notify(): void {
    Atomics.add(this.#cells, CHANGES, 1);
    Atomics.notify(this.#cells, CHANGES);
  }
}
