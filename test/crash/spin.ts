import { setImmediate as nextRound } from 'node:timers/promises';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';

/** Polls without a pause, for files that exist only for milliseconds. `eventually` would miss them. */
export async function spinUntil(isReached: () => boolean, awaited: string): Promise<void> {
  const deadlineMs = performance.now() + HANG_TIMEOUT_MS;
  while (!isReached()) {
    if (performance.now() > deadlineMs) throw new Error(`timed out after ${HANG_TIMEOUT_MS} ms waiting for ${awaited}`);
    await nextRound();
  }
}
