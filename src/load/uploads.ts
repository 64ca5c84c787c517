/**
 * Sends requests that may exceed the frame size or the flow-control window. They are split into frames as the stream
 * and connection windows allow, oldest request first.
 *
 * A body is copied once, from its template into a pooled buffer. Frame headers and body slices are passed to the socket
 * separately, which writes them together.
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
import { frame, type RequestHead } from './frames.js';
import type { RequestTemplate } from './request-templates.js';

const CANCEL_CODE = Buffer.from([0, 0, 0, 8]);

interface Upload {
  readonly stream: number;
  readonly body: Buffer;
  /** The pool that the body returns to when it has been written. */
  readonly pool: Buffer[];
  sentBytes: number;
  /** The stream's remaining send window. */
  windowBytes: number;
}

export class Uploads {
  readonly #socket: FrameSocket;
  readonly #head: RequestHead;
  readonly #open = new Map<number, Upload>();
  readonly #bodyPools = new Map<RequestTemplate, Buffer[]>();
  #windowBytes = WINDOW_BYTES_DEFAULT;

  constructor(socket: FrameSocket, head: RequestHead) {
    this.#socket = socket;
    this.#head = head;
  }

  /** Starts a request on a new stream. `send` sends its body. */
  begin(stream: number, template: RequestTemplate, number: number): void {
    const pool = this.#bodyPools.get(template) ?? [];
    this.#bodyPools.set(template, pool);
    const body = pool.pop() ?? Buffer.from(template.body);
    template.write(body, 0, number);
    this.#socket.write(this.#head.open(stream));
    this.#open.set(stream, { stream, body, pool, sentBytes: 0, windowBytes: this.#socket.streamSendWindow });
  }

  /** Sends as much data as flow control allows. */
  send(): void {
    for (const upload of this.#open.values()) {
      if (this.#windowBytes <= 0) break;
      this.#sendUpload(upload);
    }
  }

  /** Grows the send window of a stream (0: the connection). */
  allow(stream: number, bytes: number): void {
    if (stream === 0) this.#windowBytes += bytes;
    const upload = this.#open.get(stream);
    if (upload !== undefined) upload.windowBytes += bytes;
  }

  /** The server has changed the window of every stream (RFC 9113 §6.9.2). */
  allowEach(bytes: number): void {
    for (const upload of this.#open.values()) upload.windowBytes += bytes;
  }

  /** Ends a request that has received its response. If its body is still incomplete, the stream is reset. */
  end(stream: number): void {
    if (this.#open.delete(stream)) this.#socket.write(frame(FrameType.RstStream, 0, stream, CANCEL_CODE));
  }

  #sendUpload(upload: Upload): void {
    const { stream, body, pool } = upload;
    for (;;) {
      const from = upload.sentBytes;
      const length = Math.min(FRAME_BYTES_DEFAULT, body.length - from, upload.windowBytes, this.#windowBytes);
      if (length <= 0) return;
      const end = from + length;
      const isLast = end === body.length;
      const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
      writeFrameHeader(header, 0, length, FrameType.Data, isLast ? Flag.EndStream : 0, stream);
      this.#socket.write(header);
      this.#socket.write(body.subarray(from, end), isLast ? () => pool.push(body) : undefined);
      upload.sentBytes = end;
      upload.windowBytes -= length;
      this.#windowBytes -= length;
      if (isLast) this.#open.delete(stream);
    }
  }
}
