/**
 * The stored form of a lease. Key and value are those of etcd's bucket `lease`, byte for byte.
 *
 *   key    id, 8 bytes, most significant first; a negative id as its two's complement
 *   value  leasepb.Lease: [08 id] [10 ttl] [18 remaining ttl], zero fields omitted; seconds
 *
 * The keys of a lease are not stored here, because every key record contains its lease id. Nor is the expiry, which is
 * relative to the leader's clock.
 */
import { writeBigUint64BE } from '../base/bytes.js';
import { ProtoReader, ProtoWriter } from '../base/proto.js';

export interface LeaseRecord {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** The remaining time at the last checkpoint; 0 without one. */
  readonly remainingSeconds: number;
}

/** Returns the key of a lease's record, as a new array. */
export function leaseKey(id: bigint): Uint8Array {
  const key = new Uint8Array(8);
  writeBigUint64BE(key, 0, id);
  return key;
}

/** Encodes the value of a lease's record. */
export function encodeLeaseRecord({ id, ttlSeconds, remainingSeconds }: LeaseRecord): Uint8Array {
  const writer = scratch.reset();
  writer.bigint64Field(1, id);
  writer.int64Field(2, ttlSeconds);
  writer.int64Field(3, remainingSeconds);
  return writer.finish();
}

const scratch = new ProtoWriter(1024);

/** Decodes the value of a lease's record. */
export function decodeLeaseRecord(value: Uint8Array): LeaseRecord {
  let id = 0n;
  let ttlSeconds = 0;
  let remainingSeconds = 0;
  const reader = new ProtoReader(value);
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x08) id = reader.bigint64();
    else if (tag === 0x10) ttlSeconds = reader.int64();
    else if (tag === 0x18) remainingSeconds = reader.int64();
    else reader.skip(tag);
  }
  return { id, ttlSeconds, remainingSeconds };
}
