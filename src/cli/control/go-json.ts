/**
 * The JSON that Go's encoder produces for etcd's messages: fields in order of their numbers, zero values omitted,
 * 64-bit integers as numbers, bytes in base64.
 */
import { escapeCodePoint } from '../../base/escape.js';
import { type Message, type MessageName, messageTable } from '../../wire/schema.js';

/** Encodes a value as JSON. A Map becomes an object with its fields in insertion order; their names need no escapes. */
export function toGoJson(value: unknown): string {
  if (typeof value === 'bigint') return String(value);
  if (value instanceof Uint8Array) return formatBytes(value);
  if (Array.isArray(value)) return `[${value.map(toGoJson).join(',')}]`;
  if (value instanceof Map) {
    let members = '';
    for (const [name, part] of value) members += `${members && ','}"${name}":${toGoJson(part)}`;
    return `{${members}}`;
  }
  return JSON.stringify(value).replaceAll(/[<>&\u2028\u2029]/g, escapeCodePoint);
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

/** Returns the same text as `toGoJson` of `toGoFields`, in half the time. A range may have millions of keys. */
export function keyValueToGoJson(kv: Message<'mvccpb.KeyValue'>): string {
  let members = '';
  if (kv.key.length > 0) members += `,"key":${formatBytes(kv.key)}`;
  if (kv.create_revision !== 0n) members += `,"create_revision":${kv.create_revision}`;
  if (kv.mod_revision !== 0n) members += `,"mod_revision":${kv.mod_revision}`;
  if (kv.version !== 0n) members += `,"version":${kv.version}`;
  if (kv.value.length > 0) members += `,"value":${formatBytes(kv.value)}`;
  if (kv.lease !== 0n) members += `,"lease":${kv.lease}`;
  return `{${members.slice(1)}}`;
}

function formatBytes({ buffer, byteOffset, length }: Uint8Array): string {
  return `"${Buffer.from(buffer, byteOffset, length).toString('base64')}"`;
}

function isZero(value: unknown): boolean {
  if (value instanceof Uint8Array || Array.isArray(value)) return value.length === 0;
  return value === 0 || value === 0n || value === '' || value === false;
}

function capitalize(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}
