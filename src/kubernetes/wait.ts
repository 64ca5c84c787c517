/** Polling and deadlines, on the real clock. */

import { StartError } from '../base/start-error.js';
import { orAborted } from '../client/scope.js';
import { realClock } from '../runtime/real-clock.js';
import { poll } from '../runtime/retry.js';

interface WaitOptions {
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
  const checkOnce = async (): Promise<Value | false | undefined> => {
    if (signal.aborted) return undefined;
    try {
      const value = await orAborted(check(), signal);
      lastError = undefined;
      return value;
    } catch (error) {
      if (!signal.aborted) lastError = error;
      return undefined;
    }
  };
  const delayMs = (attempt: number): number => Math.min(Math.ceil(attempt / 2), intervalMs);
  try {
    return await poll(realClock, checkOnce, { delayMs, signal });
  } catch (reason) {
    throw reason instanceof DeadlineError ? reason.waitingFor(subject, lastError) : reason;
  }
}
