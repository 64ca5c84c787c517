/**
 * The lowest layer of the load generators: a socket whose bytes are parsed as HTTP/2 frames (RFC 9113).
 *
 * It handles SETTINGS, PING and the connection's receive window. Other frames go to a handler as offsets into the read
 * buffer, which are valid only during the call. It accepts everything that a server may send, except header blocks that
 * need CONTINUATION. The only headers that it reads are grpc-status and grpc-message.
 *
 * `nowMs` is the time of the current socket read. The clock is read once for all frames in it.
 */
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { Flag, FRAME_HEADER_BYTES, FrameType, readUint24, Setting, WINDOW_BYTES_DEFAULT } from '../http2/frames.js';
import { createDeferred } from '../runtime/deferred.js';
import { GrpcCode } from '../wire/errors.js';
import { frame, preface } from './frames.js';
import { GrpcStatusReader } from './grpc-status.js';
import type { Route } from './route.js';

/** The receive window starts at its maximum, and is replenished whenever this many bytes have been consumed. */
const WINDOW_UPDATE_BYTES = 2 ** 29;
export const READ_BUFFER_BYTES = 2 ** 18;
const CONNECT_TIMEOUT_MS = 10_000;

/** Receives the frames that FrameSocket does not handle itself. */
export interface FrameHandler {
  /** Called with the payload bytes[start, end) of a DATA frame. */
  onData(stream: number, bytes: Buffer, start: number, end: number): void;
  /** Called when the server ends or resets a stream. */
  onEnd(stream: number, status: number, message: string): void;
  /** Called when the send window of a stream (0: the connection) grows by `bytes`. */
  onWindow(stream: number, bytes: number): void;
  /** Called when the send window of every stream changes by `bytes`, which may be negative. */
  onStreamWindows?(bytes: number): void;
  /** Called after the last frame of a socket read. */
  onReadEnd(): void;
  /** Called once if the connection fails. */
  onFailure(status: number, message: string): void;
}

export class FrameSocket {
  readonly #route: Route;
  readonly #handler: FrameHandler;
  readonly #socket: Socket;
  readonly #statuses = new GrpcStatusReader();
  /** Holds the bytes of an incomplete frame, with capacity for one more read after them. */
  readonly #carry = Buffer.alloc(2 * READ_BUFFER_BYTES);
  #carried = 0;
  #received = 0;
  readonly #settingsReceived = createDeferred();
  readonly #connectTimer = setTimeout(() => this.fail('connection timed out'), CONNECT_TIMEOUT_MS);
  #closed = false;
  #nowMs = 0;
  #streamSendWindow = WINDOW_BYTES_DEFAULT;
  #streamsMax = Number.POSITIVE_INFINITY;

