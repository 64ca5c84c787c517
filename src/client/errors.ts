/** The subclasses of EtcdError, and conversions to it. */

import { brandError } from '../base/error-brand.js';
import { ProtoError } from '../base/proto.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../wire/errors.js';
import { EtcdError } from './channel.js';

type FailedRequest = { readonly [Name in 'method' | 'endpoint' | 'outcome']?: EtcdError[Name] | undefined };

/**
 * The revisions that a read or watch needs have been compacted, or the store of a watch was restored to an earlier
 * revision. Read the current state again, and start a new watch after the revision of that read.
 */
export class CompactedError extends EtcdError {
  static {
    brandError(CompactedError, 'CompactedError');
  }

  override readonly name = 'CompactedError';
  /** The oldest revision at which a watch can still start. 0 after a read, for which the server does not report it. */
  readonly compactRevision: number;

  /**
   * @param compactRevision - The oldest revision at which a watch can still start.
   * @param message - The error message. By default, etcd's message for a compacted revision.
   */
  constructor(compactRevision: number, message?: string) {
    const compacted = etcdError(EtcdErrorCode.Compacted);
    super(compacted.grpcCode, message ?? compacted.message);
    this.compactRevision = compactRevision;
  }
}

/**
 * A watch has reconnected to a different cluster, in which its revision has no meaning. Either the endpoints belong to
 * several clusters, or the cluster was replaced. Its code is `GrpcCode.FailedPrecondition`.
 */
export class ClusterChangedError extends EtcdError {
  static {
    brandError(ClusterChangedError, 'ClusterChangedError');
  }

  override readonly name = 'ClusterChangedError';

  /**
   * @param expected - The id of the cluster in which the watch started.
   * @param actual - The id of the cluster that has responded.
   */
  constructor(expected: bigint, actual: bigint) {
    super(
      GrpcCode.FailedPrecondition,
      `the watch cannot resume: it started in cluster ${expected.toString(16)} and reconnected to cluster ` +
        `${actual.toString(16)}; check the endpoints, read the keys again and start a new watch`,
    );
  }
}

/** A lease has expired, was revoked or could not be renewed in time. Treat the keys attached to it as deleted. */
export class LeaseLostError extends EtcdError {
  static {
    brandError(LeaseLostError, 'LeaseLostError');
  }

  override readonly name = 'LeaseLostError';
  /** The id of the lease. */
  readonly lease: bigint;

  /**
   * @param lease - The id of the lease.
   * @param reason - Why the lease was lost, for the message.
   * @param cause - The underlying error, if any.
   */
  constructor(lease: bigint, reason: string, cause?: Error) {
    super(GrpcCode.NotFound, `lease ${lease.toString(16)} is lost: ${reason}`, cause && { cause });
    this.lease = lease;
  }

  /** Returns the error for `JSON.stringify`, with the lease id as a decimal string. */
  toJSON(): object {
    return { ...this, message: this.message, lease: String(this.lease) };
  }
}

/** The client or its cluster was closed. A call that was in flight may or may not have taken effect. */
export class ClosedError extends EtcdError {
  static {
    brandError(ClosedError, 'ClosedError');
  }

  override readonly name = 'ClosedError';

  constructor() {
    super(GrpcCode.Canceled, 'the client is closed');
  }
}

/**
 * The commit of `client.stm()` was sent, but its result did not arrive. The writes were applied once or not at all, and
 * may still be applied later. `cause` is the failure of the commit, and `code` its status code.
 */
export class UnknownOutcomeError extends EtcdError {
  static {
    brandError(UnknownOutcomeError, 'UnknownOutcomeError');
  }

  override readonly name = 'UnknownOutcomeError';

  /** @param cause - The error of the commit, or the reason of the abort. */
  constructor(cause: unknown) {
    const abortCode = isTimeout(cause) ? GrpcCode.DeadlineExceeded : GrpcCode.Canceled;
    super(
      cause instanceof EtcdError ? cause.code : abortCode,
      `the outcome of the transaction is unknown (${(cause as Error | undefined)?.message ?? String(cause)}); it may ` +
        'have been applied, so read its keys before you run it again',
      { cause },
    );
    setRequest(this, { ...(cause instanceof EtcdError && cause), method: 'Txn', outcome: 'unknown' });
  }
}

/** Records in `error` which request has failed. An unknown detail stays absent, so that logs do not show it. */
export function setRequest<Failed extends EtcdError>(
  error: Failed,
  { method, endpoint, outcome }: FailedRequest,
): Failed {
  return Object.assign(error, method && { method }, endpoint && { endpoint }, outcome && { outcome });
}

/** Creates the error for a watch or renewal stream that its server has ended with the status OK. */
export function streamEndedError(): EtcdError {
  return new EtcdError(GrpcCode.Unavailable, 'the server has ended the stream');
}

/** Returns the entry of etcd's error table that has `message`. */
export function findEtcdError(message: string): EtcdErrorCode | undefined {
  return Object.values(EtcdErrorCode).find(code => etcdError(code).message === message);
}

/** Creates the EtcdError for an entry of etcd's error table. */
export function errorFromCode(code: EtcdErrorCode): EtcdError {
  const { grpcCode, message } = etcdError(code);
  return new EtcdError(grpcCode, message);
}

/**
 * Creates the EtcdError for the status of a remote call. `etcd grpc-proxy` forwards etcd's errors with the code Unknown.
 * As in Go's client, the message then decides the code.
 */
export function errorFromStatus(code: number, message: string): EtcdError {
  const isForwarded = code === GrpcCode.Unknown && message.startsWith('etcdserver: ');
  const known = isForwarded ? findEtcdError(message) : undefined;
  return known === undefined ? new EtcdError(code, message) : errorFromCode(known);
}

/** Returns true if `error` has the message of an entry of etcd's error table. Codes depend on versions and proxies. */
export function hasEtcdMessage(error: unknown, code: EtcdErrorCode): boolean {
  return error instanceof EtcdError && error.message === etcdError(code).message;
}

/** Returns true if a learner has rejected the call without processing it. */
export function isLearnerRejection(error: unknown): boolean {
  return hasEtcdMessage(error, EtcdErrorCode.NotSupportedForLearner);
}

/** Returns true for an exceeded deadline, and for the reason of `AbortSignal.timeout()`. */
export function isTimeout(error: unknown): boolean {
  if (error instanceof EtcdError) return error.code === GrpcCode.DeadlineExceeded;
  return (error as Error | null | undefined)?.name === 'TimeoutError';
}

/** Converts etcd's error for a read at a compacted revision into a CompactedError. Returns any other error unchanged. */
export function fromReadError(error: unknown): unknown {
  return hasEtcdMessage(error, EtcdErrorCode.Compacted) && !(error instanceof CompactedError)
    ? setRequest(new CompactedError(0), error as EtcdError)
    : error;
}

/** Converts the failure to decode a response into an EtcdError. Returns any other error unchanged. */
export function fromDecodeError(error: unknown): unknown {
  return error instanceof ProtoError ? new EtcdError(GrpcCode.Internal, error.message, { cause: error }) : error;
}
