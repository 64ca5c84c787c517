/**
 * The sending half of a connection: response frames, flow control, and fairness between streams.
 *
 *     respond/sendData --+-- windows open, queue empty --> frames written to the output immediately
 *                        `-- otherwise --> the stream's queue --> round-robin list --> one frame per round
 *
 * A stream is in the round-robin list while it has queued data and its own window is open. Sending continues while the
 * connection's window is open and the output has capacity. A large response therefore never has more than
 * `outputBytesMax` in frames, and a concurrent small one waits for one frame instead of megabytes.
 *
 * Invariants: the bytes sent on a stream never exceed its window or the connection's (RFC 9113 §6.9.1). Header blocks
 * are encoded in the order in which they are written. A queued part is either owned by the stream or a copy whose
 * segments return to the pool when they are written or the stream closes. `unsentBytes` is the sum of the streams'
 * `queuedBytes`. Backpressure counts only complete responses, so a connection without streams has none.
 */
import { assert } from '../base/assert.js';
import {
  copyInto,
  Flag,
  FRAME_BYTES_DEFAULT,
  FRAME_HEADER_BYTES,
  FrameType,
  sendHeaders,
  WINDOW_BYTES_DEFAULT,
  WINDOW_BYTES_LARGEST,
  writeFrameHeader,
} from './frames.js';
import { Encoder, type HeaderSet } from './hpack/encoder.js';
import type { Http2Limits } from './limits.js';
import { type OutputBuffer, SEGMENT_BYTES, type SegmentPool } from './output.js';
import type { Stream } from './stream.js';

/** The bytes queued on all connections of a process, which share this object. */
export interface SharedUnsent {
  bytes: number;
}

/** The options of a connection's sending half. */
export interface SendOptions {
  readonly limits: Http2Limits;
  /** The pool for copies of queued data. */
  readonly pool: SegmentPool;
  /** The response bytes queued on all connections. */
  readonly shared: SharedUnsent;
  /** Called when the queued complete responses cross the high-water mark (true) or the low-water mark (false). */
  readonly onBackpressure: (isBackpressured: boolean) => void;
}

/** Called when the last frame of a stream has been written. */
type LocalEndListener = (stream: Stream) => void;

const EMPTY = new Uint8Array(0);

export class SendSide {
  readonly encoder = new Encoder();
  readonly #output: OutputBuffer;
  readonly #limits: Http2Limits;
  readonly #pool: SegmentPool;
  /** Queued parts that return to the pool. */
  readonly #pooledParts = new Set<Uint8Array>();
  readonly #shared: SharedUnsent;
  readonly #onBackpressure: (isBackpressured: boolean) => void;
  readonly #localEnd: LocalEndListener;
  #roundFirst: Stream | undefined = undefined;
  #roundLast: Stream | undefined = undefined;
  #pumping = false;
  /** Bytes queued on streams whose trailers are also queued. */
  #responseBytes = 0;
  #isBackpressured = false;
  /** When the stall began (-1 if not stalled), and the number of DATA frames sent by then. */
  #stalledSinceMs = -1;
  #dataFramesAtStall = 0;

  /** The connection's window: bytes of DATA that may still be sent. */
  windowBytes = WINDOW_BYTES_DEFAULT;
  /** The peer's SETTINGS_INITIAL_WINDOW_SIZE. */
  initialWindowBytes = WINDOW_BYTES_DEFAULT;
  /** Largest frame payload that we send: the peer's limit, capped at the protocol default. */
  frameBytesMax = FRAME_BYTES_DEFAULT;
  /** The bytes that the socket has not sent yet. Set by the code that writes to it. */
  backlogBytes = 0;
  /** Bytes queued on all streams. */
  unsentBytes = 0;
  /** Number of DATA frames and header blocks sent so far. */
  dataFrames = 0;
  headerBlocks = 0;

  constructor(output: OutputBuffer, options: SendOptions, localEnd: LocalEndListener) {
    this.#output = output;
    this.#limits = options.limits;
    this.#pool = options.pool;
    this.#shared = options.shared;
    this.#onBackpressure = options.onBackpressure;
    this.#localEnd = localEnd;
  }

  /** False if the socket does not keep up. No DATA frames are created until it does. */
  get hasCapacity(): boolean {
    return this.#output.length + this.backlogBytes < this.#limits.outputBytesMax;
  }

  /** Whether too much is queued: on this connection, or process-wide while this connection exceeds its share. */
  get isFull(): boolean {
    const { connectionUnsentBytesMax, sharedUnsentBytesMax, unsentShareBytes } = this.#limits;
    if (this.unsentBytes > connectionUnsentBytesMax) return true;
    return this.#shared.bytes > sharedUnsentBytesMax && this.unsentBytes > unsentShareBytes;
  }

