/** The formats in which a value can be displayed: Kubernetes object, JSON, text and hex. */
import { readField } from '../../base/json-bytes.js';
import { isBinaryObject } from '../../kubernetes/values/detect.js';
import type { KeyItem } from '../../lab/responses.js';
import { decodeText, escapeBytes } from './bytes.js';
import { indentJson } from './json.js';

export interface ValueFormat {
  readonly name: 'Object' | 'JSON' | 'Text' | 'Hex';
  readonly text: string;
}

/** Maximum number of bytes in a hex dump. */
const HEX_BYTES_MAX = 4096;
export const HEX_ROW_BYTES = 16;

/** Returns the formats that apply to a value, most specific first. `object` is its YAML, if it is from Kubernetes. */
export function formatValue(bytes: Uint8Array, object?: string): readonly ValueFormat[] {
  const text = decodeText(bytes);
  const found = [
    { name: 'Object', text: object },
    { name: 'JSON', text: text === undefined ? undefined : indentJson(text) },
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

function formatHex(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < Math.min(bytes.length, HEX_BYTES_MAX); at += HEX_ROW_BYTES) lines.push(formatHexRow(bytes, at));
  if (bytes.length > HEX_BYTES_MAX) lines.push(`… ${bytes.length - HEX_BYTES_MAX} more bytes`);
  return lines.join('\n');
}

/** Returns the row of a hex dump that begins at `offset`. */
export function formatHexRow(bytes: Uint8Array, offset: number): string {
  const row = bytes.subarray(offset, offset + HEX_ROW_BYTES);
  const hex = Array.from(row, byte => byte.toString(16).padStart(2, '0')).join(' ');
  const text = Array.from(row, byte => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
  return `${offset.toString(16).padStart(4, '0')}  ${hex.padEnd(3 * HEX_ROW_BYTES - 1)}  ${text}`;
}
