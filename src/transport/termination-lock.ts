/**
 * Defers the termination of a thread until it is outside lmdb's addon.
 *
 *     host (a user's worker) ──starts──> guard ──starts──> guarded thread (members, or a task)
 *
 * When a worker is terminated, Node terminates its children before any JavaScript or cleanup hook runs in it, so the
 * store gate cannot be shut (store-gate.ts says what lmdb then does). But Node cannot interrupt a native call,
 * and terminates the children only after that call has returned.
 *
 * So the guard owns a mutex, which it releases only inside `uv_cond_timedwait`. That call needs the mutex to return.
 *
 * Invariant: while the guarded thread holds the mutex, the guard is in a native call. The guarded thread never blocks on
 * the mutex, because a terminated guard does not release it again.
 */
import { realClock } from '../runtime/real-clock.js';
import { loadMutexCalls, type MutexCalls } from '../runtime/system-calls.js';

/** More than uv_mutex_t and uv_cond_t need on any platform. */
const SLOT_BYTES = 128;
/** How long the guarded thread waits for the guard before it tries the mutex again. */
const RETRY_MS = 0.2;
/** The mutex is not fair, so a busy thread leaves it to the guard at least this often. */
const YIELD_INTERVAL_MS = 10;

export class TerminationLock {
  readonly #calls: MutexCalls = loadMutexCalls();
  readonly #mutex: Uint8Array;
  readonly #condition: Uint8Array;
  /** 1 while the guarded thread waits for the mutex. */
  readonly #request: Int32Array<SharedArrayBuffer>;
  readonly #isCreated: Int32Array;
  #depth = 0;
  #waitedMs = 0;

  static allocate(): SharedArrayBuffer {
    return new SharedArrayBuffer(3 * SLOT_BYTES);
  }

  /**
   * Creates a lock whose guard is the calling thread. Returns undefined if koffi has no addon for this machine. Loads
   * koffi, so it needs the lock of loading-lock.ts.
   */
  static create(memory: SharedArrayBuffer): TerminationLock | undefined {
    const lock = TerminationLock.#load(memory);
    if (lock === undefined) return undefined;
    lock.#calls.initMutex(lock.#mutex);
    lock.#calls.initCondition(lock.#condition);
    lock.#calls.tryLock(lock.#mutex);
    Atomics.store(lock.#isCreated, 0, 1);
    return lock;
  }

  /** Like `create`, for the guarded thread. The guard must have called `create` before it lets this thread load koffi. */
  static open(memory: SharedArrayBuffer): TerminationLock | undefined {
    const lock = TerminationLock.#load(memory);
    return lock !== undefined && Atomics.load(lock.#isCreated, 0) === 1 ? lock : undefined;
  }

  static #load(memory: SharedArrayBuffer): TerminationLock | undefined {
    try {
      return new TerminationLock(memory);
    } catch {
      return undefined;
    }
  }

  private constructor(memory: SharedArrayBuffer) {
    this.#mutex = new Uint8Array(memory, 0, SLOT_BYTES);
    this.#condition = new Uint8Array(memory, SLOT_BYTES, SLOT_BYTES);
    this.#request = new Int32Array(memory, 2 * SLOT_BYTES, 1);
    this.#isCreated = new Int32Array(memory, 2 * SLOT_BYTES + 4, 1);
  }

  // The guard

  /** Resolves when the guarded thread wants the lock. */
  async waitForRequest(): Promise<void> {
    await Atomics.waitAsync(this.#request, 0, 0).value;
  }

  /** Makes the lock available for `durationMs`. Blocks for that time, and then until the lock is released. */
  grant(durationMs: number): void {
    this.#setRequest(0);
    this.#calls.timedWait(this.#condition, this.#mutex, durationMs * 1e6);
  }

  // The guarded thread

  /** Defers termination until `release`. Calls may nest. Never returns if the guard has been terminated. */
  acquire(): void {
    this.#depth += 1;
    if (this.#depth > 1) return;
    if (realClock.nowMs() - this.#waitedMs > YIELD_INTERVAL_MS) this.#waitForGuard();
    while (this.#calls.tryLock(this.#mutex) !== 0) this.#waitForGuard();
  }

  release(): void {
    this.#depth -= 1;
    if (this.#depth === 0) this.#calls.unlock(this.#mutex);
  }

  /** Runs `work` between `acquire` and `release`. */
  hold<Result>(work: () => Result): Result {
    this.acquire();
    try {
      return work();
    } finally {
      this.release();
    }
  }

  #waitForGuard(): void {
    this.#setRequest(1);
    Atomics.wait(this.#request, 0, 1, RETRY_MS);
    this.#waitedMs = realClock.nowMs();
  }

  #setRequest(value: number): void {
    Atomics.store(this.#request, 0, value);
    Atomics.notify(this.#request, 0);
  }
}
