/**
 * The client's end of an HTTP/2 connection (RFC 9113), on a connected socket. It has no timeouts, and refuses pushes.
 *
 *     wait for SETTINGS ──> open ── GOAWAY, or the last stream id ──> no new requests ── destroy() ──> closed
 *
 * The end of the socket, a violation of the protocol and a GOAWAY with an error close the session in any state.
 *
 * Listeners run while frames are read, and may start or cancel streams or destroy the session.
 */
import type { Socket } from 'node:net';
import { InFlightMap } from '../../base/in-flight-map.js';
import { ErrorCode } from '../../http2/error-codes.js';
import {
  CLIENT_PREFACE,
  Flag,
  FrameType,
  readUint16,
  readUint31,
  readUint32,
  Setting,
  STREAM_ID_LARGEST,
  sendGoaway,
  sendPing,
  sendSettings,
  sendSettingsAck,
  sendWindowUpdate,
  WINDOW_BYTES_DEFAULT,
} from '../../http2/frames.js';
import type { HeaderSet } from '../../http2/hpack/encoder.js';
import { settingError } from '../../http2/settings.js';
import type { Clock } from '../../runtime/clock.js';
import { createDeferred } from '../../runtime/deferred.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { ConnectionError, type Frame, FrameReader, stripPadding } from './frame-reader.js';
import { HeaderReader } from './header-reader.js';
import { Sender } from './sender.js';
import {
  ClientStream,
  type RequestStream,
  type ResponseListener,
  STREAM_WINDOW_BYTES,
  type StreamOwner,
} from './stream.js';

/**
 * Connection credit is returned on arrival, so a paused stream does not hold back the others, and this window bounds no
 * memory. Credit is returned only after half a window, so it must be larger than a stream's.
 */
const CONNECTION_WINDOW_BYTES = 4 * STREAM_WINDOW_BYTES;
export const CLOSED_IN_HANDSHAKE = 'the server closed the connection during the handshake';
const PING_DATA = new Uint8Array(8);

export interface SessionListener {
  /** Called before the streams after `lastStreamId`, which the server has not processed, are reset. */
  onGoaway(code: ErrorCode, lastStreamId: number, debugText: string): void;
  /** Called after the server has sent settings. */
  onSettings(): void;
  /** Called once, after the open streams have been reset. */
  onClose(): void;
}

/** An established session, as the gRPC client sees it. A simulation has its own implementation. */
export interface Session {
  listener: SessionListener | undefined;
  readonly bytesRead: number;
  readonly acceptsRequests: boolean;
  readonly isClosed: boolean;
  /** The server's limit on concurrent streams. */
  readonly streamsMax: number;
  /** Opens a stream with the fields of all `headers`. It waits while the server's limit on streams is reached. */
  request(headers: readonly HeaderSet[], listener: ResponseListener): RequestStream;
  /** Sends a ping. Only the latest callback is kept. */
  ping(onResponse: () => void): void;
  /** Closes the socket without waiting for the server. */
  destroy(): void;
}

export class ClientSession implements Session, StreamOwner {
  listener: SessionListener | undefined;
  bytesRead = 0;
  isClosed = false;
  streamsMax = Number.POSITIVE_INFINITY;
  readonly clock: Clock;
  readonly sender: Sender;
  readonly #socket: Socket;
  readonly #frames = new FrameReader(frame => this.#onFrame(frame));
  readonly #headers = new HeaderReader();
  readonly #ready = createDeferred();
  /** The streams that the server knows. */
  readonly #streams = new InFlightMap<ClientStream>();
  /** The streams that wait for the server's limit, in the order of their ids. */
  readonly #queued = new Map<ClientStream, readonly HeaderSet[]>();
  #nextStreamId: number;
  #lastOpenedId = 0;
  #hasGoaway = false;
  /** The DATA bytes since the last update of the connection's window. */
  #receivedBytes = 0;
  #onPingResponse: (() => void) | undefined;

