/** The textarea for a value. It keeps the line ends that a textarea would change, and says how it shows them. */
import { useSignal } from '@preact/signals';
import type { TargetedEvent, TargetedInputEvent } from 'preact';
import { useId, useRef } from 'preact/hooks';
import { CR_MARK, type EditorText, insertText, normalizeLineEnds } from '../format/editor-text.js';

interface ValueFieldProps {
  readonly label: string;
  readonly value: EditorText;
  /** Whether the stored value is compact JSON. */
  readonly offersCompaction: boolean;
  readonly isReadOnly: boolean;
  readonly onChange: (value: EditorText) => void;
}

const ROWS = { min: 6, max: 24 } as const;
const NOTES: Partial<Record<EditorText['notation'], string>> = {
  crlf: 'Lines end in CRLF, and are saved that way.',
  marked: `The line ends are mixed or unusual. ${CR_MARK} stands for a carriage return, and is saved as one.`,
};

export function ValueField({ label, value, offersCompaction, isReadOnly, onChange }: ValueFieldProps) {
  const noteId = useId();
  const isRejected = useSignal(false);
  /** The result of the insertion that the browser is about to make. */
  const inserting = useRef<EditorText | undefined>(undefined);
  /** The texts before and after each change of the notation, which Undo and Redo must restore as well. */
  const turningPoints = useRef<EditorText[]>([]);
  const copied = useRef<string | undefined>(undefined);

  const rememberCopy = ({ currentTarget: field }: TargetedEvent<HTMLTextAreaElement>): void => {
    copied.current = field.value.slice(field.selectionStart, field.selectionEnd);
  };
  // Only this event has the inserted text with its carriage returns.
  const prepare = (event: TargetedInputEvent<HTMLTextAreaElement>): void => {
    const { data, currentTarget: field } = event;
    inserting.current = undefined;
    // Text from this field is in its notation already, and Windows adds carriage returns to it in the clipboard.
    if (data === null || normalizeLineEnds(data) === copied.current) return;
    inserting.current = insertText(value, field.selectionStart, field.selectionEnd, data);
    isRejected.value = inserting.current === undefined;
    if (isRejected.value) event.preventDefault();
  };
  const update = ({ inputType, data, currentTarget: field }: TargetedInputEvent<HTMLTextAreaElement>): void => {
    const inserted = inserting.current;
    inserting.current = undefined;
    isRejected.value = false;
    if (inserted?.notation === 'marked' && (value.notation !== 'marked' || data?.includes('\r') === true)) {
      // The caret keeps its distance from the end, in which each CRLF gains a character.
      const tail = field.value.slice(field.selectionEnd);
      const caret = inserted.text.length - (value.notation === 'crlf' ? tail.replaceAll('\n', '\r\n') : tail).length;
      field.value = inserted.text;
      field.setSelectionRange(caret, caret);
    }
    const text = field.value;
    const isUndoOrRedo = inputType === 'historyUndo' || inputType === 'historyRedo';
    const restored = isUndoOrRedo ? turningPoints.current.findLast(each => each.text === text) : undefined;
    const next = { text, notation: (inserted ?? restored ?? value).notation };
    if (next.notation !== value.notation && !isUndoOrRedo) turningPoints.current.push(value, next);
    onChange(next);
  };

  const { text, notation } = value;
  return (
    <>
      <textarea
        aria-label={label}
        aria-describedby={noteId}
        spellcheck={false}
        readOnly={isReadOnly}
        rows={Math.max(ROWS.min, text.split('\n', ROWS.max - 1).length + 1)}
        value={text}
        onCopy={rememberCopy}
        onCut={rememberCopy}
        onBeforeInput={prepare}
        onInput={update}
      />
      <p id={noteId} class="note">
        {NOTES[notation]}
      </p>
      {offersCompaction && (notation === 'indented' || notation === 'plain') && (
        <label class="check">
          <input
            type="checkbox"
            disabled={isReadOnly}
            checked={notation === 'indented'}
            onChange={event => onChange({ text, notation: event.currentTarget.checked ? 'indented' : 'plain' })}
          />
          Save as compact JSON, as before
        </label>
      )}
      {isRejected.value && (
        <p role="alert">
          Not pasted: the editor cannot show both mixed line ends and the character {CR_MARK}. Use kvorum put.
        </p>
      )}
    </>
  );
}
