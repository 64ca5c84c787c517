/**
 * Go's text formats: quoted strings, and the JSON that Go's encoder produces for etcd's messages (fields in order of
 * their numbers, zero values omitted, 64-bit integers as numbers, bytes in base64).
 */
import { bytesToHex, concatBytes, utf8Decode, utf8Encode } from '../../base/bytes.js';
import { type Message, type MessageName, messageTable } from '../../wire/schema.js';

const ESCAPES = new Map([
  ['\x07', '\\a'],
  ['\b', '\\b'],
  ['\f', '\\f'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
  ['\v', '\\v'],
  ['\\', '\\\\'],
  ['"', '\\"'],
]);
const UNESCAPES = new Map([...ESCAPES].map(([character, written]) => [written, character]));
const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/** Quotes `bytes` like Go's `%q`. Unprintable characters are escaped, and invalid UTF-8 is escaped byte by byte. */
export function quote(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; ) {
    const length = characterLength(bytes, at);
    const character = length === 0 ? undefined : utf8Decode(bytes, at, at + length);
    if (character === undefined) text += `\\x${bytesToHex(bytes.subarray(at, at + 1))}`;
    else text += ESCAPES.get(character) ?? (PRINTABLE.test(character) ? character : escapeCharacter(character));
    at += character === undefined ? 1 : length;
  }
  return `"${text}"`;
}

/** Returns the length of the UTF-8 sequence at `at` from its first byte, or 0 if it is invalid or truncated. */
function characterLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first < 0x80) return 1;
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc2 ? 2 : 0;
  return at + length <= bytes.length ? length : 0;
}

function escapeCharacter(character: string): string {
  const code = character.codePointAt(0) as number;
  if (code < 0x80) return `\\x${code.toString(16).padStart(2, '0')}`;
  return code < 0x1_0000 ? `\\u${code.toString(16).padStart(4, '0')}` : `\\U${code.toString(16).padStart(8, '0')}`;
}

/** Decodes a Go quoted string. Returns undefined if `text` is not one. */
export function unquote(text: string): Uint8Array | undefined {
  const inner = /^"((?:[^"\\]|\\.)*)"$/su.exec(text)?.[1];
  if (inner === undefined) return undefined;
  const parts: Uint8Array[] = [];
  const hex = (digits: number): string => `([0-9a-fA-F]{${digits}})`;
  const pattern = `\\\\x${hex(2)}|\\\\([0-7]{3})|\\\\u${hex(4)}|\\\\U${hex(8)}|(\\\\.)|([^\\\\]+)`;
  for (const [, byte, octal, short, long, written, plain] of inner.matchAll(new RegExp(pattern, 'gu'))) {
    const code = short ?? long;
    const character = plain ?? (written === undefined ? undefined : UNESCAPES.get(written));
    if (byte !== undefined) parts.push(Uint8Array.of(Number.parseInt(byte, 16)));
    else if (octal !== undefined) parts.push(Uint8Array.of(Number.parseInt(octal, 8)));
    else if (code !== undefined) parts.push(utf8Encode(String.fromCodePoint(Number.parseInt(code, 16))));
    else if (character !== undefined) parts.push(utf8Encode(character));
    else return undefined;
  }
  return concatBytes(...parts);
}

/** Encodes a value as JSON. A Map becomes an object with its fields in insertion order. */
export function toGoJson(value: unknown): string {
  if (typeof value === 'bigint') return String(value);
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`;
  if (Array.isArray(value)) return `[${value.map(toGoJson).join(',')}]`;
  if (value instanceof Map) {
    return `{${[...value].map(([name, part]) => `${JSON.stringify(name)}:${toGoJson(part)}`).join(',')}}`;
  }
  return JSON.stringify(value).replaceAll(
    /[<>&\u2028\u2029]/g,
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Returns the fields of a message as Go's encoder writes them. */
export function toGoFields<Name extends MessageName>(name: Name, message: Message<Name>): Map<string, unknown> {
  const members = new Map<string, unknown>();
  for (const field of messageTable(name).fields) {
    const value = (message as Readonly<Record<string, unknown>>)[field.name];
    if (value === undefined || isZero(value)) continue;
    const inner = (part: unknown): unknown =>
      field.kind === 'message' ? toGoFields(field.typeName as MessageName, part as Message<MessageName>) : part;
    const shown = Array.isArray(value) ? value.map(inner) : inner(value);
    // In Go, a oneof is an interface and each of its cases is a separate struct.
    if (field.label === 'oneof') members.set(capitalize(field.oneof), new Map([[field.name, shown]]));
    else members.set(field.name, shown);
  }
  return members;
}

function isZero(value: unknown): boolean {
  if (value instanceof Uint8Array || Array.isArray(value)) return value.length === 0;
  return value === 0 || value === 0n || value === '' || value === false;
}

function capitalize(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}

/** Splits a line into words, honoring "…" and '…'. Go's escapes apply within double quotes. */
export function splitWords(line: string): string[] {
  return [...line.matchAll(/"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"']+/g)].map(([word]) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    const bytes = word.startsWith('"') ? unquote(word) : undefined;
    return bytes === undefined ? word : Buffer.from(bytes).toString();
  });
}