  /** Starts to connect. `streamWindowBytes` is a stream's receive window. */
  constructor(route: Route, streamWindowBytes: number, handler: FrameHandler) {
    this.#route = route;
    this.#handler = handler;
    this.#socket = this.#open();
    this.#socket.write(preface(streamWindowBytes));
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The initial send window of a stream. Valid once `ready()` has resolved. */
  get streamSendWindow(): number {
    return this.#streamSendWindow;
  }

  /** The server's limit on concurrent streams. Valid once `ready()` has resolved. */
  get streamsMax(): number {
    return this.#streamsMax;
  }

  /** Resolves when the server's settings have arrived. Rejects if the connection fails first. */
  ready(): Promise<void> {
    return this.#settingsReceived.promise;
  }

  write(bytes: Uint8Array, done?: () => void): void {
    this.#socket.write(bytes, done);
  }

  /** Buffers writes until `uncork`, which sends them together. */
  cork(): void {
    this.#socket.cork();
  }

  uncork(): void {
    this.#socket.uncork();
  }

  /** Closes the socket and reports the failure. The server's own messages are reported without the endpoint. */
  fail(reason: string, status: number = GrpcCode.Unavailable, isFromServer = false): void {
    if (this.#closed) return;
    const message = isFromServer ? reason : `${this.#route.endpoint}: ${reason.trim()}`;
    this.#settingsReceived.reject(new Error(message));
    this.close();
    this.#handler.onFailure(status, message);
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#connectTimer);
    this.#settingsReceived.reject(new Error('the connection was closed'));
    this.#socket.destroy();
  }

  #open(): Socket {
    const { address, tls } = this.#route;
    const options: NetConnectOpts = {
      ...address.target,
      onread: {
        buffer: Buffer.alloc(READ_BUFFER_BYTES),
        callback: (count, bytes) => {
          this.#onBytes(bytes as Buffer, count);
          return true;
        },
      },
    };
    const socket = tls === undefined ? connect(options) : connectTls({ ...tls, ...options });
    // tls.connect ignores the option `noDelay`. With Nagle's algorithm, requests wait up to 40 ms for a delayed ACK.
    socket.setNoDelay(true);
    // The error of a name with several addresses has only a code.
    socket.on('error', (error: NodeJS.ErrnoException) => this.fail(error.message || String(error.code)));
    socket.on('close', () => this.fail('connection closed by the server'));
    return socket;
  }

  #onBytes(read: Buffer, count: number): void {
    this.#nowMs = performance.now();
    let bytes = read;
    let end = count;
    if (this.#carried > 0) {
      read.copy(this.#carry, this.#carried, 0, count);
      bytes = this.#carry;
      end = this.#carried + count;
    }
    let position = 0;
    while (end - position >= FRAME_HEADER_BYTES && !this.#closed) {
      const length = readUint24(bytes, position);
      const next = position + FRAME_HEADER_BYTES + length;
      if (length > READ_BUFFER_BYTES) return this.fail('the response is not HTTP/2');
      if (next > end) break;
      this.#onFrame(bytes, position, next);
      position = next;
    }
    if (this.#closed) return;
    bytes.copy(this.#carry, 0, position, end);
    this.#carried = end - position;
    if (this.#received > WINDOW_UPDATE_BYTES) this.#replenishWindow();
    this.#handler.onReadEnd();
  }

  #onFrame(bytes: Buffer, start: number, end: number): void {
    const type = bytes[start + 3]!;
    const flags = bytes[start + 4]!;
    const stream = bytes.readUInt32BE(start + 5);
    const payload = start + FRAME_HEADER_BYTES;
    if (type === FrameType.Data) {
      this.#received += end - payload;
      if ((flags & Flag.Padded) === 0) this.#handler.onData(stream, bytes, payload, end);
      else this.#handler.onData(stream, bytes, payload + 1, end - bytes[payload]!);
    } else if (type === FrameType.Headers) {
      let [from, to] = [payload, end];
      if ((flags & Flag.Padded) !== 0) to -= bytes[from++]!;
      if ((flags & Flag.Priority) !== 0) from += 5;
      const status = this.#statuses.read(bytes, from, to);
      if (typeof status === 'string') this.fail(`header block: ${status}`);
      else if ((flags & Flag.EndStream) === 0) return;
      else if (status === undefined) this.#handler.onEnd(stream, GrpcCode.Unknown, 'the response has no gRPC status');
      else this.#handler.onEnd(stream, status, this.#statuses.message);
    } else if (type === FrameType.WindowUpdate) {
      this.#handler.onWindow(stream, bytes.readUInt32BE(payload));
    } else if (type === FrameType.Settings) {
      if ((flags & Flag.Ack) === 0) this.#onServerSettings(bytes, payload, end);
    } else if (type === FrameType.Ping) {
      if ((flags & Flag.Ack) === 0) this.write(frame(FrameType.Ping, Flag.Ack, 0, bytes.subarray(payload, end)));
    } else if (type === FrameType.RstStream) {
      this.#handler.onEnd(stream, GrpcCode.Internal, `stream reset with HTTP/2 code ${bytes.readUInt32BE(payload)}`);
    } else if (type === FrameType.Goaway) {
      this.fail(`the server is closing the connection (HTTP/2 code ${bytes.readUInt32BE(payload + 4)})`);
    } else if (type === FrameType.Continuation) {
      this.fail('a header block exceeds one frame');
    }
  }

  #onServerSettings(bytes: Buffer, start: number, end: number): void {
    for (let position = start; position + 6 <= end; position += 6) {
      const id = bytes.readUInt16BE(position);
      const value = bytes.readUInt32BE(position + 2);
      if (id === Setting.HeaderTableSize && value < 4096)
        this.fail("the server's HPACK table must have at least 4096 bytes");
      if (id === Setting.MaxConcurrentStreams) this.#streamsMax = value;
      if (id === Setting.InitialWindowSize) {
        this.#handler.onStreamWindows?.(value - this.#streamSendWindow);
        this.#streamSendWindow = value;
      }
    }
    if (this.#streamSendWindow < WINDOW_BYTES_DEFAULT)
      this.fail("the server's initial stream window is below the HTTP/2 default");
    this.write(frame(FrameType.Settings, Flag.Ack, 0, Buffer.alloc(0)));
    clearTimeout(this.#connectTimer);
    this.#settingsReceived.resolve();
  }

  #replenishWindow(): void {
    this.write(windowUpdate(0, this.#received));
    this.#received = 0;
  }
}

/** Returns a WINDOW_UPDATE frame for a stream (0: the connection). */
export function windowUpdate(stream: number, bytes: number): Buffer {
  const payload = Buffer.alloc(4);
  payload.writeUInt32BE(bytes, 0);
  return frame(FrameType.WindowUpdate, 0, stream, payload);
}
