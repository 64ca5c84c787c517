/**
 * Two settings of V8 that a cluster changes while it is under load.
 *
 * V8's flags hold for the whole process, and a thread that starts while one is set takes no code cache, not even Node's
 * own. So they are only set under load, for a while, and taken back before a member's thread starts. A flag that the user
 * has given to node is left alone.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';

const keptMs = 10_000;

class PassingFlag {
  readonly #name: string;
  readonly #usual: number;
  #value: number;
  #expiry: Timer | undefined;

  constructor(name: string, usual: number) {
    this.#name = name;
    this.#usual = usual;
    this.#value = usual;
  }

  /** Sets the flag for `keptMs` from now on. */
  set(value: number): void {
    if (`${process.execArgv}`.replaceAll('_', '-').includes(this.#name)) return;
    this.#change(value);
    this.#expiry ??= realClock.setTimeout(() => this.takeBack(), keptMs).unref();
    this.#expiry.refresh();
  }

  takeBack(): void {
    this.#expiry?.close();
    this.#expiry = undefined;
    this.#change(this.#usual);
  }

  #change(value: number): void {
    if (value !== this.#value) setFlagsFromString(`${this.#name}=${value}`);
    this.#value = value;
  }
}

/**
 * The bytecode that a function runs between two looks of the optimiser. With one put under way Node 20 takes ten seconds to
 * optimise a new cluster, in which a put costs twice as much. Later releases do not have this flag.
 */
const earlyOptimising = new PassingFlag('--interrupt-budget', 67_584);
const earlyBudget = 24_000;
/**
 * By how much a heap and the buffers outside of it grow between two full collections. V8 chooses by what is allocated in
 * the heap alone, from 10 to 300 %, and so collects for every 9 MB of large values: a third of the processor time.
 */
const rareCollections = new PassingFlag('--heap-growing-percent', 0);

const lookEveryMs = 250;
const busyRoundsPerSecond = 150;
const heavyBytesPerSecond = 8 * 2 ** 20;

/** Watches the load of a cluster and sets the flags. */
export class V8Tuning {
  readonly #ringBytes: () => number;
  #last = { atMs: realClock.nowMs(), bytes: 0 };
  #rounds = 0;
  #isWarm = !process.version.startsWith('v20.');

  /** `ringBytes` tells how much has passed between the host and the members so far. */
  constructor(ringBytes: () => number) {
    this.#ringBytes = ringBytes;
  }

  /** The host has woken for the members' answers at `nowMs`, of performance.now(). */
  round(nowMs: number): void {
    this.#rounds += 1;
    if (nowMs - this.#last.atMs < lookEveryMs) return;
    const seconds = (nowMs - this.#last.atMs) / 1_000;
    const bytes = this.#ringBytes();
    const bytesPerSecond = (bytes - this.#last.bytes) / seconds;
    if (bytesPerSecond >= heavyBytesPerSecond) {
      rareCollections.set(growingPercent(bytesPerSecond, getHeapStatistics().used_heap_size));
    }
    if (!this.#isWarm && this.#rounds >= busyRoundsPerSecond * seconds) {
      this.#isWarm = true;
      earlyOptimising.set(earlyBudget);
    }
    this.#last = { atMs: nowMs, bytes };
    this.#rounds = 0;
  }
}

/**
 * Room for two seconds of traffic, from 200 to 900 % of the host's heap. A large heap is that of the user's program, which
 * must not grow tenfold.
 */
export function growingPercent(bytesPerSecond: number, heapBytes: number): number {
  return 100 * Math.min(9, Math.max(2, Math.floor((2 * bytesPerSecond) / heapBytes)));
}

/** Gives both flags their usual values again. */
export function endV8Tuning(): void {
  earlyOptimising.takeBack();
  rareCollections.takeBack();
}
