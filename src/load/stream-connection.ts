/**
 * An HTTP/2 connection with many long-lived gRPC streams of one method (watches, keep-alives), at minimal CPU cost.
 *
 *   send       appends a DATA frame to a buffer, which is written at the end of the current socket read or by `flush`
 *   onData     delivers messages in place; only a message that spans several frames is copied
 *
 * Flow control is respected in both directions. A stream's receive window is replenished when half of it is used, as
 * in fast clients, and blocked messages are queued in order. The end of any stream is a failure.
 */

import { ProtoError } from '../base/proto.js';
import { FRAME_HEADER_BYTES, FrameType, WINDOW_BYTES_DEFAULT, writeFrameHeader, writeUint32 } from '../http2/frames.js';
import { GrpcCode } from '../wire/errors.js';
import type { ConnectionContext } from './connection-set.js';
import { type FrameHandler, FrameSocket, READ_BUFFER_BYTES, windowUpdate } from './frame-socket.js';
import { RequestHead } from './frames.js';

/** Close to the window that grpc-go's bandwidth estimate reaches on a fast connection. */
const STREAM_WINDOW_BYTES = 2 ** 20;
const GRPC_PREFIX_BYTES = 5;
const MESSAGE_BYTES_MAX = 16_000;

interface StreamConnectionOptions extends ConnectionContext {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** Called with a message bytes[start, end), valid during the call. Streams are numbered from 0 in opening order. */
  readonly onMessage: (stream: number, bytes: Buffer, start: number, end: number, nowMs: number) => void;
  /** Called after the messages of a socket read, before the buffered frames are written. */
  readonly onReadEnd?: (nowMs: number) => void;
}

export class StreamConnection implements FrameHandler {
  readonly #options: StreamConnectionOptions;
  readonly #socket: FrameSocket;
  readonly #head: RequestHead;
  readonly #freeBuffers: Buffer[] = [];
  /** The start of an incomplete message, by stream. */
  readonly #partialMessages: (Buffer | undefined)[] = [];
  /** The bytes received since the last window update, by stream. */
  readonly #received: number[] = [];
  /** The send window, by stream. */
  readonly #sendWindows: number[] = [];
  readonly #blocked: { stream: number; message: Uint8Array }[] = [];
  #sendWindow = WINDOW_BYTES_DEFAULT;
  #output: Buffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);
  #outputBytes = 0;

  constructor(options: StreamConnectionOptions) {
    this.#options = options;
    this.#head = new RequestHead(options.path, options.route, options.token);
    this.#socket = new FrameSocket(options.route, STREAM_WINDOW_BYTES, this);
  }

  /** Resolves when streams can be opened. Rejects if the connection fails first. */
  ready(): Promise<void> {
    return this.#socket.ready();
  }

  /** Opens `count` streams. Returns a message instead if the server allows fewer. */
  openStreams(count: number): string | undefined {
    const { streamsMax } = this.#socket;
    if (count > streamsMax) return `the server allows ${streamsMax} streams per connection; use more connections`;
    for (let stream = 0; stream < count; stream++) this.#openStream(stream);
    return undefined;
  }

