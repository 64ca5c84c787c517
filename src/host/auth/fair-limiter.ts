/**
 * A concurrency limiter with one queue per source.
 *
 *     source 1   ●●●●●●●●     The sources take turns, each with its oldest job. A client that sends a thousand jobs thus
 *     source 2   ●            only delays its own.
 *     source 3   ●●
 */
import { errorFromCode } from '../../client/errors.js';
import { EtcdErrorCode } from '../../wire/errors.js';

export class FairLimiter {
  /** Waiting jobs by source, in round-robin order. */
  readonly #queues = new Map<number, Set<() => void>>();
  readonly #waitingMax: number;
  #waiting = 0;
  #free: number;

  /** At most `concurrency` jobs run and `waiting` jobs wait. Additional jobs are rejected. */
  constructor(concurrency: number, waiting: number) {
    this.#free = concurrency;
    this.#waitingMax = waiting;
  }

  /** Runs `job` once a slot is free. Rejects with `too many requests`, or with the signal's reason while it waits. */
  async run<Value>(job: () => Promise<Value>, signal: AbortSignal | undefined, source = 0): Promise<Value> {
    await this.#enter(signal, source);
    try {
      return await job();
    } finally {
      this.#leave();
    }
  }

  #enter(signal: AbortSignal | undefined, source: number): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) return reject(signal.reason as Error);
      if (this.#free > 0) {
        this.#free -= 1;
        return resolve();
      }
      if (this.#waiting >= this.#waitingMax) return reject(errorFromCode(EtcdErrorCode.RequestTooManyRequests));
      const start = (): void => {
        this.#remove(source, start);
        signal?.removeEventListener('abort', onAbort);
        resolve();
      };
      const onAbort = (): void => {
        this.#remove(source, start);
        reject(signal?.reason as Error);
      };
      const queue = this.#queues.get(source) ?? new Set();
      this.#queues.set(source, queue.add(start));
      this.#waiting += 1;
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }

  /** Passes a finished job's slot to the next waiting job. */
  #leave(): void {
    const [next] = this.#queues;
    if (next === undefined) {
      this.#free += 1;
      return;
    }
    const [source, queue] = next;
    // If the source has more jobs, it moves to the end of the order.
    this.#queues.delete(source);
    this.#queues.set(source, queue);
    const [start] = queue;
    start?.();
  }

  #remove(source: number, start: () => void): void {
    const queue = this.#queues.get(source);
    if (queue?.delete(start) !== true) return;
    this.#waiting -= 1;
    if (queue.size === 0) this.#queues.delete(source);
  }
}
