/**
 * A socket that passes on what it reads in small pieces, one in each round of the event loop.
 *
 *     socket --64 KiB--> [ head | body … | head | … ] --a piece a round--> node:http
 *            <-------------------------------------------------------------
 *
 * node:http parses everything that one read brings. 64 KiB can have 1,500 pipelined requests, during which no other
 * client is served, and requests without an answer cost as much again when the connection breaks. A piece therefore
 * ends with the head of a request, and the next head waits until the answer is sent (as in Go's server). A connection
 * that sends without a break only gets its share of the event loop (loop-share.ts). While pieces wait, hardly anything
 * is read from the socket: just enough to notice that a client with little to send has disconnected.
 *
 * The pieces of a long head grow with it, because node:http copies the incomplete field for each piece. A large head
 * needs room (head-room.ts) until its request is answered.
 *
 * Invariant: bytes are passed on in their order, followed or replaced by the end.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { HeadRoom } from './head-room.js';
import { LoopShare } from './loop-share.js';

/** The sizes of pieces: of a body, the first one of a head, and the largest of a long head. */
const bodyPieceBytes = 8 * 1024;
export const headPieceBytes = 1024;
export const longHeadPieceBytes = 32 * 1024;
/** The end of a head. A chunked body ends like this, too, and what follows is not part of its last piece. */
const emptyLine = Buffer.from('\r\n\r\n');

/** A client that sends without a break gets an eighth of the event loop, because parsing is expensive. */
const restRatio = 7;

/** The answer to a head for which there is no room, and how long the client has to read it. */
const noRoom = 'HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\n\r\n';
const noRoomLingerMs = 1_000;

/**
 * The most that a piece of a head costs if it starts no request. If it took longer, another thread had the processor.
 */
const headWorkMsMax = 1;

/** How many requests of a connection may wait for their answers, even if their heads arrive in unusual pieces. */
const unansweredMax = 8;

