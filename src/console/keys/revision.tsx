/** One revision of a key: its value in the selected format, and the controls above it. */
import { type Signal, useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import type { Revision } from '../../lab/responses.js';
import { CopyButton } from '../components/copy-button.js';
import { showObject } from '../components/decoder.js';
import { RadioGroup } from '../components/radio-group.js';
import { decodeBase64 } from '../format/bytes.js';
import { CR_MARK, type EditorText, toEditorText } from '../format/editor-text.js';
import { formatCount } from '../format/numbers.js';
import { formatValue, type ValueFormat } from '../format/values.js';
import type { StoredKey } from './transactions.js';
import { Comparison, Value } from './value.js';

interface RevisionPanelProps {
  readonly current: Revision;
  /** The other revisions that have a value. */
  readonly others: readonly Revision[];
  /** The revision with which the value is compared, if any. */
  readonly base: Signal<number | undefined>;
  /** Whether the value can be edited and deleted. */
  readonly isWritable: boolean;
  readonly onEdit: (stored: StoredKey, text: EditorText) => void;
  readonly onDelete: (stored: StoredKey) => void;
}

export function RevisionPanel({ current, others, base, isWritable, onEdit, onDelete }: RevisionPanelProps) {
  const formatName = useSignal<ValueFormat['name'] | undefined>(undefined);
  const showsManagedFields = useSignal(false);
  const { revision } = current;
  const bytes = useMemo(() => decodeBase64(current.value ?? ''), [current]);
  const object = showObject(bytes, { revision, showsManagedFields: showsManagedFields.value })?.text;
  const formats = useMemo(() => formatValue(bytes, object), [bytes, object]);
  const text = formats.find(({ name }) => name === 'Text')?.text;
  const editorText = useMemo(() => (text === undefined ? undefined : toEditorText(text)), [text]);
  if (current.type === 'delete') {
    return (
      <p class="empty">Deleted at revision {formatCount(revision)}. Select an earlier revision to see its value.</p>
    );
  }
  const shown = formats.find(({ name }) => name === formatName.value) ?? (formats[0] as ValueFormat);
  const before = others.find(other => other.revision === base.value);
  const copied =
    shown.name === 'Object'
      ? { what: 'as YAML', text: shown.text }
      : { what: text === undefined ? 'as base64' : 'value', text: text ?? current.value ?? '' };
  return (
    <div class="revision-value">
      <div class="row">
        {formats.length > 1 && (
          <RadioGroup
            label="Show value as"
            value={shown.name}
            options={formats.map(({ name }) => name)}
            onSelect={name => (formatName.value = name)}
          />
        )}
        {shown.name === 'Object' && (
          <label class="managed-fields">
            <input
              type="checkbox"
              checked={showsManagedFields.value}
              onChange={event => (showsManagedFields.value = event.currentTarget.checked)}
            />
            Managed fields
          </label>
        )}
        {others.length > 0 && (
          <label class="since">
            Compare with{' '}
            <select
              value={before?.revision ?? ''}
              onChange={event => (base.value = Number(event.currentTarget.value) || undefined)}
            >
              <option value="">none</option>
              {others.map(other => (
                <option key={other.revision} value={other.revision}>
                  revision {formatCount(other.revision)}
                </option>
              ))}
            </select>
          </label>
        )}
        <span class="row end">
          <CopyButton label={`Copy ${copied.what}`} read={() => copied.text} />
          {isWritable && editorText !== undefined && (
            <button type="button" onClick={() => onEdit({ revision, value: bytes }, editorText)}>
              Edit
            </button>
          )}
          {isWritable && (
            <button type="button" class="destructive" onClick={() => onDelete({ revision, value: bytes })}>
              Delete
            </button>
          )}
        </span>
      </div>
      {isWritable && editorText === undefined && (
        <p class="details">
          The editor cannot represent this value, which{' '}
          {text === undefined ? 'is binary or has control characters' : `has both mixed line ends and ${CR_MARK}`}.
          Change it with <code>kvorum put</code>.
        </p>
      )}
      {before === undefined ? (
        <Value {...shown} />
      ) : (
        <Comparison before={before} after={current} shown={shown} showsManagedFields={showsManagedFields.value} />
      )}
    </div>
  );
}
