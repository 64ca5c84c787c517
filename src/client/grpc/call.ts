/**
 * One gRPC call on an HTTP/2 stream. Unary and streaming calls are the same on the wire.
 *
 * The listener receives the messages, then the status once. After `cancel` it receives nothing.
 */

import type { ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { type Clock, defer } from '../../runtime/clock.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { GrpcCode } from '../../wire/errors.js';
import type { MessageLimits } from '../connect-options.js';
import { frameMessage, MessageReader } from './framing.js';
import { Http2Code, type Status, statusFromHeaders, statusFromHttp, statusFromReset } from './status.js';

export interface CallListener {
  /** Receives a response message, which the listener may keep. */
  message(message: Buffer): void;
  end(status: Status): void;
}

/** The connection, as a call sees it. */
export interface CallOwner {
  readonly clock: Clock;
  /** Returns the status of a stream that has ended because of the connection, or undefined if that is not the cause. */
  statusOfLostStream(streamId: number): Status | undefined;
  /** Called once, when the call has ended or is canceled. */
  release(call: GrpcCall): void;
}

const INVALID_FRAMING: Status = {
  code: GrpcCode.Internal,
  message: 'the response is compressed, truncated or not gRPC',
};

/** The encoding that maps every byte to one character. */
const BYTES_AS_TEXT = 'latin1';

export class GrpcCall {
  bytesRead = 0;
  readonly #stream: ClientHttp2Stream;
  readonly #limits: MessageLimits | undefined;
  readonly #owner: CallOwner;
  /**
   * Undefined after the end. Node frees a stream only in a full garbage collection, and until then every minor one would
   * copy all that the listener references.
   */
  #listener: CallListener | undefined;
  readonly #reader = new MessageReader();
  /** The status that the server has sent. It is reported after the last message. */
  #status: Status | undefined;
  #unsent: Buffer[] | undefined;

  constructor(stream: ClientHttp2Stream, owner: CallOwner, listener: CallListener, limits?: MessageLimits) {
    this.#limits = limits;
    this.#stream = stream;
    this.#owner = owner;
    this.#listener = listener;
    const onEnd = (): void => this.#onEnd();
    stream.on('response', headers => this.#onResponse(headers, Number(headers[':status'])));
    stream.on('trailers', trailers => {
      this.#status = statusFromHeaders(trailers);
    });
    stream.on('data', (chunk: Buffer | string) => this.#onData(chunk));
    stream.on('end', onEnd);
    stream.on('close', onEnd);
    // 'close' follows, and the reset code or the connection tells the cause.
    stream.on('error', ignore);
  }

  /** Sends a message. The messages of one microtask are written together. */
  send(message: Uint8Array): void {
    const frame = frameMessage(message);
    if (!this.#admit(frame)) return;
    if (this.#unsent === undefined) {
      this.#unsent = [];
      defer(() => this.#flush());
    }
    this.#unsent.push(frame);
  }

  /** Ends the request, with a last framed message if one is given. */
  halfClose(frame?: Buffer): void {
    if (frame !== undefined && !this.#admit(frame)) return;
    this.#flush();
    if (this.#stream.writable) this.#stream.end(frame);
  }

  /** Stops reading, so that the server's flow-control window runs out. */
  pause(): void {
    // A chunk is a view of an entire socket read, so 70 buffered bytes could retain 64 KiB of other calls' data. With an
    // encoding, the stream buffers copies.
    if (this.#stream.readableEncoding === null) this.#stream.setEncoding(BYTES_AS_TEXT);
    this.#stream.pause();
  }

  resume(): void {
    keepNodeTicksRunning();
    this.#stream.resume();
  }

  cancel(): void {
    if (this.#isEnded) return;
    this.#listener = undefined;
    this.#dispose();
    this.#owner.release(this);
  }

  /** Ends the call and reports `status` to the listener. */
  finish(status: Status): void {
    const listener = this.#listener;
    if (listener === undefined) return;
    this.#listener = undefined;
    const stream = this.#stream;
    // After a complete exchange, the stream closes without a reset.
    if (!(stream.readableEnded && stream.writableFinished)) this.#dispose();
    this.#owner.release(this);
    listener.end(status);
  }

  get #isEnded(): boolean {
    return this.#listener === undefined;
  }

  /** Returns whether a request may be sent. Otherwise fails the call. */
  #admit(frame: Buffer): boolean {
    if (this.#limits === undefined) return true;
    const { sendBytes } = this.#limits;
    const length = frame.readUInt32BE(1);
    if (length > sendBytes) defer(() => this.finish(describeExcess('trying to send', length, sendBytes)));
    return length <= sendBytes;
  }

  #flush(): void {
    const frames = this.#unsent;
    if (frames === undefined) return;
    this.#unsent = undefined;
    keepNodeTicksRunning();
    if (this.#stream.writable) this.#stream.write(frames.length === 1 ? frames[0] : Buffer.concat(frames));
  }

  #onResponse(headers: IncomingHttpHeaders, httpStatus: number): void {
    this.#status = statusFromHeaders(headers);
    if (this.#status === undefined && httpStatus !== 200) this.finish(statusFromHttp(httpStatus));
  }

  #onData(chunk: Buffer | string): void {
    if (this.#isEnded) return;
    this.bytesRead += chunk.length;
    const messages = this.#reader.read(typeof chunk === 'string' ? Buffer.from(chunk, BYTES_AS_TEXT) : chunk);
    if (messages === undefined) return this.finish(this.#status?.code ? this.#status : INVALID_FRAMING);
    const max = this.#limits?.receiveBytes ?? Number.POSITIVE_INFINITY;
    for (const message of messages) {
      if (message.length > max) return this.finish(describeExcess('grpc: received', message.length, max));
      this.#listener?.message(message);
    }
  }

  #onEnd(): void {
    const stream = this.#stream;
    if (this.#isEnded) {
      // Node would wait forever for an unfinished write.
      if (stream.closed && !stream.destroyed && !stream.writableFinished) this.#dispose();
      return;
    }
    const status = this.#status;
    if (status !== undefined && status.code !== GrpcCode.Ok) return this.finish(status);
    if (status !== undefined && stream.readableLength === 0) {
      return this.finish(this.#reader.isInMessage ? INVALID_FRAMING : status);
    }
    this.finish(this.#owner.statusOfLostStream(stream.id ?? 0) ?? statusFromReset(stream.rstCode ?? Http2Code.NoError));
  }

  /**
   * Frees the stream in an immediate. Promise continuations can run inside nghttp2's callbacks, where a reset is not
   * memory-safe. The reset thereby also follows what other calls have sent before it.
   */
  #dispose(): void {
    this.#owner.clock.setImmediate(() => {
      keepNodeTicksRunning();
      const stream = this.#stream;
      if (stream.closed) stream.destroy();
      else stream.close(Http2Code.Cancel);
      // A stream that the server has ended meanwhile is freed only after its data has been read.
      stream.resume();
    });
  }
}

/** Returns the status of grpc-go for a message above a limit. */
function describeExcess(action: string, length: number, max: number): Status {
  return { code: GrpcCode.ResourceExhausted, message: `${action} message larger than max (${length} vs. ${max})` };
}

function ignore(): void {}
