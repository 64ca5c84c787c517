/**
 * Defers the termination of a thread while it loads a native addon. koffi and lmdb abort the process if a Node-API call
 * fails during their initialization, and most calls fail once the thread is being terminated.
 *
 * As in termination-lock.ts, the thread's parent stays in code that Node cannot interrupt. That lock needs koffi, so
 * this one uses only V8. The parent spins, which is acceptable only for the few milliseconds of a load.
 *
 * Invariant: the child is woken only from inside the parent's loop, which then runs until the child releases the lock.
 */

/** Frees the parent of a child that has died with the lock, after about a minute. */
const SPINS_MAX = 2 ** 27;

export class LoadingLock {
  readonly memory: SharedArrayBuffer;
  /** 1 from the child's request to its release. */
  readonly #request: Int32Array<SharedArrayBuffer>;
  /** Always 0. The child waits here for the grant. */
  readonly #wakeup: Int32Array;
  #isClosed = false;

  constructor(memory = new SharedArrayBuffer(8)) {
    this.memory = memory;
    this.#request = new Int32Array(memory, 0, 1);
    this.#wakeup = new Int32Array(memory, 4, 1);
  }

  // The parent

  /** Grants the child's next request, unless `close` is called first. */
  async grantOnRequest(): Promise<void> {
    await Atomics.waitAsync(this.#request, 0, 0).value;
    if (!this.#isClosed) this.#grant();
  }

  /** Blocks until the child's next request, for at most `timeoutMs`, and grants it. */
  grantOnRequestSync(timeoutMs: number): void {
    Atomics.wait(this.#request, 0, 0, timeoutMs);
    this.#grant();
  }

  /** Call before terminating the child, which would never release a lock that it has requested. */
  close(): void {
    this.#isClosed = true;
    Atomics.notify(this.#request, 0);
  }

  /**
   * Equivalent to `do Atomics.notify(wakeup, 0); while (!request.includes(0))`. V8 checks for termination in JavaScript
   * loops and on entry to most functions, even `Atomics.load`. It does not in the loop of `findIndex`, nor in `includes`
   * and `notify`, which are written in C++.
   */
  #grant(): void {
    const wakeChild = { valueOf: Atomics.notify.bind(undefined, this.#wakeup as never, 0) };
    // `includes` converts its start index to a number, which calls `valueOf`.
    const isReleased = this.#request.includes.bind(this.#request, 0, wakeChild as never);
    Array.prototype.findIndex.call({ length: SPINS_MAX }, isReleased);
  }

  // The child

  /** Runs `work` with the lock. */
  hold(work: () => void): void {
    this.#acquire();
    try {
      work();
    } finally {
      Atomics.store(this.#request, 0, 0);
    }
  }

  /**
   * Runs `work`, and holds the lock from the first addon that it loads to its end. The search for an addon takes ten
   * times as long as the load, and needs no lock.
   */
  holdWhileLoading<Result>(work: () => Result): Result {
    const { dlopen } = process;
    process.dlopen = (...args) => {
      process.dlopen = dlopen;
      this.#acquire();
      process.dlopen(...args);
    };
    try {
      return work();
    } finally {
      process.dlopen = dlopen;
      Atomics.store(this.#request, 0, 0);
    }
  }

  /** Never returns if the parent has been terminated. */
  #acquire(): void {
    Atomics.store(this.#request, 0, 1);
    Atomics.notify(this.#request, 0);
    Atomics.wait(this.#wakeup, 0, 0);
  }
}
