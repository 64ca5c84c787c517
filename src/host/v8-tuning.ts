/**
 * A setting of V8 that a cluster with the option `tuneV8` changes while it is under load.
 *
 * V8's flags apply to the whole process, and a thread that starts while one is changed rejects every code cache, even
 * Node's own. The flag is therefore only set temporarily, under load, and reset before a member's thread starts. It is
 * not changed if the user has passed it to node.
 *
 * The optimizer's flags stay as they are: making it start earlier costs more CPU time under light load than it saves.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';

/**
 * The growth of a heap and its external buffers between two full collections. V8 chooses 10 to 300 % from heap
 * allocations alone, and therefore collects after every 9 MB of large values, which takes a third of the CPU time.
 */
const FLAG = '--heap-growing-percent';
/** The flag's default, with which V8 chooses. */
const AUTOMATIC = 0;
const FLAG_DURATION_MS = 10_000;
const SAMPLE_INTERVAL_MS = 250;
/** Less than 10,000 small puts per second, at which each member would otherwise collect every three seconds. */
const HIGH_BYTES_PER_SECOND = 2 * 2 ** 20;

let currentPercent = AUTOMATIC;
let expiry: Timer | undefined;

/** Monitors the load of a cluster and sets the flag. */
export class V8Tuning {
  readonly #ringBytes: () => number;
  #last = { atMs: realClock.nowMs(), bytes: 0 };

  /** `ringBytes` returns the number of bytes exchanged between the host and the members so far. */
  constructor(ringBytes: () => number) {
    this.#ringBytes = ringBytes;
  }

  /** Records that the host woke up to read the members' responses. `nowMs` is from performance.now(). */
  round(nowMs: number): void {
    if (nowMs - this.#last.atMs < SAMPLE_INTERVAL_MS) return;
    const seconds = (nowMs - this.#last.atMs) / 1_000;
    const bytes = this.#ringBytes();
    const bytesPerSecond = (bytes - this.#last.bytes) / seconds;
    if (bytesPerSecond >= HIGH_BYTES_PER_SECOND && !`${process.execArgv}`.replaceAll('_', '-').includes(FLAG)) {
      setFlag(growingPercent(bytesPerSecond, getHeapStatistics().used_heap_size));
      expiry ??= realClock.setTimeout(endV8Tuning, FLAG_DURATION_MS).unref();
      expiry.refresh();
    }
    this.#last = { atMs: nowMs, bytes };
  }
}

/**
 * Returns the heap growth that fits two seconds of traffic, from 200 to 900 %. A large heap belongs to the user's
 * program and must not grow tenfold.
 */
export function growingPercent(bytesPerSecond: number, heapBytes: number): number {
  return 100 * Math.min(9, Math.max(2, Math.floor((2 * bytesPerSecond) / heapBytes)));
}

/** Resets the flag to its default. */
export function endV8Tuning(): void {
  expiry?.close();
  expiry = undefined;
  setFlag(AUTOMATIC);
}

function setFlag(percent: number): void {
  if (percent !== currentPercent) setFlagsFromString(`${FLAG}=${percent}`);
  currentPercent = percent;
}
