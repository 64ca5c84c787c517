/**
 * Distinguishes a scenario's code from other code in the same thread, such as the test runner or a real cluster.
 *
 * A scenario and everything that it starts run in one async context. Only that context gets virtual time.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Prng } from '../../base/prng.js';
import type { VirtualTime } from '../time.js';

/** What the replacements of Node's functions need of a run. */
export interface RunContext {
  readonly time: VirtualTime;
  /** The source of node:crypto's random values. */
  readonly entropy: Prng;
  readonly hasEnded: boolean;
  /** Fails the run. Only the first error counts. */
  fail(error: unknown): void;
}

const storage = new AsyncLocalStorage<RunContext | undefined>();
let isRetained = false;

/** Returns the run that started the calling code, even if it has ended. */
export function originRun(): RunContext | undefined {
  return storage.getStore();
}

/** Returns the run that the calling code belongs to, unless it has ended. */
export function currentRun(): RunContext | undefined {
  const run = storage.getStore();
  return run?.hasEnded === false ? run : undefined;
}

/** Runs `work` as part of `run`. */
export function inside<Result>(run: RunContext, work: () => Result): Result {
  return storage.run(run, work);
}

/** Runs `work` as part of no run. */
export function outside<Result>(work: () => Result): Result {
  return storage.run(undefined, work);
}

/** Keeps tracking contexts for the life of the thread, because real I/O will resume code of a run that has ended. */
export function retainContexts(): void {
  isRetained = true;
}

/** Stops tracking contexts until the next run. Before Node.js 24, tracking slows down every promise of the thread. */
export function releaseContexts(): void {
  if (!isRetained) storage.disable();
}
