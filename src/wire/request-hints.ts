/**
 * What kvorum's client tells the rules and traces of a cluster about a request, beyond etcd's protocol. Servers ignore
 * unknown metadata and unknown fields, so hints change no result.
 */
import { concatBytes } from '../base/bytes.js';
import { ProtoReader, ProtoWriter, WireType } from './proto.js';

/** The metadata that marks a call as one that a kvorum command makes for itself. Its value is `true`. */
export const INTERNAL_METADATA = 'kvorum-internal';

/** Far above the numbers that etcd's messages use. */
const LOCK_NAME_FIELD = 1001;

/** Returns an encoded request with the name of the lock or election that it releases. */
export function withLockName(request: Uint8Array, name: Uint8Array): Uint8Array {
  const writer = new ProtoWriter(name.length + 16);
  writer.bytesField(LOCK_NAME_FIELD, name);
  return concatBytes(request, writer.view());
}

/** Returns a view of the name that {@link withLockName} has added, if any. Throws ProtoError. */
export function readLockName(request: Uint8Array): Uint8Array | undefined {
  for (const reader = new ProtoReader(request); reader.more(); ) {
    const tag = reader.tag();
    if (tag === LOCK_NAME_FIELD * 8 + WireType.Bytes) return reader.bytes();
    reader.skip(tag); // the fields of the request itself
  }
  return undefined;
}
