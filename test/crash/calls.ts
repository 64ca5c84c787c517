/**
 * The etcd RPCs that the crash tests use, on top of the raw gRPC client in test/support.
 *
 * This file has its own small codec, which is independent of kvorum's and fast enough for thousands of writes per
 * second. Integers are numbers, because no value that is used exceeds 2^53. A call rejects with CallFailed if the
 * server responds with an error status, and with a connection error if it does not respond.
 */
import type { GrpcClient } from '../support/grpc-client.js';

export interface KeyValuePair {
  readonly key: string;
  readonly value: Buffer;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
}

interface RangeOptions {
  readonly rangeEnd?: string;
  readonly revision?: number;
  readonly limit?: number;
  readonly minModRevision?: number;
}

interface RangeResponse {
  readonly revision: number;
  readonly pairs: readonly KeyValuePair[];
  readonly more: boolean;
}

/** The server responded with a gRPC status other than OK. */
export class CallFailed extends Error {
  readonly status: number;

  constructor(path: string, status: number, text: string) {
    super(`${path}: status ${status}: ${text}`);
    this.status = status;
  }
}

const READ_DEADLINE_MS = 10_000;
/** Shorter than the server's timeout for a proposal lost in a leader change. The outcome is unknown either way. */
const WRITE_DEADLINE_MS = 2_000;

/** A linearizable Range of one key, or of [key, rangeEnd). */
export async function range(client: GrpcClient, key: string, options: RangeOptions = {}): Promise<RangeResponse> {
  const request = new Writer().text(1, key);
  if (options.rangeEnd !== undefined) request.text(2, options.rangeEnd);
  request.integer(3, options.limit ?? 0).integer(4, options.revision ?? 0);
  request.integer(10, options.minModRevision ?? 0);
  return decodeRange(await unary(client, '/etcdserverpb.KV/Range', request, READ_DEADLINE_MS));
}

/** Returns the revision of the write. */
export async function put(client: GrpcClient, key: string, value: Buffer): Promise<number> {
  return headerRevision(await unary(client, '/etcdserverpb.KV/Put', new Writer().text(1, key).bytes(2, value)));
}

/** Deletes a key. Returns the revision after the call, and whether the key existed. */
export async function remove(client: GrpcClient, key: string): Promise<{ revision: number; removed: boolean }> {
  const response = await unary(client, '/etcdserverpb.KV/DeleteRange', new Writer().text(1, key));
  let removed = false;
  readFields(response, (field, reader, wireType) => {
    if (field === 2) removed = reader.integer() > 0;
    else reader.skip(wireType);
  });
  return { revision: headerRevision(response), removed };
}

/** Puts if the key's mod_revision is `expected` (0: absent), else reads the key. */
export async function compareAndPut(
  client: GrpcClient,
  key: string,
  expected: number,
  value: Buffer,
): Promise<{ revision: number; succeeded: boolean; current: KeyValuePair | undefined }> {
  const compare = new Writer().integer(2, 2).text(3, key).integerAlways(6, expected); // EQUAL, MOD
  const success = new Writer().message(2, new Writer().text(1, key).bytes(2, value));
  const failure = new Writer().message(1, new Writer().text(1, key));
  const request = new Writer().message(1, compare).message(2, success).message(3, failure);
  const response = await unary(client, '/etcdserverpb.KV/Txn', request);
  let succeeded = false;
  let current: KeyValuePair | undefined;
  readFields(response, (field, reader, wireType) => {
    if (field === 2) succeeded = reader.integer() !== 0;
    else if (field === 3) {
      readFields(reader.bytes(), (inner, operation, innerType) => {
        if (inner === 1) current = decodeRange(operation.bytes()).pairs[0];
        else operation.skip(innerType);
      });
    } else reader.skip(wireType);
  });
  return { revision: headerRevision(response), succeeded, current };
}

export async function compact(client: GrpcClient, revision: number): Promise<void> {
  await unary(client, '/etcdserverpb.KV/Compact', new Writer().integer(1, revision));
}

/** Defragments the member that `client` is connected to. */
export async function defragment(client: GrpcClient): Promise<void> {
  await unary(client, '/etcdserverpb.Maintenance/Defragment', new Writer(), READ_DEADLINE_MS);
}

