/** The form that imports a key file. It shows the changes first, and the lab then makes exactly those or none. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { formatList, plural } from '../../base/prose.js';
import { IMPORT_BYTES_MAX } from '../../lab/queries.js';
import type { ImportReport } from '../../lab/responses.js';
import { formatSize } from '../../lab/space.js';
import { askFirst } from '../components/confirm.js';
import { ConfirmButton } from '../components/confirm-button.js';
import { formatKey } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { ApiError, request } from '../lab/api.js';
import { recordGap } from '../lab/recorder.js';
import { describeRefusal, type Outcome, OutcomeMessage, runWrite } from './outcome.js';
import type { Query, Scope } from './pages.js';

/** The contents are read once, so that the file cannot change between the dry run and the import. */
interface ChosenFile {
  readonly name: string;
  readonly contents: ArrayBuffer;
}

/** Returns why the form refuses a file of this size, or undefined if it accepts the file. */
export function findSizeRefusal(name: string, bytes: number): string | undefined {
  return bytes > IMPORT_BYTES_MAX
    ? `${name} exceeds ${formatSize(IMPORT_BYTES_MAX)}; load it with kvorum import`
    : undefined;
}

export function ImportForm({ prefix, prefixQuery, listLink, onImported }: Scope & { readonly onImported: () => void }) {
  const file = useSignal<ChosenFile | null>(null);
  const replaces = useSignal(false);
  /** The result of the dry run, until it is applied. */
  const preview = useSignal<ImportReport | null>(null);
  const outcome = useSignal<Outcome | null>(null);
  const isImporting = useSignal(false);
  const send = async ({ name, contents }: ChosenFile, query: Query): Promise<ImportReport> => {
    const params = new URLSearchParams({ name, ...(replaces.value && { replace: 'true', ...prefixQuery }), ...query });
    const report = await request<Partial<ImportReport>>(`/lab/import?${params}`, contents);
    if (report.plan === undefined) throw new ApiError(0, undefined, 'the response is incomplete');
    return report as ImportReport;
  };
  const compare = async (): Promise<void> => {
    if (file.value === null) return;
    const started: Outcome = { kind: 'pending', message: 'Comparing the file with the cluster …' };
    preview.value = null;
    outcome.value = started;
    const report = await send(file.value, { dryRun: 'true' }).catch((error: Error) => error);
    if (outcome.value !== started) return;
    if (report instanceof Error) outcome.value = describeRefusal('Not imported', report);
    else {
      preview.value = report;
      outcome.value = describeReport('Not imported yet', report);
    }
  };
  useEffect(() => void compare(), [file.value, replaces.value]);

  const choose = async (chosen: File | undefined): Promise<void> => {
    file.value = null;
    preview.value = null;
    outcome.value = null;
    try {
      if (chosen === undefined) return;
      const refusal = findSizeRefusal(chosen.name, chosen.size);
      if (refusal !== undefined) throw new Error(refusal);
      file.value = { name: chosen.name, contents: await chosen.arrayBuffer() };
    } catch (error) {
      outcome.value = describeRefusal('Not imported', error as Error);
    }
  };
  const apply = async ({ deleted, brokenJson = 0, plan }: ImportReport): Promise<void> => {
    const losses = [
      ...(deleted > 0 ? [`delete ${plural(deleted, 'key')}`] : []),
      ...(brokenJson > 0 ? [`replace valid JSON with invalid JSON in ${plural(brokenJson, 'key')}`] : []),
    ];
    const consequence = 'Their earlier revisions remain readable until the next compaction.';
    const question = { title: formatList(['Import', ...losses]), verb: 'Import', consequence };
    const chosen = file.value;
    if (chosen === null || (losses.length > 0 && !(await askFirst(question)))) return;
    preview.value = null;
    isImporting.value = true;
    await runWrite(outcome, 'import', chosen.name, async () => {
      const imported = await send(chosen, { plan });
      recordGap('an import is not recorded');
      return describeReport('Imported', imported);
    });
    isImporting.value = false;
    onImported();
  };

  const report = preview.value;
  return (
    <section class="key transfer" aria-label="Import">
      <h2>Import keys</h2>
      <label>
        A YAML or JSON mapping from key to value, as for kvorum import
        <input
          type="file"
          disabled={isImporting.value}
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
          disabled={isImporting.value}
          checked={replaces.value}
          onChange={event => (replaces.value = event.currentTarget.checked)}
        />
        Delete {prefix === '' ? 'all other keys' : `the other keys that start with “${prefix}”`}, except leased ones
      </label>
      <OutcomeMessage outcome={outcome} />
      {report !== null && <Changes {...report} />}
      <div class="row">
        {report !== null && countChanges(report) > 0 && (
          <ConfirmButton subject={report} class="primary" onConfirm={() => void apply(report)}>
            Apply {plural(countChanges(report), 'change')}
          </ConfirmButton>
        )}
        {report === null && file.value !== null && outcome.value?.kind !== 'pending' && (
          <button type="button" onClick={() => void compare()}>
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

function describeReport(title: string, report: ImportReport): Outcome {
  const { created, updated, deleted, unchanged, leased, conflicts, warnings } = report;
  const counts = Object.entries({ new: created, changed: updated, deleted, unchanged });
  const sentences = [
    `${title}: ${counts.map(([what, count]) => `${formatCount(count)} ${what}`).join(', ')}.`,
    leased > 0 && `Skipped ${plural(leased, 'key')} with a lease.`,
    conflicts > 0 && `Skipped ${plural(conflicts, 'key')} that another client has changed meanwhile.`,
    ...warnings,
  ];
  return { kind: 'done', message: sentences.filter(Boolean).join(' ') };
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
