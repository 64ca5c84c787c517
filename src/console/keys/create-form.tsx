/** The form for creating a key. It never overwrites an existing key. */
import { useSignal } from '@preact/signals';
import { linkTo } from '../components/route.js';
import { save } from './save.js';

export function CreateKeyForm({ prefix, onSaved }: { prefix: string; onSaved: () => void }) {
  const errorMessage = useSignal<string | null>(null);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const key = String(fields.get('key'));
    try {
      if (await save({ key }, 0, String(fields.get('value')))) {
        location.hash = linkTo('keys', { prefix, key });
        onSaved();
      } else errorMessage.value = 'This key already exists. Choose another name, or edit the existing key.';
    } catch (error) {
      errorMessage.value = (error as Error).message;
    }
  };
  return (
    <form class="key" aria-label="New key" onSubmit={submit}>
      <h2>New key</h2>
      <label>
        Key
        <input name="key" required spellcheck={false} autocomplete="off" defaultValue={prefix} />
      </label>
      <label>
        Value
        <textarea name="value" rows={6} spellcheck={false} />
      </label>
      {errorMessage.value !== null && <p role="alert">{errorMessage.value}</p>}
      <div class="row">
        <button type="submit" class="primary">
          Save
        </button>
        <a class="button" href={linkTo('keys', { prefix })}>
          Cancel
        </a>
      </div>
    </form>
  );
}