/** Returns the member's HashKV at `revision`. */
export async function hashKv(client: GrpcClient, revision: number): Promise<{ hash: number; compactRevision: number }> {
  const response = await unary(
    client,
    '/etcdserverpb.Maintenance/HashKV',
    new Writer().integer(1, revision),
    READ_DEADLINE_MS,
  );
  let hash = 0;
  let compactRevision = 0;
  readFields(response, (field, reader, wireType) => {
    if (field === 2) hash = reader.integer();
    else if (field === 3) compactRevision = reader.integer();
    else reader.skip(wireType);
  });
  return { hash, compactRevision };
}

async function unary(
  client: GrpcClient,
  path: string,
  request: Writer,
  deadlineMs = WRITE_DEADLINE_MS,
): Promise<Buffer> {
  const result = await client.unary(path, request.finish(), { deadlineMs });
  const [message] = result.messages;
  if (result.grpcStatus !== 0 || message === undefined) {
    throw new CallFailed(path, result.grpcStatus, result.grpcMessage);
  }
  return message;
}

function decodeRange(response: Buffer): RangeResponse {
  const pairs: KeyValuePair[] = [];
  let more = false;
  readFields(response, (field, reader, wireType) => {
    if (field === 2) pairs.push(decodePair(reader.bytes()));
    else if (field === 3) more = reader.integer() !== 0;
    else reader.skip(wireType);
  });
  return { revision: headerRevision(response), pairs, more };
}

function decodePair(bytes: Buffer): KeyValuePair {
  let key = '';
  let value: Buffer = Buffer.alloc(0);
  const numbers = [0, 0, 0, 0, 0];
  readFields(bytes, (field, reader, wireType) => {
    if (field === 1) key = reader.bytes().toString('latin1');
    else if (field === 5) value = reader.bytes();
    else if (field >= 2 && field <= 4) numbers[field] = reader.integer();
    else reader.skip(wireType);
  });
  return { key, value, createRevision: numbers[2]!, modRevision: numbers[3]!, version: numbers[4]! };
}

function headerRevision(response: Buffer): number {
  let revision = 0;
  readFields(response, (field, reader, wireType) => {
    if (field !== 1) return reader.skip(wireType);
    readFields(reader.bytes(), (inner, header, innerType) => {
      if (inner === 3) revision = header.integer();
      else header.skip(innerType);
    });
  });
  return revision;
}

/** Protobuf encoder. Omits default values, except in `integerAlways`, which is for oneof fields. */
class Writer {
  readonly #parts: Buffer[] = [];

  integer(field: number, value: number): this {
    return value === 0 ? this : this.integerAlways(field, value);
  }

  integerAlways(field: number, value: number): this {
    this.#parts.push(Buffer.from([...varint(field * 8), ...varint(value)]));
    return this;
  }

  bytes(field: number, value: Buffer): this {
    this.#parts.push(Buffer.from([...varint(field * 8 + 2), ...varint(value.length)]), value);
    return this;
  }

  text(field: number, value: string): this {
    return this.bytes(field, Buffer.from(value, 'latin1'));
  }

  message(field: number, value: Writer): this {
    return this.bytes(field, value.finish());
  }

  finish(): Buffer {
    return Buffer.concat(this.#parts);
  }
}

function varint(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) + 0x80);
    rest = Math.floor(rest / 0x80);
  }
  bytes.push(rest);
  return bytes;
}

function readFields(bytes: Buffer, visit: (field: number, reader: Reader, wireType: number) => void): void {
  const reader = new Reader(bytes);
  while (!reader.done) {
    const tag = reader.integer();
    visit(Math.floor(tag / 8), reader, tag % 8);
  }
}

class Reader {
  readonly #bytes: Buffer;
  #position = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get done(): boolean {
    return this.#position >= this.#bytes.length;
  }

  /** Reads a varint. Values above 2^53 (IDs) lose precision, but they only occur in skipped fields. */
  integer(): number {
    let value = 0;
    let scale = 1;
    for (;;) {
      const byte = this.#bytes[this.#position++];
      if (byte === undefined) throw new Error('message is truncated inside a varint');
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 0x80;
    }
  }

  bytes(): Buffer {
    const length = this.integer();
    const start = this.#position;
    this.#position += length;
    if (this.#position > this.#bytes.length) throw new Error('message is truncated inside a field');
    return this.#bytes.subarray(start, this.#position);
  }

  skip(wireType: number): void {
    if (wireType === 0) this.integer();
    else if (wireType === 2) this.bytes();
    else throw new Error(`unexpected wire type ${wireType}`);
  }
}
