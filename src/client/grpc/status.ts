/** Maps the ways in which an HTTP/2 stream can end to a gRPC status, as gRPC's protocol specification defines it. */
import { unescape as percentDecode } from 'node:querystring';
import { ErrorCode } from '../../http2/error-codes.js';
import type { HeaderField } from '../../http2/hpack/field.js';
import { GrpcCode } from '../../wire/errors.js';
import { findField } from '../http2/header-reader.js';

/** The outcome of a call. */
export interface Status {
  readonly code: number;
  readonly message: string;
}

/** The server has certainly not processed the call. */
export const REFUSED: Status = { code: GrpcCode.Unavailable, message: 'Stream refused by server' };
/** Like `REFUSED`, because the server has retired a connection on which it accepted earlier calls. */
export const RECYCLED: Status = { ...REFUSED };
export const PING_TIMED_OUT: Status = {
  code: GrpcCode.Unavailable,
  message: 'Connection dropped: no response to a ping',
};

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

const BY_RESET_CODE: ReadonlyMap<number, Status> = new Map<number, Status>([
  [ErrorCode.NoError, { code: GrpcCode.Internal, message: 'Call ended without gRPC status' }],
  [ErrorCode.RefusedStream, REFUSED],
  [ErrorCode.Cancel, { code: GrpcCode.Canceled, message: 'Call cancelled' }],
  [
    ErrorCode.EnhanceYourCalm,
    { code: GrpcCode.ResourceExhausted, message: 'Bandwidth exhausted or memory limit exceeded' },
  ],
  [ErrorCode.InadequateSecurity, { code: GrpcCode.PermissionDenied, message: 'Protocol not secure enough' }],
]);

/** Returns the status in a block of headers or trailers, if it has one. */
export function statusFromHeaders(fields: readonly HeaderField[]): Status | undefined {
  const code = findField(fields, 'grpc-status');
  if (code === '0') return OK;
  if (code === undefined) return undefined;
  const message = percentDecode(findField(fields, 'grpc-message') ?? '');
  return { code: /^\d+$/.test(code) ? Number(code) : GrpcCode.Unknown, message };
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
