/** Polling and deadlines, on the real clock. */
import { orAborted } from '../client/scope.js';
import { StartError } from '../host/start-error.js';
import { sleep } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';

export interface WaitOptions {
  /** The signal of the start, the checkpoint or the reset. */
  readonly signal: AbortSignal;
  /** The longest pause between two checks. The first pauses are shorter. */
  readonly intervalMs?: number;
}

/** The reason with which the signal of an operation is aborted at its deadline. */
export class DeadlineError extends StartError {
  readonly #summary: string;
  readonly #advice: string;

  /** `summary` is like `the reset did not finish within 100 ms`. */
  constructor(summary: string, advice: string) {
    super('KVORUM_KUBERNETES_TIMEOUT', `${summary}; ${advice}`);
    this.#summary = summary;
    this.#advice = advice;
  }

  /** Returns an error that also says what was being awaited. */
  waitingFor(subject: string, lastError: unknown): DeadlineError {
    const last = lastError instanceof Error ? ` (${lastError.message.replace(/\s*\n\s*/g, ', ')})` : '';
    return new DeadlineError(`${this.#summary}, waiting for ${subject}${last}`, this.#advice);
  }
}

/**
 * Repeats `check` until its result is truthy, and resolves with that result. A check that throws is repeated, too.
 * Rejects with the signal's reason. `subject` completes "waiting for" in the message of a timeout.
 */
export async function waitFor<Value>(
  subject: string,
  check: () => Promise<Value | false | undefined>,
  { signal, intervalMs = 20 }: WaitOptions,
): Promise<Value> {
  let lastError: unknown;
  for (let attempt = 0; !signal.aborted; attempt += 1) {
    try {
      const value = await orAborted(check(), signal);
      if (value) return value;
      lastError = undefined;
    } catch (error) {
      if (!signal.aborted) lastError = error;
    }
    await sleep(realClock, Math.min(1 + Math.floor(attempt / 2), intervalMs), { signal }).catch(() => {});
  }
  throw signal.reason instanceof DeadlineError ? signal.reason.waitingFor(subject, lastError) : signal.reason;
}