export class PacedSocket extends Duplex {
  /** The socket itself, for addresses and certificates. */
  readonly socket: Socket;
  #waiting: Buffer | undefined = undefined;
  #atEnd = false;
  /** The reader of the stream has room. */
  #isWanted = false;
  #yields = false;
  readonly #share = new LoopShare(restRatio);
  /** The last request that was read, and how many requests have no complete answer. */
  #request: { readonly complete: boolean } | undefined = undefined;
  #unanswered = 0;
  readonly #room = new HeadRoom();
  /** The bytes that were passed on of unanswered heads and of an incomplete one. */
  #headBytes = 0;
  #begunHeadBytes = 0;
  /** How much of the last piece followed a head. */
  #behindHeadBytes = 0;
  /** The rest of the body, if its length is known. */
  #bodyBytes = 0;
  /** Nothing that arrives is read any more. */
  #deaf = false;
  /** How long the client has to read what was written. */
  #lingerMs = 0;
  #lingering: Timer | undefined = undefined;
  readonly #onData = (chunk: Buffer): void => {
    this.#waiting = this.#waiting === undefined ? chunk : Buffer.concat([this.#waiting, chunk]);
    this.socket.pause();
    this.#handOn();
  };
  readonly #onEnd = (): void => {
    this.#atEnd = true;
    this.#handOn();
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

  /** A request was read from what was passed on. `bodyBytes` is the length of its body, or 0 if unknown. */
  begun(request: { readonly complete: boolean }, bodyBytes: number): void {
    this.#request = request;
    this.#unanswered += 1;
    this.#begunHeadBytes = 0;
    this.#bodyBytes = bodyBytes - this.#behindHeadBytes;
  }

  answered(): void {
    this.#unanswered -= 1;
    if (this.#unanswered === 0) this.#countHeads(this.#begunHeadBytes);
    this.#handOn();
  }

  /** Stops reading. After everything is written (`destroySoon`), the client has `lingerMs` to read it. */
  deafen(lingerMs: number): void {
    this.#deaf = true;
    this.#lingerMs = lingerMs;
    this.#waiting = undefined;
    this.socket.pause();
  }

  setTimeout(timeoutMs: number, listener?: () => void): this {
    if (listener !== undefined) this.once('timeout', listener);
    this.socket.setTimeout(timeoutMs);
    return this;
  }

  /**
   * Closes the socket when everything is written. If much was not read, waits until the client can have received the
   * answer.
   */
  destroySoon(): void {
    if (this.writable) this.end();
    if (this.#deaf) this.#lingering ??= realClock.setTimeout(() => this.destroy(), this.#lingerMs);
    else if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  /**
   * Returns the socket, paused, and the bytes that were read but not passed on. Until the new owner listens to errors,
   * they only close the socket.
   */
  release(): Buffer {
    this.#deaf = true;
    this.socket.pause();
    this.socket.off('data', this.#onData).off('end', this.#onEnd).off('close', this.#onClose);
    this.socket.off('timeout', this.#onTimeout).off('error', this.#onError).setTimeout(0);
    this.socket.on('error', ignore);
    this.#countHeads(0);
    const rest = this.#waiting ?? Buffer.alloc(0);
    this.#waiting = undefined;
    return rest;
  }

  override _read(): void {
    this.#isWanted = true;
    this.#handOn();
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
    this.#lingering?.close();
    this.#countHeads(0);
    this.socket.destroy();
    done(error);
  }

  #handOn(): void {
    if (!this.#isWanted || this.#yields || this.#deaf) return;
    const waiting = this.#waiting;
    if (waiting === undefined) {
      if (this.#atEnd) this.push(null);
      else this.socket.resume();
      return;
    }
    const bytes = this.#pieceBytes(waiting);
    if (bytes === 0) return this.#listen(waiting);
    if (!this.#inBody && !this.#takeHead(waiting.subarray(0, bytes))) return this.#refuseHead();
    this.#isWanted = false;
    this.#yields = true;
    const beganMs = realClock.nowMs();
    const unanswered = this.#unanswered;
    this.#pushFirst(waiting, bytes);
    // A body that arrived together with its head does not wait for the next round.
    const body = this.#waiting;
    if (body !== undefined && this.#inBody) this.#pushFirst(body, this.#pieceBytes(body));
    if (this.#waiting === undefined) return this.#goOn();
    const endedMs = realClock.nowMs();
    const workMsMax = this.#unanswered === unanswered && !this.#inBody ? headWorkMsMax : Number.POSITIVE_INFINITY;
    const restMs = this.#share.rest(Math.max(beganMs, endedMs - workMsMax), endedMs);
    if (restMs > 0) realClock.setTimeout(() => this.#goOn(), restMs);
    else realClock.setImmediate(() => this.#goOn());
  }

  /**
   * Called while nothing may be passed on. If the client has closed the connection, its waiting requests are dropped, as
   * in node:http. If it has sent little, the socket is read on, because only that tells whether the client closes it.
   */
  #listen(waiting: Buffer): void {
    if (this.#atEnd) {
      this.#waiting = undefined;
      this.push(null);
    } else if (waiting.length < bodyPieceBytes) this.socket.resume();
  }

  get #inBody(): boolean {
    return this.#request?.complete === false;
  }

  #pushFirst(waiting: Buffer, bytes: number): void {
    this.#waiting = bytes === waiting.length ? undefined : waiting.subarray(bytes);
    if (this.#inBody) this.#bodyBytes -= bytes;
    this.push(this.#waiting === undefined ? waiting : waiting.subarray(0, bytes));
  }

  /** Returns false if there is no room for this piece of a head. */
  #takeHead(piece: Buffer): boolean {
    this.#begunHeadBytes = piece.includes(emptyLine) ? 0 : this.#begunHeadBytes + piece.length;
    return this.#countHeads(this.#headBytes + piece.length);
  }

  #countHeads(bytes: number): boolean {
    if (!this.#room.grow(this.#headBytes, bytes)) return false;
    this.#headBytes = bytes;
    return true;
  }

  #refuseHead(): void {
    this.deafen(noRoomLingerMs);
    if (this.#unanswered === 0) this.socket.write(noRoom);
    this.destroySoon();
  }

  /** How many of the waiting bytes may be passed on now. */
  #pieceBytes(waiting: Buffer): number {
    if (this.#unanswered >= unansweredMax) return 0;
    const inBody = this.#inBody;
    if (inBody && this.#bodyBytes > 0) return Math.min(waiting.length, bodyPieceBytes, this.#bodyBytes);
    const headBytesMax = Math.min(Math.max(headPieceBytes, this.#begunHeadBytes), longHeadPieceBytes);
    const bytesMax = inBody ? bodyPieceBytes : headBytesMax;
    const few = waiting.length <= bytesMax ? waiting : waiting.subarray(0, bytesMax);
    const first = few.indexOf(emptyLine);
    this.#behindHeadBytes = 0;
    if (first === -1) return few.length;
    if (!inBody && this.#unanswered > 0) return 0;
    const end = first + emptyLine.length;
    if (inBody || few.indexOf(emptyLine, end) !== -1) return end;
    // What follows a head is its body, unless it has another head.
    this.#behindHeadBytes = few.length - end;
    return few.length;
  }

  #goOn(): void {
    this.#yields = false;
    this.#handOn();
  }
}

function ignore(): void {}
