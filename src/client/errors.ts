/** The subclasses of EtcdError, and conversions to it. */
import { EtcdErrorCode, etcdError, GrpcCode } from '../wire/errors.js';
import { ProtoError } from '../wire/proto.js';
import { EtcdError } from './channel.js';

/**
 * The revisions that a watch needs have been compacted, or the store was restored to an earlier revision, so the missed
 * events cannot be delivered. Read the current state again, and start a new watch after the revision of that read.
 */
export class CompactedError extends EtcdError {
  override readonly name = 'CompactedError';
  /** The oldest revision at which a watch can still start. */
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
  override readonly name = 'ClosedError';

  constructor() {
    super(GrpcCode.Canceled, 'the client is closed');
  }
}

/** Creates the EtcdError for an entry of etcd's error table. */
export function errorFromCode(code: EtcdErrorCode): EtcdError {
  const { grpcCode, message } = etcdError(code);
  return new EtcdError(grpcCode, message);
}

/** Returns true if a learner has rejected the call without processing it. The code depends on etcd's version. */
export function isLearnerRejection(error: EtcdError | undefined): boolean {
  return error?.message === etcdError(EtcdErrorCode.NotSupportedForLearner).message;
}

/** Returns true for an exceeded deadline, and for the reason of `AbortSignal.timeout()`. */
export function isTimeout(error: unknown): boolean {
  if (error instanceof EtcdError) return error.code === GrpcCode.DeadlineExceeded;
  return (error as Error | null | undefined)?.name === 'TimeoutError';
}

/** Returns true if a call has failed because its server is unavailable or has not responded in time. */
export function isOutage(error: unknown): boolean {
  return isTimeout(error) || (error instanceof EtcdError && error.code === GrpcCode.Unavailable);
}

/** Converts the failure to decode a response into an EtcdError. Returns any other error unchanged. */
export function fromDecodeError(error: unknown): unknown {
  return error instanceof ProtoError ? new EtcdError(GrpcCode.Internal, error.message, { cause: error }) : error;
}