  /** Sends the preface. `firstStreamId` is for tests. */
  constructor(socket: Socket, clock: Clock, firstStreamId = 1) {
    this.clock = clock;
    this.#socket = socket;
    this.#nextStreamId = firstStreamId;
    this.sender = new Sender(socket, clock);
    const output = this.sender.prepareOutput();
    const at = output.reserve(CLIENT_PREFACE.length);
    output.bytes.set(CLIENT_PREFACE, at);
    sendSettings(output, [
      [Setting.EnablePush, 0],
      [Setting.InitialWindowSize, STREAM_WINDOW_BYTES],
    ]);
    sendWindowUpdate(output, 0, CONNECTION_WINDOW_BYTES - WINDOW_BYTES_DEFAULT);
    const onEnd = (): void => this.#close(undefined);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', error => this.#close(undefined, error));
    socket.on('end', onEnd).on('close', onEnd);
  }

  /** Resolves when the server's first SETTINGS frame has arrived. Rejects if the session closes first. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  get acceptsRequests(): boolean {
    // Stream ids have 31 bits and are never reused.
    return !this.isClosed && !this.#hasGoaway && this.#nextStreamId <= STREAM_ID_LARGEST;
  }

  request(headers: readonly HeaderSet[], listener: ResponseListener): RequestStream {
    const stream = new ClientStream(this.#nextStreamId, this, listener);
    this.#nextStreamId += 2;
    if (this.#queued.size === 0 && this.#streams.size < this.streamsMax) this.#open(stream, headers);
    else this.#queued.set(stream, headers);
    return stream;
  }

  ping(onResponse: () => void): void {
    this.#onPingResponse = onResponse;
    sendPing(this.sender.prepareOutput(), false, PING_DATA, 0);
  }

  destroy(): void {
    this.#close(ErrorCode.NoError);
  }

  release(stream: ClientStream): void {
    if (!this.#streams.delete(stream.id)) this.#queued.delete(stream);
    if (this.#queued.size > 0) this.#openQueued();
  }

  #open(stream: ClientStream, headers: readonly HeaderSet[]): void {
    this.#streams.set(stream.id, stream);
    this.#lastOpenedId = stream.id;
    this.sender.open(stream.body, headers);
  }

  #openQueued(): void {
    for (const [stream, headers] of this.#queued) {
      if (this.#streams.size >= this.streamsMax || this.#hasGoaway || this.isClosed) return;
      this.#queued.delete(stream);
      this.#open(stream, headers);
    }
  }

  #onData(chunk: Buffer): void {
    keepNodeTicksRunning();
    this.bytesRead += chunk.length;
    try {
      this.#frames.read(chunk);
    } catch (error) {
      if (error instanceof ConnectionError)
        return this.#close(error.errorCode, new Error(`Protocol error: ${error.message}`));
      // A listener has thrown. The process may survive that, but the rest of the chunk is lost.
      this.#close(ErrorCode.InternalError);
      throw error;
    }
  }

  #onFrame(frame: Frame): void {
    if (this.isClosed) return;
    const { type, flags, streamId, bytes, from, to } = frame;
    const { continuedStreamId } = this.#headers;
    const isContinuation = type === FrameType.Continuation;
    if (continuedStreamId === 0 ? isContinuation : !isContinuation || streamId !== continuedStreamId)
      throw new ConnectionError(ErrorCode.ProtocolError, 'a header block with a missing or stray CONTINUATION frame');
    switch (type) {
      case FrameType.Data:
        return this.#onDataFrame(frame);
      case FrameType.Headers:
      case FrameType.Continuation:
        return this.#onHeadersFrame(frame);
      case FrameType.RstStream:
        checkLength(frame, to - from === 4);
        return this.#findStream(streamId)?.abort(readUint32(bytes, from));
      case FrameType.WindowUpdate:
        checkLength(frame, to - from === 4);
        if (streamId === 0) return this.sender.addCredit(readUint31(bytes, from));
        return this.#findStream(streamId)?.onWindowUpdate(readUint31(bytes, from));
      case FrameType.Settings:
        checkConnectionFrame(frame, (flags & Flag.Ack) === 0 ? (to - from) % 6 === 0 : to === from);
        return (flags & Flag.Ack) === 0 ? this.#onSettings(frame) : undefined;
      case FrameType.Ping:
        checkConnectionFrame(frame, to - from === 8);
        return (flags & Flag.Ack) === 0 ? sendPing(this.sender.prepareAck(), true, bytes, from) : this.#onPingAck();
      case FrameType.Goaway:
        checkConnectionFrame(frame, to - from >= 8);
        return this.#onGoaway(frame);
      case FrameType.PushPromise:
        throw new ConnectionError(ErrorCode.ProtocolError, 'a PUSH_PROMISE frame');
    }
  }

  /** Returns undefined for a closed stream, whose frames may still be in flight. */
  #findStream(id: number): ClientStream | undefined {
    if (id % 2 === 0 || id > this.#lastOpenedId)
      throw new ConnectionError(ErrorCode.ProtocolError, `a frame for stream ${id}, which was never opened`);
    return this.#streams.get(id);
  }

