/**
 * Keeps a process that ends from stopping a thread in the middle of its work with a store.
 *
 *     a thread:   enter ── a turn, an open, a close ── leave        (a shut gate: enter never returns)
 *     the host:   shut: nobody enters any more, and those inside have left
 *
 * When a process ends, Node stops its threads wherever they are, and LMDB's binding is not made for that. A call of it that
 * is under way cannot report and aborts the process. And a write transaction holds a mutex that the binding's own clean-up
 * locks, in the same thread: the thread waits for itself, and the process for the thread, for good.
 *
 * One gate for each host thread and all threads that it starts; they find it in the environment data that Node hands on.
 * All copies of the library in a host thread share it.
 */
import { getEnvironmentData, setEnvironmentData, threadId } from 'node:worker_threads';
import { assert } from '../base/assert.js';
import { realClock } from '../runtime/real-clock.js';

/** The state is how many are inside, and this bit once the gate is shut. */
const SHUT = 1 << 30;
/** The cell with the id of the host thread. */
const CELL_OWNER = 2;
const GATE_BYTES = 12;
/** The gate's name in the environment data. Not 'kvorum store gate', which older copies of the library overwrite. */
export const storeGateKey = 'kvorum shared store gate';

export class StoreGate {
  /** The state, a cell on which to wait for ever, and the owner. */
  readonly #cells: Int32Array;

  private constructor(memory: SharedArrayBuffer) {
    this.#cells = new Int32Array(memory);
  }

  /** Returns the gate for the threads that this one starts from now on. */
  static forThreads(): StoreGate {
    const existing = findGateMemory();
    // A gate inherited from a parent thread is not this thread's to shut.
    if (existing !== undefined && new Int32Array(existing)[CELL_OWNER] === threadId) return new StoreGate(existing);
    const memory = new SharedArrayBuffer(GATE_BYTES);
    new Int32Array(memory)[CELL_OWNER] = threadId;
    setEnvironmentData(storeGateKey, memory);
    return new StoreGate(memory);
  }

  /** The gate of whoever started this thread; without one a gate that is always open. */
  static ofThisThread(): StoreGate {
    return new StoreGate(findGateMemory() ?? new SharedArrayBuffer(GATE_BYTES));
  }

  /** To be called before a store is used. Behind a shut gate the thread stands still until Node stops it. */
  enter(): void {
    if ((Atomics.add(this.#cells, 0, 1) & SHUT) === 0) return;
    this.leave();
    for (;;) Atomics.wait(this.#cells, 1, 0);
  }

  leave(): void {
    const before = Atomics.sub(this.#cells, 0, 1);
    assert((before & ~SHUT) > 0, 'who leaves has entered');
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

  /** Blocks the calling thread until nobody is inside, at most so long. */
  shut(patienceMs: number): void {
    const untilMs = realClock.nowMs() + patienceMs;
    for (let state = Atomics.or(this.#cells, 0, SHUT) | SHUT; state !== SHUT; state = Atomics.load(this.#cells, 0)) {
      const restMs = untilMs - realClock.nowMs();
      if (restMs <= 0) return;
      Atomics.wait(this.#cells, 0, state, restMs);
    }
  }
}

/** Does not test with `instanceof`, which fails for the memory of a copy of the library in another realm. */
function findGateMemory(): SharedArrayBuffer | undefined {
  return getEnvironmentData(storeGateKey) as SharedArrayBuffer | undefined;
}
