/**
 * A scripted client for the pure Connection. It sends valid or invalid frames and parses the server's output.
 *
 * Everything is synchronous and in memory: after `send`, `frames` returns the response. The test controls the clock.
 */
import assert from 'node:assert/strict';
import { Connection, Phase } from '../../src/http2/connection.js';
import {
  CLIENT_PREFACE,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  readUint16,
  readUint24,
  readUint31,
  readUint32,
  Setting,
  writeFrameHeader,
} from '../../src/http2/frames.js';
import { Decoder } from '../../src/http2/hpack/decoder.js';
import { HeaderSet } from '../../src/http2/hpack/encoder.js';
import type { HeaderField } from '../../src/http2/hpack/field.js';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../src/http2/limits.js';
import { SegmentPool } from '../../src/http2/output.js';
import type { RequestHead } from '../../src/http2/request-head.js';
import type { SharedUnsent } from '../../src/http2/send-side.js';
import type { ResetCause, Stream, StreamReceiver } from '../../src/http2/stream.js';

export type Fields = readonly (readonly [name: string, value: string])[];

export const OK_HEADERS = new HeaderSet([[':status', '200']], [], true);
export const END_TRAILERS = new HeaderSet([['grpc-status', '0']], ['grpc-status'], true);

/** A POST as gRPC sends it. */
export const POST: Fields = [
  [':method', 'POST'],
  [':scheme', 'http'],
  [':path', '/service/Method'],
  [':authority', 'localhost'],
  ['content-type', 'application/grpc'],
  ['te', 'trailers'],
];

/** A frame that the connection sent. */
export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload: Uint8Array;
}

/** An accepted request that records every event of its stream. */
export class Request implements StreamReceiver {
  readonly stream: Stream;
  readonly head: RequestHead;
  readonly received: number[] = [];
  ended = false;
  trailers: readonly HeaderField[] = [];
  resets: { cause: ResetCause; code: number }[] = [];
  drains = 0;
  /** The values reported for an incomplete message. */
  heldBytes = 0;
  missingBytes = 0;
  dataHook: (() => void) | undefined = undefined;
  endHook: (() => void) | undefined = undefined;
  writableHook: (() => void) | undefined = undefined;

  constructor(stream: Stream, head: RequestHead) {
    this.stream = stream;
    this.head = head;
  }

  onData(bytes: Uint8Array, from: number, to: number): void {
    assert.ok(to > from, 'onData was called with no data');
    assert.ok(!this.ended && this.resets.length === 0, 'data after the end');
    for (let at = from; at < to; at += 1) this.received.push(bytes[at]!);
    this.dataHook?.();
  }

  onEnd(trailers: readonly HeaderField[]): void {
    assert.ok(!this.ended && this.resets.length === 0, 'a second end');
    this.ended = true;
    this.trailers = trailers;
    this.endHook?.();
  }

  onReset(cause: ResetCause, code: number): void {
    this.resets.push({ cause, code });
    assert.equal(this.resets.length, 1, 'reset twice');
  }

  onWritable(): void {
    this.drains += 1;
    this.writableHook?.();
  }

  /** Responds with headers, `text` and trailers. */
  respond(text = 'ok'): void {
    this.stream.respond(OK_HEADERS, new Uint8Array(0), octets(text), END_TRAILERS, false);
    this.stream.release();
  }
}

export class Peer {
  readonly connection: Connection;
  readonly requests: Request[] = [];
  readonly decoder = new Decoder(4_096);
  nowMs = 1_000;
  wakes = 0;
  /** The backpressure changes that the connection reported, in order. */
  readonly backpressure: boolean[] = [];
  /** Called synchronously for each new request. */
  onRequest: ((request: Request) => void) | undefined = undefined;
  readonly pool = new SegmentPool(2 ** 19);

  /** `accept` replaces the recording of requests. */
  constructor(
    limits: Partial<Http2Limits> = {},
    accept = (stream: Stream, head: RequestHead): StreamReceiver => this.#record(stream, head),
    shared: SharedUnsent = { bytes: 0 },
  ) {
    this.connection = new Connection({
      limits: { ...HTTP2_LIMITS_DEFAULT, ...limits },
      clock: () => this.nowMs,
      pool: this.pool,
      shared,
      accept,
      onBackpressure: isBackpressured => this.backpressure.push(isBackpressured),
      wake: () => {
        this.wakes += 1;
      },
    });
  }

  /** Returns a peer that has completed the handshake. */
  static open(
    limits: Partial<Http2Limits> = {},
    settings: readonly (readonly [number, number])[] = [],
    shared?: SharedUnsent,
  ): Peer {
    const peer = new Peer(limits, undefined, shared);
    peer.handshake(settings);
    return peer;
  }

  /** Performs the handshake and discards its frames. */
  handshake(settings: readonly (readonly [number, number])[] = []): void {
    this.send(CLIENT_PREFACE, settingsFrame(settings));
    const types = this.frames().map(frame => frame.type);
    assert.deepEqual([types[0], types.at(-1)], [FrameType.Settings, FrameType.Settings]);
    assert.equal(this.connection.phase, Phase.Open);
  }

