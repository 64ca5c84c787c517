/** The formats in which a value can be displayed: Kubernetes object, JSON, text and hex. */
import { readField } from '../../base/json-bytes.js';
import { isBinaryObject } from '../../kubernetes/values/detect.js';
import type { KeyItem } from '../../lab/responses.js';
import { decodeText, escapeBytes } from './bytes.js';

export interface ValueFormat {
  readonly name: 'Object' | 'JSON' | 'Text' | 'Hex';
  readonly text: string;
}

/** Maximum number of bytes in a hex dump. */
const HEX_BYTES_MAX = 4096;

/** Returns the formats that apply to a value, most specific first. `object` is its YAML, if it is from Kubernetes. */
export function formatValue(bytes: Uint8Array, object?: string): readonly ValueFormat[] {
  const text = decodeText(bytes);
  const found = [
    { name: 'Object', text: object },
    { name: 'JSON', text: formatJson(text) },
    { name: 'Text', text },
    { name: 'Hex', text: formatHex(bytes) },
  ] as const;
  return found.filter((form): form is (typeof found)[number] & ValueFormat => form.text !== undefined);
}

/** Returns the preview of a value as one line. Binary data are escaped. */
export function formatPreview({ preview, preview64, previewOffset = 0, sizeBytes = 0 }: KeyItem): string {
  const bytes = readField(preview, preview64);
  if (previewOffset === 0 && isBinaryObject(bytes)) return 'Kubernetes object';
  const text = decodeText(bytes)?.replace(/\s+/g, ' ') ?? escapeBytes(bytes);
  return `${previewOffset > 0 ? '…' : ''}${text}${previewOffset + bytes.length < sizeBytes ? '…' : ''}`;
}

function formatJson(text: string | undefined): string | undefined {
  if (text === undefined || !/^\s*[{[]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  return indentJson(text);
}

const OPENING = ['{', '['];
const CLOSING = ['}', ']'];

/** Indents JSON token by token. Parsing and serializing it would round large numbers and reorder keys. */
function indentJson(json: string): string {
  const tokens = json.match(/"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  let depth = 0;
  const line = (): string => `\n${'  '.repeat(depth)}`;
  const parts = tokens.map((token, at) => {
    if (token === ':') return ': ';
    if (token === ',') return token + line();
    if (OPENING.includes(token) && !CLOSING.includes(tokens[at + 1] ?? '')) {
      depth += 1;
      return token + line();
    }
    if (CLOSING.includes(token) && !OPENING.includes(tokens[at - 1] ?? '')) {
      depth -= 1;
      return line() + token;
    }
    return token;
  });
  return parts.join('');
}

/** Returns the text for the editor: compact JSON is indented, and any other text is unchanged. */
export const toEditorText = (stored: string): string => (isCompact(stored) ? (formatJson(stored) ?? stored) : stored);

/** Returns the text to store after an edit. JSON that was compact is compacted again, without rounding numbers. */
export function toStoredText(edited: string, before: string): string {
  if (!isCompact(before) || formatJson(edited) === undefined) return edited;
  return edited.replace(/("(?:[^"\\]|\\.)*")|\s+/g, '$1');
}

const isCompact = (text: string): boolean =>
  formatJson(text) !== undefined && JSON.stringify(JSON.parse(text)) === text;

function formatHex(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < Math.min(bytes.length, HEX_BYTES_MAX); at += 16) {
    const row = bytes.subarray(at, at + 16);
    const hex = Array.from(row, byte => byte.toString(16).padStart(2, '0')).join(' ');
    const text = Array.from(row, byte => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${at.toString(16).padStart(4, '0')}  ${hex.padEnd(47)}  ${text}`);
  }
  if (bytes.length > HEX_BYTES_MAX) lines.push(`… ${bytes.length - HEX_BYTES_MAX} more bytes`);
  return lines.join('\n');
}
