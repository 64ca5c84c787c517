/**
 * Fault injection for one link: settings in shared memory that any thread may change, and the queue in which the
 * receiver holds delayed messages.
 *
 * Cells, from CELL_FAULTS on:  +0 any fault set?   +1 cut   +2 drop rate   +3, +4 min and max delay, ms
 *                              +5 duplicate rate   +6 reorder rate   +7 number of endDelays() calls
 *
 * The receiver reads the first cell once per drain. There is no other cost while it is 0 and no message is delayed.
 * Faults apply to whole messages of every kind, including lossless ones, because they model a network.
 *
 * Invariant: the queue is ordered by due time, then by arrival. Its message count and size are limited, and the excess
 * is dropped, as in a network.
 */
import { assert } from '../base/assert.js';
import type { Prng } from '../base/prng.js';
import { CELL_FAULTS, CONTROL_BYTES, type LinkBuffers } from './layout.js';
import type { LinkFaults } from './link-faults.js';

const CELL_ANY = CELL_FAULTS;
const CELL_CUT = CELL_FAULTS + 1;
const CELL_DROP = CELL_FAULTS + 2;
const CELL_DELAY_MIN = CELL_FAULTS + 3;
const CELL_DELAY_MAX = CELL_FAULTS + 4;
const CELL_DUPLICATE = CELL_FAULTS + 5;
const CELL_REORDER = CELL_FAULTS + 6;
const CELL_DELAYS_ENDED = CELL_FAULTS + 7;

/** A reordered message, or the second copy of a duplicated one, arrives up to this much later. */
const REORDER_MS_MAX = 20;

const DELAYED_MESSAGES_MAX = 4096;
const DELAYED_BYTES_MAX = 64 * 2 ** 20;

/** A cell holds a rate as a number of steps. */
const RATE_STEPS = 1_000;

/** The faults of one link, with a value for each. */
export type Faults = { readonly [Name in keyof LinkFaults]-?: NonNullable<LinkFaults[Name]> };

export const NO_FAULTS: Faults = {
  cut: false,
  dropRate: 0,
  minDelayMs: 0,
  maxDelayMs: 0,
  duplicateRate: 0,
  reorderRate: 0,
};

/** The fault settings of one link, usable from any thread. Each call of `set` replaces all of them. */
export class LinkFaultCells {
  readonly #control: Int32Array;

  constructor(link: LinkBuffers) {
    this.#control = new Int32Array(link.memory, 0, CONTROL_BYTES / 4);
  }

  /**
   * Sets the given faults and clears the others; `set({})` clears all. They apply from the receiver's next drain on.
   */
  set(faults: Partial<Faults>): void {
    const all = { ...NO_FAULTS, ...faults };
    for (const rate of [all.dropRate, all.duplicateRate, all.reorderRate]) {
      assert(rate >= 0 && rate <= 1, 'faults: 0 <= rate <= 1', { rate });
    }
    assert(0 <= all.minDelayMs && all.minDelayMs <= all.maxDelayMs, 'faults: 0 <= delay min <= max');
    const control = this.#control;
    // Atomic, because other threads read them. A drain between two stores sees a mixture, which is harmless.
    Atomics.store(control, CELL_CUT, all.cut ? 1 : 0);
    Atomics.store(control, CELL_DROP, toSteps(all.dropRate));
    Atomics.store(control, CELL_DELAY_MIN, all.minDelayMs);
    Atomics.store(control, CELL_DELAY_MAX, all.maxDelayMs);
    Atomics.store(control, CELL_DUPLICATE, toSteps(all.duplicateRate));
    Atomics.store(control, CELL_REORDER, toSteps(all.reorderRate));
    const any = all.cut || all.maxDelayMs + all.dropRate + all.duplicateRate + all.reorderRate > 0;
    // Atomic, and last: a thread that sees this flag also sees the settings above.
    Atomics.store(control, CELL_ANY, any ? 1 : 0);
  }

  /** Like `set`, but a shorter delay also releases the messages in transit. */
  replace(faults: Partial<Faults>): void {
    const isShorter = (faults.maxDelayMs ?? 0) < this.get().maxDelayMs;
    this.set(faults);
    if (isShorter) this.endDelays();
  }

