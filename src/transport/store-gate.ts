/**
 * Prevents process exit from terminating a thread while it is using a store.
 *
 *     a thread:   enter ── a turn, an open, a close ── leave        (once the gate is shut, enter never returns)
 *     the host:   shut: no thread enters any more, and those inside have left
 *
 * At process exit Node terminates threads at arbitrary points, which the LMDB binding does not support. An in-flight
 * native call cannot return its result and aborts the process. And an open write transaction holds a mutex that the
 * binding's cleanup locks on the same thread, so the thread deadlocks and the process never exits.
 *
 * Each host thread shares one gate with all threads that it starts, which inherit it through Node's environment data.
 * All copies of the library in a host thread share it. A host thread that is terminated cannot shut its gate, which
 * termination-lock.ts covers.
 */
import { getEnvironmentData, setEnvironmentData, threadId } from 'node:worker_threads';
import { assert } from '../base/assert.js';
import { realClock } from '../runtime/real-clock.js';

/** The state is the number of threads inside, plus this bit once the gate is shut. */
const SHUT = 1 << 30;
/** The cell with the id of the host thread. */
const CELL_OWNER = 2;
/** The cell with the number of write transactions. */
const CELL_WRITERS = 3;
const GATE_BYTES = 16;
/** The gate's name in the environment data. Not 'kvorum store gate', which older copies of the library overwrite. */
export const STORE_GATE_KEY = 'kvorum shared store gate';

/** The number of this thread's calls of `enter` without a `leave`. */
let depth = 0;

export class StoreGate {
  /** The state, a cell to block on forever, the owner, and the writers. */
  readonly #cells: Int32Array;

  private constructor(memory: SharedArrayBuffer) {
    this.#cells = new Int32Array(memory);
  }

  /** Returns the gate for the threads that this one starts from now on. */
  static forThreads(): StoreGate {
    const existing = findGateMemory();
    // A gate inherited from a parent thread must not be shut by this thread.
    const isOwn = existing !== undefined && Atomics.load(new Int32Array(existing), CELL_OWNER) === threadId;
    if (isOwn) return new StoreGate(existing);
    const memory = new SharedArrayBuffer(GATE_BYTES);
    Atomics.store(new Int32Array(memory), CELL_OWNER, threadId);
    setEnvironmentData(STORE_GATE_KEY, memory);
    return new StoreGate(memory);
  }

  /** Returns the gate of the parent thread, or a gate that is always open if there is none. */
  static ofThisThread(): StoreGate {
    return new StoreGate(findGateMemory() ?? new SharedArrayBuffer(GATE_BYTES));
  }

  /**
   * Call before using a store. If the gate is shut, blocks until Node terminates the thread. A thread that is already
   * inside passes, because the host waits for it to leave.
   */
  enter(): void {
    depth += 1;
    if ((Atomics.add(this.#cells, 0, 1) & SHUT) === 0 || depth > 1) return;
    this.leave();
    for (;;) Atomics.wait(this.#cells, 1, 0);
  }

  leave(): void {
    depth -= 1;
    const before = Atomics.sub(this.#cells, 0, 1);
    assert((before & ~SHUT) > 0, 'store gate: leave without a matching enter');
    if (before === SHUT + 1) Atomics.notify(this.#cells, 0);
  }

  /** Runs `work` between `enter` and `leave`. */
  async inside<Result>(work: () => Promise<Result>): Promise<Result> {
    this.enter();
    try {
      return await work();
    } finally {
      this.leave();
    }
  }

  /** Counts a write transaction, unless `limit` are in progress (member/store/semaphores.ts). */
  tryAddWriter(limit: number): boolean {
    for (;;) {
      const writers = Atomics.load(this.#cells, CELL_WRITERS);
      if (writers >= limit) return false;
      if (Atomics.compareExchange(this.#cells, CELL_WRITERS, writers, writers + 1) === writers) return true;
    }
  }

  removeWriter(): void {
    Atomics.sub(this.#cells, CELL_WRITERS, 1);
  }

  /** Shuts the gate and blocks until no thread is inside, for at most `timeoutMs`. */
  shut(timeoutMs: number): void {
    const deadlineMs = realClock.nowMs() + timeoutMs;
    for (let state = Atomics.or(this.#cells, 0, SHUT) | SHUT; state !== SHUT; state = Atomics.load(this.#cells, 0)) {
      const remainingMs = deadlineMs - realClock.nowMs();
      if (remainingMs <= 0) return;
      Atomics.wait(this.#cells, 0, state, remainingMs);
    }
  }
}

/** Does not test with `instanceof`, which fails for the memory of a copy of the library in another realm. */
function findGateMemory(): SharedArrayBuffer | undefined {
  return getEnvironmentData(STORE_GATE_KEY) as SharedArrayBuffer | undefined;
}
