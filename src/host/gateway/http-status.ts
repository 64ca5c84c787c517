/**
 * gRPC status codes as HTTP status codes: the table of the gateway.
 */
const STATUSES = [200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401] as const;

/** The HTTP status of a response that only consists of a gRPC status. */
export function httpStatusOf(grpcCode: number): number {
  return STATUSES[grpcCode] ?? 500;
}
