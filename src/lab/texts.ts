/**
 * Keys and values are bytes, and nearly always text: as that they come and go. What is no UTF-8 has a name that ends in
 * `64`, in base64:
 *
 *     {"key":"users/7"}    {"key64":"/wA="}
 */
import { LabError } from './error.js';

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** `{ key: 'users/7' }`, or `{ key64: '/wA=' }`. */
export function named<Name extends string>(
  name: Name,
  bytes: Uint8Array,
): { readonly [Key in Name | `${Name}64`]?: string } {
  const text = textOf(bytes);
  const entry = text === undefined ? [`${name}64`, Buffer.from(bytes).toString('base64')] : [name, text];
  return Object.fromEntries([entry]) as { readonly [Key in Name | `${Name}64`]?: string };
}

/** Undefined: it is none. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}

/** What was given by one of the two names; undefined: neither was. Throws LabError. */
export function bytesOf(name: string, text: string | undefined, base64: string | undefined): Buffer | undefined {
  if (base64 === undefined) return text === undefined ? undefined : Buffer.from(text);
  if (/^[A-Za-z0-9+/]*={0,2}$/.test(base64)) return Buffer.from(base64, 'base64');
  throw new LabError(400, `${name}64`, `${name}64 is base64, not ${base64}`);
}

/** Formats a lease id, which is a signed 64-bit integer, as unsigned hexadecimal. */
export function leaseHex(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

/** Parses the result of {@link leaseHex}. */
export function parseLeaseId(hex: string): bigint {
  return BigInt.asIntN(64, BigInt(`0x${hex}`));
}
