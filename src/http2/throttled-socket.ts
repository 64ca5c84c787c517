/**
 * A socket wrapper that delivers incoming data in small chunks, one per event loop iteration.
 *
 *     socket --64 KiB--> [ head | body … | head | … ] --one chunk per iteration--> node:http
 *            <-------------------------------------------------------------------------
 *
 * node:http parses everything that one read returns. 64 KiB can hold 1,500 pipelined requests, which would block all
 * other clients, and the pending requests cost as much again when the connection breaks. A chunk therefore ends with a
 * request head, and the next head waits until the response is sent (as in Go's server). A connection that sends
 * continuously is limited to its share of the event loop (loop-share.ts). While data is pending, the socket is read
 * only enough to notice that a client with little to send has disconnected.
 *
 * The chunk size grows with a long head, because node:http copies the incomplete field for every chunk. A large head
 * counts against a quota (head-quota.ts) until its response is sent.
 *
 * Invariant: bytes are delivered in order, and EOF follows them or replaces the rest.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { HeadQuota } from './head-quota.js';
import { LoopShare } from './loop-share.js';

/** Chunk sizes: for a body, for the start of a head, and the maximum for a long head. */
const BODY_CHUNK_BYTES = 8 * 1024;
export const HEAD_CHUNK_BYTES = 1024;
export const LONG_HEAD_CHUNK_BYTES = 32 * 1024;
/** Terminates a head. It also terminates a chunked body, whose last chunk must not include the bytes that follow. */
const EMPTY_LINE = Buffer.from('\r\n\r\n');

/** Limits a continuous sender to an eighth of the event loop, because parsing is expensive. */
const SLEEP_RATIO = 7;

/** The response to a head that exceeds the memory quota, and how long the client has to read it. */
const OVER_QUOTA_RESPONSE = 'HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\n\r\n';
const OVER_QUOTA_LINGER_MS = 1_000;

/** Maximum cost of a head chunk that starts no request. Anything above it means that the thread was preempted. */
const HEAD_WORK_MS_MAX = 1;

/** Maximum pending requests per connection, even if their heads are split at unusual offsets. */
const PENDING_REQUESTS_MAX = 8;

