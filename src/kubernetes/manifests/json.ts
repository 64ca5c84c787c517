/** JSON as Kubernetes reads and writes it. Integers that need more than 53 of their 64 bits are bigints. */

import { randomUUID } from 'node:crypto';
import { escapeCodePoint } from '../../base/escape.js';

export type JsonObject = Readonly<Record<string, unknown>>;

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const LONG_INTEGER = /^-?[1-9]\d{15,18}$/;
/** Go escapes these characters, and JavaScript does not. */
const ESCAPED_BY_GO = /[<>&\u2028\u2029]/g;

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Throws SyntaxError. */
export function parseJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  // Before Node.js 21, a reviver does not get the text of a number.
  const marker = randomUUID();
  const marked = text.replace(STRING_OR_NUMBER, token => (needsBigInt(token) ? `"${marker}${token}"` : token));
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && value.startsWith(marker) ? BigInt(value.slice(marker.length)) : value,
  );
}

function needsBigInt(token: string): boolean {
  if (!LONG_INTEGER.test(token) || Number.isSafeInteger(Number(token))) return false;
  return BigInt.asIntN(64, BigInt(token)) === BigInt(token);
}

/** Returns the text that kubectl would write, with sorted keys. Properties that are undefined are left out. */
export function formatJson(value: unknown): string {
  return format(value).replace(ESCAPED_BY_GO, escapeCodePoint);
}

function format(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(format).join(',')}]`;
  if (isJsonObject(value)) {
    const keys = Object.keys(value).filter(key => value[key] !== undefined);
    const members = keys.sort().map(key => `${JSON.stringify(key)}:${format(value[key])}`);
    return `{${members.join(',')}}`;
  }
  // JSON.stringify would write null for a number that has overflowed. The API server rejects `Infinity`.
  return typeof value === 'string' ? JSON.stringify(value) : String(value);
}
