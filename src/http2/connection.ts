/**
 * The server side of one HTTP/2 connection (RFC 9113) as a pure state machine: bytes in, bytes out.
 *
 * socket.ts connects it to a socket; the host's gRPC server and JSON gateway handle the requests.
 *
 *     receive(bytes) -> frames -> StreamTable -> the receivers that `accept` returned
 *     respond, sendData, ... -> SendSide -> output -> takeOutput()
 *
 *     Preface --client preface--> Settings --SETTINGS--> Open --shutdown()--> Draining --last stream--> Finished
 *        \______________________________\_____ connection error: GOAWAY _____/___________________________^
 *
 * Frames are parsed in place; only a frame that spans two reads is copied. Errors reported here or through `fail` are
 * connection errors; StreamTable handles stream errors.
 *
 * Invariants: the first frame sent is SETTINGS. Stream ids only increase. After Finished nothing is read or written,
 * and every receiver has been notified that its stream ended.
 */
import { assert } from '../base/assert.js';
import { ErrorCode } from './error-codes.js';
import * as frames from './frames.js';
import {
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  readUint16,
  readUint24,
  readUint31,
  readUint32,
  Setting,
} from './frames.js';
import { HeaderBlocks } from './header-blocks.js';
import { Keepalive } from './keepalive.js';
import type { Http2Limits } from './limits.js';
import { OutputBuffer, type Segment, type SegmentPool } from './output.js';
import { ConnectionRateLimits } from './rate-limits.js';
import type { RequestHead } from './request-head.js';
import { type SendOptions, SendSide } from './send-side.js';
import { ownSettings, settingError } from './settings.js';
import type { Stream, StreamReceiver } from './stream.js';
import { StreamTable } from './stream-table.js';

export const Phase = { Preface: 0, Settings: 1, Open: 2, Draining: 3, Finished: 4 } as const;
export type Phase = (typeof Phase)[keyof typeof Phase];

interface ConnectionOptions extends SendOptions {
  /** Monotonic milliseconds. */
  readonly clock: () => number;
  readonly pool: SegmentPool;
  /** Returns the receiver for a request. Called for each one, before any of its data. */
  readonly accept: (stream: Stream, head: RequestHead) => StreamReceiver;
  /** Signals that there is output or the connection has finished. Not called again until `takeOutput` has run. */
  readonly wake: () => void;
}

/** Upper estimates of CPU time: per request rejected or reset on arrival, and per byte of a fragmented header block. */
const WASTED_REQUEST_WORK_MS = 0.01;
const HEAD_BYTE_WORK_MS = 1e-5;

/** The received bytes for which a tick returns credit. Less than any client puts into a full DATA frame. */
const UPLOAD_BYTES_MIN = 4_096;

/** The payload of the ping between the two GOAWAY frames of a shutdown. */
const SHUTDOWN_PING = Uint8Array.of(0x6b, 0x76, 0x6f, 0x72, 0x75, 0x6d, 0x00, 0x01);
/** The payload of the pings of `ping`. */
const ROUND_TRIP_PING = Uint8Array.of(0x6b, 0x76, 0x6f, 0x72, 0x75, 0x6d, 0x00, 0x03);
/**
 * The payload of the pings with which grpc-go estimates the bandwidth-delay product (BDP). It sends one after a response
 * unless one is in flight, and never waits for it. An immediate ack would double the writes to the socket, so the ack
 * follows the next output, or the next tick.
 */
const BDP_PING = Uint8Array.of(2, 4, 16, 16, 9, 14, 7, 7);

