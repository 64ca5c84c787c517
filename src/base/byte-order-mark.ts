/** Text files that may be UTF-16, as the output that Windows PowerShell redirects is. */

/** Returns the encoding that a UTF-16 byte order mark announces; undefined without such a mark. */
export function detectUtf16([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : undefined;
}

/** Decodes UTF-16 with a byte order mark, or else UTF-8, and drops the mark. An odd number of bytes is not UTF-16. */
export function decodeUtf8OrUtf16(bytes: Uint8Array): string {
  const utf16 = bytes.length % 2 === 0 ? detectUtf16(bytes) : undefined;
  return new TextDecoder(utf16 ?? 'utf-8').decode(bytes);
}
