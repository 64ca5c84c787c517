/**
 * One gRPC call on one HTTP/2 stream.
 *
 *                 reply, end                       the listener gets nothing more
 *     Running ------------------> Ended  <------.
 *        |                                      | reply, end: the work has stopped, the call no longer counts
 *        `-- reset, deadline, bad message --> Canceled
 *
 * Invariants: the listener gets `cancel` at most once, and nothing after it or after the end of the call. The client
 * gets either a response or RST_STREAM.
 */
import { concatBytes, copyBytes, EMPTY_BYTES, isByteArray } from '../../base/bytes.js';
import { HeaderSet } from '../../http2/hpack/encoder.js';
import type { HeaderField } from '../../http2/hpack/field.js';
import type { RequestHead } from '../../http2/request-head.js';
import type { ResetCause, Stream, StreamReceiver } from '../../http2/stream.js';
import { type ErrorStatus, GrpcCode } from '../../wire/errors.js';
import type { Call, CallListener, CancelReason, Metadata, Peer, Service } from './call.js';
import { cancelCode } from './counted-call.js';
import { type GrpcCounts, isReadOnlyTxn } from './counts.js';
import type { DeadlineEntry, Deadlines } from './deadlines.js';
import { compress, decompress } from './gzip.js';
import type { MessageBuffers } from './message-buffers.js';
import { MessageReader, type MessageSink, PREFIX_BYTES } from './message-reader.js';
import { type CallHead, isPlain, readHead } from './request.js';
import { RESPONSE_HEADERS, RESPONSE_HEADERS_GZIP, TRAILERS_OK, trailers, trailersOnly } from './response-headers.js';

/** What all calls of a server share. */
export interface ServingContext {
  readonly service: Service;
  readonly deadlines: Deadlines;
  /** Monotonic milliseconds. */
  readonly clock: () => number;
  /** The largest request message, before and after decompression. */
  readonly receiveBytesMax: number;
  /** Serves requests that are not gRPC calls; undefined if they are rejected. */
  readonly acceptPlain?: PlainAcceptor | undefined;
  readonly counts: GrpcCounts;
}

/** Serves a request of plain HTTP. */
export type PlainAcceptor = (stream: Stream, head: RequestHead, peer: Peer) => StreamReceiver;

const CallState = { Running: 0, Canceled: 1, Ended: 2 } as const;
type CallState = (typeof CallState)[keyof typeof CallState];

/** The prefix of the message being sent, with space for a head. The stream copies it. */
const start = new Uint8Array(PREFIX_BYTES + 32);
const prefix = start.subarray(0, PREFIX_BYTES);
/**
 * starts[n] is the prefix with a head of n bytes. These views are created once, because thousands of calls may share a
 * body.
 */
const starts = Array.from({ length: start.length - PREFIX_BYTES + 1 }, (_, bytes) =>
  start.subarray(0, PREFIX_BYTES + bytes),
);

/** The client of a connection, and its buffers. */
export interface Client {
  readonly peer: Peer;
  readonly buffers: MessageBuffers;
}

/** Passes a request to the service as a call, or rejects it if it is not one. */
export function acceptCall(context: ServingContext, stream: Stream, head: RequestHead, client: Client): StreamReceiver {
  const callHead = readHead(head);
  if (callHead instanceof HeaderSet) {
    if (context.acceptPlain !== undefined && isPlain(head)) return context.acceptPlain(stream, head, client.peer);
    stream.sendHeaders(callHead, true);
    stream.release();
    return NOOP_RECEIVER;
  }
  const call = new ServerCall(context, stream, callHead, client);
  call.start();
  return call;
}

/** Receiver for requests that were rejected because of their head. */
const NOOP_RECEIVER: StreamReceiver = {
  onData() {},
  onEnd() {},
  onReset() {},
  onWritable() {},
  heldBytes: 0,
  missingBytes: 0,
};

class ServerCall implements Call, StreamReceiver, MessageSink, DeadlineEntry {
  readonly #context: ServingContext;
  readonly #stream: Stream;
  readonly #head: CallHead;
  readonly #reader: MessageReader;
  readonly peer: Peer;
  #listener: CallListener | undefined = undefined;
  #state: CallState = CallState.Running;
  #headersSent = false;
  /** Size of a unary call's request, which counts as held until the response is sent. */
  #workBytes = 0;
  readonly #startMs: number;
  #isReadOnlyTxn = false;

