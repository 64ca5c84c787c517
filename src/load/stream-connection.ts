/**
 * An HTTP/2 connection with many long-lived gRPC streams of one method (watches, keep-alives), at minimal CPU cost.
 *
 *   send       appends a DATA frame to a buffer, which is written at the end of the current socket read or by `flush`
 *   onData     delivers messages in place; only a message that spans several frames is copied
 *
 * Flow control is respected in both directions. A stream's receive window is replenished when half of it is used, as
 * in fast clients, and blocked messages are queued in order. The end of any stream is a failure.
 */

import { FRAME_HEADER_BYTES, FrameType, WINDOW_BYTES_DEFAULT, writeFrameHeader, writeUint32 } from '../http2/frames.js';
import { type FrameHandler, FrameSocket, READ_BUFFER_BYTES, windowUpdate } from './frame-socket.js';
import { type RequestHead, streamHeaders } from './frames.js';

/** Close to the window that grpc-go's bandwidth estimate reaches on a fast connection. */
const STREAM_WINDOW_BYTES = 2 ** 20;
const GRPC_PREFIX_BYTES = 5;
const MESSAGE_BYTES_MAX = 16_000;

export interface StreamConnectionOptions {
  /** `host:port`. */
  readonly endpoint: string;
  /** `/package.Service/Method`. */
  readonly path: string;
  /** Called with a message bytes[start, end), valid during the call. Streams are numbered from 0 in opening order. */
  readonly onMessage: (stream: number, bytes: Buffer, start: number, end: number, nowMs: number) => void;
  /** Called once when the connection breaks or a stream ends. */
  readonly failed: (error: Error) => void;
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

  private constructor(options: StreamConnectionOptions) {
    this.#options = options;
    this.#head = { path: options.path, authority: options.endpoint };
    this.#socket = new FrameSocket(options.endpoint, STREAM_WINDOW_BYTES, this);
  }

  static async open(options: StreamConnectionOptions): Promise<StreamConnection> {
    const connection = new StreamConnection(options);
    await connection.#socket.ready();
    return connection;
  }

  /** Opens the next stream. */
  openStream(): void {
    const stream = this.#sendWindows.length;
    const { streamsMax } = this.#socket;
    if (stream >= streamsMax)
      throw new Error(`the server allows ${streamsMax} streams per connection; use more connections`);
    this.#partialMessages.push(undefined);
    this.#received.push(0);
    this.#sendWindows.push(this.#socket.streamSendWindow);
    const headers = streamHeaders(streamIdOf(stream), this.#head);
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
      this.#options.onMessage(stream, bytes, position + GRPC_PREFIX_BYTES, next, this.#socket.nowMs);
      position = next;
    }
    if (position < end) this.#partialMessages[stream] = Buffer.from(bytes.subarray(position, end));
  }

  onHeaders(number: number, grpcStatus: number | undefined, ends: boolean): void {
    if (ends) this.#socket.fail(`stream ${number} ended with status ${grpcStatus}`);
  }

  onReset(number: number, code: number): void {
    this.#socket.fail(`stream ${number} was reset with code ${code}`);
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
    this.flush();
  }

  onFailure(error: Error): void {
    this.#options.failed(error);
  }
}

/** Returns the HTTP/2 id of a stream index. Client stream ids are odd. */
function streamIdOf(stream: number): number {
  return stream * 2 + 1;
}
