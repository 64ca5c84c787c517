/**
 * The in-flight requests to one member.
 *
 * A request id consists of a slot number (low 20 bits) and the slot's generation (high 12 bits). A lookup is thus an
 * array index, and a delayed response to a canceled request is recognized by its old generation and dropped.
 *
 * Invariant (B2): every waiter that is added is removed exactly once, by `take` or by `drain`.
 */
import { assert } from '../../base/assert.js';
import { CALLS_MAX } from '../../transport/envelope.js';

const SLOT_BITS = Math.log2(CALLS_MAX);
const SLOT_MASK = CALLS_MAX - 1;
const GENERATION_COUNT = 2 ** (32 - SLOT_BITS);
/**
 * From this generation on, an id is too large for V8's small integers. If the first such id came later, V8 would discard
 * the optimized code of every member in the middle of a load.
 */
const FIRST_GENERATION = GENERATION_COUNT / 2;

export class PendingTable<Waiter> {
  readonly #waiters: (Waiter | undefined)[] = [];
  readonly #generations: number[] = [];
  readonly #free: number[] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds a waiter. Returns its request id, or -1 if the table is full. */
  add(waiter: Waiter): number {
    const slot = this.#free.pop() ?? this.#waiters.length;
    if (slot >= CALLS_MAX) return -1;
    if (slot === this.#waiters.length) {
      this.#waiters.push(undefined);
      this.#generations.push(FIRST_GENERATION);
    }
    assert(this.#waiters[slot] === undefined, 'a free slot holds no waiter', { slot });
    this.#waiters[slot] = waiter;
    this.#size += 1;
    return (((this.#generations[slot] as number) << SLOT_BITS) | slot) >>> 0;
  }

  /** Returns the waiter of a request without removing it (for streams); undefined if the request has finished. */
  get(requestId: number): Waiter | undefined {
    const slot = requestId & SLOT_MASK;
    return this.#generations[slot] === requestId >>> SLOT_BITS ? this.#waiters[slot] : undefined;
  }

  /** Removes and returns the waiter of a request; undefined if the request has finished. */
  take(requestId: number): Waiter | undefined {
    const waiter = this.get(requestId);
    if (waiter === undefined) return undefined;
    const slot = requestId & SLOT_MASK;
    this.#waiters[slot] = undefined;
    this.#generations[slot] = ((this.#generations[slot] as number) + 1) % GENERATION_COUNT;
    this.#free.push(slot);
    this.#size -= 1;
    return waiter;
  }

  /** Calls `visit` for every waiter. The callback may remove the waiter with `take`. */
  visit(visit: (waiter: Waiter, requestId: number) => void): void {
    for (let slot = 0; slot < this.#waiters.length; slot++) {
      const waiter = this.#waiters[slot];
      if (waiter !== undefined) visit(waiter, (((this.#generations[slot] as number) << SLOT_BITS) | slot) >>> 0);
    }
  }

  /** Removes every waiter and passes it to `visit`, because the member has died. */
  drain(visit: (waiter: Waiter) => void): void {
    this.visit((waiter, requestId) => {
      this.take(requestId);
      visit(waiter);
    });
    assert(this.#size === 0, 'a drained table is empty', { size: this.#size });
  }
}
