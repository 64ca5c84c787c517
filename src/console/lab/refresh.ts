/** Reloads data when the store has changed. */
import { useEffect, useRef } from 'preact/hooks';
import { ApiError } from './api.js';
import { connection } from './connection.js';
import { state } from './store.js';

const PAUSE_MS = { min: 500, max: 3_000 } as const;
/** The pause after a reload is this multiple of its duration, which bounds the load on the server. */
const PAUSE_FACTOR = 10;

/**
 * Calls `reload` after a change of the revision, a restore or a reconnect. Changes in quick succession share one call.
 * `reload` resolves with its error, if any, and is repeated unless the request was invalid or not permitted.
 */
export function useRefresh(reload: () => Promise<unknown>): void {
  const latest = useRef(reload);
  latest.current = reload;
  useEffect(() => {
    // The component's first load may or may not include the revision that is known now.
    let loaded: string | undefined;
    let isDisposed = false;
    const check = async (): Promise<void> => {
      const startedMs = performance.now();
      const version = `${state.peek()?.restores} ${state.peek()?.revision}`;
      if (connection.peek() !== 'live') loaded = undefined;
      else if (loaded !== version) {
        loaded = version;
        const error = await latest.current();
        if (error instanceof ApiError && (error.status === 0 || error.status >= 500)) loaded = undefined;
      }
      const pauseMs = Math.max(PAUSE_MS.min, PAUSE_FACTOR * (performance.now() - startedMs));
      if (!isDisposed) timer = setTimeout(check, Math.min(pauseMs, PAUSE_MS.max));
    };
    let timer = setTimeout(check, PAUSE_MS.min);
    return () => {
      isDisposed = true;
      clearTimeout(timer);
    };
  }, []);
}
