/** Converts between a value and the text of a textarea, which turns every carriage return into a line feed. */
import { compactJson, indentJson } from './json.js';

/** The character that stands for a carriage return in the notation `marked`. The console's fonts lack U+240D. */
export const CR_MARK = '¶';

/** A value as the editor shows it. */
export interface EditorText {
  /** The contents of the textarea, which have no carriage return. */
  readonly text: string;
  /**
   * How the text maps to the value. `plain`: they are equal. `indented`: the value is the text as compact JSON. `crlf`:
   * each line feed stands for CRLF. `marked`: each {@link CR_MARK} stands for a carriage return.
   */
  readonly notation: 'plain' | 'indented' | 'crlf' | 'marked';
}

/** Returns the editor's text for a stored value, or undefined if no notation can represent the value. */
export function toEditorText(stored: string): EditorText | undefined {
  const indented = compactJson(stored) === stored ? (indentJson(stored) ?? stored) : stored;
  return indented === stored ? encodeLineEnds(stored) : { text: indented, notation: 'indented' };
}

/** Returns the value to store. Indented text that is no longer valid JSON is stored as it is shown. */
export function toStoredText({ text, notation }: EditorText): string {
  if (notation === 'indented') return compactJson(text) ?? text;
  if (notation === 'crlf') return text.replaceAll('\n', '\r\n');
  return notation === 'marked' ? text.replaceAll(CR_MARK, '\r') : text;
}

/**
 * Returns the editor's text after `inserted` has replaced the characters from `start` to `end`, or undefined if no
 * notation can represent the result. A text that replaces everything is kept exactly, and so are inserted carriage
 * returns. Any other line end becomes that of the surrounding text.
 */
export function insertText(current: EditorText, start: number, end: number, inserted: string): EditorText | undefined {
  const { text, notation } = current;
  const head = text.slice(0, start);
  const tail = text.slice(end);
  const replacesAll = head === '' && tail === '';
  if (notation === 'indented') {
    // JSON in the editor's own indentation was probably copied, changed elsewhere, and pasted back.
    if (replacesAll && indentJson(inserted) !== inserted) return encodeLineEnds(inserted);
    return { text: head + normalizeLineEnds(inserted) + tail, notation };
  }
  const isKeystroke = inserted.length <= 1;
  const hasLiteralMark = notation === 'marked' && inserted.includes(CR_MARK);
  const keepsNotation = !inserted.includes('\r') && (isKeystroke || !(replacesAll || hasLiteralMark));
  if (keepsNotation) return { text: head + inserted + tail, notation };
  return encodeLineEnds(toStoredText({ text: head, notation }) + inserted + toStoredText({ text: tail, notation }));
}

/** Returns a text with the line ends that it would have in a textarea. */
export const normalizeLineEnds = (text: string): string => text.replace(/\r\n?/g, '\n');

function encodeLineEnds(value: string): EditorText | undefined {
  if (!value.includes('\r')) return { text: value, notation: 'plain' };
  if (!/\r(?!\n)|(?<!\r)\n/.test(value)) return { text: normalizeLineEnds(value), notation: 'crlf' };
  return value.includes(CR_MARK) ? undefined : { text: value.replaceAll('\r', CR_MARK), notation: 'marked' };
}
