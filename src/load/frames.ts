/**
 * The bytes a load connection sends: preface and requests, prepared once.
 *
 * A request is one HEADERS and one DATA frame. The first one on a connection adds its header fields to the server's
 * HPACK table; in all later ones each field is one byte that refers to the table (RFC 7541 §6.1).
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
  /** Where the stream number of the DATA frame stands; that of the HEADERS frame is at 5. */
  readonly secondIdAt: number;
  /** Where the gRPC prefix and message start. */
  readonly bodyAt: number;
  /** What the request takes from the flow-control window. */
  readonly dataBytes: number;
}

/** The header fields that are not in HPACK's static table, in the order in which the first request adds them. */
export interface RequestHead {
  readonly path: string;
  readonly authority: string;
}

/** Connection preface, settings, and a window for the whole connection that stays out of the way. */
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

/** The request on stream 1: its header fields are literals that enter the table. */
export function firstRequest(head: RequestHead, template: RequestTemplate): PreparedRequest {
  return prepare(1, headerBlocks(head).first, template);
}

/** A later request, for any stream. */
export function laterRequest(template: RequestTemplate): PreparedRequest {
  return prepare(0, laterBlock, template);
}

/** Opens a stream that stays open; stream 1 fills the table, all others refer to it. */
export function streamHeaders(stream: number, head: RequestHead): Buffer {
  return frame(FrameType.Headers, Flag.EndHeaders, stream, stream === 1 ? headerBlocks(head).first : laterBlock);
}

/** The header block that fills the server's table, and the one of every later request on the same connection. */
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

/** References to the table: the same bytes whatever the fields say. */
const laterBlock = headerBlocks({ path: '/any', authority: 'any' }).later;

function prepare(stream: number, block: Uint8Array, template: RequestTemplate): PreparedRequest {
  const headers = frame(FrameType.Headers, Flag.EndHeaders, stream, block);
  const data = frame(FrameType.Data, Flag.EndStream, stream, template.body);
  return {
    bytes: Buffer.concat([headers, data]),
    secondIdAt: headers.length + 5,
    bodyAt: headers.length + data.length - template.body.length,
    dataBytes: template.body.length,
  };
}

/** One frame. */
export function frame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.alloc(FRAME_HEADER_BYTES + payload.length);
  bytes.set(payload, writeFrameHeader(bytes, 0, payload.length, type, flags, stream));
  return bytes;
}