  /** Returns whether a large backlog has made no progress for `stalledTimeoutMs`. Call about once a second. */
  isStalled(nowMs: number): boolean {
    const isMoving = this.unsentBytes <= this.#limits.stalledBytesMax || this.dataFrames !== this.#dataFramesAtStall;
    if (isMoving || this.#stalledSinceMs === -1) {
      this.#stalledSinceMs = isMoving ? -1 : nowMs;
      this.#dataFramesAtStall = this.dataFrames;
      return false;
    }
    return nowMs - this.#stalledSinceMs >= this.#limits.stalledTimeoutMs;
  }

  headers(stream: Stream, set: HeaderSet, endStream: boolean): void {
    this.headerBlocks += 1;
    sendHeaders(this.#output, stream.id, this.encoder.block(set), endStream, this.frameBytesMax);
    if (endStream) this.#localEnd(stream);
  }

  /** See Stream.sendData. */
  data(stream: Stream, head: Uint8Array, body: Uint8Array, owned: boolean): boolean {
    const length = head.length + body.length;
    if (stream.queuedBytes === 0 && this.#fits(stream, length)) {
      const at = this.#output.reserve(FRAME_HEADER_BYTES + length);
      const bytes = this.#output.bytes;
      const to = writeFrameHeader(bytes, at, length, FrameType.Data, 0, stream.id);
      copyInto(bytes, to, head, 0, head.length);
      copyInto(bytes, to + head.length, body, 0, body.length);
      this.#consumeWindows(stream, length);
      return true;
    }
    this.#enqueue(stream, head.slice());
    this.#enqueue(stream, body);
    this.#schedule(stream);
    this.pump();
    if (!owned && stream.queuedBytes > 0) this.#copyLastPart(stream, body);
    stream.needsDrain ||= stream.queuedBytes > this.#limits.streamDrainBytes;
    return !stream.needsDrain;
  }

  /** Queues the rest of a response without copying it. */
  parts(stream: Stream, parts: readonly Uint8Array[], trailers: HeaderSet): void {
    for (const part of parts) this.#enqueue(stream, part);
    this.end(stream, trailers);
    this.#schedule(stream);
    this.pump();
  }

  /** Queues the trailers of a stream. If they are empty, a DATA frame ends it: some clients reject an empty block. */
  end(stream: Stream, trailers: HeaderSet): void {
    assert(stream.trailers === undefined, 'a stream ended twice', { stream: stream.id });
    if (stream.queuedBytes > 0) {
      stream.trailers = trailers;
      this.#countResponseBytes(stream.queuedBytes);
    } else if (trailers.fields.length > 0) {
      this.headers(stream, trailers, true);
    } else {
      const at = this.#output.reserve(FRAME_HEADER_BYTES);
      writeFrameHeader(this.#output.bytes, at, 0, FrameType.Data, Flag.EndStream, stream.id);
      this.#localEnd(stream);
    }
  }

  /** Discards the queued data of a closed stream. */
  drop(stream: Stream): void {
    this.#count(-stream.queuedBytes);
    if (stream.trailers !== undefined) this.#countResponseBytes(-stream.queuedBytes);
    for (let at = stream.queueFirst; at < stream.queue.length; at += 1) this.#release(stream.queue[at]!);
    stream.queuedBytes = 0;
    stream.queue = [];
    stream.queueFirst = 0;
    stream.queueOffset = 0;
    stream.trailers = undefined;
    stream.needsDrain = false;
  }

  /** Applies a WINDOW_UPDATE to the connection. Returns false if the window would overflow (§6.9.1). */
  widenConnection(bytes: number): boolean {
    if (this.windowBytes + bytes > WINDOW_BYTES_LARGEST) return false;
    this.windowBytes += bytes;
    return true;
  }

  /** Adjusts a stream's window by `bytes`, which may be negative. Returns false if the window would overflow. */
  widenStream(stream: Stream, bytes: number): boolean {
    if (stream.sendWindow + bytes > WINDOW_BYTES_LARGEST) return false;
    stream.sendWindow += bytes;
    this.#schedule(stream);
    return true;
  }

  /** Sends as much as the windows and the output allow. Call whenever one of them opens. */
  pump(): void {
    if (this.#pumping) return; // called by a receiver within `onWritable`; the loop below continues
    this.#pumping = true;
    while (this.windowBytes > 0 && this.hasCapacity) {
      const stream = this.#roundFirst;
      if (stream === undefined) break;
      this.#roundFirst = stream.nextInRound;
      if (this.#roundFirst === undefined) this.#roundLast = undefined;
      stream.nextInRound = undefined;
      stream.inRound = false;
      if (stream.queuedBytes > 0 && stream.sendWindow > 0) this.#sendFrame(stream);
    }
    this.#pumping = false;
  }

  /**
   * Sends one DATA frame from a stream's queue. Then reschedules the stream or sends its trailers, and calls
   * `onWritable` if the queue has drained enough.
   */
  #sendFrame(stream: Stream): void {
    const length = Math.min(stream.queuedBytes, stream.sendWindow, this.windowBytes, this.frameBytesMax);
    const at = this.#output.reserve(FRAME_HEADER_BYTES + length);
    const isLast = length === stream.queuedBytes && stream.trailers?.fields.length === 0;
    const to = writeFrameHeader(this.#output.bytes, at, length, FrameType.Data, isLast ? Flag.EndStream : 0, stream.id);
    this.#copyQueued(stream, this.#output.bytes, to, length);
    stream.queuedBytes -= length;
    this.#count(-length);
    if (stream.trailers !== undefined) this.#countResponseBytes(-length);
    this.#consumeWindows(stream, length);
    if (stream.queuedBytes > 0) {
      this.#schedule(stream);
    } else if (stream.trailers !== undefined) {
      if (isLast) this.#localEnd(stream);
      else this.headers(stream, stream.trailers, true);
      return;
    }
    if (stream.needsDrain && stream.queuedBytes <= this.#limits.streamDrainBytes / 2) {
      stream.needsDrain = false;
      stream.receiver?.onWritable();
    }
  }

  #copyQueued(stream: Stream, target: Uint8Array, at: number, length: number): void {
    let to = at;
    let left = length;
    while (left > 0) {
      const part = stream.queue[stream.queueFirst]!;
      const taken = Math.min(left, part.length - stream.queueOffset);
      copyInto(target, to, part, stream.queueOffset, stream.queueOffset + taken);
      to += taken;
      left -= taken;
      stream.queueOffset += taken;
      if (stream.queueOffset === part.length) {
        this.#release(part);
        stream.queue[stream.queueFirst] = EMPTY;
        stream.queueFirst += 1;
        stream.queueOffset = 0;
      }
    }
    if (stream.queueFirst === stream.queue.length) {
      stream.queue = [];
      stream.queueFirst = 0;
    } else if (stream.queueFirst >= 1_024) {
      stream.queue = stream.queue.slice(stream.queueFirst);
      stream.queueFirst = 0;
    }
  }

  #fits(stream: Stream, length: number): boolean {
    return (
      length <= this.windowBytes && length <= stream.sendWindow && length <= this.frameBytesMax && this.hasCapacity
    );
  }

  #consumeWindows(stream: Stream, length: number): void {
    stream.sendWindow -= length;
    this.windowBytes -= length;
    this.dataFrames += 1;
    assert(this.windowBytes >= 0 && stream.sendWindow >= 0, 'sent more than a window', { stream: stream.id });
  }

  #enqueue(stream: Stream, part: Uint8Array): void {
    if (part.length === 0) return;
    stream.queue.push(part);
    stream.queuedBytes += part.length;
    this.#count(part.length);
  }

