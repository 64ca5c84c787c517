/** Follows the lab's request trace while a component is mounted and the page is visible. */
import { type Signal, useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { TraceEvents } from '../../lab/responses.js';
import { ApiError, listen } from '../lab/api.js';

export const ROWS_MAX = 200;
/** The server drops the records above this rate, which no reader could follow. */
export const RECORDS_PER_SECOND_MAX = 500;
const RENDER_INTERVAL_MS = 200;
/** Debounce delay for the filters. */
const DEBOUNCE_MS = 250;
/** Delay before a closed stream is reopened. */
const RECONNECT_MS = 1000;

export interface Row {
  readonly id: number;
  readonly record: TraceEvents['request'];
}

export interface Followed {
  /** Newest first. */
  readonly rows: readonly Row[];
  readonly dropped: number;
  readonly isLive: boolean;
  readonly error: ApiError | null;
}

const EMPTY: Followed = { rows: [], dropped: 0, isLive: false, error: null };

let lastRowId = 0;

/** `filters` is a query string. New filters or another user clear the rows; a pause keeps them. */
export function useTrace(filters: string, isPaused: boolean): Signal<Followed> {
  const followed = useSignal(EMPTY);
  useEffect(() => {
    followed.value = EMPTY;
  }, [filters, followed]);
  useEffect(() => {
    if (isPaused) return undefined;
    const disposed = new AbortController();
    const timer = setTimeout(async () => {
      while (!disposed.signal.aborted) {
        if (!document.hidden) await follow(filters, followed, disposed.signal);
        await new Promise(resolve => setTimeout(resolve, RECONNECT_MS));
      }
    }, DEBOUNCE_MS);
    return () => {
      clearTimeout(timer);
      disposed.abort();
      followed.value = { ...followed.value, isLive: false };
    };
  }, [filters, isPaused, followed]);
  return followed;
}

/** Reads one stream until it ends, the page is hidden or `disposed` aborts. */
async function follow(filters: string, followed: Signal<Followed>, disposed: AbortSignal): Promise<void> {
  const hidden = new AbortController();
  let arrived: Row[] = [];
  let dropped = 0;
  const update = (changes: Partial<Followed> = {}): void => {
    if (disposed.aborted) return;
    const before = followed.value;
    const rows = [...arrived.reverse(), ...before.rows].slice(0, ROWS_MAX);
    followed.value = { ...before, rows, dropped: before.dropped + dropped, ...changes };
    [arrived, dropped] = [[], 0];
  };
  const timer = setInterval(() => {
    if (document.hidden) hidden.abort();
    if (arrived.length + dropped > 0) update();
  }, RENDER_INTERVAL_MS);
  const error = await listen<TraceEvents>(
    `/lab/trace?rate=${RECORDS_PER_SECOND_MAX}&${filters}`,
    (...[event, data]) => {
      if (event === 'started') update({ isLive: true, error: null });
      else if (event === 'request') arrived.push({ id: ++lastRowId, record: data });
      else if (event === 'dropped') dropped += data.count;
      else throw new ApiError(0, data.code, data.message);
    },
    AbortSignal.any([disposed, hidden.signal]),
  ).catch((reason: unknown) => reason);
  clearInterval(timer);
  update({ isLive: false, error: error instanceof ApiError ? error : null });
}
