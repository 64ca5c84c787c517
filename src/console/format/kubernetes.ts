/**
 * Decodes Kubernetes objects as the API server stores them: `k8s\0`, followed by a protobuf runtime.Unknown.
 *
 *     1 typeMeta { 1 apiVersion, 2 kind }   2 raw: the object   3 contentEncoding   4 contentType
 *
 * The first field of every kind of object is its metadata. The other fields cannot be decoded without the kind's
 * schema, so only their printable strings are shown.
 */
import { decodeText } from './bytes.js';

const MAGIC = 'k8s\0';

type Field = readonly [number: number, value: Uint8Array | number];

/** Describes a Kubernetes object (a value under /registry/) as text. Returns undefined for any other value. */
export function describeKubernetesObject(bytes: Uint8Array): string | undefined {
  if (String.fromCharCode(...bytes.subarray(0, 4)) !== MAGIC) return undefined;
  try {
    const unknown = parseFields(bytes.subarray(4));
    const type = parseFields(getBytes(unknown, 1));
    const [first, ...rest] = parseFields(getBytes(unknown, 2));
    const lines = [`apiVersion: ${getText(type, 1) ?? '?'}`, `kind: ${getText(type, 2) ?? '?'}`];
    if (first !== undefined && typeof first[1] !== 'number')
      lines.push('metadata:', ...describeMetadata(parseFields(first[1])));
    const parts = rest.flatMap(([, value]) => (typeof value === 'number' ? [] : extractStrings(value)));
    if (parts.length > 0) lines.push('', 'Strings in other fields:', ...parts.map(part => `  ${part}`));
    return lines.join('\n');
  } catch {
    return undefined;
  }
}

/** The string fields of ObjectMeta, by field number. */
const STRING_FIELDS: Readonly<Record<number, string>> = {
  1: 'name',
  2: 'generateName',
  3: 'namespace',
  5: 'uid',
  14: 'finalizer',
};
const MAP_FIELDS: Readonly<Record<number, string>> = { 11: 'labels', 12: 'annotations' };

function describeMetadata(fields: readonly Field[]): string[] {
  const lines = fields.flatMap(([number, value]) => {
    if (number === 7 && typeof value === 'number') return [`  generation: ${value}`];
    if (typeof value === 'number' || value.length === 0) return [];
    if (number === 8) {
      const seconds = parseFields(value).find(([part]) => part === 1)?.[1];
      return typeof seconds === 'number' ? [`  creationTimestamp: ${new Date(seconds * 1000).toISOString()}`] : [];
    }
    const name = STRING_FIELDS[number];
    return name === undefined ? [] : [`  ${name}: ${decodeText(value) ?? '?'}`];
  });
  for (const [number, name] of Object.entries(MAP_FIELDS)) {
    const pairs = fields
      .filter(([field]) => field === Number(number))
      .map(([, value]) => parseFields(value as Uint8Array));
    if (pairs.length > 0) lines.push(`  ${name}:`);
    for (const pair of pairs) lines.push(`    ${getText(pair, 1) ?? ''}: ${getText(pair, 2) ?? ''}`);
  }
  return lines;
}

/** Parses the fields of a protobuf message. Throws RangeError if it is malformed. */
function parseFields(bytes: Uint8Array): Field[] {
  const fields: Field[] = [];
  let at = 0;
  const varint = (): number => {
    for (let value = 0, factor = 1; ; factor *= 128) {
      const byte = bytes[at];
      if (byte === undefined) throw new RangeError('truncated varint');
      at += 1;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  };
  const take = (length: number): Uint8Array => {
    if (at + length > bytes.length) throw new RangeError('truncated field');
    at += length;
    return bytes.subarray(at - length, at);
  };
  while (at < bytes.length) {
    const tag = varint();
    const [number, wire] = [Math.floor(tag / 8), tag % 8];
    if (wire === 0) fields.push([number, varint()]);
    else if (wire === 2) fields.push([number, take(varint())]);
    else if (wire === 1 || wire === 5) take(wire === 1 ? 8 : 4);
    else throw new RangeError(`unknown wire type: ${wire}`);
  }
  return fields;
}

function getBytes(fields: readonly Field[], number: number): Uint8Array {
  const value = fields.find(([field]) => field === number)?.[1];
  return value instanceof Uint8Array ? value : new Uint8Array();
}

const getText = (fields: readonly Field[], number: number): string | undefined => decodeText(getBytes(fields, number));

const extractStrings = (bytes: Uint8Array): string[] =>
  new TextDecoder('latin1').decode(bytes).match(/[\x20-\x7e]{4,}/g) ?? [];
