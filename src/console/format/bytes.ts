/** Conversions between bytes, base64 and text. The lab sends binary keys and values in base64. */

export const decodeBase64 = (base64: string): Uint8Array =>
  Uint8Array.from(atob(base64), letter => letter.charCodeAt(0));

export function encodeBase64(bytes: Uint8Array | string): string {
  const list = typeof bytes === 'string' ? new TextEncoder().encode(bytes) : bytes;
  let text = '';
  // Convert in chunks, because a single call would exceed the argument limit.
  for (let at = 0; at < list.length; at += 8192) text += String.fromCharCode(...list.subarray(at, at + 8192));
  return btoa(text);
}

const strictDecoder = new TextDecoder('utf-8', { fatal: true });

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
