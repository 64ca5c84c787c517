/** A live feed of the changes under a prefix, newest first. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { equalBytes, utf8Encode } from '../../base/bytes.js';
import { readField } from '../../base/json-bytes.js';
import { isBinaryObject } from '../../kubernetes/values/detect.js';
import type { ChangeEvent, LabEvents, StreamEvent } from '../../lab/responses.js';
import { showObject } from '../components/decoder.js';
import { linkTo } from '../components/route.js';
import { addRows, filterRows, type LiveRow, listVisible, type NewRow } from '../format/live-rows.js';
import { formatField, formatKey, toKeyQuery } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { ApiError, listen } from '../lab/api.js';
import { isSuspended } from '../lab/connection.js';

const ROWS_MAX = 15;
/** Debounce delay for the prefix input. */
const DEBOUNCE_MS = 250;
/** Delay before a closed stream is reopened. */
const RECONNECT_MS = 1000;
/** Above this many changes in a second, the stream is closed for a while. Sending all would slow the server down. */
const CHANGES_PER_SECOND_MAX = 300;

const GAP = 'The feed was interrupted here, so changes may be missing.';

type Change = Exclude<ChangeEvent, { type: 'end' }>;

/**
 * Streams changes until the watch stops, as it does when a checkpoint is restored, or the page is suspended. Resolves with
 * the error if the request was rejected, and with `too-fast` if changes arrive faster than they can be shown.
 */
async function follow(
  prefix: string,
  onStart: () => void,
  onRow: (row: NewRow<Change>) => void,
  disposed: AbortSignal,
): Promise<ApiError | 'too-fast' | null> {
  const ended = new AbortController();
  const either = AbortSignal.any([disposed, ended.signal]);
  let hasStarted = false;
  let changesInSecond = 0;
  const onEvent = (...[event, data]: StreamEvent<LabEvents>): void => {
    if (isSuspended.peek()) ended.abort();
    if (either.aborted) return;
    if (event === 'program') {
      hasStarted = true;
      onStart();
    }
    // This event arrives once per second.
    if (event === 'writes') changesInSecond = 0;
    if (event === 'dropped') onRow({ gap: GAP });
    if (event !== 'change') return;
    changesInSecond += 1;
    onRow(data.type === 'end' ? { gap: `${data.message}. Changes may be missing here.` } : { item: data });
    if (data.type === 'end' || changesInSecond > CHANGES_PER_SECOND_MAX) ended.abort();
  };
  const path = `/lab/events?${new URLSearchParams({ changes: prefix })}`;
  const error = await listen<LabEvents>(path, onEvent, either).catch((reason: unknown) => reason);
  if (hasStarted && !disposed.aborted) onRow({ gap: GAP });
  if (error instanceof ApiError) return error;
  return changesInSecond > CHANGES_PER_SECOND_MAX ? 'too-fast' : null;
}

export function Feed({ hasQuorum }: { hasQuorum: boolean }) {
  const prefix = useSignal('');
  const rows = useSignal<readonly LiveRow<Change>[]>([]);
  /** The error that prevents the feed from updating. */
  const errorMessage = useSignal<Error | null>(null);
  /** Whether changes were skipped since the prefix was set. */
  const isSampled = useSignal(false);
  const watchedPrefix = prefix.value;
  useEffect(() => {
    const onRow = (row: NewRow<Change>): void => {
      rows.value = addRows(rows.value, [row], ROWS_MAX);
    };
    const start = utf8Encode(watchedPrefix);
    rows.value = filterRows(rows.value, ({ key, key64 }) =>
      equalBytes(readField(key, key64).subarray(0, start.length), start),
    );
    if (rows.value.length > 0) onRow({ gap: GAP });
    errorMessage.value = null;
    isSampled.value = false;
    const disposed = new AbortController();
    const onStart = (): void => {
      errorMessage.value = null;
    };
    const timer = setTimeout(async () => {
      for (;;) {
        // A hidden tab must not slow down a benchmark with samples that are never read.
        const isIdle = isSuspended.peek() || (document.hidden && isSampled.peek());
        const end = isIdle ? null : await follow(watchedPrefix, onStart, onRow, disposed.signal);
        if (disposed.signal.aborted) return;
        errorMessage.value = end === 'too-fast' ? null : end;
        if (end === 'too-fast') isSampled.value = true;
        await new Promise(resolve => setTimeout(resolve, RECONNECT_MS));
      }
    }, DEBOUNCE_MS);
    return () => {
      clearTimeout(timer);
      disposed.abort();
    };
  }, [watchedPrefix, rows, errorMessage, isSampled]);
  const visible = listVisible(rows.value);
  return (
    <section aria-label="Changes">
      <div class="title">
        <h2>Live changes</h2>
        <input
          type="search"
          aria-label="Prefix to watch"
          placeholder="All keys"
          spellcheck={false}
          value={watchedPrefix}
          onInput={event => (prefix.value = event.currentTarget.value)}
        />
      </div>
      {!hasQuorum && <p class="details">Without a quorum, writes fail and no key changes.</p>}
      {isSampled.value && (
        <p class="details">Above {CHANGES_PER_SECOND_MAX} changes per second, this list shows a sample.</p>
      )}
      {errorMessage.value !== null ? (
        <p role="alert">{errorMessage.value.message}</p>
      ) : visible.length === 0 ? (
        hasQuorum && <p class="empty">No changes {watchedPrefix !== '' && `under “${watchedPrefix}” `}yet.</p>
      ) : (
        <table class="feed">
          <tbody>
            {visible.map(row =>
              'gap' in row ? (
                <tr key={row.id}>
                  <td class="gap" colSpan={3}>
                    {row.gap}
                  </td>
                </tr>
              ) : (
                <ChangeRow key={row.id} change={row.item} />
              ),
            )}
          </tbody>
        </table>
      )}
    </section>
  );
}

function ChangeRow({ change }: { change: Change }) {
  const { type, revision, value, value64 } = change;
  const bytes = readField(value, value64);
  // The feed has only the beginning of a value, which is enough for the kind.
  const title = isBinaryObject(bytes) ? showObject(bytes, {})?.title : undefined;
  const shown =
    title === undefined ? (
      <code>{formatField(value, value64)}</code>
    ) : (
      <a href={linkTo('keys', toKeyQuery(change))}>{title}</a>
    );
  return (
    <tr>
      <td class="number">{formatCount(revision)}</td>
      <td class="names">
        <code>{formatKey(change)}</code>
      </td>
      <td class="text">{type === 'delete' ? 'deleted' : shown}</td>
    </tr>
  );
}
