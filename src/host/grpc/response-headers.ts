/**
 * The response headers with a gRPC status (gRPC over HTTP/2, "Responses"). The codes are in wire/errors.ts.
 *
 *     reply:          HEADERS :status content-type | DATA ... | HEADERS grpc-status [grpc-message] END_STREAM
 *     Trailers-Only:  HEADERS :status content-type grpc-status [grpc-message] END_STREAM
 */
import { HeaderSet } from '../../http2/hpack/encoder.js';
import { GrpcCode } from '../../wire/errors.js';

/** The longest status text, in characters before encoding, so that the headers stay small. */
const TEXT_LENGTH_MAX = 2_048;
const CONTENT_TYPE = ['content-type', 'application/grpc'] as const;
const INDEXED_NAMES = ['content-type', 'grpc-status', 'grpc-encoding'];
/** The compressions that clients may use. */
const ACCEPT_ENCODING = ['grpc-accept-encoding', 'identity,gzip'] as const;

export const RESPONSE_HEADERS = new HeaderSet([[':status', '200'], CONTENT_TYPE], INDEXED_NAMES, true);
export const RESPONSE_HEADERS_GZIP = new HeaderSet(
  [[':status', '200'], CONTENT_TYPE, ['grpc-encoding', 'gzip']],
  INDEXED_NAMES,
  true,
);
export const TRAILERS_OK = new HeaderSet([['grpc-status', '0']], INDEXED_NAMES, true);

/** The trailers of a response that has begun. */
export function trailers(code: number, text: string): HeaderSet {
  return code === GrpcCode.Ok && text === '' ? TRAILERS_OK : new HeaderSet(statusFields(code, text));
}

/** A response that only consists of a status. */
export function trailersOnly(code: number, text: string): HeaderSet {
  return new HeaderSet([[':status', '200'], CONTENT_TYPE, ...statusFields(code, text)], ['content-type']);
}

/** Returns the response to an unknown compression, which lists the supported ones. */
export function unsupportedEncodingResponse(encoding: string): HeaderSet {
  const text = `grpc: Decompressor is not installed for grpc-encoding "${encoding}"`;
  return new HeaderSet([
    [':status', '200'],
    CONTENT_TYPE,
    ...statusFields(GrpcCode.Unimplemented, text),
    ACCEPT_ENCODING,
  ]);
}

/** The response to a request that is not gRPC: an HTTP status, and a gRPC status in case the client expects one. */
export function httpErrorResponse(httpStatus: number, code: number, text: string): HeaderSet {
  return new HeaderSet([[':status', String(httpStatus)], CONTENT_TYPE, ...statusFields(code, text)]);
}

/** Encodes a status text for `grpc-message`: UTF-8, with everything except printable ASCII, and every `%`, as `%XX`. */
export function percentEncode(text: string): string {
  if (/^[\x20-\x24\x26-\x7e]*$/.test(text) && text.length <= TEXT_LENGTH_MAX) return text.replace(/^ | $/g, '%20');
  let encoded = '';
  for (const octet of new TextEncoder().encode(text.slice(0, TEXT_LENGTH_MAX))) {
    const plain = octet >= 0x20 && octet <= 0x7e && octet !== 0x25;
    encoded += plain ? String.fromCharCode(octet) : `%${octet.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return encoded.replace(/^ | $/g, '%20');
}

function statusFields(code: number, text: string): (readonly [string, string])[] {
  const status = ['grpc-status', String(code)] as const;
  return text === '' ? [status] : [status, ['grpc-message', percentEncode(text)]];
}
