/** Maps the ways in which an HTTP/2 stream can end to a gRPC status, as gRPC's protocol specification defines it. */
import type { IncomingHttpHeaders } from 'node:http2';
import { unescape as percentDecode } from 'node:querystring';
import { GrpcCode } from '../../wire/errors.js';

/** The outcome of a call. */
export interface Status {
  readonly code: number;
  readonly message: string;
}

/** The error codes of RST_STREAM and GOAWAY that the client distinguishes. */
export const Http2Code = {
  NoError: 0,
  RefusedStream: 7,
  Cancel: 8,
  EnhanceYourCalm: 11,
  InadequateSecurity: 12,
} as const;

/** The server has certainly not processed the call. */
export const REFUSED: Status = { code: GrpcCode.Unavailable, message: 'Stream refused by server' };
/** Like `REFUSED`, because the server has retired a connection on which it accepted earlier calls. */
export const RECYCLED: Status = { ...REFUSED };

const OK: Status = { code: GrpcCode.Ok, message: '' };

const BY_HTTP_STATUS: ReadonlyMap<number, GrpcCode> = new Map([
  [400, GrpcCode.Internal],
  [401, GrpcCode.Unauthenticated],
  [403, GrpcCode.PermissionDenied],
  [404, GrpcCode.Unimplemented],
  [429, GrpcCode.Unavailable],
  [502, GrpcCode.Unavailable],
  [503, GrpcCode.Unavailable],
  [504, GrpcCode.Unavailable],
]);

const BY_RESET_CODE: ReadonlyMap<number, Status> = new Map([
  [Http2Code.NoError, { code: GrpcCode.Internal, message: 'Call ended without gRPC status' }],
  [Http2Code.RefusedStream, REFUSED],
  [Http2Code.Cancel, { code: GrpcCode.Canceled, message: 'Call cancelled' }],
  [
    Http2Code.EnhanceYourCalm,
    { code: GrpcCode.ResourceExhausted, message: 'Bandwidth exhausted or memory limit exceeded' },
  ],
  [Http2Code.InadequateSecurity, { code: GrpcCode.PermissionDenied, message: 'Protocol not secure enough' }],
]);

/** Returns the status in a block of headers or trailers, if it has one. */
export function statusFromHeaders(headers: IncomingHttpHeaders): Status | undefined {
  const code = headers['grpc-status'];
  if (code === '0') return OK;
  if (code === undefined) return undefined;
  const message = percentDecode(String(headers['grpc-message'] ?? ''));
  return { code: /^\d+$/.test(String(code)) ? Number(code) : GrpcCode.Unknown, message };
}

/** Returns the status of a response that is not gRPC, such as a proxy's error page. */
export function statusFromHttp(httpStatus: number): Status {
  return {
    code: BY_HTTP_STATUS.get(httpStatus) ?? GrpcCode.Unknown,
    message: `Received HTTP status code ${httpStatus}`,
  };
}

/** Returns the status of a stream that the server closed without sending one. */
export function statusFromReset(code: number): Status {
  return BY_RESET_CODE.get(code) ?? { code: GrpcCode.Internal, message: `Received RST_STREAM with code ${code}` };
}
