/** The names of keys and folders, which the lab sends as text or in base64. */
import { utf8Decode, utf8Encode } from '../../base/bytes.js';
import { escapeCodePoint, quote } from '../../base/escape.js';
import { readField } from '../../base/json-bytes.js';
import type { KeyName, Lease } from '../../lab/responses.js';
import { decodeBase64, encodeBase64, escapeBytes, unescapeBytes } from './bytes.js';

const SLASH = 0x2f;
/** What `quote` leaves although a page does not show it: blank characters, a mark without a base, repeated spaces. */
const BLANK = /[\p{Default_Ignorable_Code_Point}\u2800]|(?<=^")\p{M}+| (?= )|(?<= ) /gu;

/**
 * Formats a key or folder for display. A name with anything invisible is quoted and escaped as in Go, so that different
 * names look different.
 */
export function formatName(bytes: Uint8Array): string {
  const text = utf8Decode(bytes);
  // Most names are simple, and `quote` is slow for a long one.
  if (text !== undefined && /^[!#-~]*$/.test(text)) return text;
  const quoted = quote(bytes).replace(BLANK, blank =>
    blank === ' ' ? '\\x20' : [...blank].map(escapeCodePoint).join(''),
  );
  const isPlain = text !== undefined && !/^[" ]| $/.test(text) && quoted === `"${text.replace(/["\\]/g, '\\$&')}"`;
  return isPlain ? text : quoted;
}

/** Formats a key for display. */
export const formatKey = ({ key, key64 }: KeyName): string => formatName(readField(key, key64));

/** Formats the last segment of a key or folder for display. A folder's name includes its slash. */
export function formatBaseName(path: Uint8Array): string {
  return formatName(path.subarray(path.subarray(0, -1).lastIndexOf(SLASH) + 1));
}

export const isFolder = (prefix: Uint8Array): boolean => prefix.at(-1) === SLASH;

/** Returns the folders that contain the keys with `prefix`, outermost first. */
export function listFolders(prefix: Uint8Array): Uint8Array[] {
  return [...prefix].flatMap((byte, at) => (byte === SLASH ? [prefix.subarray(0, at + 1)] : []));
}

/** Returns a field as text, or escaped if it was sent in base64 because it is not UTF-8. */
export const formatField = (text: string | undefined, base64: string | undefined): string =>
  text ?? escapeBytes(decodeBase64(base64 ?? ''));

/** A key or prefix in an input field. */
export interface NameInput {
  readonly text: string;
  /** Whether `\xff` in the text stands for a byte. */
  readonly isEscaped: boolean;
}

/** Returns a name for an input field. It is escaped if it is not UTF-8, or has a line end, which the field would drop. */
export function toNameInput(name: Uint8Array): NameInput {
  const text = utf8Decode(name);
  const isEscaped = text === undefined || /[\r\n]/.test(text);
  return { text: isEscaped ? escapeBytes(name) : text, isEscaped };
}

/** Returns the bytes of a name in an input field. */
export const parseNameInput = ({ text, isEscaped }: NameInput): Uint8Array =>
  isEscaped ? unescapeBytes(text) : utf8Encode(text);

/** Returns a key in base64, as etcd's JSON gateway expects it. */
export const toGatewayKey = ({ key, key64 }: KeyName): string => key64 ?? encodeBase64(key ?? '');

/** Returns the query parameter for a key. */
export const toKeyQuery = ({ key, key64 }: KeyName): Record<string, string> =>
  key64 === undefined ? { key: key ?? '' } : { key64 };

/** Returns the key in a query, or undefined if there is none. */
export function parseKeyQuery({ key, key64 }: Readonly<Record<string, string>>): KeyName | undefined {
  if (key64 !== undefined) return { key64 };
  return key === undefined ? undefined : { key };
}

/** Returns the keys that the lab has listed for a lease, and the number of all its keys. */
export function listLeaseKeys({ keys, keys64 = [], keyCount }: Lease): { names: KeyName[]; count: number } {
  const names = [...keys.map(key => ({ key })), ...keys64.map(key64 => ({ key64 }))];
  return { names, count: keyCount ?? names.length };
}
