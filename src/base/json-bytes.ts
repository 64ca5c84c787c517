/**
 * Keys and values in JSON. Valid UTF-8 is a string. Other bytes are in base64, in a field whose name ends in `64`:
 *
 *     {"key":"users/7"}    {"key64":"/wA="}
 */

import { fromByteString, toByteString } from './byte-string.js';
import { utf8Decode, utf8Encode } from './bytes.js';

/** A byte string, as one of two fields. */
export type BytesField<Name extends string> = { readonly [Key in Name | `${Name}64`]?: string };

/** Encodes bytes as a JSON field: `{ key: 'users/7' }` or `{ key64: '/wA=' }`. */
export function encodeField<Name extends string>(name: Name, bytes: Uint8Array): BytesField<Name> {
  const text = utf8Decode(bytes);
  return (text === undefined ? { [`${name}64`]: encodeBase64(bytes) } : { [name]: text }) as BytesField<Name>;
}

/** Returns the bytes of a field that {@link encodeField} has written; none if it is absent. */
export function readField(text: string | undefined, base64 = ''): Uint8Array {
  return text === undefined ? decodeBase64(base64) : utf8Encode(text);
}

export function encodeBase64(bytes: Uint8Array | string): string {
  return btoa(toByteString(typeof bytes === 'string' ? utf8Encode(bytes) : bytes));
}

export function decodeBase64(base64: string): Uint8Array {
  return fromByteString(atob(base64));
}
