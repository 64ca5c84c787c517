/** Decodes the text that users give to kvorum. Editors may add a byte order mark, and Windows PowerShell writes UTF-16. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { invalidOption } from './start-error.js';

/** Decodes the next bytes of a text. Without `stream`, they are its last. Throws StartError if they are invalid. */
type Decode = (bytes: Uint8Array, options?: { readonly stream: boolean }) => string;

/**
 * Returns a decoder for the text that begins with `start`. The byte order mark selects the encoding, and is dropped. A
 * text without one has the encoding `unmarked`. Errors begin with `name`.
 */
export function createTextDecoder(start: Uint8Array, name: string, unmarked = 'utf-8'): Decode {
  const decoder = new TextDecoder(getBOMEncoding(start) ?? unmarked, { fatal: true });
  return (bytes, options) => {
    try {
      return decoder.decode(bytes, options);
    } catch {
      throw invalidOption(`${name} is not valid ${decoder.encoding.toUpperCase()}; save it as UTF-8`);
    }
  };
}

/** Decodes a whole text with {@link createTextDecoder}. Throws StartError. */
export function decodeText(bytes: Uint8Array, name: string, unmarked?: string): string {
  return createTextDecoder(bytes, name, unmarked)(bytes);
}

/** Like {@link decodeText}. As in etcd, any bytes may surround the blocks of a PEM file, such as a comment in Latin-1. */
export function decodePem(bytes: Uint8Array, name: string): string {
  return decodeText(bytes, name, 'latin1');
}
