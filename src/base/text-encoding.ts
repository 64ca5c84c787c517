/** Decodes users' text, which may be UTF-16, as the output that Windows PowerShell redirects is. */

/**
 * Returns the encoding of a text from its first two bytes: a byte order mark, or the zero byte of a character in ASCII.
 */
export function detectEncoding([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8';
}

/**
 * Decodes UTF-8 or UTF-16, and drops the byte order mark. Invalid bytes become U+FFFD, or with `fatal` a TypeError.
 */
export function decodeText(bytes: Uint8Array, options?: { readonly fatal: boolean }): string {
  return new TextDecoder(detectEncoding(bytes), options).decode(bytes);
}
