/** The errors that a client sees in place of the service's response. */
import { type ErrorStatus, EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import type { CancelReason, Peer } from '../grpc/call.js';
import { DISCONNECTED } from './failures.js';

const CANCELED = etcdError(EtcdErrorCode.ContextCanceled);

/** The status of a canceled call to which the transport has sent none. */
export const CANCEL_STATUSES: Readonly<Record<CancelReason, ErrorStatus>> = {
  client: CANCELED,
  connection: CANCELED,
  deadline: etcdError(EtcdErrorCode.ContextDeadlineExceeded),
  protocol: { grpcCode: GrpcCode.Internal, message: 'kvorum: stream reset after a protocol error' },
  'slow-reader': {
    grpcCode: GrpcCode.ResourceExhausted,
    message: 'kvorum: stream reset, because the client reads too slowly',
  },
};

/**
 * Returns the status of a call whose connection the server or a proxy has closed, whatever the service responds; otherwise
 * undefined. `proxyResets` is the number of resets of the client's proxy when the call began.
 */
export function findConnectionLoss(
  { proxy, isBroken }: Peer,
  proxyResets: number | undefined,
): ErrorStatus | undefined {
  if (proxy !== undefined && proxy.resets !== proxyResets) {
    return { grpcCode: GrpcCode.Unavailable, message: `kvorum: connection reset by proxy ${proxy.name}` };
  }
  return isBroken?.() === true ? DISCONNECTED : undefined;
}
