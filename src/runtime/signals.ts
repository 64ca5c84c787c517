/** AbortSignals of any realm. Under jsdom and happy-dom, the global class is not Node's. */
import { setMaxListeners } from 'node:events';

/** Suppresses Node's leak warning for a signal that any number of calls may share. */
export function allowManyListeners(signal: AbortSignal): void {
  try {
    setMaxListeners(0, signal);
  } catch {
    // The signal is not Node's, so it has no such warning.
  }
}

/** Resolves when `signal` is aborted. */
export async function whenAborted(signal: AbortSignal): Promise<undefined> {
  if (!signal.aborted) await new Promise(resolve => signal.addEventListener('abort', resolve, { once: true }));
}