  deadlineTick = 0;
  deadlineNext: DeadlineEntry | undefined = undefined;
  deadlinePrevious: DeadlineEntry | undefined = undefined;

  constructor(context: ServingContext, stream: Stream, head: CallHead, { peer, buffers }: Client) {
    this.#context = context;
    this.#stream = stream;
    this.#head = head;
    this.peer = peer;
    this.#reader = new MessageReader(context.receiveBytesMax, buffers);
    this.#startMs = context.counts.begin(head.counted, head.clientVersion);
  }

  /** Passes the call to the service. */
  start(): void {
    const { deadlineMs } = this.#head;
    if (deadlineMs !== undefined) this.#context.deadlines.add(this, this.#context.clock() + deadlineMs);
    this.#listener = this.#context.service(this);
  }

  // The service's side (Call). ----------------------------------------------------------------------------------------

  get path(): string {
    return this.#head.path;
  }

  get metadata(): Metadata {
    return this.#head.metadata;
  }

  get deadlineMs(): number | undefined {
    return this.#head.deadlineMs;
  }

  get unsentBytes(): number {
    return this.#stream.queuedBytes;
  }

  reply(message: Uint8Array): void {
    if (!this.#tryEnd(GrpcCode.Ok)) return;
    this.#context.counts.messageSent(this.#head.counted.slot, message.length);
    if (this.#headersSent || this.#head.gzip) {
      this.#send(message, false);
      this.#stream.end(TRAILERS_OK);
    } else {
      writePrefix(0, message.length);
      this.#stream.respond(RESPONSE_HEADERS, prefix, message, TRAILERS_OK, false);
    }
    this.#stream.release();
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    if (this.#headersSent || this.#head.gzip) {
      this.reply(Buffer.concat(parts));
      return;
    }
    if (!this.#tryEnd(GrpcCode.Ok)) return;
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    this.#context.counts.messageSent(this.#head.counted.slot, length);
    writePrefix(0, length);
    this.#stream.respondInParts(RESPONSE_HEADERS, [prefix.slice(), ...parts], TRAILERS_OK);
    this.#stream.release();
  }

  sendMessage(message: Uint8Array, given = false, head?: Uint8Array): boolean {
    if (this.#state !== CallState.Running) return false;
    this.#context.counts.messageSent(this.#head.counted.slot, message.length + (head?.length ?? 0));
    return this.#send(message, given, head);
  }

  end(code: number, text: string): void {
    if (!this.#tryEnd(code)) return;
    if (code !== GrpcCode.Ok) this.#context.counts.recordFailure(this.#head.counted.slot, text);
    this.#sendStatus(code, text);
    this.#stream.release();
  }

  // The stream's side (StreamReceiver). -------------------------------------------------------------------------------

  onData(bytes: Uint8Array, from: number, to: number): void {
    if (this.#state === CallState.Running) this.#reader.read(bytes, from, to, this);
  }

  onEnd(_trailers: readonly HeaderField[]): void {
    if (this.#state !== CallState.Running) return;
    if (this.#reader.midMessage) this.#reject(GrpcCode.Internal, 'unexpected EOF');
    else this.#listener?.halfClose();
  }

  onReset(cause: ResetCause): void {
    this.#cancel(cause === 'peer' ? 'client' : cause);
  }

  onWritable(): void {
    if (this.#state === CallState.Running) this.#listener?.drain?.();
  }

  get heldBytes(): number {
    return this.#state === CallState.Running ? this.#reader.heldBytes + this.#workBytes : 0;
  }

  get missingBytes(): number {
    return this.#reader.missingBytes;
  }

  // The messages in the stream's bytes (MessageSink). -----------------------------------------------------------------

  onMessage(flag: number, bytes: Uint8Array, from: number, to: number): boolean {
    if (!this.#head.counted.isStream) this.#workBytes += PREFIX_BYTES + to - from;
    const message = bytes.subarray(from, to);
    if (flag === 0) this.#received(message);
    else this.#receiveCompressed(flag, message);
    return this.#state === CallState.Running;
  }

  onTooLarge(length: number): void {
    const max = this.#context.receiveBytesMax;
    this.#reject(GrpcCode.ResourceExhausted, `grpc: received message larger than max (${length} vs. ${max})`);
  }

  onMemoryLimit(): void {
    this.#reject(GrpcCode.ResourceExhausted, 'kvorum: too many unfinished messages');
  }

  /** Called by the wheel of deadlines (DeadlineEntry). */
  deadlinePassed(): void {
    if (this.#state !== CallState.Running) return;
    this.#sendStatus(GrpcCode.DeadlineExceeded, 'context deadline exceeded');
    this.#cancel('deadline');
  }

  // -------------------------------------------------------------------------------------------------------------------

  #received(message: Uint8Array): void {
    this.#context.counts.messageReceived(this.#head.counted.slot, message.length);
    this.#isReadOnlyTxn = isReadOnlyTxn(this.#head.counted.slot, message);
    this.#listener?.message(message);
  }

  /** Ends the call for the service. Returns false if it had ended before; its work has now stopped. */
  #tryEnd(code: number): boolean {
    if (this.#state === CallState.Canceled) this.#stream.release();
    if (this.#state !== CallState.Running) return false;
    this.#state = CallState.Ended;
    this.#context.counts.end(this.#head.counted.slot, code, this.#startMs, this.#isReadOnlyTxn);
    this.#context.deadlines.remove(this);
    this.#reader.drop();
    return true;
  }

  #cancel(reason: CancelReason, status?: ErrorStatus): void {
    if (this.#state !== CallState.Running) return;
    this.#state = CallState.Canceled;
    const { counts } = this.#context;
    counts.end(this.#head.counted.slot, status?.grpcCode ?? cancelCode(reason), this.#startMs, this.#isReadOnlyTxn);
    if (reason === 'protocol') counts.streamFailed({ path: this.path, direction: 'receive' });
    if (reason === 'slow-reader') counts.streamFailed({ path: this.path, direction: 'send' });
    this.#context.deadlines.remove(this);
    this.#reader.drop();
    this.#listener?.cancel(reason, status);
  }

  /** Fails the call because of invalid input from the client. */
  #reject(code: GrpcCode, text: string): void {
    this.#sendStatus(code, text);
    this.#cancel('protocol', { grpcCode: code, message: text });
  }

  #sendStatus(code: number, text: string): void {
    if (this.#headersSent) this.#stream.end(trailers(code, text));
    else this.#stream.sendHeaders(trailersOnly(code, text), true);
  }

  #send(message: Uint8Array, given: boolean, head = EMPTY_BYTES): boolean {
    const whole = this.#head.gzip && head.length > 0 ? concatBytes(head, message) : message;
    const compressed = this.#head.gzip ? compress(whole) : undefined;
    if (!this.#headersSent) {
      this.#headersSent = true;
      this.#stream.sendHeaders(this.#head.gzip ? RESPONSE_HEADERS_GZIP : RESPONSE_HEADERS, false);
    }
    if (compressed !== undefined) {
      writePrefix(1, compressed.length);
      return this.#stream.sendData(prefix, compressed, true);
    }
    writePrefix(0, head.length + message.length);
    if (head.length === 0) return this.#stream.sendData(prefix, message, given);
    const beginning = starts[head.length];
    if (beginning === undefined) return this.#stream.sendData(concatBytes(prefix, head), message, given);
    copyBytes(head, start, PREFIX_BYTES);
    return this.#stream.sendData(beginning, message, given);
  }

  #receiveCompressed(flag: number, message: Uint8Array) {
    if (flag !== 1) return this.#reject(GrpcCode.Internal, `grpc: received unexpected payload format ${flag}`);
    if (!this.#head.gzip) {
      return this.#reject(GrpcCode.Internal, 'grpc: compressed flag set with identity or empty encoding');
    }
    const max = this.#context.receiveBytesMax;
    const decompressed = decompress(message, max);
    if (decompressed === 'too-large') {
      const text = `grpc: received message after decompression larger than max ${max}`;
      return this.#reject(GrpcCode.ResourceExhausted, text);
    }
    if (isByteArray(decompressed)) this.#received(decompressed);
    else this.#reject(GrpcCode.Internal, `grpc: failed to decompress the received message: ${decompressed.error}`);
  }
}

function writePrefix(flag: number, length: number): void {
  prefix[0] = flag;
  prefix[1] = length >>> 24;
  prefix[2] = length >>> 16;
  prefix[3] = length >>> 8;
  prefix[4] = length;
}
