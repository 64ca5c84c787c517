/** One key and its history: every revision since the last compaction, including deletions. A diff is optional. */
import { useSignal } from '@preact/signals';
import { useCallback, useEffect, useRef } from 'preact/hooks';
import type { HistoryPage, KeyName, Revision } from '../../lab/responses.js';
import { askFirst } from '../components/confirm.js';
import { CopyButton } from '../components/copy-button.js';
import { formatField, formatKey, toKeyQuery } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { request } from '../lab/api.js';
import { useRefresh } from '../lab/refresh.js';
import { ABSENT_KEY, discardDraft, findEdit, isChanged, startEdit } from './drafts.js';
import { Editor } from './editor.js';
import { type Outcome, OutcomeMessage, runWrite } from './outcome.js';
import { useRetry } from './retry.js';
import { RevisionPanel } from './revision.js';
import { isSameState, readKey, type StoredKey, writeKey } from './transactions.js';

interface KeyProps {
  readonly name: KeyName;
  /** The link to the list without this key. */
  readonly listLink: string;
  readonly onSaved: () => void;
}

export function Key({ name, listLink, onSaved }: KeyProps) {
  const history = useSignal<HistoryPage | null>(null);
  const loadError = useSignal<Error | null>(null);
  const deletion = useSignal<Outcome | null>(null);
  const deleted = useRef(ABSENT_KEY);
  /** The displayed revision and the base of the diff. By default, the newest revision and no diff. */
  const selected = useSignal<number | undefined>(undefined);
  const base = useSignal<number | undefined>(undefined);
  const hasLoadedOlder = useSignal(false);
  /** Whether the key has changed while the user was reading older revisions. */
  const isOutdated = useSignal(false);
  const path = `/lab/history?${new URLSearchParams(toKeyQuery(name))}`;
  const load = useCallback(async () => {
    try {
      history.value = await request<HistoryPage>(path);
      loadError.value = null;
      hasLoadedOlder.value = false;
      isOutdated.value = false;
    } catch (error) {
      loadError.value = error as Error;
    }
  }, [path, history, loadError, hasLoadedOlder, isOutdated]);
  const firstLoad = useRef<Promise<void> | undefined>(undefined);
  useEffect(() => {
    firstLoad.current = load();
  }, [load]);
  useRetry(loadError.value, load);
  useRefresh(async () => {
    // A second load that began meanwhile would arrive later, and discard the older revisions that the user has loaded.
    await firstLoad.current;
    // Most changes concern other keys, and one revision is much cheaper to read than a page.
    const probe = await request<HistoryPage>(`${path}&limit=1`).catch((error: Error) => error);
    if (probe instanceof Error) return probe;
    const [newest, shown] = [probe.revisions[0], history.value?.revisions[0]];
    const isSame = history.value !== null && newest?.revision === shown?.revision && newest?.value === shown?.value;
    if (isSame) return undefined;
    const isOlderSelected = selected.value !== undefined && selected.value !== shown?.revision;
    if (isOlderSelected || base.value !== undefined || hasLoadedOlder.value) isOutdated.value = true;
    else {
      selected.value = undefined;
      await load();
    }
    return undefined;
  });

  const loadOlder = async (): Promise<void> => {
    const newer = history.value;
    try {
      const older = await request<HistoryPage>(`${path}&before=${newer?.next}`);
      if (newer !== null && history.value === newer) {
        history.value = { ...older, revisions: [...newer.revisions, ...older.revisions] };
        hasLoadedOlder.value = true;
        loadError.value = null;
      }
    } catch (error) {
      loadError.value = error as Error;
    }
  };
  const showLatest = (): void => {
    selected.value = undefined;
    base.value = undefined;
    void load();
  };
  const saved = (): void => {
    showLatest();
    onSaved();
  };
  const remove = async (seen: StoredKey): Promise<void> => {
    const consequence = 'Its earlier revisions remain readable until the next compaction.';
    if (!(await askFirst({ title: `Delete ${formatKey(name)}`, verb: 'Delete', consequence }))) return;
    deleted.current = seen;
    await runWrite(deletion, 'delete', formatKey(name), async () => {
      const stored = await writeKey(name, seen, undefined);
      saved();
      if (stored === undefined || stored.revision === 0) return null;
      return { kind: 'conflict', message: 'Not deleted: the key was modified after you opened it.' };
    });
  };
  const recheckDeletion = async (): Promise<void> => {
    // The deletion cannot be applied anymore, and the history shows whether it was.
    const isDecided = !isSameState(await readKey(name), deleted.current);
    if (isDecided && deletion.value?.kind === 'unknown') deletion.value = null;
  };
  const dismissFailure = (): void => {
    if (deletion.value?.kind === 'conflict' || deletion.value?.kind === 'refused') deletion.value = null;
  };
  const draft = findEdit(name);
  useEffect(
    () => () => {
      if (draft !== undefined && !isChanged(draft)) discardDraft(draft);
    },
    [draft],
  );

  const revisions = history.value?.revisions ?? [];
  const at = Math.max(
    0,
    revisions.findIndex(({ revision }) => revision === selected.value),
  );
  const current = revisions[at];
  return (
    <section class="key" aria-label={`Key ${formatKey(name)}`}>
      <div class="title">
        <h2>
          <code>{formatKey(name)}</code>
        </h2>
        <div class="row">
          <CopyButton label="Copy key" read={() => formatField(name.key, name.key64)} />
          <a class="button" href={listLink}>
            Close
          </a>
        </div>
      </div>
      {loadError.value !== null && <p role="alert">{loadError.value.message}</p>}
      <OutcomeMessage outcome={deletion} onRecheck={recheckDeletion} />
      {isOutdated.value && (
        <p class="row">
          This key has changed.
          <button type="button" onClick={showLatest}>
            Show the latest revision
          </button>
        </p>
      )}
      {history.value !== null && current === undefined && (
        <p class="empty">
          This key does not exist, and has no history after the compaction at revision{' '}
          {formatCount(history.value.compactRevision)}.
        </p>
      )}
      {(current !== undefined || draft !== undefined) && (
        <div class="history">
          <Revisions
            revisions={revisions}
            current={current}
            onOlder={history.value?.next === undefined ? undefined : () => void loadOlder()}
            onSelect={revision => {
              selected.value = revision;
              base.value = undefined;
              dismissFailure();
            }}
          />
          <div class="side-by-side">
            {draft !== undefined && (
              <Editor
                name={name}
                draft={draft}
                label={`Value of ${formatKey(name)}`}
                onCancel={showLatest}
                onSaved={saved}
              />
            )}
            {current !== undefined && (draft === undefined || selected.value !== undefined) && (
              <RevisionPanel
                current={current}
                others={revisions.filter(other => other.type === 'put' && other !== current)}
                base={base}
                isWritable={at === 0 && draft === undefined}
                onEdit={(stored, text) => {
                  selected.value = undefined;
                  base.value = undefined;
                  dismissFailure();
                  startEdit(name, stored, text);
                }}
                onDelete={stored => void remove(stored)}
              />
            )}
          </div>
        </div>
      )}
    </section>
  );
}

interface RevisionsProps {
  readonly revisions: readonly Revision[];
  readonly current: Revision | undefined;
  readonly onSelect: (revision: number) => void;
  /** Loads the next page; undefined on the last one. */
  readonly onOlder: (() => void) | undefined;
}

function Revisions({ revisions, current, onSelect, onOlder }: RevisionsProps) {
  return (
    <ol aria-label="Revisions">
      {revisions.map(({ revision, type, version }) => (
        <li key={revision}>
          <button type="button" aria-pressed={revision === current?.revision} onClick={() => onSelect(revision)}>
            <b>{formatCount(revision)}</b>
            <span>{type === 'delete' ? 'deleted' : version === 1 ? 'created' : `version ${formatCount(version)}`}</span>
          </button>
        </li>
      ))}
      {onOlder !== undefined && (
        <li>
          <button type="button" onClick={onOlder}>
            Older revisions
          </button>
        </li>
      )}
    </ol>
  );
}
