/** Splits a protobuf message into its fields, without a schema. */
import { utf8Decode } from '../../base/bytes.js';
import { ProtoError, ProtoReader, WireType } from '../../base/proto.js';

/** A varint, or the bytes of any other wire type. */
export type WireValue = bigint | Uint8Array;

export interface WireMessage {
  /** The values of each field number, in their order. */
  readonly fields: ReadonlyMap<number, readonly WireValue[]>;
  /** Why the bytes after the last field are not a field. Undefined if the message is valid. */
  readonly damage: { readonly reason: string; readonly rest: Uint8Array } | undefined;
}

export function splitMessage(bytes: Uint8Array): WireMessage {
  const fields = new Map<number, WireValue[]>();
  for (const reader = new ProtoReader(bytes); reader.more(); ) {
    const start = reader.offset;
    try {
      const tag = reader.tag();
      const value = readValue(reader, tag, bytes);
      const values = fields.get(tag >>> 3);
      if (values === undefined) fields.set(tag >>> 3, [value]);
      else values.push(value);
    } catch (error) {
      if (!(error instanceof ProtoError)) throw error;
      return { fields, damage: { reason: error.message, rest: bytes.subarray(start) } };
    }
  }
  return { fields, damage: undefined };
}

function readValue(reader: ProtoReader, tag: number, bytes: Uint8Array): WireValue {
  if ((tag & 7) === WireType.Varint) return reader.bigint64();
  if ((tag & 7) === WireType.Bytes) return reader.bytes();
  // No known field has another wire type, so its bytes are kept as they are.
  const start = reader.offset;
  reader.skip(tag);
  return bytes.subarray(start, reader.offset);
}

/** Returns a varint field, which defaults to 0. Throws ProtoError if it has another wire type. */
export function getInteger({ fields }: WireMessage, number: number): bigint {
  return asInteger(fields.get(number)?.at(-1) ?? 0n);
}

/** Returns a field of bytes, which defaults to none. Throws ProtoError if it is a varint. */
export function getBytes({ fields }: WireMessage, number: number): Uint8Array {
  return asBytes(fields.get(number)?.at(-1) ?? new Uint8Array());
}

/** Like {@link getBytes}, for a string. Also throws if it is not UTF-8. */
export function getText(message: WireMessage, number: number): string {
  const text = utf8Decode(getBytes(message, number));
  if (text === undefined) throw new ProtoError('invalid UTF-8');
  return text;
}

/** Splits an embedded message. Throws ProtoError if it is damaged. */
export function splitValid(value: WireValue): WireMessage {
  const message = splitMessage(asBytes(value));
  if (message.damage !== undefined) throw new ProtoError(message.damage.reason);
  return message;
}

export function asInteger(value: WireValue): bigint {
  if (typeof value !== 'bigint') throw new ProtoError('expected a number');
  return value;
}

export function asBytes(value: WireValue): Uint8Array {
  if (typeof value === 'bigint') throw new ProtoError('expected bytes');
  return value;
}
