/** Encodes a message in ways that protobuf allows and that no usual encoder chooses. The meaning stays the same. */
import type { Prng } from '../../src/base/prng.js';
import { type Field, fieldsOf, type Message, type Value } from './messages.js';

const Wire = { Varint: 0, Fixed64: 1, Bytes: 2, StartGroup: 3, EndGroup: 4, Fixed32: 5 } as const;
const UNKNOWN_FIELD = 536_870_911;

/**
 * Shuffles the fields, pads varints, packs lists, splits embedded messages, and adds overwritten values, unknown fields
 * and known fields with another wire type.
 */
export function encodeUnusually(prng: Prng, name: string, message: Message): Buffer {
  const sometimes = () => prng.nextBelow(4) === 0;

  function encodeVarint(value: bigint | number): number[] {
    const bytes: number[] = [];
    let rest = BigInt.asUintN(64, BigInt(value));
    for (; rest >= 0x80n || (bytes.length < 4 && sometimes()); rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
    return [...bytes, Number(rest)];
  }

  const encodeTag = (number: number, wire: number) => encodeVarint(number * 8 + wire);
  const delimit = (number: number, bytes: number[]) => [
    ...encodeTag(number, Wire.Bytes),
    ...encodeVarint(bytes.length),
    ...bytes,
  ];

  /** No field of etcd's API has one of these wire types. */
  function encodeIgnored(number: number): number[] {
    if (sometimes()) return [...encodeTag(number, Wire.Fixed32), 1, 2, 3, 4];
    if (sometimes()) return [...encodeTag(number, Wire.Fixed64), 1, 2, 3, 4, 5, 6, 7, 8];
    return [...encodeTag(number, Wire.StartGroup), ...delimit(1, [1]), ...encodeTag(number, Wire.EndGroup)];
  }

  function encodeValue({ number, type, isVarint, repeated }: Field, value: Value): number[] {
    const isTwice = !repeated && sometimes();
    if (isVarint) {
      const bytes = encodeVarint(value === true && sometimes() ? 2n ** 40n : BigInt(value as bigint));
      if (repeated && sometimes()) return delimit(number, bytes);
      return (isTwice ? [[1], bytes] : [bytes]).flatMap(each => [...encodeTag(number, Wire.Varint), ...each]);
    }
    if (type === 'bytes' || type === 'string') {
      return [...(isTwice ? delimit(number, [0x78]) : []), ...delimit(number, [...Buffer.from(value as string)])];
    }
    const fields = encodeFields(type, value as Message);
    const parts = isTwice ? [fields.splice(0, prng.nextBelow(fields.length + 1)), fields] : [fields];
    return parts.flatMap(part => delimit(number, part.flat()));
  }

  function encodeFields(type: string, values: Message): number[][] {
    const encoded = sometimes() ? [encodeIgnored(UNKNOWN_FIELD)] : [];
    for (const field of fieldsOf(type)) {
      const bytes = [values[field.name] ?? []].flat().flatMap(value => encodeValue(field, value));
      encoded.splice(
        prng.nextBelow(encoded.length + 1),
        0,
        sometimes() ? [...bytes, ...encodeIgnored(field.number)] : bytes,
      );
    }
    return encoded;
  }

  return Buffer.from(encodeFields(name, message).flat());
}
