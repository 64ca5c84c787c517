/** The channel of a script's client. It times the calls, and knows what they have written and which leases they hold. */
import { ProtoReader } from '../../base/proto.js';
import type { ClientStream, EtcdError, StreamListener, StreamOptions } from '../../client/channel.js';
import { ClosedError, isTimeout } from '../../client/errors.js';
import { mayLackRangeStream } from '../../client/kv/range-chunks.js';
import { RemoteChannel } from '../../client/remote/channel.js';
import type { RequestOptions } from '../../client/retry/attempts.js';
import { isTransient } from '../../client/retry/failure.js';
import { Method, MethodKind, methodByNumber } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import { FailureLog } from './call-failures.js';
import { CallRecorder } from './call-recorder.js';
import { formatThrown } from './errors.js';

/** The tag of `TxnResponse.succeeded`. */
const SUCCEEDED_TAG = 0x10;

export class MeasuredChannel extends RemoteChannel {
  /** Each phase replaces it. A call counts in the phase in which it ends. */
  recorder = new CallRecorder();
  readonly failures = new FailureLog();
  /** The number of unary calls in flight. */
  pendingCalls = 0;
  /** The number of responses and errors so far. */
  responses = 0;
  /** The leases that were granted and not revoked. */
  readonly leaseIds = new Set<bigint>();
  /** Receives the size of each request that may add to the store, before it is sent. */
  onWrite: (requestBytes: number) => void = () => {};

  override unary(method: Method, request: Uint8Array, options?: RequestOptions): Promise<Uint8Array> {
    // The background checks of a mirror are not the work of an iteration.
    if (options?.isInternal === true) return super.unary(method, request, options);
    if (method === Method.KvPut || method === Method.KvTxn) this.onWrite(request.length);
    const revokedId = method === Method.LeaseRevoke ? decode('etcdserverpb.LeaseRevokeRequest', request).ID : undefined;
    const startMs = performance.now();
    this.pendingCalls++;
    return super.unary(method, request, options).then(
      response => {
        this.pendingCalls--;
        this.#succeed(method, startMs);
        if (method === Method.KvTxn && !hasSucceeded(response)) this.recorder.countsOf(method).failedComparisons++;
        if (method === Method.LeaseGrant) this.leaseIds.add(decode('etcdserverpb.LeaseGrantResponse', response).ID);
        if (revokedId !== undefined) this.leaseIds.delete(revokedId);
        return response;
      },
      error => {
        this.pendingCalls--;
        const isCanceled = options?.signal?.aborted === true && error === options.signal.reason && !isTimeout(error);
        this.#endWithError(method, error, isCanceled);
        throw error;
      },
    );
  }

  override stream(method: Method, listener: StreamListener, options?: StreamOptions): ClientStream {
    const isBidirectional = methodByNumber(method)?.kind === MethodKind.Bidirectional;
    const startMs = performance.now();
    const message = (bytes: Uint8Array): void => {
      this.responses++;
      if (isBidirectional) this.recorder.countsOf(method).calls++;
      listener.message(bytes);
    };
    const end = (error: EtcdError | undefined): void => {
      // The client resumes a stream after a transient error, and uses Range on a server without RangeStream.
      if (error !== undefined) this.#endWithError(method, error, isTransient(error) || mayLackRangeStream(error));
      else if (!isBidirectional) this.#succeed(method, startMs);
      listener.end(error);
    };
    return super.stream(method, { message, end }, options);
  }

  #succeed(method: Method, startMs: number): void {
    const counts = this.recorder.countsOf(method);
    this.responses++;
    counts.calls++;
    counts.latencies.record(performance.now() - startMs);
  }

  #endWithError(method: Method, error: unknown, isExcused: boolean): void {
    const { name } = methodByNumber(method)!;
    this.responses++;
    if (isExcused || error instanceof ClosedError) return this.failures.excuse(name);
    this.recorder.countsOf(method).errors++;
    this.failures.fail(name, formatThrown(error));
  }
}

/** Reads one field of a `TxnResponse`, without decoding the results of its operations. */
function hasSucceeded(response: Uint8Array): boolean {
  const reader = new ProtoReader(response);
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === SUCCEEDED_TAG) return reader.bool();
    reader.skip(tag);
  }
  return false;
}
