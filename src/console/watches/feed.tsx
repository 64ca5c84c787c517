/** A live feed of the changes under a prefix, newest first. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { readField } from '../../base/json-bytes.js';
import { isBinaryObject } from '../../kubernetes/values/detect.js';
import type { ChangeEvent, LabEvents } from '../../lab/responses.js';
import { showObject } from '../components/decoder.js';
import { linkTo } from '../components/route.js';
import { formatField, formatKey, toKeyQuery } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { ApiError, listen } from '../lab/api.js';

const ROWS_MAX = 15;
/** Debounce delay for the prefix input. */
const DEBOUNCE_MS = 250;
/** Delay before a closed stream is reopened. */
const RECONNECT_MS = 1000;
/** Above this many changes in a second, the stream is closed for a while. Sending all would slow the server down. */
const CHANGES_PER_SECOND_MAX = 300;

/**
 * Streams changes until the watch stops, as it does when a checkpoint is restored, or the page is hidden. Resolves with
 * the error if the request was rejected, and with `too-fast` if changes arrive faster than they can be shown.
 */
async function follow(
  prefix: string,
  onStart: () => void,
  onChange: (change: ChangeEvent) => void,
  disposed: AbortSignal,
): Promise<ApiError | 'too-fast' | null> {
  const ended = new AbortController();
  let changesInSecond = 0;
  const onEvent = <Name extends keyof LabEvents>(event: Name, data: LabEvents[Name]): void => {
    if (document.hidden) ended.abort();
    if (event === 'program') onStart();
    // This event arrives once per second.
    if (event === 'writes' && !ended.signal.aborted) changesInSecond = 0;
    if (event !== 'change' || ended.signal.aborted) return;
    changesInSecond += 1;
    onChange(data as ChangeEvent);
    if ((data as ChangeEvent).type === 'end' || changesInSecond > CHANGES_PER_SECOND_MAX) ended.abort();
  };
  const either = AbortSignal.any([disposed, ended.signal]);
  try {
    await listen<LabEvents>(`/lab/events?${new URLSearchParams({ changes: prefix })}`, onEvent, either);
  } catch (error) {
    if (error instanceof ApiError) return error;
  }
  return changesInSecond > CHANGES_PER_SECOND_MAX ? 'too-fast' : null;
}

export function Feed({ hasQuorum }: { hasQuorum: boolean }) {
  const prefix = useSignal('');
  const changes = useSignal<readonly ChangeEvent[]>([]);
  /** The error that prevents the feed from updating. */
  const errorMessage = useSignal<Error | null>(null);
  /** Whether changes were skipped since the prefix was set. */
  const isSampled = useSignal(false);
  const watchedPrefix = prefix.value;
  useEffect(() => {
    changes.value = [];
    errorMessage.value = null;
    isSampled.value = false;
    const disposed = new AbortController();
    const onStart = (): void => {
      errorMessage.value = null;
    };
    const onChange = (change: ChangeEvent): void => {
      // Keep only the latest `end` event.
      changes.value = [change, ...changes.value.filter(({ type }) => type !== 'end')].slice(0, ROWS_MAX);
    };
    const timer = setTimeout(async () => {
      for (;;) {
        const end = document.hidden ? null : await follow(watchedPrefix, onStart, onChange, disposed.signal);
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
  }, [watchedPrefix, changes, errorMessage, isSampled]);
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
      ) : changes.value.length === 0 ? (
        hasQuorum && <p class="empty">No changes {watchedPrefix !== '' && `under “${watchedPrefix}” `}yet.</p>
      ) : (
        <table class="feed">
          <tbody>
            {changes.value.map(change => (
              <ChangeRow key={change.type === 'end' ? 'end' : `${change.revision} ${formatKey(change)}`} {...change} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

function ChangeRow(change: ChangeEvent) {
  if (change.type === 'end') {
    return (
      <tr>
        <td colSpan={3}>{change.message}</td>
      </tr>
    );
  }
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
