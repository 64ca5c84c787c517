/** Key names, which the lab sends as text or in base64. */
import type { KeyName } from '../../lab/responses.js';
import { decodeBase64, encodeBase64, escapeBytes } from './bytes.js';

/** Formats a key for display. */
export const formatKey = ({ key, key64 }: KeyName): string => formatField(key, key64);

/** Formats a field that was sent as text, or in base64 because it is not UTF-8. */
export const formatField = (text: string | undefined, base64: string | undefined): string =>
  text ?? escapeBytes(decodeBase64(base64 ?? ''));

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