  #openStream(stream: number): void {
    this.#partialMessages.push(undefined);
    this.#received.push(0);
    this.#sendWindows.push(this.#socket.streamSendWindow);
    const headers = this.#head.open(streamIdOf(stream));
    this.#ensureCapacity(headers.length);
    this.#output.set(headers, this.#outputBytes);
    this.#outputBytes += headers.length;
  }

  /** Sends a message as soon as flow control allows. A blocked message is queued without being copied. */
  send(stream: number, message: Uint8Array): void {
    if (message.length > MESSAGE_BYTES_MAX) throw new Error('the message does not fit into one frame');
    if (this.#blocked.length > 0 || !this.#trySend(stream, message)) this.#blocked.push({ stream, message });
  }

  /** Writes the buffered frames. Only needed outside of `onMessage`. */
  flush(): void {
    if (this.#outputBytes === 0) return;
    const buffer = this.#output;
    this.#socket.write(buffer.subarray(0, this.#outputBytes), () => this.#freeBuffers.push(buffer));
    this.#output = this.#freeBuffers.pop() ?? Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);
    this.#outputBytes = 0;
  }

  fail(status: number, reason: string): void {
    this.#socket.fail(reason, status);
  }

  close(): void {
    this.#socket.close();
  }

  /** Buffers the DATA frame of a message. Returns false if flow control does not allow it. */
  #trySend(stream: number, message: Uint8Array): boolean {
    const payload = GRPC_PREFIX_BYTES + message.length;
    if (payload > this.#sendWindow || payload > this.#sendWindows[stream]!) return false;
    this.#sendWindow -= payload;
    this.#sendWindows[stream]! -= payload;
    this.#ensureCapacity(FRAME_HEADER_BYTES + payload);
    const at = this.#outputBytes;
    writeFrameHeader(this.#output, at, payload, FrameType.Data, 0, streamIdOf(stream));
    this.#output[at + FRAME_HEADER_BYTES] = 0;
    writeUint32(this.#output, at + FRAME_HEADER_BYTES + 1, message.length);
    this.#output.set(message, at + FRAME_HEADER_BYTES + GRPC_PREFIX_BYTES);
    this.#outputBytes = at + FRAME_HEADER_BYTES + payload;
    return true;
  }

  #ensureCapacity(bytes: number): void {
    if (this.#outputBytes + bytes > READ_BUFFER_BYTES) this.flush();
  }

  onData(number: number, bytes: Buffer, start: number, end: number): void {
    const stream = number >>> 1;
    const received = this.#received[stream]! + end - start;
    this.#received[stream] = received;
    if (received > STREAM_WINDOW_BYTES / 2) {
      this.#received[stream] = 0;
      this.#socket.write(windowUpdate(number, received));
    }
    const partial = this.#partialMessages[stream];
    if (partial === undefined) {
      this.#deliverMessages(stream, bytes, start, end);
    } else {
      const joined = Buffer.concat([partial, bytes.subarray(start, end)]);
      this.#partialMessages[stream] = undefined;
      this.#deliverMessages(stream, joined, 0, joined.length);
    }
  }

  #deliverMessages(stream: number, bytes: Buffer, start: number, end: number): void {
    let position = start;
    while (end - position >= GRPC_PREFIX_BYTES) {
      const next = position + GRPC_PREFIX_BYTES + bytes.readUInt32BE(position + 1);
      if (next > end) break;
      try {
        this.#options.onMessage(stream, bytes, position + GRPC_PREFIX_BYTES, next, this.#socket.nowMs);
      } catch (error) {
        if (!(error instanceof ProtoError)) throw error;
        return this.fail(GrpcCode.Internal, `cannot decode a response: ${error.message}`);
      }
      position = next;
    }
    if (position < end) this.#partialMessages[stream] = Buffer.from(bytes.subarray(position, end));
  }

  onEnd(_: number, status: number, message: string): void {
    this.#socket.fail(message || 'the server ended a stream', status || GrpcCode.Unavailable, message !== '');
  }

  onWindow(number: number, bytes: number): void {
    if (number === 0) this.#sendWindow += bytes;
    else this.#sendWindows[number >>> 1]! += bytes;
    let sent = 0;
    for (const { stream, message } of this.#blocked) {
      if (!this.#trySend(stream, message)) break;
      sent++;
    }
    if (sent > 0) this.#blocked.splice(0, sent);
  }

  onReadEnd(): void {
    this.#options.onReadEnd?.(this.#socket.nowMs);
    this.flush();
  }

  onFailure(status: number, message: string): void {
    this.#options.failed(status, message);
  }
}

/** Returns the HTTP/2 id of a stream index. Client stream ids are odd. */
function streamIdOf(stream: number): number {
  return stream * 2 + 1;
}
