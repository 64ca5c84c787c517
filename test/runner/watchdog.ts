/** Distinguishes a hung test file from a slow one, which still starts and ends tests. */
import { NO_PROGRESS_TIMEOUT_MS } from '../support/timeouts.js';

const CHECK_INTERVAL_MS = 1_000;

/** Calls `onHang` once, when the value of `readProgress` has not changed for too long. Returns a function that stops it. */
export function startWatchdog(readProgress: () => number, onHang: () => void): () => void {
  let progress = readProgress();
  let idleMs = 0;
  const check = (): void => {
    const previous = progress;
    progress = readProgress();
    idleMs = progress === previous ? idleMs + CHECK_INTERVAL_MS : 0;
    if (idleMs >= NO_PROGRESS_TIMEOUT_MS) onHang();
    else timer = setTimeout(check, CHECK_INTERVAL_MS);
  };
  let timer = setTimeout(check, CHECK_INTERVAL_MS);
  return () => clearTimeout(timer);
}
