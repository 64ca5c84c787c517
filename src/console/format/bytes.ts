/** Conversions between bytes, base64 and text. The lab sends binary keys and values in base64. */

export { decodeBase64, encodeBase64 } from '../../base/json-bytes.js';

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes UTF-8. Returns undefined for invalid UTF-8, or for control characters other than tab, LF and CR. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    const text = strictDecoder.decode(bytes);
    return /(?![\t\n\r])\p{Cc}/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Formats bytes on one line, escaping all but printable ASCII: `\x00\xffabc`. */
export const escapeBytes = (bytes: Uint8Array): string =>
  Array.from(bytes, byte =>
    byte > 31 && byte < 127 && byte !== 92 ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`,
  ).join('');