  /** Makes the messages that are being delayed due at the receiver's next drain. */
  endDelays(): void {
    // Atomic, because the receiver reads it.
    Atomics.add(this.#control, CELL_DELAYS_ENDED, 1);
  }

  /** Whether any fault is set. */
  get isFaulty(): boolean {
    // Atomic, because other threads write it.
    return Atomics.load(this.#control, CELL_ANY) !== 0;
  }

  /** Whether no message passes. */
  get isCut(): boolean {
    const { cut, dropRate } = this.get();
    return cut || dropRate === 1;
  }

  get(): Faults {
    const control = this.#control;
    return {
      // Atomic, because other threads write them.
      cut: Atomics.load(control, CELL_CUT) === 1,
      dropRate: Atomics.load(control, CELL_DROP) / RATE_STEPS,
      minDelayMs: Atomics.load(control, CELL_DELAY_MIN),
      maxDelayMs: Atomics.load(control, CELL_DELAY_MAX),
      duplicateRate: Atomics.load(control, CELL_DUPLICATE) / RATE_STEPS,
      reorderRate: Atomics.load(control, CELL_REORDER) / RATE_STEPS,
    };
  }
}

/** Rounding must not turn "rarely" into "never", or "almost always" into "always". */
function toSteps(rate: number): number {
  return rate === 0 || rate === 1
    ? rate * RATE_STEPS
    : Math.min(Math.max(Math.round(rate * RATE_STEPS), 1), RATE_STEPS - 1);
}

/** Receives a message from the queue. Same signature as the handler in receiver.ts. */
type Deliver = (kind: number, aux: number, id: number, payload: Uint8Array, flags: number) => void;

interface DelayedMessage {
  readonly dueMs: number;
  readonly kindWord: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

/** The receiver's side of the faults. Time and randomness are parameters. */
export class FaultQueue {
  readonly #control: Int32Array;
  readonly #faults: LinkFaultCells;
  readonly #prng: Prng;
  #delayed: DelayedMessage[] = [];
  #delayedBytes = 0;
  /** The earliest due time for the next in-order message. */
  #orderedMs = 0;
  #droppedMessages = 0;
  #delaysEnded = 0;

  constructor(link: LinkBuffers, prng: Prng) {
    this.#control = new Int32Array(link.memory, 0, CONTROL_BYTES / 4);
    this.#faults = new LinkFaultCells(link);
    this.#prng = prng;
  }

  get droppedMessages(): number {
    return this.#droppedMessages;
  }

  /** Whether messages must pass through this queue. */
  get active(): boolean {
    // Atomic, because other threads write it.
    return this.#delayed.length > 0 || Atomics.load(this.#control, CELL_ANY) !== 0;
  }

  /** When the first delayed message is due; Infinity if there is none. */
  get dueMs(): number {
    return this.#delayed.length === 0 ? Number.POSITIVE_INFINITY : this.#delayed[0]!.dueMs;
  }

  /** Randomly drops, delays, duplicates or reorders a message that arrives at `nowMs`. The payload is copied. */
  offer(kindWord: number, id: number, payload: Uint8Array, nowMs: number): void {
    this.#applyEndOfDelays(nowMs);
    const faults = this.#faults.get();
    if (faults.cut || this.#chance(faults.dropRate)) {
      this.#droppedMessages += 1;
      return;
    }
    const delayMs = faults.minDelayMs + this.#prng.nextBelow(faults.maxDelayMs - faults.minDelayMs + 1);
    const dueMs = nowMs + delayMs;
    if (this.#chance(faults.duplicateRate)) this.#delay(dueMs + this.#extraMs(), kindWord, id, payload);
    if (this.#chance(faults.reorderRate)) {
      this.#delay(dueMs + this.#extraMs(), kindWord, id, payload);
      return;
    }
    this.#orderedMs = Math.max(this.#orderedMs, dueMs);
    this.#delay(this.#orderedMs, kindWord, id, payload);
  }

  /** Delivers the due messages and returns their number. Each leaves the queue before its handler runs. */
  release(deliver: Deliver, nowMs: number): number {
    this.#applyEndOfDelays(nowMs);
    const cut = this.#faults.get().cut;
    let count = 0;
    while (this.#delayed.length > 0 && this.#delayed[0]!.dueMs <= nowMs) {
      const { kindWord, id, payload } = this.#delayed.shift()!;
      this.#delayedBytes -= payload.length;
      count += 1;
      if (cut) this.#droppedMessages += 1;
      else deliver(kindWord & 0xff, kindWord >>> 16, id, payload, (kindWord >>> 8) & 0x3f);
    }
    return count;
  }

  #applyEndOfDelays(nowMs: number): void {
    const delaysEnded = Atomics.load(this.#control, CELL_DELAYS_ENDED);
    if (delaysEnded === this.#delaysEnded) return;
    this.#delaysEnded = delaysEnded;
    this.#orderedMs = Math.min(this.#orderedMs, nowMs);
    this.#delayed = this.#delayed.map(message => ({ ...message, dueMs: Math.min(message.dueMs, nowMs) }));
  }

  #delay(dueMs: number, kindWord: number, id: number, payload: Uint8Array): void {
    if (this.#delayed.length >= DELAYED_MESSAGES_MAX || this.#delayedBytes + payload.length > DELAYED_BYTES_MAX) {
      this.#droppedMessages += 1;
      return;
    }
    let at = this.#delayed.length;
    while (at > 0 && this.#delayed[at - 1]!.dueMs > dueMs) at -= 1;
    this.#delayed.splice(at, 0, { dueMs, kindWord, id, payload: new Uint8Array(payload) });
    this.#delayedBytes += payload.length;
  }

  #chance(rate: number): boolean {
    return rate > 0 && this.#prng.nextBelow(RATE_STEPS) / RATE_STEPS < rate;
  }

  #extraMs(): number {
    return 1 + this.#prng.nextBelow(REORDER_MS_MAX);
  }
}
