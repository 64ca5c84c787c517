/**
 * Limits how many jobs run at a time; the others wait.
 *
 *     source 1   ●●●●●●●●     The sources take turns, each with its oldest job. A client that sends a thousand jobs thus
 *     source 2   ●            only delays its own.
 *     source 3   ●●
 */
import { errorFromCode } from '../../client/errors.js';
import { EtcdErrorCode } from '../../wire/errors.js';

export class Gate {
  /** By source, in the order of their turns. */
  readonly #lines = new Map<number, Set<() => void>>();
  readonly #waitingMax: number;
  #waiting = 0;
  #free: number;

  /** At most `atOnce` jobs run and `waiting` wait. More are refused. */
  constructor(atOnce: number, waiting: number) {
    this.#free = atOnce;
    this.#waitingMax = waiting;
  }

  /** Runs a job when there is room. While it waits it can reject with `too many requests` or the signal's reason. */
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
      const pass = (): void => {
        this.#remove(source, pass);
        signal?.removeEventListener('abort', giveUp);
        resolve();
      };
      const giveUp = (): void => {
        this.#remove(source, pass);
        reject(signal?.reason as Error);
      };
      const line = this.#lines.get(source) ?? new Set();
      this.#lines.set(source, line.add(pass));
      this.#waiting += 1;
      signal?.addEventListener('abort', giveUp, { once: true });
    });
  }

  /** A job has ended, and the next one may start. */
  #leave(): void {
    const [turn] = this.#lines;
    if (turn === undefined) {
      this.#free += 1;
      return;
    }
    const [source, line] = turn;
    // If the source has more jobs, it moves to the end of the order.
    this.#lines.delete(source);
    this.#lines.set(source, line);
    const [pass] = line;
    pass?.();
  }

  #remove(source: number, pass: () => void): void {
    const line = this.#lines.get(source);
    if (line?.delete(pass) !== true) return;
    this.#waiting -= 1;
    if (line.size === 0) this.#lines.delete(source);
  }
}
