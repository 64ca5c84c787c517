/**
 * One RPC on one HTTP exchange: JSON objects become messages for the service, and its messages become JSON.
 *
 *     unary           first object -> message, half-close                reply -> the whole response
 *     server stream   first object -> message, half-close                each message -> {"result":…}\n
 *     bidirectional   each object -> message; body's end -> half-close   each message -> {"result":…}\n
 *
 *                  reply, end                          the listener gets nothing more
 *     Running ---------------------> Ended  <------.
 *        |                                         | reply, end: the work has stopped
 *        `-- disconnect, deadline, bad body --> Canceled
 *
 * Invariants: the listener gets `cancel` at most once, and nothing after it or after the end of the call. The client
 * gets one response or is disconnected. No timer outlives the exchange. As in etcd, what follows the object of a unary
 * call is ignored.
 *
 * A body must arrive in time: that of a unary call completely, that of a stream up to the end of its first object and
 * of every object that has begun. Between two objects a stream may be idle indefinitely.
 */
import { concatBytes, EMPTY_BYTES } from '../../base/bytes.js';
import { TIMER_MS_MAX, type Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { type ErrorStatus, GrpcCode } from '../../wire/errors.js';
import { type MethodInfo, MethodKind } from '../../wire/methods.js';
import type { Call, CallListener, CancelReason, Metadata, Peer, Service } from '../grpc/call.js';
import { BODY_TIMEOUT_MS, type BodyListener, type Exchange, type HeaderPair, UNSENT_BYTES_MAX } from './exchange.js';
import { httpStatusOf } from './http-status.js';
import { messageFromJson, messageToJson, messageToJsonChunks } from './json.js';
import { JsonError } from './json-reader.js';
import { JsonSplitter, type ObjectSink } from './json-splitter.js';

/** What all calls of a gateway share. */
export interface GatewayContext {
  readonly service: Service;
  /** The largest request message, in the size of its protobuf encoding. */
  readonly receiveBytesMax: number;
}

const JSON_TYPE: HeaderPair = ['Content-Type', 'application/json'];
/** Tells the client that the response comes from a gRPC call. */
const FORWARDED_TYPE: HeaderPair = ['Grpc-Metadata-Content-Type', 'application/grpc'];

/**
 * How much longer than its protobuf encoding the JSON of a message may be, due to base64, field names and white space.
 */
export const JSON_EXPANSION_MAX = 2;

/** Larger messages are encoded and sent in chunks. */
const LARGE_BYTES = 256 * 1024;

const TOO_LONG_TEXT = 'kvorum: the response is too large for JSON; request fewer keys, or use gRPC';

const CallState = { Running: 0, Canceled: 1, Ended: 2 } as const;
type CallState = (typeof CallState)[keyof typeof CallState];

/** Sends a gRPC error as the complete JSON response. */
export function respondError(
  exchange: Exchange,
  code: number,
  text: string,
  extraHeaders: readonly HeaderPair[] = [],
): void {
  const challenge: HeaderPair[] =
    code === GrpcCode.Unauthenticated && isFieldValue(text) ? [['WWW-Authenticate', text]] : [];
  const body = JSON.stringify({ code, message: text });
  exchange.respond(httpStatusOf(code), [JSON_TYPE, ...extraHeaders, ...challenge], body);
}

function isFieldValue(text: string): boolean {
  return /^[\x20-\x7e]*$/.test(text);
}

/** Returns the result of `encode`, or undefined if it needs a longer string than V8 allows. */
function unlessTooLong<Result>(encode: () => Result): Result | undefined {
  try {
    return encode();
  } catch (error) {
    const { name, code } = error as NodeJS.ErrnoException;
    if (name === 'RangeError' || code === 'ERR_STRING_TOO_LONG') return undefined;
    throw error;
  }
}

export class GatewayCall implements Call, BodyListener, ObjectSink {
  readonly path: string;
  readonly metadata: Metadata;
  readonly deadlineMs: number | undefined;
  readonly peer: Peer;
  readonly #context: GatewayContext;
  readonly #exchange: Exchange;
  readonly #info: MethodInfo;
  readonly #splitter: JsonSplitter;
  #state: CallState = CallState.Running;
  /** The service has been called. */
  #opened = false;
  #listener: CallListener | undefined = undefined;
  #bodyEnded = false;
  /** The call takes one message and has received it. */
  #received = false;
  /** The head of a streamed response has been sent. */
  #begun = false;
  #onlyMessage: Uint8Array | undefined = undefined;
  /** The rest of a large response; undefined if there is none or the client has disconnected. */
  #chunks: Generator<string> | undefined = undefined;
  /** The next chunk waits until the client has read the earlier ones. */
  #waitsForDrain = false;
  #deadline: Timer | undefined = undefined;
  #bodyTimer: Timer | undefined = undefined;

  constructor(
    context: GatewayContext,
    exchange: Exchange,
    info: MethodInfo,
    metadata: Metadata,
    deadlineMs: number | undefined,
  ) {
    this.#context = context;
    this.#exchange = exchange;
    this.#info = info;
    this.path = info.path;
    this.metadata = metadata;
    this.deadlineMs = deadlineMs;
    // Over the gateway, a client's certificate does not name its user.
    this.peer = {
      ...exchange.peer,
      commonName: undefined,
      connectionState: undefined,
      disconnect: () => this.#disconnect(),
    };
    this.#splitter = new JsonSplitter(context.receiveBytesMax * JSON_EXPANSION_MAX);
  }

  /** Starts reading the request. */
  start(): void {
    if (this.deadlineMs !== undefined) {
      this.#deadline = realClock
        .setTimeout(() => this.#deadlinePassed(), Math.min(this.deadlineMs, TIMER_MS_MAX))
        .unref();
    }
    this.#awaitBody();
    if (this.#info.kind === MethodKind.Bidirectional) this.#open();
    this.#exchange.read(this);
  }

  // The service's side (Call). ----------------------------------------------------------------------------------------

  get unsentBytes(): number {
    return this.#exchange.unsentBytes;
  }

  reply(message: Uint8Array): void {
    if (this.#info.kind === MethodKind.Unary) this.#onlyMessage = message;
    else this.sendMessage(message);
    this.end(GrpcCode.Ok, '');
  }

  sendMessage(message: Uint8Array, _given = false, head: Uint8Array = EMPTY_BYTES): boolean {
    if (this.#state !== CallState.Running) return false;
    const whole = head.length === 0 ? message : concatBytes(head, message);
    if (this.#info.kind === MethodKind.Unary) {
      this.#onlyMessage = whole.slice();
      return true;
    }
    if (this.#exchange.unsentBytes > UNSENT_BYTES_MAX) {
      this.#exchange.abort();
      this.#cancel('slow-reader');
      return false;
    }
    const line = unlessTooLong(() => `{"result":${messageToJson(this.#info.response, whole)}}\n`);
    if (line === undefined) {
      this.#fail(GrpcCode.ResourceExhausted, TOO_LONG_TEXT, 'protocol');
      return false;
    }
    this.#beginStream();
    return this.#exchange.write(line);
  }

  end(code: number, text: string): void {
    if (this.#state === CallState.Canceled) this.#exchange.release();
    if (this.#state !== CallState.Running) return;
    this.#state = CallState.Ended;
    this.#respond(code, text);
    this.#settle();
    if (this.#chunks === undefined) this.#exchange.release();
  }

  // The exchange's side (BodyListener). -------------------------------------------------------------------------------

  onData(bytes: Uint8Array): void {
    if (this.#state !== CallState.Running || this.#received) return;
    this.#splitter.read(bytes, this);
    if (this.#splitter.midObject && this.#state === CallState.Running) this.#awaitBody();
  }

  onEnd(): void {
    this.#bodyEnded = true;
    this.#stopWaiting();
    if (this.#state !== CallState.Running) return;
    if (this.#splitter.midObject) this.#fail(GrpcCode.InvalidArgument, 'unexpected EOF', 'protocol');
    else if (this.#info.kind === MethodKind.Bidirectional) this.#listener?.halfClose();
    else if (!this.#received) this.#receive(EMPTY_BYTES); // an empty body is the empty message
  }

  onGone(reason: CancelReason): void {
    this.#bodyEnded = true;
    this.#stopWaiting();
    this.#cancel(reason);
    if (this.#chunks === undefined) return;
    this.#chunks = undefined;
    this.#exchange.release();
  }

  onDrain(): void {
    if (this.#state === CallState.Running) this.#listener?.drain?.();
    if (this.#waitsForDrain) realClock.setImmediate(() => this.#writeChunk());
    this.#waitsForDrain = false;
  }

  get heldBytes(): number {
    return this.#splitter.heldBytes;
  }

  // The objects in the body (ObjectSink). -----------------------------------------------------------------------------

  onObject(json: Uint8Array): boolean {
    this.#stopWaiting();
    let message: Uint8Array;
    try {
      message = messageFromJson(this.#info.request, json);
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      this.#fail(GrpcCode.InvalidArgument, error.message, 'protocol');
      return false;
    }
    this.#receive(message);
    return this.#state === CallState.Running && !this.#received;
  }

  onTooLarge(length: number): void {
    const max = this.#context.receiveBytesMax;
    const text = `grpc: received message larger than max (${length} vs. ${max})`;
    this.#fail(GrpcCode.ResourceExhausted, text, 'protocol');
  }

  onTooMany(marks: number): void {
    this.#fail(
      GrpcCode.ResourceExhausted,
      `kvorum: JSON of more than ${marks} brackets, colons and commas`,
      'protocol',
    );
  }

  onOther(character: string): void {
    this.#fail(GrpcCode.InvalidArgument, `proto: syntax error (line 1:1): unexpected token ${character}`, 'protocol');
  }

  // -------------------------------------------------------------------------------------------------------------------

  #open(): void {
    this.#opened = true;
    this.#listener = this.#context.service(this);
  }

  #receive(message: Uint8Array): void {
    if (message.length > this.#context.receiveBytesMax) {
      this.onTooLarge(message.length);
      return;
    }
    const isStream = this.#info.kind === MethodKind.Bidirectional;
    if (!isStream) {
      this.#received = true;
      this.#open();
    }
    if (this.#state === CallState.Running) this.#listener?.message(message);
    if (this.#state === CallState.Running && !isStream) this.#listener?.halfClose();
  }

  #beginStream(): void {
    if (!this.#begun) this.#exchange.begin(200, [JSON_TYPE, FORWARDED_TYPE]);
    this.#begun = true;
  }

  /** Sends the response, or the end of a streamed one. */
  #respond(code: number, text: string): void {
    const extraHeaders = this.#opened ? [FORWARDED_TYPE] : [];
    const isUnary = this.#info.kind === MethodKind.Unary;
    if (code === GrpcCode.Ok && isUnary) {
      if (this.#onlyMessage === undefined)
        return respondError(this.#exchange, GrpcCode.Internal, 'no response message');
      if (this.#onlyMessage.length >= LARGE_BYTES && this.#exchange.supportsChunks)
        return this.#respondInChunks(extraHeaders);
      const json = unlessTooLong(() => messageToJson(this.#info.response, this.#onlyMessage!));
      if (json === undefined) return respondError(this.#exchange, GrpcCode.ResourceExhausted, TOO_LONG_TEXT);
      this.#exchange.respond(200, [JSON_TYPE, ...extraHeaders], json);
    } else if (code === GrpcCode.Ok) {
      this.#beginStream();
      this.#exchange.end();
    } else if (isUnary || !this.#opened) {
      respondError(this.#exchange, code, text, extraHeaders);
    } else {
      const line = `${JSON.stringify({ error: { code, message: text } })}\n`;
      if (!this.#begun) return this.#exchange.respond(httpStatusOf(code), [JSON_TYPE, ...extraHeaders], line);
      this.#exchange.write(line);
      this.#exchange.end();
    }
  }

  /** Writes a large response one chunk per event loop iteration, so that other calls are served in between. */
  #respondInChunks(extraHeaders: readonly HeaderPair[]): void {
    // Copied, because a message in the ring is only valid during the call.
    this.#chunks = messageToJsonChunks(this.#info.response, (this.#onlyMessage ?? EMPTY_BYTES).slice());
    this.#onlyMessage = undefined;
    this.#exchange.begin(200, [JSON_TYPE, ...extraHeaders]);
    this.#writeChunk();
  }

  #writeChunk(): void {
    if (this.#chunks === undefined) return;
    const next = unlessTooLong(() => this.#chunks?.next());
    if (next?.done === false) {
      this.#waitsForDrain = !this.#exchange.write(next.value);
      if (!this.#waitsForDrain) realClock.setImmediate(() => this.#writeChunk());
      return;
    }
    this.#chunks = undefined;
    // The status has been sent, so only an incomplete response can report the failure.
    if (next === undefined) this.#exchange.abort();
    else this.#exchange.end();
    this.#exchange.release();
  }

  #disconnect(): void {
    // Over HTTP/2, `abort` resets only the stream.
    this.#exchange.peer.disconnect?.();
    this.#exchange.abort();
    this.onGone('connection');
  }

  #deadlinePassed(): void {
    this.#fail(GrpcCode.DeadlineExceeded, 'context deadline exceeded', 'deadline');
  }

  /** Ends the call with an error that does not come from its service. */
  #fail(code: GrpcCode, text: string, reason: CancelReason): void {
    if (this.#state !== CallState.Running) return;
    this.#state = CallState.Canceled; // first, because sending may end the exchange and call back here
    this.#respond(code, text);
    this.#notifyCanceled(reason, { grpcCode: code, message: text });
  }

  #cancel(reason: CancelReason): void {
    if (this.#state !== CallState.Running) return;
    this.#state = CallState.Canceled;
    this.#notifyCanceled(reason);
  }

  #notifyCanceled(reason: CancelReason, status?: ErrorStatus): void {
    this.#settle();
    if (this.#opened) this.#listener?.cancel(reason, status);
    else this.#exchange.release();
  }

  /** The call is over. The rest of the body may still arrive, for a limited time. */
  #settle(): void {
    this.#deadline?.close();
    if (!this.#bodyEnded && !this.#exchange.bodyComplete) this.#awaitBody();
    else this.#stopWaiting();
  }

  #awaitBody(): void {
    this.#bodyTimer ??= realClock.setTimeout(() => this.#bodyTimedOut(), BODY_TIMEOUT_MS);
  }

  #stopWaiting(): void {
    this.#bodyTimer?.close();
    this.#bodyTimer = undefined;
  }

  #bodyTimedOut(): void {
    this.#bodyTimer = undefined;
    this.#bodyEnded = true;
    const text = 'request body took too long';
    if (this.#state === CallState.Running) this.#fail(GrpcCode.DeadlineExceeded, text, 'protocol');
    this.#exchange.abort();
  }
}
