/**
 * Follows the lab's request trace. The list and its filters outlive the Requests view. In other views and in a hidden tab,
 * only a trace of failures continues, because any other would soon replace the rows that the user has left.
 */
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { TraceRecordJson } from '../../base/trace-json.js';
import type { TraceEvents } from '../../lab/responses.js';
import { addRows, filterRows, type LiveRow, type NewRow } from '../format/live-rows.js';
import { type Filters, matchesFilters } from '../format/trace-filter.js';
import { ApiError, listen } from '../lab/api.js';
import { isSuspended } from '../lab/connection.js';
import { session } from '../lab/session.js';

export const ROWS_MAX = 200;
/** The server drops the records above this rate, which no reader could follow. */
export const RECORDS_PER_SECOND_MAX = 500;
const RENDER_INTERVAL_MS = 200;
/** Debounce delay for the filters. */
const DEBOUNCE_MS = 250;
/** Delay before a closed stream is reopened. */
const RECONNECT_MS = 1000;

const GAP = { gap: 'The trace was interrupted here, so requests may be missing.' };

export interface Followed {
  readonly rows: readonly LiveRow<TraceRecordJson>[];
  readonly dropped: number;
  readonly isLive: boolean;
  readonly error: ApiError | null;
}

const EMPTY: Followed = { rows: [], dropped: 0, isLive: false, error: null };

export const followedList = signal(EMPTY);
/** The filters of the rows. */
export const listFilters = signal<Filters>({});
export const isPaused = signal(false);
/** Aborts the running trace. */
const running = signal<AbortController | null>(null);

const formatQuery = (filters: Filters): string => String(new URLSearchParams(filters));

// The next session may not be permitted to see the rows. An open view starts the trace again.
session.subscribe(() => {
  stop();
  followedList.value = EMPTY;
});

/** Runs the trace for the Requests view. New filters and a pause keep the rows. */
export function useTrace(filters: Filters): void {
  const query = formatQuery(filters);
  useEffect(() => {
    if (query !== formatQuery(listFilters.value)) applyFilters(filters);
    if (isPaused.value) stop();
    else running.value ??= start(query);
  }, [query, isPaused.value, running.value]);
  useEffect(
    () => () => {
      if (listFilters.value.failuresOnly !== 'true') stop();
    },
    [],
  );
}

function applyFilters(filters: Filters): void {
  stop();
  const rows = filterRows(followedList.value.rows, record => matchesFilters(record, filters));
  followedList.value = { ...EMPTY, rows };
  listFilters.value = filters;
  isPaused.value = false;
}

const mayRecord = (): boolean =>
  !document.hidden || (listFilters.peek().failuresOnly === 'true' && !isSuspended.peek());

function start(query: string): AbortController {
  const disposed = new AbortController();
  setTimeout(async () => {
    while (!disposed.signal.aborted) {
      if (mayRecord()) await follow(query, disposed.signal);
      await new Promise(resolve => setTimeout(resolve, RECONNECT_MS));
    }
  }, DEBOUNCE_MS);
  return disposed;
}

function stop(): void {
  running.peek()?.abort();
  running.value = null;
  followedList.value = { ...followedList.peek(), isLive: false };
}

/** Reads one stream until it ends, the page may no longer record or `disposed` aborts. */
async function follow(query: string, disposed: AbortSignal): Promise<void> {
  const hidden = new AbortController();
  let arrived: NewRow<TraceRecordJson>[] = [];
  let dropped = 0;
  const update = (changes: Partial<Followed> = {}): void => {
    if (disposed.aborted) return;
    const before = followedList.value;
    const rows = addRows(before.rows, arrived, ROWS_MAX);
    followedList.value = { ...before, rows, dropped: before.dropped + dropped, ...changes };
    [arrived, dropped] = [[], 0];
  };
  const timer = setInterval(() => {
    if (!mayRecord()) hidden.abort();
    if (arrived.length + dropped > 0) update();
  }, RENDER_INTERVAL_MS);
  const error = await listen<TraceEvents>(
    `/lab/trace?rate=${RECORDS_PER_SECOND_MAX}&${query}`,
    (...[event, data]) => {
      if (event === 'started') {
        if (followedList.value.rows.length > 0) arrived.push(GAP);
        update({ isLive: true, error: null });
      } else if (event === 'request') arrived.push({ item: data });
      else if (event === 'dropped') dropped += data.count;
      else throw new ApiError(0, data.code, data.message);
    },
    AbortSignal.any([disposed, hidden.signal]),
  ).catch((reason: unknown) => reason);
  clearInterval(timer);
  // The list may stay like this for long, and must not pass for a time without failures.
  if (followedList.value.isLive) arrived.push(GAP);
  update({ isLive: false, error: error instanceof ApiError ? error : null });
}
