/** Shows a value, or its difference from another revision. */
import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { plural } from '../../base/prose.js';
import type { Revision } from '../../lab/responses.js';
import { showObject } from '../components/decoder.js';
import { decodeBase64 } from '../format/bytes.js';
import { type Diff, diffValues } from '../format/diff.js';
import type { ValueFormat } from '../format/values.js';

/** The number of lines of a diff that are shown at first, and that each click adds. */
const PAGE_LINES = 1_000;
const DIFF_CLASSES = { '+': 'new', '-': 'old', '=': 'same', '…': 'omitted' } as const;

/** A hex dump must keep its columns aligned. */
const classOf = (format: ValueFormat['name']): string => (format === 'Hex' ? 'columns' : '');

export function Value({ name, text }: ValueFormat) {
  if (text === '') return <p class="empty">The value is empty.</p>;
  return (
    <pre tabindex={0} class={classOf(name)}>
      {text}
    </pre>
  );
}

interface ComparisonProps {
  readonly before: Revision;
  readonly after: Revision;
  /** The value of `after` in the selected format. */
  readonly shown: ValueFormat;
  readonly showsManagedFields: boolean;
}

export function Comparison({ before, after, shown, showsManagedFields }: ComparisonProps) {
  const limit = useSignal(PAGE_LINES);
  const diff = useMemo(
    () => diffRevisions(before, after, shown.name, showsManagedFields),
    [before, after, shown.name, showsManagedFields],
  );
  const lines = useMemo(() => diff?.formatLines(limit.value) ?? [], [diff, limit.value]);
  if (diff === undefined) {
    return (
      <>
        <p class="details">The two values are identical.</p>
        <Value {...shown} />
      </>
    );
  }
  return (
    <>
      {diff.format !== shown.name && (
        <p class="details">
          Compared as {diff.format}, because {shown.name} cannot show the difference.
        </p>
      )}
      <pre tabindex={0} class={classOf(diff.format)}>
        {lines.map(({ sign, parts: [head, changed, tail] }, at) => (
          <span key={at} class={DIFF_CLASSES[sign]}>
            {sign === '=' ? ' ' : sign} {head}
            {changed && <mark>{changed}</mark>}
            {tail}
          </span>
        ))}
      </pre>
      {lines.length < diff.lineCount && (
        <p class="row more-rows">
          The diff has {plural(diff.lineCount - lines.length, 'more line')}.
          <button type="button" onClick={() => (limit.value += PAGE_LINES)}>
            Show more
          </button>
        </p>
      )}
    </>
  );
}

function diffRevisions(
  before: Revision,
  after: Revision,
  format: ValueFormat['name'],
  showsManagedFields: boolean,
): Diff | undefined {
  const oldBytes = decodeBase64(before.value ?? '');
  const newBytes = decodeBase64(after.value ?? '');
  const show = (bytes: Uint8Array, revision?: number) => showObject(bytes, { revision, showsManagedFields })?.text;
  // An object shows its revision, which must not pass for the difference between the values.
  const usesObjects = format === 'Object' && show(oldBytes) !== show(newBytes);
  return diffValues(
    { bytes: oldBytes, object: usesObjects ? show(oldBytes, before.revision) : undefined },
    { bytes: newBytes, object: usesObjects ? show(newBytes, after.revision) : undefined },
    format,
  );
}
