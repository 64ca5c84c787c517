/** The form that downloads the keys with a prefix as a key file. */
import { useSignal } from '@preact/signals';
import { plural } from '../../base/prose.js';
import { RadioGroup } from '../components/radio-group.js';
import { send } from '../lab/api.js';
import { findSizeRefusal } from './import-form.js';
import { describeRefusal, type Outcome, OutcomeMessage, reportOutcome } from './outcome.js';
import type { Query, Scope } from './pages.js';

const FORMATS = ['YAML', 'JSON'] as const;
/** The browser reads a download after the click has returned. */
const REVOKE_DELAY_MS = 60_000;

export function ExportForm({ prefix, prefixQuery, listLink }: Scope) {
  const selected = useSignal<(typeof FORMATS)[number]>('YAML');
  const isBusy = useSignal(false);
  const outcome = useSignal<Outcome | null>(null);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const format = selected.value.toLowerCase();
    const name = `${prefixQuery.prefix?.match(/\w+/g)?.join('-') ?? 'keys'}.${format}`;
    isBusy.value = true;
    outcome.value = null;
    const exporting = exportFile(name, { ...prefixQuery, format }).catch(error =>
      describeRefusal('Not exported', error),
    );
    await reportOutcome(outcome, name, exporting);
    isBusy.value = false;
  };
  return (
    <form class="key transfer" aria-label="Export" onSubmit={submit}>
      <h2>Export {prefix === '' ? 'all keys' : `the keys that start with “${prefix}”`}</h2>
      <p class="details">
        The file is that of <code>kvorum export</code>. Leased keys are left out, and a search does not apply.
      </p>
      <RadioGroup label="Format" value={selected.value} options={FORMATS} onSelect={next => (selected.value = next)} />
      <div class="row">
        <button type="submit" class="primary" disabled={isBusy.value}>
          {isBusy.value ? 'Exporting …' : 'Download'}
        </button>
        <a class="button" href={listLink}>
          Close
        </a>
      </div>
      <OutcomeMessage outcome={outcome} />
    </form>
  );
}

async function exportFile(name: string, query: Query): Promise<Outcome> {
  const response = await send(`/lab/export?${new URLSearchParams(query)}`);
  const contents = await response.blob();
  download(contents, name);
  const count = (header: string): number => Number(response.headers.get(header));
  const refusal = findSizeRefusal('the file', contents.size);
  const sentences = [
    `Exported ${plural(count('Kvorum-Exported'), 'key')} to ${name}.`,
    count('Kvorum-Leased') > 0 && `Left out ${plural(count('Kvorum-Leased'), 'leased key')}.`,
    refusal !== undefined && `The console cannot import it, because ${refusal}.`,
  ];
  return { kind: 'done', message: sentences.filter(Boolean).join(' ') };
}

function download(contents: Blob, name: string): void {
  const href = URL.createObjectURL(contents);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), REVOKE_DELAY_MS);
}
