/**
 * Requests that may be larger than a frame, or than what a server takes at once: each is sent in frames as the windows of
 * its stream and of the connection allow it, those that began first first.
 *
 * A body is copied once, from its template into a buffer that later requests use again. The socket gets frame headers and
 * pieces of the body as they are, and writes them together.
 */

import {
  Flag,
  FRAME_BYTES_DEFAULT,
  FRAME_HEADER_BYTES,
  FrameType,
  WINDOW_BYTES_DEFAULT,
  writeFrameHeader,
} from '../http2/frames.js';
import type { FrameSocket } from './frame-socket.js';
import { frame, type RequestHead, streamHeaders } from './frames.js';
import type { RequestTemplate } from './request-templates.js';

const cancelled = Buffer.from([0, 0, 0, 8]);

interface Upload {
  readonly stream: number;
  readonly body: Buffer;
  /** Where the body goes when all of it has been written. */
  readonly free: Buffer[];
  sentBytes: number;
  /** What may be sent before the server allows more. */
  windowBytes: number;
}

export class Uploads {
  readonly #socket: FrameSocket;
  readonly #head: RequestHead;
  readonly #open = new Map<number, Upload>();
  readonly #freeBodies = new Map<RequestTemplate, Buffer[]>();
  #windowBytes = WINDOW_BYTES_DEFAULT;

  constructor(socket: FrameSocket, head: RequestHead) {
    this.#socket = socket;
    this.#head = head;
  }

  /** Begins a request on a new stream; `send` sends it. */
  begin(stream: number, template: RequestTemplate, number: number): void {
    const free = this.#freeBodies.get(template) ?? [];
    this.#freeBodies.set(template, free);
    const body = free.pop() ?? Buffer.from(template.body);
    template.write(body, 0, number);
    this.#socket.write(streamHeaders(stream, this.#head));
    this.#open.set(stream, { stream, body, free, sentBytes: 0, windowBytes: this.#socket.streamSendWindow });
  }

  /** Sends what the windows allow. */
  send(): void {
    for (const upload of this.#open.values()) {
      if (this.#windowBytes <= 0) break;
      this.#sendOf(upload);
    }
  }

  /** The server takes so many bytes more on a stream, or with 0 on the connection. */
  allow(stream: number, bytes: number): void {
    if (stream === 0) this.#windowBytes += bytes;
    const upload = this.#open.get(stream);
    if (upload !== undefined) upload.windowBytes += bytes;
  }

  /** The server has changed the window of every stream (RFC 9113 §6.9.2). */
  allowEach(bytes: number): void {
    for (const upload of this.#open.values()) upload.windowBytes += bytes;
  }

  /** A request was answered. Of one that was refused early the rest is not sent. */
  end(stream: number): void {
    if (this.#open.delete(stream)) this.#socket.write(frame(FrameType.RstStream, 0, stream, cancelled));
  }

  #sendOf(upload: Upload): void {
    const { stream, body, free } = upload;
    for (;;) {
      const from = upload.sentBytes;
      const length = Math.min(FRAME_BYTES_DEFAULT, body.length - from, upload.windowBytes, this.#windowBytes);
      if (length <= 0) return;
      const end = from + length;
      const isLast = end === body.length;
      const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
      writeFrameHeader(header, 0, length, FrameType.Data, isLast ? Flag.EndStream : 0, stream);
      this.#socket.write(header);
      this.#socket.write(body.subarray(from, end), isLast ? () => free.push(body) : undefined);
      upload.sentBytes = end;
      upload.windowBytes -= length;
      this.#windowBytes -= length;
      if (isLast) this.#open.delete(stream);
    }
  }
}
