/** One key with its whole past: every revision since the last compaction, deletions too, and what changed between two. */
import { useSignal } from '@preact/signals';
import { useCallback, useEffect } from 'preact/hooks';
import type { History, KeyName, Revision } from '../lab/answers.js';
import { ask } from '../lab/ask.js';
import { Choice } from '../parts/choice.js';
import { bytesOf } from '../words/bytes.js';
import { changes } from '../words/changes.js';
import { queryOf, shownName } from '../words/names.js';
import { count } from '../words/numbers.js';
import { type Form, formsOf } from '../words/values.js';
import { Editor } from './editor.js';
import { save } from './save.js';

interface KeyProps {
  readonly name: KeyName;
  readonly onSaved: () => void;
}

export function Key({ name, onSaved }: KeyProps) {
  const past = useSignal<History | null>(null);
  const problem = useSignal<string | null>(null);
  /** The revision that is read, and the one it is compared with; undefined: the newest, and the one before. */
  const chosen = useSignal<number | undefined>(undefined);
  const base = useSignal<number | undefined>(undefined);
  const isEdited = useSignal(false);
  const form = useSignal<Form['name'] | undefined>(undefined);
  const path = `/lab/history?${new URLSearchParams(queryOf(name))}`;
  const look = useCallback(async () => {
    try {
      past.value = await ask<History>(path);
      problem.value = null;
    } catch (error) {
      problem.value = (error as Error).message;
    }
  }, [path, past, problem]);
  useEffect(() => void look(), [look]);

  const loadOlder = async (): Promise<void> => {
    const newer = past.value;
    try {
      const older = await ask<History>(`${path}&before=${newer?.next}`);
      if (newer !== null && past.value === newer) {
        past.value = { ...older, revisions: [...newer.revisions, ...older.revisions] };
      }
    } catch (error) {
      problem.value = (error as Error).message;
    }
  };
  const saved = (): void => {
    isEdited.value = false;
    chosen.value = undefined;
    base.value = undefined;
    void look();
    onSaved();
  };
  const remove = async (revision: number): Promise<void> => {
    try {
      if (await save(name, revision, undefined)) saved();
      else problem.value = 'Not deleted: somebody has changed this key meanwhile.';
    } catch (error) {
      problem.value = `Not deleted: ${(error as Error).message}`;
    }
  };

  const revisions = past.value?.revisions ?? [];
  const at = Math.max(
    0,
    revisions.findIndex(({ revision }) => revision === chosen.value),
  );
  const now = revisions[at];
  const former = revisions.find(({ revision }) => revision === base.value) ?? revisions[at + 1];
  /** What the value is compared with: a deletion left none. */
  const before = former?.type === 'put' ? former : undefined;
  const forms = now?.value === undefined ? [] : formsOf(bytesOf(now.value));
  const shown = forms.find(({ name: title }) => title === form.value) ?? forms[0];
  const text = forms.find(({ name: title }) => title === 'Text')?.text;
  return (
    <section class="key" aria-label={`Key ${shownName(name)}`}>
      <h2>
        <code>{shownName(name)}</code>
      </h2>
      {problem.value !== null && <p role="alert">{problem.value}</p>}
      {past.value !== null && now === undefined && (
        <p class="empty">
          There is no such key, and nothing of it is left since the compaction at revision{' '}
          {count(past.value.compactRevision)}.
        </p>
      )}
      {now !== undefined && (
        <div class="past">
          <Revisions
            revisions={revisions}
            now={now}
            onOlder={past.value?.next === undefined ? undefined : () => void loadOlder()}
            onChoose={revision => {
              chosen.value = revision;
              base.value = undefined;
              isEdited.value = false;
            }}
          />
          <div class="value">
            {isEdited.value && text !== undefined ? (
              <Editor
                name={name}
                stored={text}
                revision={now.revision}
                onCancel={() => (isEdited.value = false)}
                onSaved={saved}
              />
            ) : (
              <>
                <div class="row">
                  {shown !== undefined && forms.length > 1 && (
                    <Choice
                      label="Show value as"
                      value={shown.name}
                      options={forms.map(({ name: title }) => title)}
                      onChoose={title => (form.value = title)}
                    />
                  )}
                  {at === 0 && now.type === 'put' && (
                    <span class="row end">
                      {text !== undefined && (
                        <button type="button" onClick={() => (isEdited.value = true)}>
                          Edit
                        </button>
                      )}
                      <button type="button" class="quiet" onClick={() => void remove(now.revision)}>
                        Delete
                      </button>
                    </span>
                  )}
                </div>
                {shown === undefined ? (
                  <p class="empty">
                    Deleted at revision {count(now.revision)}. Choose the revision below it to read what it was.
                  </p>
                ) : (
                  <Value shown={shown} before={before} />
                )}
                {shown !== undefined && revisions.length > 1 && (
                  <label class="since">
                    Changes are marked since{' '}
                    <select
                      value={before?.revision ?? ''}
                      onChange={event => (base.value = Number(event.currentTarget.value))}
                    >
                      {before === undefined && <option value="">nothing</option>}
                      {revisions
                        .filter(({ revision, type }) => type === 'put' && revision !== now.revision)
                        .map(({ revision }) => (
                          <option key={revision} value={revision}>
                            revision {count(revision)}
                          </option>
                        ))}
                    </select>
                  </label>
                )}
              </>
            )}
          </div>
        </div>
      )}
    </section>
  );
}

interface RevisionsProps {
  readonly revisions: readonly Revision[];
  readonly now: Revision;
  readonly onChoose: (revision: number) => void;
  /** Loads the next page; undefined on the last one. */
  readonly onOlder: (() => void) | undefined;
}

function Revisions({ revisions, now, onChoose, onOlder }: RevisionsProps) {
  return (
    <ol aria-label="Revisions">
      {revisions.map(({ revision, type, version }) => (
        <li key={revision}>
          <button type="button" aria-pressed={revision === now.revision} onClick={() => onChoose(revision)}>
            <b>{count(revision)}</b>
            <span>{type === 'delete' ? 'deleted' : version === 1 ? 'created' : `version ${count(version)}`}</span>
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

const looks = { '+': 'new', '-': 'old', '=': 'same' } as const;

/** The value, with what changed since `before` marked. */
function Value({ shown, before }: { shown: Form; before: Revision | undefined }) {
  const old =
    before?.value === undefined
      ? undefined
      : formsOf(bytesOf(before.value)).find(({ name }) => name === shown.name)?.text;
  // Rows of hex are columns, too.
  const look = shown.name === 'Hex' ? 'columns' : '';
  if (old === undefined || old === shown.text) {
    return (
      <pre tabindex={0} class={look}>
        {shown.text}
      </pre>
    );
  }
  return (
    <pre tabindex={0} class={look}>
      {changes(old, shown.text).map(([sign, line], at) => (
        <span key={at} class={looks[sign]}>
          {sign === '=' ? ' ' : sign} {line}
        </span>
      ))}
    </pre>
  );
}
