/** Conversions between bytes, base64 and text. The lab sends binary keys and values in base64. */

import { fromByteString, toByteString } from '../../base/byte-string.js';
import { utf8Encode } from '../../base/bytes.js';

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

/** Reverses {@link escapeBytes}. Any character outside an escape stands for its UTF-8 bytes. */
export const unescapeBytes = (text: string): Uint8Array =>
  fromByteString(
    toByteString(utf8Encode(text)).replace(/\\x([0-9a-fA-F]{2})/g, (_, hex) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    ),
  );
