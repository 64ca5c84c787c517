/**
 * Precomputes the bytes that a load connection sends: the preface and the requests.
 *
 * A request is one HEADERS frame and one DATA frame. The first request on a connection adds its header fields to the
 * server's HPACK table. In all later ones, each field is a one-byte reference to the table (RFC 7541 §6.1).
 */
import {
  CLIENT_PREFACE,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  Setting,
  WINDOW_BYTES_DEFAULT,
  WINDOW_BYTES_LARGEST,
  writeFrameHeader,
  writeUint16,
  writeUint32,
} from '../http2/frames.js';
import { Encoder, HeaderSet } from '../http2/hpack/encoder.js';
import type { RequestTemplate } from './request-templates.js';
import type { Route } from './route.js';

export interface PreparedRequest {
  readonly bytes: Buffer;
  /** The offset of the DATA frame's stream id. That of the HEADERS frame is at offset 5. */
  readonly dataStreamIdAt: number;
  /** The offset of the gRPC prefix and message. */
  readonly bodyAt: number;
  /** The number of bytes that count against the flow-control window. */
  readonly dataBytes: number;
}

/** Returns the connection preface, the settings, and an update that maximizes the connection's receive window. */
export function preface(streamWindowBytes: number): Buffer {
  const settings = Buffer.alloc(6);
  writeUint16(settings, 0, Setting.InitialWindowSize);
  writeUint32(settings, 2, streamWindowBytes);
  const window = Buffer.alloc(4);
  writeUint32(window, 0, WINDOW_BYTES_LARGEST - WINDOW_BYTES_DEFAULT);
  return Buffer.concat([
    CLIENT_PREFACE,
    frame(FrameType.Settings, 0, 0, settings),
    frame(FrameType.WindowUpdate, 0, 0, window),
  ]);
}

/** The header fields of all requests on one connection. */
export class RequestHead {
  /** The block of stream 1, which fills the server's table. */
  readonly #first: Uint8Array;
  readonly #later: Uint8Array;

  /** `token` is empty without authentication. */
  constructor(path: string, { address, tls }: Route, token: string) {
    const encoder = new Encoder();
    const fields = new HeaderSet(
      [
        [':method', 'POST'],
        [':scheme', tls === undefined ? 'http' : 'https'],
        [':path', path],
        [':authority', address.authority],
        ['content-type', 'application/grpc'],
        ['te', 'trailers'],
        ...(token === '' ? [] : [['token', token] as const]),
      ],
      [':path', ':authority', 'content-type', 'te', 'token'],
    );
    this.#first = encoder.block(fields).slice();
    this.#later = encoder.block(fields).slice();
  }

  /** Returns the HEADERS frame that opens a stream. */
  open(stream: number): Buffer {
    return frame(FrameType.Headers, Flag.EndHeaders, stream, stream === 1 ? this.#first : this.#later);
  }

  /** Prepares a whole request. The result for a stream other than 1 serves for any such stream. */
  prepare(stream: number, template: RequestTemplate): PreparedRequest {
    const headers = this.open(stream);
    const data = frame(FrameType.Data, Flag.EndStream, stream, template.body);
    return {
      bytes: Buffer.concat([headers, data]),
      dataStreamIdAt: headers.length + 5,
      bodyAt: headers.length + data.length - template.body.length,
      dataBytes: template.body.length,
    };
  }
}

/** Encodes one frame. */
export function frame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.alloc(FRAME_HEADER_BYTES + payload.length);
  bytes.set(payload, writeFrameHeader(bytes, 0, payload.length, type, flags, stream));
  return bytes;
}
