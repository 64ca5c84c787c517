/** The value editor. It saves only if the key has not been modified since it was read. */
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { breaksJson } from '../../base/json-text.js';
import type { KeyName } from '../../lab/responses.js';
import { askFirst } from '../components/confirm.js';
import { formatKey } from '../format/names.js';
import { toEditorText, toStoredText } from '../format/values.js';
import { save } from './save.js';

interface EditorProps {
  readonly name: KeyName;
  /** The stored value. */
  readonly stored: string;
  /** The mod revision of the stored value. */
  readonly revision: number;
  readonly onCancel: () => void;
  readonly onSaved: () => void;
}

const ROWS_MAX = 24;

export function Editor({ name, onCancel, onSaved, ...props }: EditorProps) {
  // The edit is based on the revision at which it began, even if a later one is loaded.
  const { stored, revision } = useRef(props).current;
  const field = useRef<HTMLTextAreaElement>(null);
  const errorMessage = useSignal<string | null>(null);
  const text = toEditorText(stored);
  useEffect(() => field.current?.focus(), []);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const edited = toStoredText(field.current?.value ?? text, stored);
    const consequence = `The value of ${formatKey(name)} is valid JSON now. Programs that parse it may fail.`;
    const question = { title: 'Save invalid JSON', verb: 'Save anyway', consequence };
    if (breaksJson(stored, edited) && !(await askFirst(question))) return;
    try {
      if (await save(name, revision, edited)) onSaved();
      else errorMessage.value = 'Not saved: the key was modified after you opened it. Cancel to see the current value.';
    } catch (error) {
      errorMessage.value = `Not saved: ${(error as Error).message}`;
    }
  };
  return (
    <form onSubmit={submit}>
      <textarea
        ref={field}
        aria-label={`Value of ${formatKey(name)}`}
        spellcheck={false}
        rows={Math.min(ROWS_MAX, text.split('\n').length + 1)}
        defaultValue={text}
      />
      {errorMessage.value !== null && <p role="alert">{errorMessage.value}</p>}
      <div class="row">
        <button type="submit" class="primary">
          Save
        </button>
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      </div>
    </form>
  );
}
