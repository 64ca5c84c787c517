/** One key and its history: every revision since the last compaction, including deletions. A diff is optional. */
import { useSignal } from '@preact/signals';
import { useCallback, useEffect, useRef } from 'preact/hooks';
import type { HistoryPage, KeyName, Revision } from '../../lab/responses.js';
import { askFirst } from '../components/confirm.js';
import { CopyButton } from '../components/copy-button.js';
import { showObject } from '../components/decoder.js';
import { RadioGroup } from '../components/radio-group.js';
import { decodeBase64 } from '../format/bytes.js';
import { diffLines } from '../format/diff.js';
import { formatField, formatKey, toKeyQuery } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { formatValue, type ValueFormat } from '../format/values.js';
import { request } from '../lab/api.js';
import { useRefresh } from '../lab/refresh.js';
import { Editor } from './editor.js';
import { save } from './save.js';

interface KeyProps {
  readonly name: KeyName;
  /** The link to the list without this key. */
  readonly listLink: string;
  readonly onSaved: () => void;
}

export function Key({ name, listLink, onSaved }: KeyProps) {
  const history = useSignal<HistoryPage | null>(null);
  const errorMessage = useSignal<string | null>(null);
  /** The displayed revision and the base of the diff. By default, the newest revision and no diff. */
  const selected = useSignal<number | undefined>(undefined);
  const base = useSignal<number | undefined>(undefined);
  const isEditing = useSignal(false);
  const formatName = useSignal<ValueFormat['name'] | undefined>(undefined);
  const showsManagedFields = useSignal(false);
  const hasLoadedOlder = useSignal(false);
  /** Whether the key has changed while the user was editing it or reading older revisions. */
  const isOutdated = useSignal(false);
  const path = `/lab/history?${new URLSearchParams(toKeyQuery(name))}`;
  const load = useCallback(async () => {
    try {
      history.value = await request<HistoryPage>(path);
      errorMessage.value = null;
      hasLoadedOlder.value = false;
      isOutdated.value = false;
    } catch (error) {
      errorMessage.value = (error as Error).message;
    }
  }, [path, history, errorMessage, hasLoadedOlder, isOutdated]);
  const firstLoad = useRef<Promise<void> | undefined>(undefined);
  useEffect(() => {
    firstLoad.current = load();
  }, [load]);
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
    if (isEditing.value || isOlderSelected || base.value !== undefined || hasLoadedOlder.value) isOutdated.value = true;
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
      }
    } catch (error) {
      errorMessage.value = (error as Error).message;
    }
  };
  const showLatest = (): void => {
    isEditing.value = false;
    selected.value = undefined;
    base.value = undefined;
    void load();
  };
  const saved = (): void => {
    showLatest();
    onSaved();
  };
  const remove = async (revision: number): Promise<void> => {
    const consequence = 'Its earlier revisions remain readable until the next compaction.';
    if (!(await askFirst({ title: `Delete ${formatKey(name)}`, verb: 'Delete', consequence }))) return;
    try {
      if (await save(name, revision, undefined)) saved();
      else errorMessage.value = 'Not deleted: the key was modified after you opened it.';
    } catch (error) {
      errorMessage.value = `Not deleted: ${(error as Error).message}`;
    }
  };

  const revisions = history.value?.revisions ?? [];
  const at = Math.max(
    0,
    revisions.findIndex(({ revision }) => revision === selected.value),
  );
  const current = revisions[at];
  const others = revisions.filter(other => other.type === 'put' && other !== current);
  const before = others.find(({ revision }) => revision === base.value);
  const formats = formatRevision(current, showsManagedFields.value);
  const shown = formats.find(({ name: title }) => title === formatName.value) ?? formats[0];
  const text = formats.find(({ name: title }) => title === 'Text')?.text;
  const copied =
    shown?.name === 'Object'
      ? { what: 'as YAML', text: shown.text }
      : { what: text === undefined ? 'as base64' : 'value', text: text ?? current?.value ?? '' };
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
      {errorMessage.value !== null && <p role="alert">{errorMessage.value}</p>}
      {isOutdated.value && !isEditing.value && (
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
      {current !== undefined && (
        <div class="history">
          <Revisions
            revisions={revisions}
            current={current}
            onOlder={history.value?.next === undefined ? undefined : () => void loadOlder()}
            onSelect={revision => {
              selected.value = revision;
              base.value = undefined;
              isEditing.value = false;
            }}
          />
          <div class="value">
            {isEditing.value && text !== undefined ? (
              <Editor name={name} stored={text} revision={current.revision} onCancel={showLatest} onSaved={saved} />
            ) : (
              <>
                <div class="row">
                  {shown !== undefined && formats.length > 1 && (
                    <RadioGroup
                      label="Show value as"
                      value={shown.name}
                      options={formats.map(({ name: title }) => title)}
                      onSelect={title => (formatName.value = title)}
                    />
                  )}
                  {shown?.name === 'Object' && (
                    <label class="managed-fields">
                      <input
                        type="checkbox"
                        checked={showsManagedFields.value}
                        onChange={event => (showsManagedFields.value = event.currentTarget.checked)}
                      />
                      Managed fields
                    </label>
                  )}
                  {shown !== undefined && others.length > 0 && (
                    <label class="since">
                      Compare with{' '}
                      <select
                        value={before?.revision ?? ''}
                        onChange={event => (base.value = Number(event.currentTarget.value) || undefined)}
                      >
                        <option value="">none</option>
                        {others.map(({ revision }) => (
                          <option key={revision} value={revision}>
                            revision {formatCount(revision)}
                          </option>
                        ))}
                      </select>
                    </label>
                  )}
                  {shown !== undefined && (
                    <span class="row end">
                      <CopyButton label={`Copy ${copied.what}`} read={() => copied.text} />
                      {at === 0 && text !== undefined && (
                        <button type="button" onClick={() => (isEditing.value = true)}>
                          Edit
                        </button>
                      )}
                      {at === 0 && (
                        <button type="button" class="destructive" onClick={() => void remove(current.revision)}>
                          Delete
                        </button>
                      )}
                    </span>
                  )}
                </div>
                {shown === undefined ? (
                  <p class="empty">
                    Deleted at revision {formatCount(current.revision)}. Select an earlier revision to see its value.
                  </p>
                ) : (
                  <Value shown={shown} before={formatRevision(before, showsManagedFields.value)} />
                )}
              </>
            )}
          </div>
        </div>
      )}
    </section>
  );
}

