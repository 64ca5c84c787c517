/**
 * Pre-encoded requests for the load generator.
 *
 * All requests of one kind have the same length, so the gRPC message is encoded once and only the variable parts are
 * overwritten: the digits of keys (`bench/0000000042`), a number in a value, or a lease id.
 */
import { writeUint32 } from '../http2/frames.js';
import { encode } from '../wire/schema.js';

export const OPERATIONS = ['put', 'range', 'serializable-range'] as const;
export type OperationName = (typeof OPERATIONS)[number];

const KEY_DIGITS = 10;
const KEY_PREFIX = 'bench/';
export const DEFAULT_KEY_BYTES = KEY_PREFIX.length + KEY_DIGITS;
const FIRST_LEASE_ID = 2 ** 21;

export interface RequestTemplate {
  readonly path: string;
  /** gRPC prefix and message. */
  readonly body: Buffer;
  /** Overwrites the variable parts in a copy of `body` that starts at `bodyAt`. */
  readonly write: (target: Uint8Array, bodyAt: number, number: number) => void;
}

export interface RequestShape {
  /** The size of a put's value. Defaults to 256. */
  readonly valueBytes?: number;
  /** The size of a key. At least `DEFAULT_KEY_BYTES`. */
  readonly keyBytes?: number;
}

/** Returns the key with index `number`, padded to `keyBytes`. */
export function keyOf(number: number, keyBytes = DEFAULT_KEY_BYTES): string {
  return KEY_PREFIX.padEnd(keyBytes - KEY_DIGITS, '/') + String(number).padStart(KEY_DIGITS, '0');
}

/** Returns the template for a single put or range operation. */
export function requestTemplate(
  operation: OperationName,
  { valueBytes = 256, keyBytes }: RequestShape,
): RequestTemplate {
  const key = Buffer.from(keyOf(0, keyBytes));
  const isPut = operation === 'put';
  const body = frameMessage(
    isPut
      ? encode('etcdserverpb.PutRequest', { key, value: incompressible(valueBytes) })
      : encode('etcdserverpb.RangeRequest', { key, serializable: operation === 'serializable-range' }),
  );
  const digitsAt = body.indexOf(key) + key.length - KEY_DIGITS;
  const write = (target: Uint8Array, bodyAt: number, number: number) => writeDigits(target, bodyAt + digitsAt, number);
  return { path: isPut ? '/etcdserverpb.KV/Put' : '/etcdserverpb.KV/Range', body, write };
}

/** Returns a template that repeats the same range request. */
export function fixedRangeTemplate(request: {
  readonly key: string;
  readonly rangeEnd?: string | undefined;
  readonly limit: number;
  readonly isSerializable: boolean;
  readonly countOnly: boolean;
}): RequestTemplate {
  const message = encode('etcdserverpb.RangeRequest', {
    key: Buffer.from(request.key),
    range_end: Buffer.from(request.rangeEnd ?? ''),
    limit: BigInt(request.limit),
    serializable: request.isSerializable,
    count_only: request.countOnly,
  });
  return { path: '/etcdserverpb.KV/Range', body: frameMessage(message), write: () => undefined };
}

/** Returns a template for a transaction of `ops` puts or gets on consecutive keys, wrapping around at `keys`. */
export function txnTemplate(
  kind: 'put' | 'get' | 'serializable-get',
  ops: number,
  keys: number,
  { valueBytes = 256, keyBytes }: RequestShape,
): RequestTemplate {
  const value = incompressible(valueBytes);
  const keyList = Array.from({ length: ops }, (_, at) => Buffer.from(keyOf(at, keyBytes)));
  const success = keyList.map(key =>
    kind === 'put'
      ? { request_put: { key, value } }
      : { request_range: { key, serializable: kind === 'serializable-get' } },
  );
  const body = frameMessage(encode('etcdserverpb.TxnRequest', { success }));
  const digitsAt: number[] = [];
  for (const key of keyList) digitsAt.push(body.indexOf(key, digitsAt.at(-1) ?? 0) + key.length - KEY_DIGITS);
  const write = (target: Uint8Array, bodyAt: number, number: number) => {
    for (let op = 0; op < ops; op += 1) writeDigits(target, bodyAt + digitsAt[op]!, (number + op) % keys);
  };
  return { path: '/etcdserverpb.KV/Txn', body, write };
}

/**
 * Returns a template for puts that cycle through `keys` keys and store their number in the value's first four bytes.
 */
export function numberedPutTemplate(valueBytes: number, keys: number): RequestTemplate {
  const { path, body } = requestTemplate('put', { valueBytes: Math.max(valueBytes, 4) });
  const digitsAt = body.indexOf(KEY_PREFIX) + KEY_PREFIX.length;
  const valueAt = body.length - Math.max(valueBytes, 4);
  const write = (target: Uint8Array, bodyAt: number, number: number) => {
    writeDigits(target, bodyAt + digitsAt, number % keys);
    writeUint32(target, bodyAt + valueAt, number);
  };
  return { path, body, write };
}

/** Returns the id of the lease with index `number`. Every id is a four-byte varint. */
export function leaseIdOf(number: number): number {
  return FIRST_LEASE_ID + number;
}

/** Returns a template for lease grants with client-chosen ids. */
export function grantTemplate(ttlSeconds: number): RequestTemplate {
  const message = encode('etcdserverpb.LeaseGrantRequest', { TTL: BigInt(ttlSeconds), ID: BigInt(leaseIdOf(0)) });
  const body = frameMessage(message);
  const write = (target: Uint8Array, bodyAt: number, number: number) =>
    writeVarint4(target, bodyAt + body.length - 4, leaseIdOf(number));
  return { path: '/etcdserverpb.Lease/LeaseGrant', body, write };
}

/** Writes a number in [2^21, 2^28) as a four-byte varint. */
export function writeVarint4(target: Uint8Array, position: number, number: number): void {
  target[position] = (number & 0x7f) | 0x80;
  target[position + 1] = ((number >>> 7) & 0x7f) | 0x80;
  target[position + 2] = ((number >>> 14) & 0x7f) | 0x80;
  target[position + 3] = number >>> 21;
}

function writeDigits(target: Uint8Array, position: number, number: number): void {
  let rest = number;
  for (let i = position + KEY_DIGITS - 1; i >= position; i--) {
    const tenth = Math.floor(rest / 10);
    target[i] = 0x30 + rest - tenth * 10;
    rest = tenth;
  }
}

/** Adds gRPC's prefix for an uncompressed message. */
function frameMessage(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Returns deterministic pseudorandom bytes, so that compression cannot affect the measurement. */
function incompressible(bytes: number): Buffer {
  const value = Buffer.alloc(bytes);
  let state = 0x2545f491;
  for (let i = 0; i < bytes; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    value[i] = state & 0xff;
  }
  return value;
}
