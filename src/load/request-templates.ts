/**
 * Pre-encoded requests for the load generator.
 *
 * All requests of one kind have the same length, so the gRPC message is encoded once and only the variable parts are
 * overwritten: the digits of keys (`bench/0000000042`), or a number in a value.
 */

import { frameMessage } from '../client/grpc/framing.js';
import { writeUint32 } from '../http2/frames.js';
import { encode } from '../wire/schema.js';

type OperationName = 'put' | 'range' | 'serializable-range';

const KEY_DIGITS = 10;
export const KEY_PREFIX = 'bench/';
export const DEFAULT_KEY_BYTES = KEY_PREFIX.length + KEY_DIGITS;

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
  /** The prefix of every key. Defaults to `KEY_PREFIX`. */
  readonly prefix?: string;
}

/** Returns the format of the index at the end of a key. It has base 36 if the prefix leaves too few bytes for base 10. */
function indexFormat({ keyBytes = DEFAULT_KEY_BYTES, prefix = KEY_PREFIX }: RequestShape): IndexFormat {
  const digits = Math.min(KEY_DIGITS, keyBytes - prefix.length);
  return { digits, radix: digits < KEY_DIGITS ? 36 : 10 };
}

interface IndexFormat {
  readonly digits: number;
  readonly radix: number;
}

/** Returns the number of distinct keys of this shape. */
export function countKeys(shape: RequestShape): number {
  const { digits, radix } = indexFormat(shape);
  return radix ** digits;
}

/** Returns the key with index `number`. */
export function keyOf(number: number, shape: RequestShape = {}): string {
  const { keyBytes = DEFAULT_KEY_BYTES, prefix = KEY_PREFIX } = shape;
  const { digits, radix } = indexFormat(shape);
  return prefix.padEnd(keyBytes - digits, '/') + number.toString(radix).padStart(digits, '0');
}

/** Returns the template for a single put or range operation. */
export function requestTemplate(operation: OperationName, shape: RequestShape): RequestTemplate {
  const { valueBytes = 256 } = shape;
  const format = indexFormat(shape);
  const key = Buffer.from(keyOf(0, shape));
  const isPut = operation === 'put';
  const body = frameMessage(
    isPut
      ? encode('etcdserverpb.PutRequest', { key, value: incompressible(valueBytes) })
      : encode('etcdserverpb.RangeRequest', { key, serializable: operation === 'serializable-range' }),
  );
  const digitsAt = body.indexOf(key) + key.length - format.digits;
  const write = (target: Uint8Array, bodyAt: number, number: number) =>
    writeDigits(target, bodyAt + digitsAt, number, format);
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
  shape: RequestShape,
): RequestTemplate {
  const format = indexFormat(shape);
  const value = incompressible(shape.valueBytes ?? 256);
  const keyList = Array.from({ length: ops }, (_, at) => Buffer.from(keyOf(at, shape)));
  const success = keyList.map(key =>
    kind === 'put'
      ? { request_put: { key, value } }
      : { request_range: { key, serializable: kind === 'serializable-get' } },
  );
  const body = frameMessage(encode('etcdserverpb.TxnRequest', { success }));
  const digitsAt: number[] = [];
  for (const key of keyList) digitsAt.push(body.indexOf(key, digitsAt.at(-1) ?? 0) + key.length - format.digits);
  const write = (target: Uint8Array, bodyAt: number, number: number) => {
    for (let op = 0; op < ops; op += 1) writeDigits(target, bodyAt + digitsAt[op]!, (number + op) % keys, format);
  };
  return { path: '/etcdserverpb.KV/Txn', body, write };
}

/**
 * Returns a template for puts that cycle through `keys` keys and store their number in the value's first four bytes.
 */
export function numberedPutTemplate(keys: number, shape: RequestShape): RequestTemplate {
  const valueBytes = Math.max(shape.valueBytes ?? 256, 4);
  const put = requestTemplate('put', { ...shape, valueBytes });
  const write = (target: Uint8Array, bodyAt: number, number: number) => {
    put.write(target, bodyAt, number % keys);
    writeUint32(target, bodyAt + put.body.length - valueBytes, number);
  };
  return { ...put, write };
}

function writeDigits(target: Uint8Array, position: number, number: number, { digits, radix }: IndexFormat): void {
  let rest = number;
  for (let i = position + digits - 1; i >= position; i--) {
    const quotient = Math.floor(rest / radix);
    const digit = rest - quotient * radix;
    // 0 to 9, then a to z.
    target[i] = digit + (digit < 10 ? 0x30 : 0x57);
    rest = quotient;
  }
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
