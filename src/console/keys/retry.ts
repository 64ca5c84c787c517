/** Repeats a failed read, so that its error does not outlive the cause. */
import { useEffect, useRef } from 'preact/hooks';
import { isTransient } from '../format/failures.js';
import { ApiError } from '../lab/api.js';

const RETRY_MS = 2_000;

/** Calls `reload` a moment after each transient `error`. The end of an outage need not change the store's revision. */
export function useRetry(error: Error | null, reload: () => unknown): void {
  const latest = useRef(reload);
  latest.current = reload;
  useEffect(() => {
    if (!(error instanceof ApiError && isTransient(error))) return undefined;
    const timer = setTimeout(() => latest.current(), RETRY_MS);
    return () => clearTimeout(timer);
  }, [error]);
}
