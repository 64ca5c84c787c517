/** Polls a lab query while a component is mounted. */
import { type Signal, useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { request } from './api.js';

interface Polled<Result> {
  /** Null until the first response. */
  readonly data: Result | null;
  /** The path that `data` is the response to. After a change, it differs from the current path for a moment. */
  readonly path: string | null;
  readonly error: Error | null;
}

/** Requests `path` again `intervalMs` after each response. A null path pauses polling and keeps the last response. */
export function usePoll<Result>(path: string | null, intervalMs: number): Signal<Polled<Result>> {
  const polled = useSignal<Polled<Result>>({ data: null, path: null, error: null });
  useEffect(() => {
    // An error belongs to the path that has caused it.
    if (polled.value.error !== null) polled.value = { ...polled.value, error: null };
    if (path === null) return undefined;
    let isDisposed = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async (): Promise<void> => {
      const next = document.hidden
        ? polled.value
        : await request<Result>(path).then(
            data => ({ data, path, error: null }),
            (error: Error) => ({ ...polled.value, error }),
          );
      if (isDisposed) return;
      polled.value = next;
      timer = setTimeout(poll, intervalMs);
    };
    void poll();
    return () => {
      isDisposed = true;
      clearTimeout(timer);
    };
  }, [path, intervalMs, polled]);
  return polled;
}
