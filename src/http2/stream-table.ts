/**
 * The streams of a server connection: opens them, dispatches their frames, and closes them.
 *
 * If a frame's stream is not in the table, its id determines the outcome (RFC 9113 §5.1). Above the last id the stream
 * is idle, and only HEADERS is allowed. Otherwise it is closed: the frame is ignored if we reset the stream, a stream
 * error if the peer reset it, and a connection error if it closed normally.
 *
 * If a response completes before its request, RST_STREAM(NO_ERROR) (§8.1) is sent after a grace period. A request whose
 * END_STREAM is already in flight can then finish normally, and errors in it are still reported. (Over TLS each record
 * arrives separately, however close together they were sent.)
 *
 * Invariants: `activeCount` counts the streams that are open or whose handler is still running. A receiver learns of
 * the end of its stream exactly once: when both sides have ended, or through `onReset`.
 */
import { assert } from '../base/assert.js';
import { InFlightMap } from '../base/in-flight-map.js';
import { ErrorCode } from './error-codes.js';
import { STREAM_ID_LARGEST, sendRstStream } from './frames.js';
import { HeadQuota } from './head-quota.js';
import type { BlockProblem, HeaderBlocks } from './header-blocks.js';
import type { HeaderSet } from './hpack/encoder.js';
import type { HeaderField } from './hpack/field.js';
import type { Http2Limits } from './limits.js';
import type { OutputBuffer } from './output.js';
import type { ConnectionRateLimits } from './rate-limits.js';
import { ReceiveWindows } from './receive-windows.js';
import type { RequestHead } from './request-head.js';
import { ResetStreams } from './reset-streams.js';
import type { SendSide } from './send-side.js';
import { type ResetCause, Stream, type StreamOwner, type StreamReceiver, StreamState } from './stream.js';
import type { TokenBucket } from './token-bucket.js';

/** The table's dependencies on its connection. */
interface StreamTableOptions {
  readonly limits: Http2Limits;
  readonly rateLimits: ConnectionRateLimits;
  readonly blocks: HeaderBlocks;
  readonly output: OutputBuffer;
  readonly accept: (stream: Stream, head: RequestHead) => StreamReceiver;
  /** Reports a connection error. */
  readonly fail: (code: ErrorCode, text: string) => void;
  /** Called when something may have been written. */
  readonly notifyOutput: () => void;
}

const noTrailers: readonly HeaderField[] = [];

export class StreamTable implements StreamOwner {
  readonly #options: StreamTableOptions;
  readonly #limits: Http2Limits;
  readonly #output: OutputBuffer;
  readonly #streams = new InFlightMap<Stream>();
  readonly #resets: ResetStreams;
  readonly #receiveWindows: ReceiveWindows;
  readonly #headQuota = new HeadQuota();
  /** Streams whose response was complete before their request: in this tick, and in earlier ones. */
  #endedNow: Stream[] = [];
  #endedEarly: Stream[] = [];
  /** The last range of ids that the peer has skipped. These streams were never used. */
  #gapFrom = 0;
  #gapTo = 0;
  /** Streams with higher ids were opened in the current read. */
  #lastIdBefore = 0;
  /** The highest id that the peer reset while the stream was still idle. */
  #lastIdleResetId = 0;
  readonly #windows: { receive: number; send: number };

  /** Set right after the constructor, because each needs the other. */
  send!: SendSide;
  /** The id of the most recently opened stream. */
  lastStreamId = 0;
  /** The last stream id announced in a GOAWAY. Later streams are not accepted. */
  lastAcceptedId = STREAM_ID_LARGEST;
  /** The number of streams that are open or whose handler is running. */
  activeCount = 0;
  /** The number of requests that were rejected, or reset in the read that opened them. */
  wastedRequests = 0;

  constructor(options: StreamTableOptions) {
    this.#options = options;
    this.#limits = options.limits;
    this.#output = options.output;
    this.#resets = new ResetStreams(options.limits.resetStreamsRemembered);
    this.#receiveWindows = new ReceiveWindows(options.limits, options.output);
    this.#windows = { receive: options.limits.streamWindowBytes, send: 0 };
  }

  /** The number of streams that are not closed. */
  get size(): number {
    return this.#streams.size;
  }

  /**
   * Whether the peer reset an idle stream and has no other streams, which §5.1 makes a connection error. The error is
   * deferred because gRPC's C core resets calls that are canceled before their HEADERS are sent, and closing the
   * connection would fail all its other calls.
   */
  get hasResetIdleStream(): boolean {
    return this.#lastIdleResetId > this.lastStreamId && this.#streams.size === 0;
  }

  // Frames from the peer. ---------------------------------------------------------------------------------------------

