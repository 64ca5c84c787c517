/**
 * KV.RangeStream: a range of any size, sent in several messages.
 *
 *     request -> chunk (10 keys, linearizable) -> chunk (serializable, at the same revision) -> ... -> end
 *
 * Each chunk is a separate Range request, so that the member serves other requests in between. The next chunk is
 * requested when the client has read the previous one, so a range of any size uses the memory of two chunks. The number
 * of keys doubles with each chunk, until a chunk is about half the maximum request size.
 *
 * Invariant: all chunks are of one state. After a checkpoint was restored, the same revision has other contents, so the
 * stream fails as if that revision were compacted.
 */

import { EMPTY_BYTES, successorKey } from '../../base/bytes.js';
import { ProtoError } from '../../base/proto.js';
import { withoutAuthRevision } from '../../transport/principal.js';
import { EtcdErrorCode as ErrorCode, type EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { encodeIntermediate, encodeLast, type RangeChunk, readChunk } from '../../wire/range-stream.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import type { CallListener, StreamResponder } from '../grpc/call.js';
import type { CallContext } from '../member/call.js';
import type { MemberPort, Waiter } from '../member/port.js';

type RangeRequest = Message<'etcdserverpb.RangeRequest'>;

const FIRST_CHUNK_KEYS = 10;

/**
 * Serves a RangeStream call from the member at `port`, which checks the permissions of `context` for each chunk.
 */
export function openRangeStream(call: StreamResponder, port: MemberPort, context: CallContext): CallListener {
  return new RangeStreamCall(call, port, context);
}

/** The number of keys for the next chunk, after one with `keys` keys and `bytes` bytes. */
export function nextChunkKeys(keys: number, bytes: number, maxRequestBytes: number): number {
  if (bytes < maxRequestBytes / 2) return keys * 2;
  return bytes > maxRequestBytes * 2 ? Math.max(1, Math.floor(keys / 2)) : keys;
}

class RangeStreamCall implements CallListener, Waiter {
  readonly source: number;
  readonly #call: StreamResponder;
  readonly #port: MemberPort;
  #context: CallContext;
  /** The request for the next chunk; undefined until the client has sent its request. */
  #request: RangeRequest | undefined;
  /** The id of the current range at the member; -1 if there is none. */
  #requestId = -1;
  /** Number of keys that remain of the request's limit. */
  #keysLeft = Number.POSITIVE_INFINITY;
  #chunkKeys = FIRST_CHUNK_KEYS;
  /** The encoded ResponseHeader of the first chunk. */
  #header = EMPTY_BYTES;
  /** The port's count of restores at the first chunk. */
  #restores = 0;
  #sentKeys = 0;
  #ended = false;

  constructor(call: StreamResponder, port: MemberPort, context: CallContext) {
    this.#call = call;
    this.#port = port;
    this.#context = context;
    this.source = context.source ?? 0;
  }

  // Client side (CallListener).

  message(bytes: Uint8Array): void {
    if (this.#ended || this.#request !== undefined) return;
    try {
      const request = decode('etcdserverpb.RangeRequest', bytes);
      if (request.limit > 0n) this.#keysLeft = Number(request.limit);
      this.#request = request;
    } catch (error) {
      if (!(error instanceof ProtoError)) throw error;
      this.end(ErrorCode.Undecodable, error.message);
      return;
    }
    this.#requestChunk();
  }

  halfClose(): void {
    if (this.#request === undefined)
      this.#finish(GrpcCode.Internal, 'kvorum: a range stream without a request message');
  }

  cancel(): void {
    this.#ended = true;
    if (this.#requestId !== -1) this.#port.cancel(this.#requestId);
    // The client is gone, but ending the call tells the connection that its work has stopped.
    this.#call.end(GrpcCode.Canceled, '');
  }

  drain(): void {
    if (!this.#ended && this.#requestId === -1 && this.#request !== undefined) this.#requestChunk();
  }

  // Member side (Waiter).

  reply(response: Uint8Array): void {
    this.#requestId = -1;
    const chunk = readChunk(response);
    if (this.#sentKeys === 0) this.#begin(chunk);
    if (this.#spansRestore) return this.end(ErrorCode.Compacted, '');
    this.#keysLeft -= chunk.keys;
    if (!chunk.more || this.#keysLeft <= 0) {
      this.#call.sendMessage(encodeLast(chunk, this.#header, this.#sentKeys + chunk.count), true);
      this.#finish(GrpcCode.Ok, '');
      return;
    }
    const hasHeader = this.#sentKeys === 0 && this.#context.wantsRevisionFirst === true;
    this.#sentKeys += chunk.keys;
    this.#chunkKeys = nextChunkKeys(chunk.keys, response.length, this.#port.maxRequestBytes);
    this.#continueAfter(chunk.lastKey);
    if (this.#call.sendMessage(encodeIntermediate(chunk, hasHeader), true)) this.#requestChunk();
  }

  end(code: EtcdErrorCode, detail: string): void {
    this.#requestId = -1;
    const { grpcCode, message } = this.#spansRestore ? etcdError(ErrorCode.Compacted) : etcdError(code, detail);
    this.#finish(grpcCode, message);
  }

  get #spansRestore(): boolean {
    return this.#sentKeys > 0 && this.#port.restores !== this.#restores;
  }

  /** The first chunk determines the revision at which the others are read. */
  #begin({ header }: RangeChunk): void {
    this.#header = header.slice();
    this.#restores = this.#port.restores;
    // Any change of a role outdates a JWT. Later chunks only need its user to still have the permission.
    const { principal } = this.#context;
    this.#context = { ...this.#context, principal: principal && withoutAuthRevision(principal) };
    const request = this.#request as RangeRequest;
    const { revision } = decode('etcdserverpb.ResponseHeader', header);
    this.#request = { ...request, serializable: true, revision: request.revision > 0n ? request.revision : revision };
  }

  #continueAfter(lastKey: Uint8Array): void {
    this.#request = { ...(this.#request as RangeRequest), key: successorKey(lastKey) };
  }

  #requestChunk(): void {
    const request = this.#request as RangeRequest;
    // As in etcd, a negative limit returns all keys in one message.
    const limit = request.limit < 0n ? request.limit : BigInt(Math.min(this.#chunkKeys, this.#keysLeft));
    const { principal, isInternal, requireLeader = false } = this.#context;
    const bytes = encode('etcdserverpb.RangeRequest', { ...request, limit });
    this.#requestId = this.#port.open(Method.KvRangeStream, bytes, requireLeader, this, principal, isInternal);
  }

  #finish(grpcCode: GrpcCode, text: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#call.end(grpcCode, text);
  }
}