  #count(bytes: number): void {
    this.unsentBytes += bytes;
    this.#shared.bytes += bytes;
  }

  /** Updates the queued response bytes and reports a change of backpressure. */
  #countResponseBytes(bytes: number): void {
    this.#responseBytes += bytes;
    const { highWaterMarkBytes, lowWaterMarkBytes } = this.#limits;
    const isBackpressured =
      this.#responseBytes > highWaterMarkBytes || (this.#isBackpressured && this.#responseBytes > lowWaterMarkBytes);
    if (isBackpressured === this.#isBackpressured) return;
    this.#isBackpressured = isBackpressured;
    this.#onBackpressure(isBackpressured);
  }

  #schedule(stream: Stream): void {
    if (stream.inRound || stream.queuedBytes === 0 || stream.sendWindow <= 0) return;
    stream.inRound = true;
    if (this.#roundLast === undefined) this.#roundFirst = stream;
    else this.#roundLast.nextInRound = stream;
    this.#roundLast = stream;
  }

  /** Copies what is still queued of the borrowed `body`, which is the last part of the stream's queue. */
  #copyLastPart(stream: Stream, body: Uint8Array): void {
    const last = stream.queue.length - 1;
    if (stream.queue[last] !== body) return;
    stream.queue.pop();
    let at = stream.queueFirst === last ? stream.queueOffset : 0;
    if (at > 0) stream.queueOffset = 0;
    for (; body.length - at >= SEGMENT_BYTES; at += SEGMENT_BYTES) {
      const segment = this.#pool.take(true);
      copyInto(segment, 0, body, at, at + SEGMENT_BYTES);
      this.#pooledParts.add(segment);
      stream.queue.push(segment);
    }
    if (at < body.length) stream.queue.push(body.slice(at));
  }

  #release(part: Uint8Array): void {
    if (part.length === SEGMENT_BYTES && this.#pooledParts.delete(part)) this.#pool.give(part);
  }
}
