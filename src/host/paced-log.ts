/**
 * Log records that any client can cause. Only one per interval is written, with the number of those left out.
 *
 *     event, event, event …  -->  a record | nothing for `pauseMs` | the next record says `unlogged: 998`
 *
 * A client that causes a thousand records a second thus cannot fill the log.
 */
import type { Logger } from 'pino';
import { realClock } from '../runtime/real-clock.js';

const pauseMs = 1_000;

export class PacedLog {
  readonly #logger: Logger;
  readonly #nowMs: () => number;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #unlogged = 0;

  /** `nowMs` is a monotonic clock. */
  constructor(logger: Logger, nowMs: () => number = () => realClock.nowMs()) {
    this.#logger = logger;
    this.#nowMs = nowMs;
  }

  warn(fields: Readonly<Record<string, unknown>>, message: string): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#loggedAtMs < pauseMs) {
      this.#unlogged += 1;
      return;
    }
    this.#logger.warn({ ...fields, ...(this.#unlogged > 0 ? { unlogged: this.#unlogged } : {}) }, message);
    this.#loggedAtMs = nowMs;
    this.#unlogged = 0;
  }
}