  /** Starts a read: the frames that follow arrived together. */
  beginRead(): void {
    this.#lastIdBefore = this.lastStreamId;
  }

  /** Handles a complete header block. */
  headers(streamId: number, endStream: boolean, bytes: Uint8Array, from: number, to: number) {
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) return this.#handleTrailers(stream, endStream, bytes, from, to);
    if (streamId % 2 === 0) return this.#fail(ErrorCode.ProtocolError, 'HEADERS on an even stream id');
    if (streamId <= this.lastStreamId || streamId > this.lastAcceptedId) {
      if (!this.#options.blocks.skip(bytes, from, to)) return this.#fail(ErrorCode.CompressionError, 'header block');
      if (streamId <= this.lastStreamId) this.#handleUnknownStream(streamId, true, false);
      return;
    }
    if (streamId > this.lastStreamId + 2) {
      this.#gapFrom = this.lastStreamId + 1;
      this.#gapTo = streamId - 1;
    }
    this.lastStreamId = streamId;
    this.#options.rateLimits.requestStarted();
    const head = this.#options.blocks.request(bytes, from, to);
    if (typeof head === 'string') return this.#rejectBlock(streamId, head);
    if (endStream && head.contentLength > 0) return this.#rejectById(streamId, ErrorCode.ProtocolError);
    if (this.activeCount >= this.#limits.concurrentStreamsMax || !this.#headQuota.grow(0, head.listBytes)) {
      return this.#rejectById(streamId, ErrorCode.RefusedStream, false);
    }
    this.#windows.send = this.send.initialWindowBytes;
    const opened = new Stream(streamId, this, endStream, head, this.#windows);
    this.#streams.set(streamId, opened);
    this.activeCount += 1;
    const receiver = this.#options.accept(opened, head);
    opened.receiver = receiver;
    if (opened.pendingReset !== undefined) receiver.onReset(opened.pendingReset.cause, opened.pendingReset.code);
    else if (endStream) receiver.onEnd(noTrailers);
  }

  /** Handles DATA without its padding. `frameBytes` is the size that counts for flow control. */
  data(streamId: number, endStream: boolean, bytes: Uint8Array, from: number, to: number, frameBytes: number) {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return this.#handleUnknownStream(streamId, false, frameBytes > 0);
    if (stream.state === StreamState.HalfClosedRemote) return this.#reject(stream, ErrorCode.StreamClosed);
    if (frameBytes > stream.receiveWindow) return this.#reject(stream, ErrorCode.FlowControlError);
    stream.receiveWindow -= frameBytes;
    const length = to - from;
    if (stream.contentLeft !== -1) {
      stream.contentLeft -= length;
      if (stream.contentLeft < 0 || (endStream && stream.contentLeft > 0)) {
        return this.#reject(stream, ErrorCode.ProtocolError);
      }
    }
    if (length > 0) stream.receiver!.onData(bytes, from, to);
    else if (!endStream && !this.#countNoopFrame()) return;
    if (endStream) this.#remoteEnd(stream, noTrailers);
    else if (stream.state === StreamState.Open) this.#receiveWindows.received(stream, length);
  }

  /** Handles RST_STREAM. */
  rstStream(streamId: number, code: ErrorCode) {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      if (streamId % 2 === 0) return this.#fail(ErrorCode.ProtocolError, 'RST_STREAM on an even stream id');
      if (this.#isIdle(streamId)) this.#lastIdleResetId = Math.max(this.#lastIdleResetId, streamId);
      this.#countNoopFrame();
      return;
    }
    this.#resets.add(streamId, true);
    this.#close(stream);
    notifyReset(stream, 'peer', code);
    // Only resets in the same read count. A well-behaved client may cancel all its running calls at once when their
    // deadlines expire together.
    if (streamId > this.#lastIdBefore) this.#countWasted(this.#options.rateLimits.resets);
  }

  /** Handles a stream-level WINDOW_UPDATE. */
  windowUpdate(streamId: number, bytes: number) {
    if (this.#isIdle(streamId)) return this.#fail(ErrorCode.ProtocolError, 'WINDOW_UPDATE on an idle stream');
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return; // it may race with the end of its stream (§5.1)
    if (bytes === 0) return this.#reject(stream, ErrorCode.ProtocolError);
    if (!this.send.widenStream(stream, bytes)) this.#reject(stream, ErrorCode.FlowControlError);
  }

  /** Handles PRIORITY for a stream that depends on itself: an RFC 7540 error that peers may still test for (§5.3.1). */
  selfDependency(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) this.#reject(stream, ErrorCode.ProtocolError);
    else this.#fail(ErrorCode.ProtocolError, 'a stream depends on itself');
  }

  /** Applies a change of the peer's SETTINGS_INITIAL_WINDOW_SIZE (§6.9.2). */
  initialWindowChanged(deltaBytes: number) {
    for (const stream of this.#streams.values()) {
      if (!this.send.widenStream(stream, deltaBytes)) {
        return this.#fail(ErrorCode.FlowControlError, 'initial window overflows a stream');
      }
    }
  }

  /** Closes every stream and notifies its receiver. Call when the connection has closed. */
  abort(code: ErrorCode): void {
    this.#receiveWindows.close();
    for (const stream of [...this.#streams.values()]) {
      this.#close(stream);
      notifyReset(stream, 'connection', code);
    }
  }

  /**
   * Returns whether any stream awaits `resetEarlyEnded`. Call once per tick: the end of the request usually follows
   * within the tick.
   */
  hasEndedEarly(): boolean {
    if (this.#endedNow.length > 0) {
      for (const stream of this.#endedNow)
        if (stream.state === StreamState.HalfClosedLocal) this.#endedEarly.push(stream);
      this.#endedNow = [];
    }
    return this.#endedEarly.length > 0;
  }

  /** Resets streams whose response completed before their request. */
  resetEarlyEnded(): void {
    if (!this.hasEndedEarly()) return;
    const ended = this.#endedEarly;
    this.#endedEarly = [];
    for (const stream of ended) {
      if (stream.state !== StreamState.HalfClosedLocal) continue;
      sendRstStream(this.#output, stream.id, ErrorCode.NoError);
      this.#resets.add(stream.id, false);
      this.#close(stream);
    }
  }

  /** Ends our side of a stream after the last frame of its response has been written. */
  localEnd(stream: Stream): void {
    if (stream.state === StreamState.HalfClosedRemote) {
      this.#close(stream);
      return;
    }
    assert(stream.state === StreamState.Open, 'ended a stream twice', { stream: stream.id, state: stream.state });
    stream.state = StreamState.HalfClosedLocal;
    this.#endedNow.push(stream);
  }

  // Responses from the handlers (StreamOwner). ------------------------------------------------------------------------

  respond(
    stream: Stream,
    headers: HeaderSet,
    head: Uint8Array,
    body: Uint8Array,
    trailers: HeaderSet,
    owned: boolean,
  ): void {
    if (!this.#maySend(stream, Number.MAX_SAFE_INTEGER)) return;
    this.send.headers(stream, headers, false);
    this.send.data(stream, head, body, owned);
    this.send.end(stream, trailers);
    this.#options.notifyOutput();
  }

  respondInParts(stream: Stream, headers: HeaderSet, parts: readonly Uint8Array[], trailers: HeaderSet): void {
    if (!this.#maySend(stream, Number.MAX_SAFE_INTEGER)) return;
    this.send.headers(stream, headers, false);
    this.send.parts(stream, parts, trailers);
    this.#options.notifyOutput();
  }

  sendHeaders(stream: Stream, headers: HeaderSet, endStream: boolean): void {
    if (stream.localEnded) return;
    this.send.headers(stream, headers, endStream);
    this.#options.notifyOutput();
  }

  sendData(stream: Stream, head: Uint8Array, body: Uint8Array, owned: boolean): boolean {
    if (!this.#maySend(stream, this.#limits.streamUnsentBytesMax)) return false;
    const more = this.send.data(stream, head, body, owned);
    this.#options.notifyOutput();
    return more;
  }

  end(stream: Stream, trailers: HeaderSet): void {
    if (stream.localEnded) return;
    this.send.end(stream, trailers);
    this.#options.notifyOutput();
  }

  reset(stream: Stream, code: number): void {
    if (stream.state === StreamState.Closed) return;
    this.#resetLocally(stream, code);
    this.#options.notifyOutput();
  }

  released(stream: Stream): void {
    if (stream.state === StreamState.Closed) this.#forget(stream);
    this.#receiveWindows.leave(stream);
    this.#options.notifyOutput();
  }

  // -------------------------------------------------------------------------------------------------------------------

  /** Returns false if the stream is closed, or is closed now because its reader is too slow. */
  #maySend(stream: Stream, unsentBytesMax: number): boolean {
    if (stream.localEnded) return false;
    if (stream.queuedBytes <= unsentBytesMax && !this.send.isFull) return true;
    this.#resetLocally(stream, ErrorCode.EnhanceYourCalm);
    notifyReset(stream, 'slow-reader', ErrorCode.EnhanceYourCalm);
    this.#options.notifyOutput();
    return false;
  }

  #handleTrailers(stream: Stream, endStream: boolean, bytes: Uint8Array, from: number, to: number) {
    const trailers = this.#options.blocks.trailers(bytes, from, to);
    if (trailers === 'compression') return this.#fail(ErrorCode.CompressionError, 'header block');
    if (stream.state === StreamState.HalfClosedRemote) return this.#reject(stream, ErrorCode.StreamClosed);
    if (trailers === 'too-large') return this.#reject(stream, ErrorCode.EnhanceYourCalm);
    if (trailers === 'malformed' || !endStream || stream.contentLeft > 0) {
      return this.#reject(stream, ErrorCode.ProtocolError);
    }
    this.#remoteEnd(stream, trailers);
  }

  #remoteEnd(stream: Stream, trailers: readonly HeaderField[]): void {
    if (stream.state === StreamState.Open) stream.state = StreamState.HalfClosedRemote;
    else if (stream.state === StreamState.HalfClosedLocal) this.#close(stream);
    else return; // its receiver has reset it
    stream.receiver!.onEnd(trailers);
  }

  /** Handles HEADERS or DATA for a stream that is not in the table. `flowControlled` frames need no rate limit. */
  #handleUnknownStream(streamId: number, headers: boolean, flowControlled: boolean) {
    if (this.#isIdle(streamId)) return this.#fail(ErrorCode.ProtocolError, 'DATA on an idle stream');
    if (streamId > this.lastAcceptedId) return;
    if (streamId >= this.#gapFrom && streamId <= this.#gapTo) {
      return this.#fail(ErrorCode.ProtocolError, 'frame on a skipped stream id');
    }
    const resetBy = this.#resets.find(streamId);
    if (resetBy === undefined) {
      return this.#fail(ErrorCode.StreamClosed, headers ? 'HEADERS on a closed stream' : 'DATA on a closed stream');
    }
    if (resetBy === 'us' && flowControlled) return;
    if (!this.#countNoopFrame() || resetBy === 'us') return;
    this.#rejectById(streamId, ErrorCode.StreamClosed);
  }

  #isIdle(streamId: number): boolean {
    return streamId % 2 === 0 || (streamId > this.lastStreamId && streamId <= this.lastAcceptedId);
  }

  /** Counts a frame without an effect. Returns false if there were too many. */
  #countNoopFrame(): boolean {
    if (this.#options.rateLimits.noopFrames.tryTake()) return true;
    this.#fail(ErrorCode.EnhanceYourCalm, 'too many frames without effect');
    return false;
  }

  #rejectBlock(streamId: number, problem: BlockProblem) {
    if (problem === 'compression') return this.#fail(ErrorCode.CompressionError, 'header block');
    this.#rejectById(streamId, problem === 'too-large' ? ErrorCode.EnhanceYourCalm : ErrorCode.ProtocolError);
  }

  /** Raises a stream error for a stream that is not in the table. */
  #rejectById(streamId: number, code: ErrorCode, counts = true): void {
    sendRstStream(this.#output, streamId, code);
    this.#resets.add(streamId, false);
    if (counts) this.#countWasted(this.#options.rateLimits.streamErrors);
  }

  /** Raises a stream error: sends RST_STREAM and notifies the receiver. */
  #reject(stream: Stream, code: ErrorCode): void {
    this.#resetLocally(stream, code);
    notifyReset(stream, 'protocol', code);
    this.#countWasted(this.#options.rateLimits.streamErrors);
  }

  #resetLocally(stream: Stream, code: ErrorCode): void {
    sendRstStream(this.#output, stream.id, code);
    this.#resets.add(stream.id, false);
    this.#close(stream);
  }

  #countWasted(bucket: TokenBucket): void {
    this.wastedRequests += 1;
    if (!bucket.tryTake()) this.#fail(ErrorCode.EnhanceYourCalm, 'too many resets');
  }

  #close(stream: Stream): void {
    stream.state = StreamState.Closed;
    this.#streams.delete(stream.id);
    this.#receiveWindows.leave(stream);
    if (stream.queuedBytes > 0) this.send.drop(stream);
    if (stream.handlerEnded) this.#forget(stream);
  }

  /** Removes a stream that is no longer needed. */
  #forget(stream: Stream): void {
    this.activeCount -= 1;
    this.#headQuota.release(stream.headBytes);
  }

  #fail(code: ErrorCode, text: string): void {
    this.#options.fail(code, text);
  }
}

/** Notifies the receiver of a reset. If the stream is still being accepted, the notification is deferred. */
function notifyReset(stream: Stream, cause: ResetCause, code: ErrorCode): void {
  if (stream.receiver === undefined) stream.pendingReset = { cause, code };
  else stream.receiver.onReset(cause, code);
}
