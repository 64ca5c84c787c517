/**
 * etcd's JSON gateway: serves every RPC with a path below /v3/ as HTTP with JSON, through the same service as gRPC.
 *
 *     exchange -> path -> RPC -> GatewayCall -> Service
 */
import { GrpcCode } from '../../wire/errors.js';
import { parseTimeout } from '../grpc/timeout.js';
import { discardBody, type Exchange, headerOf } from './exchange.js';
import { GatewayCall, type GatewayContext, respondError } from './gateway-call.js';
import { GatewayMetadata } from './metadata.js';
import { routeOf } from './routes.js';

export type { GatewayContext } from './gateway-call.js';

/** Serves a request for `path`, which begins with `/v3/`. */
export function serveGateway(context: GatewayContext, exchange: Exchange, path: string): void {
  const info = routeOf(path);
  if (info === undefined) return rejectRequest(exchange, GrpcCode.NotFound, 'Not Found');
  if (exchange.method !== 'POST') return rejectRequest(exchange, GrpcCode.Unimplemented, 'Method Not Allowed');
  const timeout = headerOf(exchange, 'grpc-timeout');
  const deadlineMs = timeout === undefined ? undefined : parseTimeout(timeout);
  if (typeof deadlineMs === 'object') {
    return rejectRequest(exchange, GrpcCode.InvalidArgument, `invalid grpc-timeout: ${timeout}`);
  }
  new GatewayCall(context, exchange, info, new GatewayMetadata(exchange.headers), deadlineMs).start();
}

function rejectRequest(exchange: Exchange, code: number, text: string): void {
  respondError(exchange, code, text);
  discardBody(exchange);
}
