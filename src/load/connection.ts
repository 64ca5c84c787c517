/**
 * An HTTP/2 connection that sends unary gRPC calls at minimal CPU cost.
 *
 *   send         copies prepared requests into one buffer for a single write; `Uploads` sends those larger than a frame
 *   onEnd        reports the status of a call; response bodies are ignored
 *
 * It validates only what determines whether a call succeeded. Every call that it starts is reported exactly once.
 */
import { FRAME_BYTES_DEFAULT, WINDOW_BYTES_DEFAULT, WINDOW_BYTES_LARGEST, writeUint32 } from '../http2/frames.js';
import { GrpcCode } from '../wire/errors.js';
import type { ConnectionContext } from './connection-set.js';
import { type FrameHandler, FrameSocket, READ_BUFFER_BYTES } from './frame-socket.js';
import { type PreparedRequest, RequestHead } from './frames.js';
import type { RequestTemplate } from './request-templates.js';
import type { TokenSource } from './route.js';
import type { Sender } from './senders.js';
import { Uploads } from './uploads.js';

/** A stream's window is never replenished, so it limits the size of a response. */
const STREAM_WINDOW_BYTES = WINDOW_BYTES_LARGEST;

/** The source of a connection's calls. It identifies each call by a tag, such as its start time. */
export interface Calls {
  /** The requests to send. All must have the same path. */
  readonly templates: readonly RequestTemplate[];
  /** Returns the index of the next template, if there are several. */
  readonly chooseTemplate?: (() => number) | undefined;
  /** Starts a call and returns its tag. */
  readonly start: (nowMs: number) => number;
  /** Returns the number that the template writes into the call's request, usually a key index. */
  readonly nextKey: (tag: number) => number;
  readonly end: (tag: number, status: number, message: string, nowMs: number) => void;
  readonly tokens?: TokenSource | undefined;
}

export class LoadConnection implements FrameHandler, Sender {
  readonly #context: ConnectionContext;
  readonly #calls: Calls;
  readonly #refill: (nowMs: number) => void;
  readonly #socket: FrameSocket;
  /** The tags of the calls in flight, by stream. */
  readonly #tags = new Map<number, number>();
  readonly #head: RequestHead;
  /** The prepared requests by template, for stream 1 and for all others. */
  readonly #requests: { readonly first: PreparedRequest[]; readonly later: PreparedRequest[] } | undefined;
  /** Undefined if every request fits into one frame. */
  readonly #uploads: Uploads | undefined;
  readonly #freeBuffers: Buffer[] = [];
  /** The index of the template for the next call. */
  #templateIndex: number | undefined;
  #nextStream = 1;
  #sendWindow = WINDOW_BYTES_DEFAULT;

  constructor(context: ConnectionContext, calls: Calls, refill: (nowMs: number) => void) {
    const { templates } = calls;
    this.#context = context;
    this.#calls = calls;
    this.#refill = refill;
    this.#head = new RequestHead(templates[0]!.path, context.route, context.token);
    this.#socket = new FrameSocket(context.route, STREAM_WINDOW_BYTES, this);
    if (templates.some(({ body }) => body.length > FRAME_BYTES_DEFAULT)) {
      this.#uploads = new Uploads(this.#socket, this.#head);
    } else {
      const prepare = (stream: number) => templates.map(template => this.#head.prepare(stream, template));
      this.#requests = { first: prepare(1), later: prepare(3) };
    }
  }

  get inFlight(): number {
    return this.#tags.size;
  }

  get callsMax(): number {
    return this.#socket.streamsMax;
  }

  ready(): Promise<void> {
    return this.#socket.ready();
  }

  send(count: number, nowMs: number): void {
    if (this.#uploads !== undefined) return this.#upload(this.#uploads, count, nowMs);
    let left = count;
    while (left > 0 && this.#nextRequest().dataBytes <= this.#sendWindow) {
      const buffer = this.#freeBuffers.pop() ?? Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);
      let end = 0;
      for (; left > 0; left--) {
        const { bytes, bodyAt, dataStreamIdAt, dataBytes } = this.#nextRequest();
        if (dataBytes > this.#sendWindow || end + bytes.length > buffer.length) break;
        buffer.set(bytes, end);
        writeUint32(buffer, end + 5, this.#nextStream);
        writeUint32(buffer, end + dataStreamIdAt, this.#nextStream);
        this.#calls.templates[this.#nextTemplate()]!.write(buffer, end + bodyAt, this.#startCall(nowMs));
        end += bytes.length;
        this.#sendWindow -= dataBytes;
      }
      this.#socket.write(buffer.subarray(0, end), () => this.#freeBuffers.push(buffer));
    }
  }

  fail(status: number, reason: string): void {
    this.#socket.fail(reason, status);
  }

  close(): void {
    this.#socket.close();
  }

  #upload(uploads: Uploads, count: number, nowMs: number): void {
    this.#socket.cork();
    for (let call = 0; call < count; call++) {
      uploads.begin(this.#nextStream, this.#calls.templates[this.#nextTemplate()]!, this.#startCall(nowMs));
    }
    uploads.send();
    this.#socket.uncork();
  }

  #nextTemplate(): number {
    this.#templateIndex ??= this.#calls.chooseTemplate?.() ?? 0;
    return this.#templateIndex;
  }

  #nextRequest(): PreparedRequest {
    const { first, later } = this.#requests!;
    return (this.#nextStream === 1 ? first : later)[this.#nextTemplate()]!;
  }

  /** Registers a call on the next stream, and returns the number for its request. */
  #startCall(nowMs: number): number {
    const tag = this.#calls.start(nowMs);
    this.#tags.set(this.#nextStream, tag);
    this.#nextStream += 2;
    this.#templateIndex = undefined;
    return this.#calls.nextKey(tag);
  }

  onData(): void {}

  onEnd(stream: number, status: number, message: string): void {
    const tag = this.#tags.get(stream);
    // A server may reset a stream after responding if it has not seen its end yet (RFC 9113 §8.1).
    if (tag === undefined) return;
    this.#tags.delete(stream);
    this.#uploads?.end(stream);
    this.#calls.end(tag, status, message, this.#socket.nowMs);
    if (status === GrpcCode.Ok) return;
    // The token is a part of the prepared requests, so a new one needs a new connection.
    if (this.#calls.tokens?.isExpired(status, message, this.#context.token)) this.#socket.fail(message, status, true);
  }

  /** A single-frame request is smaller than the minimum stream window, so only the connection window matters for it. */
  onWindow(stream: number, bytes: number): void {
    if (this.#uploads !== undefined) this.#uploads.allow(stream, bytes);
    else if (stream === 0) this.#sendWindow += bytes;
  }

  onStreamWindows(bytes: number): void {
    this.#uploads?.allowEach(bytes);
  }

  onReadEnd(): void {
    if (this.#uploads !== undefined) this.#upload(this.#uploads, 0, this.#socket.nowMs);
    this.#refill(this.#socket.nowMs);
  }

  onFailure(status: number, message: string): void {
    this.#context.failed(status, message);
    const nowMs = performance.now();
    for (const tag of this.#tags.values()) this.#calls.end(tag, status, message, nowMs);
    this.#tags.clear();
  }
}