export class ThrottledSocket extends Duplex {
  /** The underlying socket, for addresses and certificates. */
  readonly socket: Socket;
  #buffered: Buffer | undefined = undefined;
  #atEnd = false;
  /** Whether the consumer wants more data. */
  #wantsData = false;
  #yielding = false;
  readonly #share = new LoopShare(SLEEP_RATIO);
  /** The most recent request, and the number of requests without a complete response. */
  #request: { readonly complete: boolean } | undefined = undefined;
  #pendingRequests = 0;
  readonly #quota = new HeadQuota();
  /** Bytes delivered for the heads of pending requests, and for the current incomplete head. */
  #headBytes = 0;
  #partialHeadBytes = 0;
  /** Number of bytes in the last chunk that followed a head. */
  #bytesAfterHead = 0;
  /** Remaining body bytes, if the length is known. */
  #bodyBytes = 0;
  /** Whether reading has stopped for good. */
  #readingStopped = false;
  /** How long the client has to read what was written. */
  #lingerMs = 0;
  #lingerTimer: Timer | undefined = undefined;
  readonly #onData = (chunk: Buffer): void => {
    this.#buffered = this.#buffered === undefined ? chunk : Buffer.concat([this.#buffered, chunk]);
    this.socket.pause();
    this.#deliver();
  };
  readonly #onEnd = (): void => {
    this.#atEnd = true;
    this.#deliver();
  };
  readonly #onClose = (): void => {
    this.destroy();
  };
  readonly #onTimeout = (): void => {
    this.emit('timeout');
  };

  readonly #onError = (error: Error): void => {
    this.destroy(error);
  };

  /** `socket` must be paused and belongs to this stream from now on. */
  constructor(socket: Socket) {
    super({ allowHalfOpen: true });
    this.socket = socket;
    socket.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onClose).on('timeout', this.#onTimeout);
    socket.on('error', this.#onError);
  }

  /** The number of bytes written to the socket. */
  get bytesWritten(): number {
    return this.socket.bytesWritten;
  }

  /** Records that a request was parsed. `bodyBytes` is the length of its body, or 0 if unknown. */
  requestStarted(request: { readonly complete: boolean }, bodyBytes: number): void {
    this.#request = request;
    this.#pendingRequests += 1;
    this.#partialHeadBytes = 0;
    this.#bodyBytes = bodyBytes - this.#bytesAfterHead;
  }

  responseFinished(): void {
    this.#pendingRequests -= 1;
    if (this.#pendingRequests === 0) this.#countHeads(this.#partialHeadBytes);
    this.#deliver();
  }

  /** Stops reading. After everything is written (`destroySoon`), the client has `lingerMs` to read it. */
  stopReading(lingerMs: number): void {
    this.#readingStopped = true;
    this.#lingerMs = lingerMs;
    this.#buffered = undefined;
    this.socket.pause();
  }

  setTimeout(timeoutMs: number, listener?: () => void): this {
    if (listener !== undefined) this.once('timeout', listener);
    this.socket.setTimeout(timeoutMs);
    return this;
  }

  /**
   * Closes the socket once everything is written. After `stopReading`, lingers so that the client can read the
   * response.
   */
  destroySoon(): void {
    if (this.writable) this.end();
    if (this.#readingStopped) this.#lingerTimer ??= realClock.setTimeout(() => this.destroy(), this.#lingerMs);
    else if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  /**
   * Detaches and pauses the socket, and returns the bytes that were read but not delivered. Until the new owner adds an
   * error listener, errors only close the socket.
   */
  release(): Buffer {
    this.#readingStopped = true;
    this.socket.pause();
    this.socket.off('data', this.#onData).off('end', this.#onEnd).off('close', this.#onClose);
    this.socket.off('timeout', this.#onTimeout).off('error', this.#onError).setTimeout(0);
    this.socket.on('error', ignore);
    this.#countHeads(0);
    const rest = this.#buffered ?? Buffer.alloc(0);
    this.#buffered = undefined;
    return rest;
  }

  override _read(): void {
    this.#wantsData = true;
    this.#deliver();
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.socket.write(chunk, encoding, done);
  }

  override _writev(
    chunks: { readonly chunk: Buffer | string; readonly encoding: BufferEncoding }[],
    done: (error?: Error | null) => void,
  ): void {
    this.socket.cork();
    chunks.forEach(({ chunk, encoding }, at) => {
      if (at === chunks.length - 1) this.socket.write(chunk, encoding, done);
      else this.socket.write(chunk, encoding);
    });
    this.socket.uncork();
  }

  override _final(done: (error?: Error | null) => void): void {
    this.socket.end(done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#lingerTimer?.close();
    this.#countHeads(0);
    this.socket.destroy();
    done(error);
  }

  #deliver(): void {
    if (!this.#wantsData || this.#yielding || this.#readingStopped) return;
    const buffered = this.#buffered;
    if (buffered === undefined) {
      if (this.#atEnd) this.push(null);
      else this.socket.resume();
      return;
    }
    const bytes = this.#nextChunkBytes(buffered);
    if (bytes === 0) return this.#detectDisconnect(buffered);
    if (!this.#inBody && !this.#reserveHead(buffered.subarray(0, bytes))) return this.#rejectHead();
    this.#wantsData = false;
    this.#yielding = true;
    const startedMs = realClock.nowMs();
    const pendingRequests = this.#pendingRequests;
    this.#pushFirst(buffered, bytes);
    // A body that arrived together with its head is delivered in the same iteration.
    const body = this.#buffered;
    if (body !== undefined && this.#inBody) this.#pushFirst(body, this.#nextChunkBytes(body));
    if (this.#buffered === undefined) return this.#resumeDelivery();
    const endedMs = realClock.nowMs();
    const workMsMax =
      this.#pendingRequests === pendingRequests && !this.#inBody ? HEAD_WORK_MS_MAX : Number.POSITIVE_INFINITY;
    const sleepMs = this.#share.recordWork(Math.max(startedMs, endedMs - workMsMax), endedMs);
    if (sleepMs > 0) realClock.setTimeout(() => this.#resumeDelivery(), sleepMs);
    else realClock.setImmediate(() => this.#resumeDelivery());
  }

  /**
   * Called while delivery is blocked. If the client has closed the connection, its queued requests are dropped, as in
   * node:http. If little is buffered, reading continues, because that is the only way to detect a disconnect.
   */
  #detectDisconnect(buffered: Buffer): void {
    if (this.#atEnd) {
      this.#buffered = undefined;
      this.push(null);
    } else if (buffered.length < BODY_CHUNK_BYTES) this.socket.resume();
  }

  get #inBody(): boolean {
    return this.#request?.complete === false;
  }

  #pushFirst(buffered: Buffer, bytes: number): void {
    this.#buffered = bytes === buffered.length ? undefined : buffered.subarray(bytes);
    if (this.#inBody) this.#bodyBytes -= bytes;
    this.push(this.#buffered === undefined ? buffered : buffered.subarray(0, bytes));
  }

  /** Accounts for a chunk of a head. Returns false if it exceeds the quota. */
  #reserveHead(chunk: Buffer): boolean {
    this.#partialHeadBytes = chunk.includes(EMPTY_LINE) ? 0 : this.#partialHeadBytes + chunk.length;
    return this.#countHeads(this.#headBytes + chunk.length);
  }

  #countHeads(bytes: number): boolean {
    if (!this.#quota.grow(this.#headBytes, bytes)) return false;
    this.#headBytes = bytes;
    return true;
  }

  #rejectHead(): void {
    this.stopReading(OVER_QUOTA_LINGER_MS);
    if (this.#pendingRequests === 0) this.socket.write(OVER_QUOTA_RESPONSE);
    this.destroySoon();
  }

  /** Returns how many of the buffered bytes may be delivered now. */
  #nextChunkBytes(buffered: Buffer): number {
    if (this.#pendingRequests >= PENDING_REQUESTS_MAX) return 0;
    const inBody = this.#inBody;
    if (inBody && this.#bodyBytes > 0) return Math.min(buffered.length, BODY_CHUNK_BYTES, this.#bodyBytes);
    const headBytesMax = Math.min(Math.max(HEAD_CHUNK_BYTES, this.#partialHeadBytes), LONG_HEAD_CHUNK_BYTES);
    const bytesMax = inBody ? BODY_CHUNK_BYTES : headBytesMax;
    const candidate = buffered.length <= bytesMax ? buffered : buffered.subarray(0, bytesMax);
    const first = candidate.indexOf(EMPTY_LINE);
    this.#bytesAfterHead = 0;
    if (first === -1) return candidate.length;
    if (!inBody && this.#pendingRequests > 0) return 0;
    const end = first + EMPTY_LINE.length;
    if (inBody || candidate.indexOf(EMPTY_LINE, end) !== -1) return end;
    // The bytes after a head are its body, unless they contain another head.
    this.#bytesAfterHead = candidate.length - end;
    return candidate.length;
  }

  #resumeDelivery(): void {
    this.#yielding = false;
    this.#deliver();
  }
}

function ignore(): void {}
