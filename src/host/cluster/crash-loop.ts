/** Detects that a member keeps dying for the same reason, so that another restart would not help. */
import { type Failure, isResourceFailure } from '../../transport/failure.js';

const DEATHS_MAX = 5;

/** A member that has been ready for this long has recovered. The replay of a long log does not count. */
const RECOVERED_MS = 60_000;

export class CrashLoopDetector {
  /** The message of the last death that counted. */
  lastCause: string | undefined;
  readonly #deathsByReason = new Map<string, number>();
  #readyMs: number | undefined;

  recordReady(nowMs: number): void {
    this.#readyMs = nowMs;
  }

  /** Returns whether the member must stay down. */
  recordDeath(failure: Failure, nowMs: number): boolean {
    if (nowMs - (this.#readyMs ?? nowMs) > RECOVERED_MS) this.reset();
    this.#readyMs = undefined;
    if (isResourceFailure(failure)) return false;
    const { message } = failure;
    // Terms, indexes and sizes differ between two runs.
    const reason = message.replaceAll(/\d+/g, '0');
    const deaths = (this.#deathsByReason.get(reason) ?? 0) + 1;
    this.#deathsByReason.set(reason, deaths);
    this.lastCause = message;
    return deaths >= DEATHS_MAX;
  }

  reset(): void {
    this.#deathsByReason.clear();
  }
}