  #record(stream: Stream, head: RequestHead): Request {
    const request = new Request(stream, head);
    this.requests.push(request);
    this.onRequest?.(request);
    return request;
  }

  get request(): Request {
    assert.equal(this.requests.length, 1, 'exactly one request');
    return this.requests[0]!;
  }

  /** Sends bytes in one chunk. */
  send(...parts: Uint8Array[]): void {
    this.connection.receive(joined(parts));
  }

  /** Returns the frames that the connection has sent since the last call. */
  frames(): Frame[] {
    const parts: Uint8Array[] = [];
    for (const segment of this.connection.takeOutput()) {
      parts.push(segment.bytes.slice(0, segment.length));
      this.pool.give(segment.bytes);
    }
    return parseFrames(joined(parts));
  }

  /** Asserts that exactly one pending frame has this type, and returns it. */
  expectFrame(type: number): Frame {
    const frames = this.frames();
    const found = frames.filter(frame => frame.type === type);
    assert.equal(found.length, 1, `one frame of type ${type} among types ${frames.map(frame => frame.type)}`);
    return found[0]!;
  }

  /** Asserts that the connection closed with this error code. */
  expectGoaway(code: number): void {
    const goaway = this.expectFrame(FrameType.Goaway);
    assert.equal(readUint32(goaway.payload, 4), code, `GOAWAY debug data: ${text(goaway.payload.subarray(8))}`);
    assert.equal(this.connection.phase, Phase.Finished);
    assert.equal(this.connection.streams, 0);
  }

  /** Asserts that the stream was reset with this code and the connection is still open. */
  expectReset(streamId: number, code: number): void {
    const reset = this.expectFrame(FrameType.RstStream);
    assert.equal(reset.streamId, streamId);
    assert.equal(readUint32(reset.payload, 0), code);
    this.expectAlive();
  }

  /** Asserts that the connection acknowledges a ping and sends nothing else. */
  expectAlive(): void {
    const data = [1, 2, 3, 4, 5, 6, 7, 8];
    this.send(frame(FrameType.Ping, 0, 0, data));
    const frames = this.frames();
    assert.deepEqual(
      frames.map(({ type, flags, payload }) => [type, flags, [...payload]]),
      [[FrameType.Ping, Flag.Ack, data]],
    );
  }

  /** The fields of a HEADERS frame that the connection sent. */
  fields(headers: Frame): [string, string][] {
    assert.equal(headers.type, FrameType.Headers);
    const fields: [string, string][] = [];
    const error = this.decoder.decode(headers.payload, 0, headers.payload.length, {
      field: ({ name, value }) => fields.push([name, value]),
    });
    assert.equal(error, undefined);
    return fields;
  }
}

/** Builds a frame with a valid header. */
export function frame(type: number, flags: number, streamId: number, payload: ArrayLike<number> = []): Uint8Array {
  const bytes = new Uint8Array(FRAME_HEADER_BYTES + payload.length);
  bytes.set(payload, writeFrameHeader(bytes, 0, payload.length, type, flags, streamId));
  return bytes;
}

/** HEADERS with END_HEADERS. */
export function headersFrame(streamId: number, endStream: boolean, fields: Fields = POST): Uint8Array {
  return frame(FrameType.Headers, Flag.EndHeaders | (endStream ? Flag.EndStream : 0), streamId, block(fields));
}

export function dataFrame(streamId: number, endStream: boolean, payload: ArrayLike<number>): Uint8Array {
  return frame(FrameType.Data, endStream ? Flag.EndStream : 0, streamId, payload);
}

export function settingsFrame(settings: readonly (readonly [number, number])[]): Uint8Array {
  return frame(
    FrameType.Settings,
    0,
    0,
    settings.flatMap(([id, value]) => [id >>> 8, id & 255, ...uint32(value)]),
  );
}

export function windowUpdateFrame(streamId: number, bytes: number): Uint8Array {
  return frame(FrameType.WindowUpdate, 0, streamId, uint32(bytes));
}

export function rstStreamFrame(streamId: number, code: number): Uint8Array {
  return frame(FrameType.RstStream, 0, streamId, uint32(code));
}

/** Encodes fields as HPACK literals without indexing. */
export function block(fields: Fields): number[] {
  // flatMap would copy the bytes one by one.
  return ([] as number[]).concat(...fields.map(([name, value]) => [0].concat(literal(name), literal(value))));
}

export function literal(value: string): number[] {
  const length = value.length < 127 ? [value.length] : [127, ...varint(value.length - 127)];
  return [...length, ...octets(value)];
}

export function varint(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)];
}

export function uint32(value: number): number[] {
  return [(value >>> 24) & 255, (value >>> 16) & 255, (value >>> 8) & 255, value & 255];
}

function octets(value: string): Uint8Array {
  return new Uint8Array(Buffer.from(value, 'latin1'));
}

export function text(bytes: ArrayLike<number>): string {
  return String.fromCharCode(...Array.from(bytes));
}

export function hex(value: string): Uint8Array {
  return Uint8Array.from(value.replace(/\s/g, '').match(/../g) ?? [], octet => Number.parseInt(octet, 16));
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** Parses the payload of a SETTINGS frame. */
export function settingsOf(payload: Uint8Array): Map<number, number> {
  const settings = new Map<number, number>();
  for (let at = 0; at < payload.length; at += 6) settings.set(readUint16(payload, at), readUint32(payload, at + 2));
  return settings;
}

export function parseFrames(bytes: Uint8Array): Frame[] {
  const frames: Frame[] = [];
  let at = 0;
  while (at < bytes.length) {
    const length = readUint24(bytes, at);
    const from = at + FRAME_HEADER_BYTES;
    assert.ok(from + length <= bytes.length, 'truncated frame');
    frames.push({
      type: bytes[at + 3]!,
      flags: bytes[at + 4]!,
      streamId: readUint31(bytes, at + 5),
      payload: bytes.slice(from, from + length),
    });
    at = from + length;
  }
  return frames;
}

export { Flag, FrameType, Phase, readUint32, Setting };
