/**
 * What kvorum's client tells the rules and traces of a cluster about a request, beyond etcd's protocol. Servers ignore
 * unknown metadata and unknown fields, so hints change no result.
 */
import { concatBytes, EMPTY_BYTES } from '../base/bytes.js';
import { ProtoReader, ProtoWriter, WireType } from '../base/proto.js';

/** The metadata that marks a call as one that a kvorum command makes for itself. Its value is `true`. */
export const INTERNAL_METADATA = 'kvorum-internal';

/** Fields for any request, far above the numbers that etcd's messages use. Their values are bytes. */
export const Hint = {
  /** The name of the lock or election that the request releases. */
  LockName: 1001,
  /** Marks a read that the client makes for itself, on the connection of its application. It has no value. */
  Internal: 1002,
} as const;
export type Hint = (typeof Hint)[keyof typeof Hint];

/** Returns an encoded request with one more field. */
export function withHint(request: Uint8Array, hint: Hint, value = EMPTY_BYTES): Uint8Array {
  const writer = new ProtoWriter(value.length + 16);
  writer.messageField(hint, value);
  return concatBytes(request, writer.view());
}

/** Returns a copy of the value that {@link withHint} has added, if any. Throws ProtoError. */
export function readHint(request: Uint8Array, hint: Hint): Uint8Array | undefined {
  for (const reader = new ProtoReader(request); reader.more(); ) {
    const tag = reader.tag();
    if (tag === hint * 8 + WireType.Bytes) return new Uint8Array(reader.bytes());
    reader.skip(tag); // the fields of the request itself
  }
  return undefined;
}