  #onDataFrame(frame: Frame): void {
    const frameBytes = frame.to - frame.from;
    this.#receivedBytes += frameBytes;
    if (this.#receivedBytes >= CONNECTION_WINDOW_BYTES / 2) {
      sendWindowUpdate(this.sender.prepareOutput(), 0, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    stripPadding(frame);
    this.#findStream(frame.streamId)?.onData(frame, frameBytes, (frame.flags & Flag.EndStream) !== 0);
  }

  #onHeadersFrame(frame: Frame): void {
    const stream = this.#findStream(frame.streamId);
    if (frame.type === FrameType.Headers) stripPadding(frame);
    // The block of a closed stream is decoded too, because it may change the HPACK table.
    const fields = this.#headers.read(frame);
    if (fields !== undefined) stream?.onHeaders(fields, this.#headers.endsStream);
  }

  #onSettings({ bytes, from, to }: Frame): void {
    const { sender } = this;
    for (let at = from; at < to; at += 6) {
      const id = readUint16(bytes, at);
      const value = readUint32(bytes, at + 2);
      const code = settingError(id, value);
      if (code !== undefined) throw new ConnectionError(code, `the value ${value} for setting ${id}`);
      if (id === Setting.HeaderTableSize) sender.encoder.setTableBytesMax(value);
      else if (id === Setting.MaxConcurrentStreams) this.streamsMax = value;
      else if (id === Setting.InitialWindowSize) sender.initialWindowBytes = value;
    }
    sendSettingsAck(sender.prepareAck());
    for (const { body } of this.#streams.values()) sender.send(body);
    this.#openQueued();
    this.#ready.resolve();
    this.listener?.onSettings();
  }

  #onPingAck(): void {
    const onResponse = this.#onPingResponse;
    this.#onPingResponse = undefined;
    onResponse?.();
  }

  #onGoaway({ bytes, from, to }: Frame): void {
    // The first GOAWAY of a graceful shutdown has the largest id, but the queued streams can no longer be opened.
    const lastStreamId = Math.min(readUint31(bytes, from), this.#lastOpenedId);
    const code = readUint32(bytes, from + 4);
    this.#hasGoaway = true;
    this.listener?.onGoaway(code, lastStreamId, bytes.toString('latin1', from + 8, to));
    this.#abortStreams(lastStreamId, ErrorCode.RefusedStream);
    if (code !== ErrorCode.NoError) this.destroy();
  }

  #abortStreams(afterId: number, code: ErrorCode): void {
    for (const stream of [...this.#streams.values(), ...this.#queued.keys()])
      if (stream.id > afterId) stream.abort(code);
  }

  /** Sends a GOAWAY with `code` unless that is undefined. The write is lost if the socket cannot take it at once. */
  #close(code: ErrorCode | undefined, cause = new Error(CLOSED_IN_HANDSHAKE)): void {
    if (this.isClosed) return;
    this.isClosed = true;
    keepNodeTicksRunning();
    if (code !== undefined) {
      sendGoaway(this.sender.prepareOutput(), 0, code, '');
      this.sender.flush();
    }
    this.#socket.destroy();
    this.#ready.reject(cause);
    this.#abortStreams(0, ErrorCode.Cancel);
    this.listener?.onClose();
  }
}

function checkLength({ type, from, to }: Frame, isValid: boolean): void {
  if (!isValid) throw new ConnectionError(ErrorCode.FrameSizeError, `a frame of type ${type} with ${to - from} bytes`);
}

function checkConnectionFrame(frame: Frame, hasValidLength: boolean): void {
  checkLength(frame, hasValidLength);
  if (frame.streamId !== 0)
    throw new ConnectionError(ErrorCode.ProtocolError, `a frame of type ${frame.type} on a stream`);
}
