/** The form that imports a key file. It shows the changes first, and the lab then makes exactly those or none. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { formatList, plural } from '../../base/prose.js';
import { IMPORT_BYTES_MAX } from '../../lab/queries.js';
import type { ImportReport } from '../../lab/responses.js';
import { formatSize } from '../../lab/space.js';
import { askFirst } from '../components/confirm.js';
import { formatKey } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { type ApiError, request } from '../lab/api.js';
import type { Query, Scope } from './pages.js';

/** The contents are read once, so that the file cannot change between the dry run and the import. */
interface ChosenFile {
  readonly name: string;
  readonly contents: ArrayBuffer;
}

type Progress =
  | { readonly step: 'empty' | 'comparing' | 'importing' }
  | { readonly step: 'planned' | 'done'; readonly report: ImportReport }
  | { readonly step: 'failed'; readonly message: string };

export function ImportForm({ prefix, prefixQuery, listLink, onImported }: Scope & { readonly onImported: () => void }) {
  const file = useSignal<ChosenFile | null>(null);
  const replaces = useSignal(false);
  const progress = useSignal<Progress>({ step: 'empty' });
  const run = async (step: 'comparing' | 'importing', query: Query): Promise<void> => {
    if (file.value === null) return;
    const { name, contents } = file.value;
    const started = { step };
    progress.value = started;
    const params = new URLSearchParams({ name, ...(replaces.value && { replace: 'true', ...prefixQuery }), ...query });
    const next = await request<ImportReport>(`/lab/import?${params}`, contents).then(
      (report): Progress => ({ step: step === 'comparing' ? 'planned' : 'done', report }),
      ({ message, status }: ApiError): Progress => {
        // The lab rejects a file or a plan before the first write, but an outage can end an import halfway.
        const mayBePartial = step === 'importing' && status !== 400 && status !== 409;
        return { step: 'failed', message: mayBePartial ? `${message}. Some changes may have been applied.` : message };
      },
    );
    if (progress.value === started) progress.value = next;
  };
  const compare = (): void => void run('comparing', { dryRun: 'true' });
  useEffect(compare, [file.value, replaces.value]);

  const choose = async (chosen: File | undefined): Promise<void> => {
    file.value = null;
    progress.value = { step: 'empty' };
    try {
      if (chosen === undefined) return;
      if (chosen.size > IMPORT_BYTES_MAX) {
        throw new Error(`${chosen.name} exceeds ${formatSize(IMPORT_BYTES_MAX)}; load it with kvorum import`);
      }
      file.value = { name: chosen.name, contents: await chosen.arrayBuffer() };
    } catch (error) {
      progress.value = { step: 'failed', message: (error as Error).message };
    }
  };
  const apply = async ({ deleted, brokenJson = 0, plan }: ImportReport): Promise<void> => {
    const losses = [
      ...(deleted > 0 ? [`delete ${plural(deleted, 'key')}`] : []),
      ...(brokenJson > 0 ? [`replace valid JSON with invalid JSON in ${plural(brokenJson, 'key')}`] : []),
    ];
    const consequence = 'Their earlier revisions remain readable until the next compaction.';
    const question = { title: formatList(['Import', ...losses]), verb: 'Import', consequence };
    if (losses.length > 0 && !(await askFirst(question))) return;
    await run('importing', { plan });
    onImported();
  };

  const current = progress.value;
  const isImporting = current.step === 'importing';
  return (
    <section class="key transfer" aria-label="Import">
      <h2>Import keys</h2>
      <label>
        A YAML or JSON mapping from key to value, as for kvorum import
        <input
          type="file"
          disabled={isImporting}
          // Otherwise choosing the same file again, after it was corrected, would be no change.
          onClick={({ currentTarget }) => {
            currentTarget.value = '';
            void choose(undefined);
          }}
          onChange={event => void choose(event.currentTarget.files?.[0])}
        />
      </label>
      <label class="check">
        <input
          type="checkbox"
          disabled={isImporting}
          checked={replaces.value}
          onChange={event => (replaces.value = event.currentTarget.checked)}
        />
        Delete {prefix === '' ? 'all other keys' : `the other keys that start with “${prefix}”`}, except leased ones
      </label>
      {current.step === 'failed' && <p role="alert">{current.message}</p>}
      <p role="status">{describeProgress(current)}</p>
      {current.step === 'planned' && <Changes {...current.report} />}
      <div class="row">
        {current.step === 'planned' && countChanges(current.report) > 0 && (
          <button type="button" class="primary" onClick={() => void apply(current.report)}>
            Apply {plural(countChanges(current.report), 'change')}
          </button>
        )}
        {current.step === 'failed' && file.value !== null && (
          <button type="button" onClick={compare}>
            Compare again
          </button>
        )}
        <a class="button" href={listLink}>
          Close
        </a>
      </div>
    </section>
  );
}

const countChanges = ({ created, updated, deleted }: ImportReport): number => created + updated + deleted;

function describeProgress(progress: Progress): string {
  if (progress.step === 'comparing') return 'Comparing the file with the cluster …';
  if (progress.step === 'importing') return 'Importing …';
  if (!('report' in progress)) return '';
  const { created, updated, deleted, unchanged, leased, conflicts, warnings } = progress.report;
  const counts = Object.entries({ new: created, changed: updated, deleted, unchanged });
  return [
    progress.step === 'done' ? 'Imported:' : 'Not imported yet:',
    `${counts.map(([what, count]) => `${formatCount(count)} ${what}`).join(', ')}.`,
    leased > 0 && `Skipped ${plural(leased, 'key')} with a lease.`,
    conflicts > 0 && `Skipped ${plural(conflicts, 'key')} that another client has changed meanwhile.`,
    ...warnings,
  ]
    .filter(Boolean)
    .join(' ');
}

function Changes(report: ImportReport) {
  const { changes } = report;
  const unlisted = countChanges(report) - changes.length;
  if (changes.length === 0) return null;
  return (
    <ul class="changes" aria-label="Changes" tabindex={0}>
      {changes.map(change => (
        <li key={formatKey(change)} data-kind={change.kind}>
          <span>{change.kind}</span> <code>{formatKey(change)}</code>
          {change.breaksJson === true && <strong> is no longer valid JSON</strong>}
        </li>
      ))}
      {unlisted > 0 && <li>and {formatCount(unlisted)} more</li>}
    </ul>
  );
}
