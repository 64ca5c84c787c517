/** The form that edits and saves a draft. It replaces only a value that the user has seen. */
import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { equalBytes, utf8Decode, utf8Encode } from '../../base/bytes.js';
import { breaksJson } from '../../base/json-text.js';
import type { KeyName } from '../../lab/responses.js';
import { askFirst } from '../components/confirm.js';
import { ConfirmButton } from '../components/confirm-button.js';
import { toStoredText } from '../format/editor-text.js';
import { formatKey } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { formatValue, type ValueFormat } from '../format/values.js';
import { type Draft, discardDraft } from './drafts.js';
import { type Outcome, OutcomeMessage, runWrite } from './outcome.js';
import { isSameState, readKey, type StoredKey, writeKey } from './transactions.js';
import { Value } from './value.js';
import { ValueField } from './value-field.js';

interface EditorProps {
  readonly name: KeyName;
  readonly draft: Draft;
  /** The accessible name of the textarea. */
  readonly label: string;
  /** The fields above the value. */
  readonly children?: ComponentChildren;
  readonly onInput?: () => void;
  /** Called after the draft has been discarded. */
  readonly onCancel: () => void;
  /** Called after the draft has been saved, unless the user has left the form. */
  readonly onSaved: () => void;
}

export function Editor({ name, draft, label, children, onInput, onCancel, onSaved }: EditorProps) {
  const { value, base, conflict, outcome } = draft;
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => form.current?.querySelector<HTMLElement>('input, textarea')?.focus(), []);

  const finish = (): null => {
    if (form.current !== null) onSaved();
    discardDraft(draft);
    return null;
  };
  /** Handles a change of the key. After an unknown outcome, that change may be the user's own. */
  const handleChange = (current: StoredKey, wasUnknown: boolean): Outcome | null => {
    const isOwn = current.revision !== 0 && equalBytes(current.value, utf8Encode(toStoredText(value.value)));
    if (wasUnknown && isOwn) return finish();
    conflict.value = current;
    const change = describeChange(base.value, current);
    return {
      kind: 'conflict',
      message: wasUnknown ? `Your text is not the current value: ${change}` : `Not saved: ${change}`,
    };
  };
  const save = async (over: StoredKey): Promise<void> => {
    if (outcome.value?.kind === 'pending') return;
    const text = toStoredText(value.value);
    const indentation = value.value.notation === 'indented' ? ' Invalid JSON is saved with its indentation.' : '';
    const consequence = `The value of ${formatKey(name)} is valid JSON now. Programs that parse it may fail.${indentation}`;
    const question = { title: 'Save invalid JSON', verb: 'Save anyway', consequence };
    if (breaksJson(utf8Decode(over.value), text) && !(await askFirst(question))) return;
    const wasUnknown = outcome.value?.kind === 'unknown';
    base.value = over;
    conflict.value = null;
    await runWrite(outcome, 'save', formatKey(name), async () => {
      const current = await writeKey(name, over, text);
      return current === undefined ? finish() : handleChange(current, wasUnknown);
    });
  };
  const recheck = async (): Promise<void> => {
    const unknown = outcome.value;
    const current = await readKey(name);
    if (outcome.value === unknown && !isSameState(current, base.value)) outcome.value = handleChange(current, true);
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    void save(base.value);
  };
  const cancel = (): void => {
    discardDraft(draft);
    onCancel();
  };

  const isPending = outcome.value?.kind === 'pending';
  return (
    <form ref={form} class="editor" onSubmit={submit}>
      {children}
      <div class="side-by-side">
        <div>
          {conflict.value !== null && <h3>Your text</h3>}
          <ValueField
            label={label}
            value={value.value}
            offersCompaction={draft.initial.notation === 'indented'}
            isReadOnly={isPending}
            onChange={next => {
              value.value = next;
              onInput?.();
            }}
          />
          <OutcomeMessage outcome={outcome} onRecheck={recheck} />
          <div class="row">
            <button type="submit" class="primary" aria-busy={isPending} disabled={conflict.value !== null}>
              Save
            </button>
            <button type="button" disabled={isPending} onClick={cancel}>
              Cancel
            </button>
          </div>
        </div>
        {conflict.value !== null && <Conflict current={conflict.value} onSave={save} />}
      </div>
    </form>
  );
}

function describeChange(base: StoredKey, current: StoredKey): string {
  if (base.revision === 0) return 'this key already exists. Save over its value, or use another key.';
  return `the key was ${current.revision === 0 ? 'deleted' : 'modified'} after you opened it.`;
}

/** Shows the value that has prevented a save. */
function Conflict({ current, onSave }: { current: StoredKey; onSave: (over: StoredKey) => Promise<void> }) {
  const shown = useMemo(() => formatValue(current.value)[0] as ValueFormat, [current]);
  const revision = `revision ${formatCount(current.revision)}`;
  const exists = current.revision !== 0;
  return (
    <section aria-label="Stored value">
      <h3>{exists ? `Stored at ${revision}` : 'Stored'}</h3>
      {exists ? <Value {...shown} /> : <p class="empty">The key does not exist.</p>}
      <ConfirmButton subject={current} class="destructive" onConfirm={() => void onSave(current)}>
        {exists ? `Save over ${revision}` : 'Create the key again'}
      </ConfirmButton>
    </section>
  );
}
