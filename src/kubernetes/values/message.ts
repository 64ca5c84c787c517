/**
 * Decodes a protobuf message into the JSON form that the API server gives it.
 *
 * Invariant: no input throws, and no field is dropped. A field that the schema lacks appears as `(unknown field N)`,
 * and the bytes that cannot be decoded appear as `(damaged)`, in the place where they were found.
 */
import { utf8Decode } from '../../base/bytes.js';
import { encodeBase64 } from '../../base/json-bytes.js';
import { ProtoError } from '../../base/proto.js';
import { type Data, type DataObject, DEPTH_MAX } from './data.js';
import { asBytes, asInteger, getText, splitMessage, splitValid, type WireValue } from './fields.js';
import { decodeScalarMessage } from './scalar-messages.js';
import { type FieldSchema, findMessage, type MessageSchema } from './schema.js';

export const DAMAGED = '(damaged)';
const NO_FIELDS: MessageSchema = new Map();
/** Each level of an unknown field reads its bytes again, to find out whether they are text. */
const UNKNOWN_DEPTH_MAX = 16;
/** Each failure costs an exception, and a large value could have one for every two bytes. */
const FAILURES_MAX = 1000;

class ExcessiveDamage extends Error {}

export function decodeMessage(schema: MessageSchema, bytes: Uint8Array): DataObject {
  try {
    return new MessageDecoder().decode(schema, bytes, 0);
  } catch (error) {
    if (!(error instanceof ExcessiveDamage)) throw error;
    return new Map([[DAMAGED, describeDamage(`more than ${FAILURES_MAX} invalid fields`, bytes)]]);
  }
}

class MessageDecoder {
  #damagedFields = 0;
  #wrongGuesses = 0;

  decode(schema: MessageSchema, bytes: Uint8Array, depth: number): DataObject {
    if (depth > DEPTH_MAX) return new Map([[DAMAGED, this.#describeDamage('nested too deeply', bytes)]]);
    const { fields, damage } = splitMessage(bytes);
    const object: DataObject = new Map();
    for (const { name, presence } of schema.values()) if (presence === '?' && name !== '') object.set(name, null);
    for (const [number, values] of fields) {
      const field = schema.get(number);
      if (field === undefined) object.set(nameUnknown(number), this.#decodeUnknown(values, 0));
      else addField(object, field, this.#decodeField(field.type, values, depth));
    }
    if (damage !== undefined) object.set(DAMAGED, this.#describeDamage(damage.reason, damage.rest));
    return object;
  }

  #decodeField(type: string, values: readonly WireValue[], depth: number): Data {
    if (type.startsWith('[')) return values.map(value => this.#decodeValue(type.slice(1), value, depth));
    if (!type.startsWith('{')) return this.#decodeValue(type, values.at(-1) as WireValue, depth);
    const map: DataObject = new Map();
    for (const value of values) {
      try {
        const entry = splitValid(value);
        const item = entry.fields.get(2)?.at(-1);
        map.set(getText(entry, 1), item === undefined ? null : this.#decodeValue(type.slice(1), item, depth));
      } catch (error) {
        map.set(`(damaged entry ${map.size + 1})`, this.#describeError(error, value));
      }
    }
    return map;
  }

  #decodeValue(type: string, value: WireValue, depth: number): Data {
    try {
      if (type === '') return utf8Decode(asBytes(value)) ?? value;
      if (type === 'int') return asInteger(value);
      if (type === 'bool') return asInteger(value) !== 0n;
      if (type === 'bytes') return encodeBase64(asBytes(value));
      // A list that is the value of a map is wrapped in a message.
      if (type.startsWith('[')) return this.#decodeField(type, splitValid(value).fields.get(1) ?? [], depth);
      const scalar = decodeScalarMessage(type, value);
      return scalar !== undefined ? scalar : this.decode(findMessage(type) ?? NO_FIELDS, asBytes(value), depth + 1);
    } catch (error) {
      return new Map([[DAMAGED, this.#describeError(error, value)]]);
    }
  }

  #describeError(error: unknown, value: WireValue): DataObject {
    if (!(error instanceof ProtoError)) throw error;
    return this.#describeDamage(error.message, value);
  }

  /** The wire format does not distinguish text, messages and bytes, so this guesses in that order. */
  #decodeUnknown(values: readonly WireValue[], depth: number): Data {
    const items = values.map((value): Data => {
      if (typeof value === 'bigint') return value;
      const text = utf8Decode(value);
      // A message begins with a newline if its first field is number 1.
      if (text !== undefined && !/^\n|(?![\t\n\r])\p{Cc}/u.test(text)) return text;
      if (depth >= UNKNOWN_DEPTH_MAX || this.#wrongGuesses >= FAILURES_MAX) return text ?? value;
      const message = splitMessage(value);
      if (message.damage !== undefined) {
        this.#wrongGuesses += 1;
        return text ?? value;
      }
      return new Map(
        [...message.fields].map(([number, inner]) => [nameUnknown(number), this.#decodeUnknown(inner, depth + 1)]),
      );
    });
    return items.length === 1 ? (items[0] as Data) : items;
  }

  #describeDamage(reason: string, value: WireValue): DataObject {
    this.#damagedFields += 1;
    if (this.#damagedFields > FAILURES_MAX) throw new ExcessiveDamage();
    return describeDamage(reason, value);
  }
}

export function describeDamage(reason: string, value: WireValue): DataObject {
  return new Map<string, Data>([
    ['reason', reason.replace(/^proto: /, '')],
    ['value', value],
  ]);
}

function addField(object: DataObject, { name, presence }: FieldSchema, value: Data): void {
  if (name === '' && value instanceof Map) {
    for (const [key, inlined] of value) {
      // The two messages number their fields independently.
      let free = key;
      while (free.startsWith('(') && object.has(free)) free = `${free.slice(0, -1)}, inlined)`;
      object.set(free, inlined);
    }
    return;
  }
  const isEmptyScalar = value === '' || value === false || value === 0n;
  const isEmptyMessage = value === null || (value instanceof Map && value.size === 0);
  if (!(presence === '' && isEmptyScalar) && !(presence === '~' && isEmptyMessage)) object.set(name, value);
}

function nameUnknown(number: number): string {
  return `(unknown field ${number})`;
}