export class Connection {
  readonly #options: ConnectionOptions;
  readonly #limits: Http2Limits;
  readonly #output: OutputBuffer;
  readonly #rateLimits: ConnectionRateLimits;
  readonly #blocks: HeaderBlocks;
  readonly #send: SendSide;
  readonly #streams: StreamTable;
  readonly #keepalive: Keepalive;
  readonly #pingCallbacks: (() => void)[] = [];
  #phase: Phase = Phase.Preface;
  #prefaceSeen = 0;
  /** The start of a partially received frame. */
  #partial = new Uint8Array(0);
  #partialLength = 0;
  #receiving = false;
  #awake = false;
  #hasDeferredAck = false;
  /** The connection's receive window, and the bytes received since the last WINDOW_UPDATE. */
  #receiveWindow: number;
  #receivedBytes = 0;
  #dataFramesCredited = 0;
  #goawayReceived = false;
  readonly #openedMs: number;
  #blockStartedMs = 0;
  #shutdownMs = 0;
  /** The number of frames that the peer has sent. */
  frames = 0;
  requests = 0;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#limits = options.limits;
    this.#output = new OutputBuffer(options.pool);
    this.#rateLimits = new ConnectionRateLimits(options.limits, options.clock);
    this.#blocks = new HeaderBlocks(options.limits);
    this.#openedMs = options.clock();
    this.#keepalive = new Keepalive(options.limits, this.#openedMs);
    this.#receiveWindow = options.limits.connectionWindowBytes;
    this.#streams = new StreamTable({
      limits: options.limits,
      rateLimits: this.#rateLimits,
      blocks: this.#blocks,
      output: this.#output,
      accept: options.accept,
      fail: (code, text) => this.fail(code, text),
      notifyOutput: () => this.#notifyOutput(),
    });
    this.#send = new SendSide(this.#output, options, stream => this.#streams.localEnd(stream));
    this.#streams.send = this.#send;
    frames.sendSettings(this.#output, ownSettings(options.limits));
    const extraBytes = options.limits.connectionWindowBytes - frames.WINDOW_BYTES_DEFAULT;
    assert(extraBytes >= 0, 'the connection window must be at least the protocol default', { extraBytes });
    if (extraBytes > 0) frames.sendWindowUpdate(this.#output, 0, extraBytes);
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** The number of streams that are not closed. */
  get streams(): number {
    return this.#streams.size;
  }

  /** The number of streams that are open or whose handler is still running. */
  get handlers(): number {
    return this.#streams.activeCount;
  }

  /** Response bytes that are waiting for flow control or the socket. */
  get unsentBytes(): number {
    return this.#send.unsentBytes;
  }

  /**
   * Estimated CPU time spent on rejected or reset requests and on large header blocks. Byte and frame counts alone
   * underestimate it.
   */
  get overheadWorkMs(): number {
    return this.#streams.wastedRequests * WASTED_REQUEST_WORK_MS + this.#blocks.allCollectedBytes * HEAD_BYTE_WORK_MS;
  }

  /**
   * False if so much output is pending that reading should pause. Reading produces more output: acks, errors,
   * responses.
   */
  get wantsInput(): boolean {
    return this.#send.hasCapacity;
  }

  /** Handles bytes from the peer. Receivers get views that are only valid during the call. */
  receive(bytes: Uint8Array): void {
    assert(!this.#receiving, 'Connection.receive was reentered from a stream receiver');
    this.#receiving = true;
    this.#keepalive.sawInput = true;
    this.#streams.beginRead();
    let at = this.#phase === Phase.Preface ? this.#readPreface(bytes) : 0;
    if (this.#partialLength > 0) at = this.#completePartial(bytes, at);
    while (this.#phase !== Phase.Finished && bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = readUint24(bytes, at);
      if (length > this.#limits.frameBytesMax) {
        this.fail(ErrorCode.FrameSizeError, 'frame larger than SETTINGS_MAX_FRAME_SIZE');
        break;
      }
      if (bytes.length - at < FRAME_HEADER_BYTES + length) break;
      this.#handleFrame(bytes, at, length);
      at += FRAME_HEADER_BYTES + length;
    }
    if (this.#phase !== Phase.Finished) {
      if (at < bytes.length) this.#bufferRest(bytes, at);
      this.#send.pump();
      this.#finishIfIdle();
    }
    this.#receiving = false;
    this.#notifyOutput();
  }

  /** Returns what has to be written to the socket now. The segments go back to the pool afterwards. */
  takeOutput(): Segment[] {
    this.#awake = false;
    if (this.#phase !== Phase.Finished) {
      this.#sendDeferredAck();
      this.#finishIfIdle();
    }
    return this.#output.take();
  }

  /** Returns whether any response finished before its request. If so, call `resetEarlyEnded` after a grace period. */
  hasEndedEarly(): boolean {
    return this.#streams.hasEndedEarly();
  }

  /** Resets streams whose response is complete while the request is still open. */
  resetEarlyEnded(): void {
    if (this.#phase === Phase.Finished) return;
    this.#streams.resetEarlyEnded();
    this.#finishIfIdle();
    this.#notifyOutput();
  }

  /** Sets the number of bytes buffered in the socket. Call after each write and on 'drain'. */
  setBacklog(bytes: number): void {
    this.#send.backlogBytes = bytes;
    if (this.#phase === Phase.Finished) return;
    this.#send.pump();
    this.#notifyOutput();
  }

  /** Checks all timeouts. Call about once a second. */
  tick(nowMs: number) {
    if (this.#phase === Phase.Finished) return;
    const limits = this.#limits;
    if (this.#phase <= Phase.Settings && nowMs - this.#openedMs > limits.prefaceTimeoutMs) {
      return this.fail(ErrorCode.SettingsTimeout, 'timed out waiting for SETTINGS');
    }
    if (this.#blocks.collectingStreamId !== 0 && nowMs - this.#blockStartedMs > limits.headerBlockTimeoutMs) {
      return this.fail(ErrorCode.EnhanceYourCalm, 'timed out waiting for the end of a header block');
    }
    if (this.#phase === Phase.Draining && this.#streams.lastAcceptedId === frames.STREAM_ID_LARGEST) {
      if (nowMs - this.#shutdownMs > limits.keepaliveTimeoutMs) this.#announceLastStream();
    }
    if (this.#streams.hasResetIdleStream) return this.fail(ErrorCode.ProtocolError, 'RST_STREAM on an idle stream');
    if (this.#send.isStalled(nowMs)) return this.fail(ErrorCode.EnhanceYourCalm, 'peer is not reading responses');
    const action = this.#keepalive.tick(nowMs);
    if (action === 'dead') return this.fail(ErrorCode.NoError, 'keepalive ping timed out');
    if (action === 'ping') frames.sendPing(this.#output, false, Keepalive.data, 0);
    this.#confirmUpload();
    this.#sendDeferredAck();
    this.#finishIfIdle();
    this.#notifyOutput();
  }

  /**
   * Returns the connection's credit early. On a slow link, a client's keepalive ping waits behind its own upload, so
   * only these updates show the client that the server is alive. The minimum spares small requests the extra write.
   */
  #confirmUpload(): void {
    if (this.#receivedBytes >= UPLOAD_BYTES_MIN) this.#replenishWindow();
  }

  /** Sends a ping, and calls `acknowledged` when its ack arrives. Returns false unless the connection is open. */
  ping(acknowledged: () => void): boolean {
    if (this.#phase !== Phase.Open) return false;
    this.#pingCallbacks.push(acknowledged);
    frames.sendPing(this.#output, false, ROUND_TRIP_PING, 0);
    this.#notifyOutput();
    return true;
  }

  /** Starts a graceful shutdown: the connection closes once all in-flight streams have completed (§6.8). */
  shutdown() {
    if (this.#phase >= Phase.Draining) return;
    if (this.#phase !== Phase.Open) return this.fail(ErrorCode.NoError, 'shutdown');
    this.#phase = Phase.Draining;
    this.#shutdownMs = this.#options.clock();
    frames.sendGoaway(this.#output, frames.STREAM_ID_LARGEST, ErrorCode.NoError, '');
    frames.sendPing(this.#output, false, SHUTDOWN_PING, 0);
    this.#notifyOutput();
  }

  /** Raises a connection error: sends GOAWAY, aborts every stream and stops reading (§5.4.1). */
  fail(code: ErrorCode, text: string): void {
    if (this.#phase === Phase.Finished) return;
    const last = Math.min(this.#streams.lastStreamId, this.#streams.lastAcceptedId);
    frames.sendGoaway(this.#output, last, code, text);
    this.#finish(code);
  }

  /** Aborts every stream without sending anything. Call when the socket has closed. */
  abort(): void {
    if (this.#phase !== Phase.Finished) this.#finish(ErrorCode.NoError);
    this.#output.discard();
  }

  #finish(code: ErrorCode): void {
    this.#phase = Phase.Finished;
    this.#partial = new Uint8Array(0);
    this.#blocks.drop();
    this.#streams.abort(code);
    this.#awake = true;
    this.#options.wake();
  }

  #finishIfIdle(): void {
    if (this.#streams.size > 0 || this.#phase < Phase.Open) return;
    const drained = this.#phase === Phase.Draining && this.#streams.lastAcceptedId !== frames.STREAM_ID_LARGEST;
    if (drained || this.#goawayReceived) this.#finish(ErrorCode.NoError);
  }

  #notifyOutput(): void {
    if (this.#awake || this.#output.length === 0) return;
    this.#awake = true;
    this.#options.wake();
  }

  // Bytes to frames. --------------------------------------------------------------------------------------------------

  #readPreface(bytes: Uint8Array): number {
    const expected = frames.CLIENT_PREFACE;
    let at = 0;
    while (at < bytes.length && this.#prefaceSeen < expected.length) {
      if (bytes[at] !== expected[this.#prefaceSeen]) {
        this.fail(ErrorCode.ProtocolError, 'invalid connection preface');
        return bytes.length;
      }
      at += 1;
      this.#prefaceSeen += 1;
    }
    if (this.#prefaceSeen === expected.length) this.#phase = Phase.Settings;
    return at;
  }

  #bufferRest(bytes: Uint8Array, from: number): void {
    this.#bufferRange(bytes, from, bytes.length);
  }

  #bufferRange(bytes: Uint8Array, from: number, to: number): void {
    const length = this.#partialLength + to - from;
    if (length > this.#partial.length) {
      const grown = new Uint8Array(Math.max(length, Math.min(256 + length * 2, this.#limits.frameBytesMax)));
      grown.set(this.#partial.subarray(0, this.#partialLength));
      this.#partial = grown;
    }
    frames.copyInto(this.#partial, this.#partialLength, bytes, from, to);
    this.#partialLength = length;
  }

  /** Appends to the partial frame and handles it once it is complete. Returns the offset of the first unused byte. */
  #completePartial(bytes: Uint8Array, from: number): number {
    let at = Math.min(bytes.length, from + Math.max(0, FRAME_HEADER_BYTES - this.#partialLength));
    this.#bufferRange(bytes, from, at);
    if (this.#partialLength < FRAME_HEADER_BYTES) return at;
    const length = readUint24(this.#partial, 0);
    if (length > this.#limits.frameBytesMax) {
      this.fail(ErrorCode.FrameSizeError, 'frame larger than SETTINGS_MAX_FRAME_SIZE');
      return bytes.length;
    }
    const end = Math.min(bytes.length, at + FRAME_HEADER_BYTES + length - this.#partialLength);
    this.#bufferRange(bytes, at, end);
    at = end;
    if (this.#partialLength < FRAME_HEADER_BYTES + length) return at;
    const frame = this.#partial;
    this.#partialLength = 0;
    this.#handleFrame(frame, 0, length);
    return at;
  }

  #handleFrame(bytes: Uint8Array, at: number, length: number) {
    this.frames += 1;
    const type = bytes[at + 3]!;
    const flags = bytes[at + 4]!;
    const streamId = readUint31(bytes, at + 5);
    const from = at + FRAME_HEADER_BYTES;
    const to = from + length;
    if ((flags & Flag.EndStream) !== 0 && type <= FrameType.Headers) this.requests += 1;
    const collecting = this.#blocks.collectingStreamId;
    if (collecting !== 0 && (type !== FrameType.Continuation || streamId !== collecting)) {
      return this.fail(ErrorCode.ProtocolError, 'unexpected frame inside a header block');
    }
    if (this.#phase === Phase.Settings && (type !== FrameType.Settings || (flags & Flag.Ack) !== 0)) {
      return this.fail(ErrorCode.ProtocolError, 'the first frame is not SETTINGS');
    }
    switch (type) {
      case FrameType.Data:
        return this.#handleData(streamId, flags, bytes, from, to);
      case FrameType.Headers:
        return this.#handleHeaders(streamId, flags, bytes, from, to);
      case FrameType.Priority:
        return this.#handlePriority(streamId, bytes, from, length);
      case FrameType.RstStream:
        return this.#handleRstStream(streamId, bytes, from, length);
      case FrameType.Settings:
        return this.#handleSettings(streamId, flags, bytes, from, to);
      case FrameType.PushPromise:
        return this.fail(ErrorCode.ProtocolError, 'PUSH_PROMISE from a client');
      case FrameType.Ping:
        return this.#handlePing(streamId, flags, bytes, from, length);
      case FrameType.Goaway:
        return this.#handleGoaway(streamId, length);
      case FrameType.WindowUpdate:
        return this.#handleWindowUpdate(streamId, bytes, from, length);
      case FrameType.Continuation:
        return this.#handleContinuation(streamId, flags, bytes, from, to);
      default:
        this.#countNoopFrame();
    }
  }

  // Stream frames. ----------------------------------------------------------------------------------------------------

  #handleData(streamId: number, flags: number, bytes: Uint8Array, from: number, to: number) {
    if (streamId === 0) return this.fail(ErrorCode.ProtocolError, 'DATA on stream 0');
    const frameBytes = to - from;
    if (frameBytes > this.#receiveWindow) return this.fail(ErrorCode.FlowControlError, 'connection window exceeded');
    this.#receiveWindow -= frameBytes;
    this.#receivedBytes += frameBytes;
    if (this.#receivedBytes * 2 >= this.#limits.connectionWindowBytes) this.#replenishWindow();
    let first = from;
    let last = to;
    if ((flags & Flag.Padded) !== 0) {
      if (frameBytes === 0) return this.fail(ErrorCode.FrameSizeError, 'DATA without its padding length');
      first += 1;
      last -= bytes[from]!;
      if (last < first) return this.fail(ErrorCode.ProtocolError, 'DATA padding longer than its frame');
    }
    this.#streams.data(streamId, (flags & Flag.EndStream) !== 0, bytes, first, last, frameBytes);
  }

  #replenishWindow(): void {
    frames.sendWindowUpdate(this.#output, 0, this.#receivedBytes);
    this.#receiveWindow += this.#receivedBytes;
    this.#receivedBytes = 0;
  }

  #handleHeaders(streamId: number, flags: number, bytes: Uint8Array, from: number, to: number) {
    if (streamId === 0) return this.fail(ErrorCode.ProtocolError, 'HEADERS on stream 0');
    let first = from;
    let last = to;
    if ((flags & Flag.Padded) !== 0) {
      if (first === last) return this.fail(ErrorCode.FrameSizeError, 'HEADERS without its padding length');
      last -= bytes[first]!;
      first += 1;
      if (last < first) return this.fail(ErrorCode.ProtocolError, 'HEADERS padding longer than its frame');
    }
    if ((flags & Flag.Priority) !== 0) {
      if (last - first < 5) return this.fail(ErrorCode.FrameSizeError, 'HEADERS without its priority');
      const dependsOn = readUint31(bytes, first);
      first += 5;
      if (dependsOn === streamId) return this.fail(ErrorCode.ProtocolError, 'a stream depends on itself');
    }
    const endStream = (flags & Flag.EndStream) !== 0;
    if ((flags & Flag.EndHeaders) !== 0) return this.#streams.headers(streamId, endStream, bytes, first, last);
    this.#blockStartedMs = this.#options.clock();
    if (!this.#blocks.begin(streamId, endStream, bytes, first, last)) this.#failBlockTooLarge();
  }

  #handleContinuation(streamId: number, flags: number, bytes: Uint8Array, from: number, to: number) {
    if (this.#blocks.collectingStreamId === 0) return this.fail(ErrorCode.ProtocolError, 'unexpected CONTINUATION');
    if (!this.#blocks.add(bytes, from, to)) return this.#failBlockTooLarge();
    if ((flags & Flag.EndHeaders) === 0) return;
    const endStream = this.#blocks.collectingEndStream;
    const block = this.#blocks.finish();
    this.#streams.headers(streamId, endStream, block, 0, block.length);
  }

  #failBlockTooLarge(): void {
    this.fail(ErrorCode.EnhanceYourCalm, 'header block too large');
  }

  #handlePriority(streamId: number, bytes: Uint8Array, from: number, length: number) {
    if (streamId === 0) return this.fail(ErrorCode.ProtocolError, 'PRIORITY on stream 0');
    if (length !== 5) return this.fail(ErrorCode.FrameSizeError, 'invalid PRIORITY length');
    if (readUint31(bytes, from) === streamId) return this.#streams.selfDependency(streamId);
    this.#countNoopFrame();
  }

  #handleRstStream(streamId: number, bytes: Uint8Array, from: number, length: number) {
    if (streamId === 0) return this.fail(ErrorCode.ProtocolError, 'RST_STREAM on stream 0');
    if (length !== 4) return this.fail(ErrorCode.FrameSizeError, 'invalid RST_STREAM length');
    this.#streams.rstStream(streamId, readUint32(bytes, from));
  }

  // Connection frames. ------------------------------------------------------------------------------------------------

  #handleSettings(streamId: number, flags: number, bytes: Uint8Array, from: number, to: number) {
    if (streamId !== 0) return this.fail(ErrorCode.ProtocolError, 'SETTINGS on a stream');
    if ((flags & Flag.Ack) !== 0) {
      if (from !== to) return this.fail(ErrorCode.FrameSizeError, 'SETTINGS ack with a payload');
      return this.#countNoopFrame();
    }
    if ((to - from) % 6 !== 0) return this.fail(ErrorCode.FrameSizeError, 'invalid SETTINGS length');
    if (to - from > 6 * this.#limits.settingsPerFrameMax) {
      return this.fail(ErrorCode.EnhanceYourCalm, 'too many settings in one frame');
    }
    if (!this.#rateLimits.settings.tryTake()) return this.fail(ErrorCode.EnhanceYourCalm, 'too many SETTINGS');
    for (let at = from; at < to; at += 6) {
      const id = readUint16(bytes, at);
      const value = readUint32(bytes, at + 2);
      const error = settingError(id, value);
      if (error !== undefined) return this.fail(error, `invalid value ${value} for setting ${id}`);
      this.#apply(id, value);
    }
    if (this.#phase === Phase.Finished) return;
    frames.sendSettingsAck(this.#output);
    if (this.#phase === Phase.Settings) this.#phase = Phase.Open;
  }

  #apply(id: number, value: number): void {
    if (id === Setting.HeaderTableSize) {
      this.#send.encoder.setTableBytesMax(value);
    } else if (id === Setting.InitialWindowSize) {
      const deltaBytes = value - this.#send.initialWindowBytes;
      this.#send.initialWindowBytes = value;
      this.#streams.initialWindowChanged(deltaBytes);
    } else if (id === Setting.MaxFrameSize) {
      this.#send.frameBytesMax = Math.min(value, frames.FRAME_BYTES_DEFAULT);
    }
  }

  #handlePing(streamId: number, flags: number, bytes: Uint8Array, from: number, length: number) {
    if (streamId !== 0) return this.fail(ErrorCode.ProtocolError, 'PING on a stream');
    if (length !== 8) return this.fail(ErrorCode.FrameSizeError, 'invalid PING length');
    if ((flags & Flag.Ack) !== 0) return this.#handlePingAck(bytes, from);
    if (!this.#rateLimits.pings.tryTake()) return this.fail(ErrorCode.EnhanceYourCalm, 'too many PINGs');
    if (this.#limits.pingIntervalMsMin > 0) {
      const nowMs = this.#options.clock();
      const { dataFrames, headerBlocks } = this.#send;
      if (!this.#keepalive.mayPing(nowMs, this.#streams.size > 0, dataFrames + headerBlocks)) {
        return this.fail(ErrorCode.EnhanceYourCalm, 'too_many_pings');
      }
    }
    this.#sendDeferredAck();
    if (hasPayload(BDP_PING, bytes, from)) this.#hasDeferredAck = true;
    else frames.sendPing(this.#output, true, bytes, from);
  }

  #sendDeferredAck(): void {
    if (this.#hasDeferredAck) frames.sendPing(this.#output, true, BDP_PING, 0);
    this.#hasDeferredAck = false;
  }

  #handlePingAck(bytes: Uint8Array, from: number) {
    const acknowledged = hasPayload(ROUND_TRIP_PING, bytes, from) ? this.#pingCallbacks.shift() : undefined;
    if (acknowledged !== undefined) return acknowledged();
    const isShutdownAck = this.#phase === Phase.Draining && hasPayload(SHUTDOWN_PING, bytes, from);
    if (isShutdownAck && this.#streams.lastAcceptedId === frames.STREAM_ID_LARGEST) return this.#announceLastStream();
    this.#countNoopFrame();
  }

  /**
   * Sends the second GOAWAY of a shutdown. The peer has seen the first, so every stream it opened before that is known.
   */
  #announceLastStream(): void {
    this.#streams.lastAcceptedId = this.#streams.lastStreamId;
    frames.sendGoaway(this.#output, this.#streams.lastStreamId, ErrorCode.NoError, '');
  }

  #handleGoaway(streamId: number, length: number) {
    if (streamId !== 0) return this.fail(ErrorCode.ProtocolError, 'GOAWAY on a stream');
    if (length < 8) return this.fail(ErrorCode.FrameSizeError, 'invalid GOAWAY length');
    this.#goawayReceived = true;
  }

  #handleWindowUpdate(streamId: number, bytes: Uint8Array, from: number, length: number) {
    if (length !== 4) return this.fail(ErrorCode.FrameSizeError, 'invalid WINDOW_UPDATE length');
    if (this.#send.dataFrames !== this.#dataFramesCredited) {
      this.#rateLimits.dataSent(this.#send.dataFrames - this.#dataFramesCredited);
      this.#dataFramesCredited = this.#send.dataFrames;
    }
    if (!this.#rateLimits.windowUpdates.tryTake())
      return this.fail(ErrorCode.EnhanceYourCalm, 'too many WINDOW_UPDATEs');
    const increment = readUint31(bytes, from);
    if (streamId !== 0) return this.#streams.windowUpdate(streamId, increment);
    if (increment === 0) return this.fail(ErrorCode.ProtocolError, 'WINDOW_UPDATE with a zero increment');
    if (!this.#send.widenConnection(increment)) this.fail(ErrorCode.FlowControlError, 'connection window overflow');
  }

  #countNoopFrame(): void {
    if (!this.#rateLimits.noopFrames.tryTake()) this.fail(ErrorCode.EnhanceYourCalm, 'too many frames without effect');
  }
}

function hasPayload(ping: Uint8Array, bytes: Uint8Array, from: number): boolean {
  return ping.every((byte, index) => byte === bytes[from + index]);
}
