/**
 * A timing wheel for the deadlines of many calls. Each slot is a linked list of the entries that are due in it.
 *
 *     tick t -> slot t mod slots -> entries whose dueTick <= t fire, the others stay for a later turn of the wheel
 *
 * Adding and removing an entry cost a few pointer writes, and only slots that the time passes are examined. An entry
 * fires at most one tick late and never early. The wheel has no clock: `advance` gets the time.
 */
import { assert } from '../../base/assert.js';

/** An object with a deadline. The wheel owns its fields. */
export interface DeadlineEntry {
  deadlineTick: number;
  deadlineNext: DeadlineEntry | undefined;
  deadlinePrevious: DeadlineEntry | undefined;
  deadlinePassed(): void;
}

const SLOTS_COUNT = 512;

export class Deadlines {
  readonly #slots = new Array<DeadlineEntry | undefined>(SLOTS_COUNT);
  readonly #tickMs: number;
  /** The last tick that was examined. */
  #tick: number;
  #size = 0;

  /** `tickMs` is the resolution. `advance` has to be called about that often while `size` is above 0. */
  constructor(tickMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    this.#tick = Math.floor(nowMs / tickMs);
  }

  get size(): number {
    return this.#size;
  }

  /** Adds an entry that is due at `dueMs`, but not before the next tick. */
  add(entry: DeadlineEntry, dueMs: number): void {
    assert(entry.deadlineTick === 0, 'the entry is already in the wheel', { tick: entry.deadlineTick });
    const tick = Math.max(Math.ceil(dueMs / this.#tickMs), this.#tick + 1);
    const slot = tick % SLOTS_COUNT;
    const first = this.#slots[slot];
    entry.deadlineTick = tick;
    entry.deadlineNext = first;
    entry.deadlinePrevious = undefined;
    if (first !== undefined) first.deadlinePrevious = entry;
    this.#slots[slot] = entry;
    this.#size += 1;
  }

  /** Removes an entry, if it is in the wheel. */
  remove(entry: DeadlineEntry): void {
    if (entry.deadlineTick === 0) return;
    const { deadlineNext: next, deadlinePrevious: previous } = entry;
    if (next !== undefined) next.deadlinePrevious = previous;
    if (previous !== undefined) previous.deadlineNext = next;
    else this.#slots[entry.deadlineTick % SLOTS_COUNT] = next;
    entry.deadlineTick = 0;
    entry.deadlineNext = undefined;
    entry.deadlinePrevious = undefined;
    this.#size -= 1;
  }

  /** Fires the entries that are due by `nowMs`. They may add and remove others meanwhile. */
  advance(nowMs: number): void {
    const target = Math.floor(nowMs / this.#tickMs);
    if (target <= this.#tick) return;
    const first = Math.max(this.#tick + 1, target - SLOTS_COUNT + 1);
    this.#tick = target;
    for (let tick = first; tick <= target; tick += 1) {
      for (const entry of this.#due(tick % SLOTS_COUNT, target)) {
        if (entry.deadlineTick === 0) continue; // removed by an entry that has just fired
        this.remove(entry);
        entry.deadlinePassed();
      }
    }
  }

  #due(slot: number, target: number): DeadlineEntry[] {
    const due: DeadlineEntry[] = [];
    for (let entry = this.#slots[slot]; entry !== undefined; entry = entry.deadlineNext) {
      if (entry.deadlineTick <= target) due.push(entry);
    }
    return due;
  }
}
