/** Classifies the errors of requests. Every decision about a retry or an unknown outcome starts here. Pure. */
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { EtcdError } from '../channel.js';
import { ClosedError, hasEtcdMessage, isTimeout } from '../errors.js';

/** The fate of a failed request. Only a request whose outcome is `unknown` may have been applied. */
type Outcome = NonNullable<EtcdError['outcome']>;

export type FailureReason =
  /** No endpoint has accepted a connection. */
  | 'no-connection'
  /** A healthy server or proxy has closed the connection, as nginx does after every 1,000 calls. */
  | 'recycled'
  /** The server has refused the HTTP/2 stream. */
  | 'refused'
  /** A server or proxy has reset the HTTP/2 stream. */
  | 'reset'
  /** The server has rejected the client's auth token. */
  | 'token'
  /** The request needs a voter, or the leader. */
  | 'wrong-member'
  /** The leader has changed or the member has stopped. */
  | 'interrupted'
  | 'unavailable'
  /** The member cannot take the request at the moment. */
  | 'busy'
  | 'timeout'
  | 'permanent';

export interface Failure {
  readonly reason: FailureReason;
  readonly outcome: Outcome;
}

/** An error that does not come from a member, and knows its own classification. Its name is `EtcdError`. */
export class TransportError extends EtcdError {
  readonly #failure: Failure;

  constructor(message: string, failure: Failure) {
    super(GrpcCode.Unavailable, message);
    this.#failure = failure;
  }

  get failure(): Failure {
    return this.#failure;
  }
}

/** No endpoint has accepted a connection. */
export class NoConnectionError extends TransportError {
  readonly #firstConnectTimeoutMs: number | undefined;

  constructor(message: string, firstConnectTimeoutMs: number | undefined) {
    super(message, { reason: 'no-connection', outcome: 'not-sent' });
    this.#firstConnectTimeoutMs = firstConnectTimeoutMs;
  }

  /** The client's `connectTimeoutMs` if it has never had a connection, so that its settings may be wrong. */
  get firstConnectTimeoutMs(): number | undefined {
    return this.#firstConnectTimeoutMs;
  }
}

/** Takes precedence over the codes, which depend on etcd's version and on proxies. */
const BY_MESSAGE: ReadonlyMap<string, Failure> = new Map([
  [etcdError(EtcdErrorCode.NotSupportedForLearner).message, { reason: 'wrong-member', outcome: 'rejected' }],
  [etcdError(EtcdErrorCode.LeaderChanged).message, { reason: 'interrupted', outcome: 'unknown' }],
  [etcdError(EtcdErrorCode.Stopped).message, { reason: 'interrupted', outcome: 'unknown' }],
  [etcdError(EtcdErrorCode.RequestTooManyRequests).message, { reason: 'busy', outcome: 'rejected' }],
  [etcdError(EtcdErrorCode.NotPrimaryLessor).message, { reason: 'busy', outcome: 'rejected' }],
  ['raft proposal dropped', { reason: 'busy', outcome: 'unknown' }],
  // etcd applies the write that exceeds its quota.
  [etcdError(EtcdErrorCode.NoSpace).message, { reason: 'permanent', outcome: 'unknown' }],
]);
/** The messages of errors that are caused only by the token. The server has not executed such a call. */
const TOKEN_ERRORS: ReadonlySet<string> = new Set([
  ...[EtcdErrorCode.InvalidAuthToken, EtcdErrorCode.AuthOldRevision, EtcdErrorCode.UserEmpty].map(
    code => etcdError(code).message,
  ),
  // The same errors from the Maintenance service of etcd before 3.6.
  'auth: invalid auth token',
  'auth: revision in header is old',
  'auth: user name is empty',
]);
const RESPONSE_TOO_LARGE = etcdError(EtcdErrorCode.ResponseTooLarge).message;

/** Classifies the error of a request that may have been sent. */
export function classify(error: unknown, method?: Method): Failure {
  if (error instanceof TransportError) return error.failure;
  if (!(error instanceof EtcdError) || error instanceof ClosedError) return { reason: 'permanent', outcome: 'unknown' };
  const needsLeader = method === Method.MoveLeader && hasEtcdMessage(error, EtcdErrorCode.NotLeader);
  if (needsLeader) return { reason: 'wrong-member', outcome: 'rejected' };
  return BY_MESSAGE.get(error.message) ?? classifyCode(error);
}

/** Classifies the reason of a caller's signal. It may be the error of another call, and says nothing about this one. */
export function classifyAbort(reason: unknown): Failure {
  return { reason: isTimeout(reason) ? 'timeout' : 'permanent', outcome: 'unknown' };
}

/** Returns true if the same request may succeed later at the same endpoints. */
export function isTransient(error: unknown): boolean {
  const { reason } = classify(error);
  return reason !== 'permanent' && reason !== 'wrong-member';
}

/** Returns true if `error` is caused only by a token. That is permanent for a client that cannot log in. */
export function isTokenRejection(error: unknown): boolean {
  return error instanceof EtcdError && TOKEN_ERRORS.has(error.message);
}

function classifyCode({ code, message }: EtcdError): Failure {
  switch (code) {
    case GrpcCode.Unavailable:
      return { reason: 'unavailable', outcome: 'unknown' };
    case GrpcCode.DeadlineExceeded:
      return { reason: 'timeout', outcome: 'unknown' };
    case GrpcCode.Internal:
    case GrpcCode.Canceled:
      return { reason: 'reset', outcome: 'unknown' };
    case GrpcCode.InvalidArgument:
    case GrpcCode.NotFound:
    case GrpcCode.PermissionDenied:
    case GrpcCode.ResourceExhausted:
    case GrpcCode.FailedPrecondition:
    case GrpcCode.OutOfRange:
    case GrpcCode.Unauthenticated:
      return { reason: 'permanent', outcome: message.startsWith(RESPONSE_TOO_LARGE) ? 'unknown' : 'rejected' };
    default:
      return { reason: 'permanent', outcome: 'unknown' };
  }
}
