/** The form for creating a key. */
import { encodeField } from '../../base/json-bytes.js';
import { linkTo } from '../components/route.js';
import { type NameInput, parseNameInput, toKeyQuery } from '../format/names.js';
import { ABSENT_KEY, newKeyDraft } from './drafts.js';
import { Editor } from './editor.js';
import type { Query } from './pages.js';

interface CreateKeyFormProps {
  /** The start of the key, until the user changes it. */
  readonly prefix: NameInput;
  readonly listQuery: Query;
  readonly onSaved: () => void;
}

export function CreateKeyForm({ prefix, listQuery, onSaved }: CreateKeyFormProps) {
  const draft = newKeyDraft.value;
  const key = draft.key.value ?? prefix;
  const name = encodeField('key', parseNameInput(key));
  const rename = (text: string): void => {
    draft.key.value = { ...key, text };
    // These concern the earlier name.
    draft.base.value = ABSENT_KEY;
    draft.conflict.value = null;
    draft.outcome.value = null;
  };
  return (
    <section class="key" aria-label="New key">
      <h2>New key</h2>
      <Editor
        name={name}
        draft={draft}
        label="Value"
        onInput={() => (draft.key.value = key)}
        onCancel={() => (location.hash = linkTo('keys', listQuery))}
        onSaved={() => {
          location.hash = linkTo('keys', { ...listQuery, ...toKeyQuery(name) });
          onSaved();
        }}
      >
        <label>
          Key
          <input
            required
            spellcheck={false}
            autocomplete="off"
            readOnly={draft.outcome.value?.kind === 'pending'}
            value={key.text}
            onInput={event => rename(event.currentTarget.value)}
          />
        </label>
        {key.isEscaped && <p class="note">In this key, \x and two hexadecimal digits stand for one byte.</p>}
        <p class="label" aria-hidden="true">
          Value
        </p>
      </Editor>
    </section>
  );
}
