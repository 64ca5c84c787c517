/**
 * The lowest layer of the load generators: a socket whose bytes are parsed as HTTP/2 frames (RFC 9113).
 *
 * It handles SETTINGS, PING and the connection's receive window. Other frames go to a handler as offsets into the read
 * buffer, which are valid only during the call. It accepts everything that a server may send, except header blocks that
 * need CONTINUATION. The only header that it reads is grpc-status.
 *
 * `nowMs` is the time of the current socket read. The clock is read once for all frames in it.
 * `nowMs` is the time at which the bytes at hand were read: the clock is looked at once for all of them.
 */
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { Flag, FRAME_HEADER_BYTES, FrameType, readUint24, Setting, WINDOW_BYTES_DEFAULT } from '../http2/frames.js';
import { frame, preface } from './frames.js';
import { GrpcStatusReader } from './grpc-status.js';
import { createDeferred } from './waiting.js';

/** The receive window starts at its maximum, and is replenished whenever this many bytes have been consumed. */
const WINDOW_UPDATE_BYTES = 2 ** 29;
export const READ_BUFFER_BYTES = 2 ** 18;

/** Receives the frames that FrameSocket does not handle itself. */
export interface FrameHandler {
  /** Called with the payload bytes[start, end) of a DATA frame. */
  onData(stream: number, bytes: Buffer, start: number, end: number): void;
  /** Called for a header block, with its grpc-status, if any, and its END_STREAM flag. */
  onHeaders(stream: number, grpcStatus: number | undefined, ends: boolean): void;
  onReset(stream: number, code: number): void;
  /** Called when the send window of a stream (0: the connection) grows by `bytes`. */
  onWindow(stream: number, bytes: number): void;
  /** Called when the send window of every stream changes by `bytes`, which may be negative. */
  onStreamWindows?(bytes: number): void;
  /** Called after the last frame of a socket read. */
  onReadEnd(): void;
  /** Called once if the connection fails. */
  onFailure(error: Error): void;
}

export class FrameSocket {
  readonly #endpoint: string;
  readonly #handler: FrameHandler;
  readonly #socket: Socket;
  readonly #statuses = new GrpcStatusReader();
  /** Holds the bytes of an incomplete frame, with capacity for one more read after them. */
  readonly #carry = Buffer.alloc(2 * READ_BUFFER_BYTES);
  #carried = 0;
  #received = 0;
  readonly #settingsReceived = createDeferred();
  #closed = false;
  #nowMs = 0;
  #streamSendWindow = WINDOW_BYTES_DEFAULT;
  #streamsMax = Number.POSITIVE_INFINITY;

  /** Connects to `host:port`, or to `https://host:port` with TLS. `streamWindowBytes` is a stream's receive window. */
  constructor(endpoint: string, streamWindowBytes: number, handler: FrameHandler) {
    this.#endpoint = endpoint;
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

  fail(reason: string): void {
    if (this.#closed) return;
    this.close();
    const error = new Error(`${this.#endpoint}: ${reason}`);
    this.#settingsReceived.reject(error);
    this.#handler.onFailure(error);
  }

  close(): void {
    this.#closed = true;
    this.#socket.destroy();
  }

  #open(): Socket {
    const [host = '', port = ''] = authorityOf(this.#endpoint).split(':');
    const options: TcpNetConnectOpts = {
      host,
      port: Number(port),
      noDelay: true,
      onread: {
        buffer: Buffer.alloc(READ_BUFFER_BYTES),
        callback: (count, bytes) => {
          this.#onBytes(bytes as Buffer, count);
          return true;
        },
      },
    };
    const isSecure = this.#endpoint.startsWith('https:');
    // The load generator only measures throughput, so it does not verify the server's certificate.
    const secure = { rejectUnauthorized: false, ALPNProtocols: ['h2'] };
    const socket = isSecure ? connectTls({ ...options, ...secure }) : connect(options);
    socket.on('error', error => this.fail(error.message));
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
    while (end - position >= FRAME_HEADER_BYTES) {
      const length = readUint24(bytes, position);
      const next = position + FRAME_HEADER_BYTES + length;
      if (next > end) break;
      this.#onFrame(bytes, position, next);
      position = next;
    }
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
      else this.#handler.onHeaders(stream, status, (flags & Flag.EndStream) !== 0);
    } else if (type === FrameType.WindowUpdate) {
      this.#handler.onWindow(stream, bytes.readUInt32BE(payload));
    } else if (type === FrameType.Settings) {
      if ((flags & Flag.Ack) === 0) this.#onServerSettings(bytes, payload, end);
    } else if (type === FrameType.Ping) {
      if ((flags & Flag.Ack) === 0) this.write(frame(FrameType.Ping, Flag.Ack, 0, bytes.subarray(payload, end)));
    } else if (type === FrameType.RstStream) {
      this.#handler.onReset(stream, bytes.readUInt32BE(payload));
    } else if (type === FrameType.Goaway || type === FrameType.Continuation) {
      this.fail(`unexpected frame of type ${type}: ${bytes.subarray(start, end).toString('hex')}`);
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
    this.#settingsReceived.resolve();
  }

  #replenishWindow(): void {
    this.write(windowUpdate(0, this.#received));
    this.#received = 0;
  }
}

/** Returns the `host:port` of an endpoint. */
export function authorityOf(endpoint: string): string {
  return endpoint.replace('https://', '');
}

/** Returns a WINDOW_UPDATE frame for a stream (0: the connection). */
export function windowUpdate(stream: number, bytes: number): Buffer {
  const payload = Buffer.alloc(4);
  payload.writeUInt32BE(bytes, 0);
  return frame(FrameType.WindowUpdate, 0, stream, payload);
}
