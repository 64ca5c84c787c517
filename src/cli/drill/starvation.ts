/** Measures how long the main thread waits for a CPU. Every request of a drill passes through that thread. */
import { realClock } from '../../runtime/real-clock.js';

/** Often enough that a delay of seconds is measured to a tenth. */
const TICK_MS = 100;
/** The shortest TTL of etcd. From this delay on, the cluster itself can make a program lose a lease. */
const DELAY_MS_MIN = 2_000;

export const STARVATION_REMEDY = 'repeat the drill on a less busy machine, or with a lower --parallel';

export class StarvationMonitor implements Disposable {
  readonly #timer = realClock.setInterval(() => this.#tick(), TICK_MS);
  #sinceMs = realClock.nowMs();
  #tickMs = this.#sinceMs;
  #totalMs = 0;
  #longestMs = 0;

  /** Forgets the delays so far. */
  reset(): void {
    this.#tick();
    this.#sinceMs = this.#tickMs;
    this.#totalMs = 0;
    this.#longestMs = 0;
  }

  /** Returns undefined unless the thread has had one long delay, or short ones for most of the time. */
  describe(): string | undefined {
    this.#tick();
    const elapsedMs = this.#tickMs - this.#sinceMs;
    const delayMs = this.#totalMs >= elapsedMs / 2 ? this.#totalMs : this.#longestMs;
    if (delayMs < DELAY_MS_MIN) return undefined;
    const [delay, elapsed] = [delayMs, elapsedMs].map(each => (each / 1_000).toFixed(1));
    return `the drill's own cluster was starved of CPU for ${delay} of ${elapsed} s, so the program may not be at fault`;
  }

  [Symbol.dispose](): void {
    this.#timer.close();
  }

  #tick(): void {
    const nowMs = realClock.nowMs();
    const delayMs = Math.max(0, nowMs - this.#tickMs - TICK_MS);
    this.#tickMs = nowMs;
    this.#totalMs += delayMs;
    this.#longestMs = Math.max(this.#longestMs, delayMs);
  }
}
