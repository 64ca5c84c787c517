/**
 * Follows the lab's request trace while the page is visible. The list and its filters outlive the Requests view. In
 * other views only a trace of failures continues, because any other would soon replace the rows that the user has left.
 */
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { isFailure } from '../../base/trace-record.js';
import type { TraceEvents } from '../../lab/responses.js';
import { ApiError, listen } from '../lab/api.js';
import { session } from '../lab/session.js';

export const ROWS_MAX = 200;
/** The server drops the records above this rate, which no reader could follow. */
export const RECORDS_PER_SECOND_MAX = 500;
const RENDER_INTERVAL_MS = 200;
/** Debounce delay for the filters. */
const DEBOUNCE_MS = 250;
/** Delay before a closed stream is reopened. */
const RECONNECT_MS = 1000;

/** The parameters of the trace that are set. */
export type Filters = Readonly<Record<string, string>>;

export interface Row {
  readonly id: number;
  /** Null marks a time in which no request was recorded. */
  readonly record: TraceEvents['request'] | null;
}

export interface Followed {
  /** Newest first. */
  readonly rows: readonly Row[];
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

let lastRowId = 0;

const formatQuery = (filters: Filters): string => String(new URLSearchParams(filters));

// The next session may not be permitted to see the rows. An open view starts the trace again.
session.subscribe(() => {
  stop();
  followedList.value = EMPTY;
});

/** Runs the trace for the Requests view. New filters clear the rows; a pause keeps them. */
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

/** Keeps the failures if only `failuresOnly` has changed, because the user sets it after seeing one. */
function applyFilters(filters: Filters): void {
  const formatOthers = ({ failuresOnly, ...others }: Filters): string => formatQuery(others);
  const rows = formatOthers(filters) === formatOthers(listFilters.value) ? followedList.value.rows : [];
  const kept = rows.filter(({ record }) => record == null || isFailure(record.method, record.code));
  stop();
  followedList.value = { ...EMPTY, rows: kept.filter(({ record }, at) => (record ?? kept[at + 1]?.record) != null) };
  listFilters.value = filters;
  isPaused.value = false;
}

function start(query: string): AbortController {
  const disposed = new AbortController();
  setTimeout(async () => {
    while (!disposed.signal.aborted) {
      if (!document.hidden) await follow(query, disposed.signal);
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

/** Reads one stream until it ends, the page is hidden or `disposed` aborts. */
async function follow(query: string, disposed: AbortSignal): Promise<void> {
  const hidden = new AbortController();
  let arrived: Row[] = [];
  let dropped = 0;
  const update = (changes: Partial<Followed> = {}): void => {
    if (disposed.aborted) return;
    const before = followedList.value;
    const rows = [...arrived.reverse(), ...before.rows].slice(0, ROWS_MAX);
    followedList.value = { ...before, rows, dropped: before.dropped + dropped, ...changes };
    [arrived, dropped] = [[], 0];
  };
  const timer = setInterval(() => {
    if (document.hidden) hidden.abort();
    if (arrived.length + dropped > 0) update();
  }, RENDER_INTERVAL_MS);
  const error = await listen<TraceEvents>(
    `/lab/trace?rate=${RECORDS_PER_SECOND_MAX}&${query}`,
    (...[event, data]) => {
      if (event === 'started') {
        if (followedList.value.rows[0]?.record) arrived.push({ id: ++lastRowId, record: null });
        update({ isLive: true, error: null });
      } else if (event === 'request') arrived.push({ id: ++lastRowId, record: data });
      else if (event === 'dropped') dropped += data.count;
      else throw new ApiError(0, data.code, data.message);
    },
    AbortSignal.any([disposed, hidden.signal]),
  ).catch((reason: unknown) => reason);
  clearInterval(timer);
  update({ isLive: false, error: error instanceof ApiError ? error : null });
}
