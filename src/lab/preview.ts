/** Finds a text in a value, and cuts a preview out of it. */
import { encodeField } from './encoding.js';
import type { KeyItem } from './responses.js';

/** Approximate length of a preview. If it begins near a match, `previewOffset` has its position in the value. */
const PREVIEW_BYTES = 160;
/** The number of bytes that a preview shows before a match. */
const CONTEXT_BYTES = 16;

/**
 * Returns the position of `text` in `bytes`, ignoring case, or undefined if it does not occur. After invalid UTF-8 the
 * position is approximate.
 */
export function findText(bytes: Uint8Array, text: string): number | undefined {
  const lowerCase = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString().toLowerCase();
  const at = lowerCase.indexOf(text.toLowerCase());
  return at === -1 ? undefined : Math.min(bytes.length, Buffer.byteLength(lowerCase.slice(0, at)));
}

/** Returns the size of a value, and a part that includes the position `match`. It splits no character of UTF-8. */
export function createPreview(
  value: Uint8Array,
  match = 0,
): Pick<KeyItem, 'sizeBytes' | 'preview' | 'preview64' | 'previewOffset'> {
  const from = match > 2 * CONTEXT_BYTES ? findCharacterStart(value, match - CONTEXT_BYTES) : 0;
  const preview = value.subarray(from, findCharacterStart(value, from + PREVIEW_BYTES));
  return { sizeBytes: value.length, ...encodeField('preview', preview), ...(from > 0 && { previewOffset: from }) };
}

/** A character has at most three continuation bytes, which begin with the bits 10. */
function findCharacterStart(bytes: Uint8Array, position: number): number {
  let at = position;
  while (at > position - 3 && (bytes[at] ?? 0) >> 6 === 0b10) at -= 1;
  return at;
}
