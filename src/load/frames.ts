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

export interface PreparedRequest {
  readonly bytes: Buffer;
  /** The offset of the DATA frame's stream id. That of the HEADERS frame is at offset 5. */
  readonly dataStreamIdAt: number;
  /** The offset of the gRPC prefix and message. */
  readonly bodyAt: number;
  /** The number of bytes that count against the flow-control window. */
  readonly dataBytes: number;
}

/** The header fields that are not in HPACK's static table, in the order in which the first request adds them. */
export interface RequestHead {
  readonly path: string;
  readonly authority: string;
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

/** Prepares the request on stream 1, whose header fields are literals that are added to the table. */
export function firstRequest(head: RequestHead, template: RequestTemplate): PreparedRequest {
  return prepare(1, headerBlocks(head).first, template);
}

/** Prepares a request for any later stream. */
export function subsequentRequest(template: RequestTemplate): PreparedRequest {
  return prepare(0, INDEXED_HEADER_BLOCK, template);
}

/** Returns the HEADERS frame that opens a stream. Stream 1 fills the HPACK table, and the others refer to it. */
export function streamHeaders(stream: number, head: RequestHead): Buffer {
  return frame(
    FrameType.Headers,
    Flag.EndHeaders,
    stream,
    stream === 1 ? headerBlocks(head).first : INDEXED_HEADER_BLOCK,
  );
}

/** Returns the header block that fills the server's table, and the block for all later requests on the connection. */
function headerBlocks({ path, authority }: RequestHead): { readonly first: Uint8Array; readonly later: Uint8Array } {
  const encoder = new Encoder();
  const fields = new HeaderSet(
    [
      [':method', 'POST'],
      [':scheme', 'http'],
      [':path', path],
      [':authority', authority],
      ['content-type', 'application/grpc'],
      ['te', 'trailers'],
    ],
    [':path', ':authority', 'content-type', 'te'],
  );
  return { first: encoder.block(fields).slice(), later: encoder.block(fields).slice() };
}

/** Contains only table references, so it is the same for any path and authority. */
const INDEXED_HEADER_BLOCK = headerBlocks({ path: '/any', authority: 'any' }).later;

function prepare(stream: number, block: Uint8Array, template: RequestTemplate): PreparedRequest {
  const headers = frame(FrameType.Headers, Flag.EndHeaders, stream, block);
  const data = frame(FrameType.Data, Flag.EndStream, stream, template.body);
  return {
    bytes: Buffer.concat([headers, data]),
    dataStreamIdAt: headers.length + 5,
    bodyAt: headers.length + data.length - template.body.length,
    dataBytes: template.body.length,
  };
}

/** Encodes one frame. */
export function frame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.alloc(FRAME_HEADER_BYTES + payload.length);
  bytes.set(payload, writeFrameHeader(bytes, 0, payload.length, type, flags, stream));
  return bytes;
}
