/**
 * Encoding of keys and values in JSON. Valid UTF-8 is sent as a string. Other bytes are sent in base64, in a field
 * whose name ends in `64`:
 *
 *     {"key":"users/7"}    {"key64":"/wA="}
 */
import { LabError } from './error.js';

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Encodes bytes as a JSON field: `{ key: 'users/7' }` or `{ key64: '/wA=' }`. */
export function encodeField<Name extends string>(
  name: Name,
  bytes: Uint8Array,
): { readonly [Key in Name | `${Name}64`]?: string } {
  const text = decodeUtf8(bytes);
  const entry = text === undefined ? [`${name}64`, Buffer.from(bytes).toString('base64')] : [name, text];
  return Object.fromEntries([entry]) as { readonly [Key in Name | `${Name}64`]?: string };
}

/** Decodes `bytes` as UTF-8. Returns undefined if they are not valid UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Decodes a parameter from its text or base64 form; undefined if both are absent. Throws LabError for bad base64. */
export function decodeField(name: string, text: string | undefined, base64: string | undefined): Buffer | undefined {
  if (base64 === undefined) return text === undefined ? undefined : Buffer.from(text);
  if (/^[A-Za-z0-9+/]*={0,2}$/.test(base64)) return Buffer.from(base64, 'base64');
  throw new LabError(400, `${name}64`, `${name}64 must be base64, got ${base64}`);
}

/** Formats a lease id, which is a signed 64-bit integer, as unsigned hexadecimal. */
export function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

/** Parses the result of {@link leaseHex}. */
export function parseLeaseId(hex: string): bigint {
  return BigInt.asIntN(64, BigInt(`0x${hex}`));
}
