/**
 * A rate-limited log for events that any client can trigger. It writes one record per interval and counts the others.
 *
 *     event, event, event …  -->  a record | nothing for `INTERVAL_MS` | the next record has `unlogged: 998`
 *
 * A client that triggers a thousand events per second therefore cannot fill the log.
 */
import type { Logger } from 'pino';
import { realClock } from './real-clock.js';

const INTERVAL_MS = 1_000;

export class ThrottledLog {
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
    if (nowMs - this.#loggedAtMs < INTERVAL_MS) {
      this.#unlogged += 1;
      return;
    }
    this.#logger.warn({ ...fields, ...(this.#unlogged > 0 ? { unlogged: this.#unlogged } : {}) }, message);
    this.#loggedAtMs = nowMs;
    this.#unlogged = 0;
  }
}