function formatRevision(item: Revision | undefined, showsManagedFields: boolean): readonly ValueFormat[] {
  if (item?.value === undefined) return [];
  const bytes = decodeBase64(item.value);
  return formatValue(bytes, showObject(bytes, { revision: item.revision, showsManagedFields })?.text);
}

interface RevisionsProps {
  readonly revisions: readonly Revision[];
  readonly current: Revision;
  readonly onSelect: (revision: number) => void;
  /** Loads the next page; undefined on the last one. */
  readonly onOlder: (() => void) | undefined;
}

function Revisions({ revisions, current, onSelect, onOlder }: RevisionsProps) {
  return (
    <ol aria-label="Revisions">
      {revisions.map(({ revision, type, version }) => (
        <li key={revision}>
          <button type="button" aria-pressed={revision === current.revision} onClick={() => onSelect(revision)}>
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

const DIFF_CLASSES = { '+': 'new', '-': 'old', '=': 'same' } as const;

/** Shows a value, as a diff if `before` has the same format of another revision. */
function Value({ shown, before }: { shown: ValueFormat; before: readonly ValueFormat[] }) {
  const old = before.find(({ name }) => name === shown.name)?.text;
  // A hex dump must keep its columns aligned.
  const className = shown.name === 'Hex' ? 'columns' : '';
  if (old === undefined && shown.text === '') return <p class="empty">The value is empty.</p>;
  if (old === undefined || old === shown.text) {
    return (
      <pre tabindex={0} class={className}>
        {shown.text}
      </pre>
    );
  }
  return (
    <pre tabindex={0} class={className}>
      {diffLines(old, shown.text).map(([sign, line], at) => (
        <span key={at} class={DIFF_CLASSES[sign]}>
          {sign === '=' ? ' ' : sign} {line}
        </span>
      ))}
    </pre>
  );
}
