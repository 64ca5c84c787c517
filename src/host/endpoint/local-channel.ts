/**
 * The transport of a client in this process. It presents each request to a service as a gRPC call, without sockets and
 * HTTP/2.
 *
 *     client --unary, stream--> LocalCall --Call--> service
 */

import { Bag } from '../../base/bag.js';
import { concatBytes } from '../../base/bytes.js';
import { type CallOptions, type Channel, type ClientStream, EtcdError } from '../../client/channel.js';
import { ClosedError } from '../../client/client.js';
import type { RequestOptions } from '../../client/retry/attempts.js';
import { type Clock, defer } from '../../runtime/clock.js';
import { holdProcess, keepAliveUntil, releaseProcess } from '../../runtime/hold-process.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { type Method, type MethodInfo, MethodKind, methodByNumber } from '../../wire/methods.js';
import {
  INTERNAL_METADATA,
  LOCK_NAME_METADATA,
  REVISION_FIRST_METADATA,
  type RequestHints,
} from '../../wire/request-hints.js';
import {
  type Call,
  type CallListener,
  type CancelReason,
  type Metadata,
  NOOP_LISTENER,
  type Peer,
} from '../grpc/call.js';
import { countedMethod, type GrpcCounts, isReadOnlyTxn } from '../grpc/counts.js';
import { type CallContext, limitCall } from '../member/call.js';

/** What the service knows about a client in this process. */
export type LocalCaller = Pick<CallContext, 'isInternal' | 'proxy'> & { readonly failsOver?: boolean };

interface LocalClient {
  readonly clock: Clock;
  readonly peer: Peer;
  /** The calls that have not ended. */
  readonly calls: Bag<LocalCall>;
}

/** A call that no endpoint has counted. */
interface UncountedCall extends Call {
  /** Adds the call to the request metrics of a member. Must precede its first message. */
  countIn(counts: GrpcCounts): void;
}

/** Returns a channel whose calls `open` serves. Closing it ends the open calls, and does not prevent new ones. */
export function createLocalChannel(
  clock: Clock,
  { isInternal = false, failsOver = false, proxy }: LocalCaller,
  open: (call: UncountedCall, info: MethodInfo) => CallListener,
): Channel {
  const peer = { address: '', port: 0, commonName: undefined, proxy, local: { isInternal, failsOver } };
  const client: LocalClient = { clock, peer, calls: new Bag() };
  return {
    clock,
    hasBackgroundStreams: true,
    awaited: keepAliveUntil,
    unary: (method, request, options?: RequestOptions) =>
      new Promise((resolve, reject) => {
        options?.signal?.throwIfAborted();
        const info = describeMethod(method);
        if (info.kind !== MethodKind.Unary) {
          throw new EtcdError(GrpcCode.Unimplemented, `kvorum: ${info.path} is a stream; open it with stream()`);
        }
        const call = new LocalCall(client, info, toMetadata(options), resolve, error => error && reject(error));
        if (options !== undefined) call.limit(options);
        call.listener = open(call, info);
        call.send(request);
      }),
    stream: (method, listener, { requireLeader, hints } = {}) => {
      const info = describeMethod(method);
      // Deferred, so that the caller has the stream first.
      const onEnd = (error: Error | undefined): void =>
        defer(() => call.isCanceled || listener.end(error as EtcdError | undefined));
      const metadata = toMetadata(hints, requireLeader);
      const call: LocalCall = new LocalCall(client, info, metadata, message => listener.message(message), onEnd);
      call.listener = open(call, info);
      return call;
    },
    close: () => {
      for (const call of client.calls.toArray()) call.close();
    },
  };
}

const UNLISTED_METHOD = { path: '', service: '', name: '', kind: MethodKind.Unary, request: '', response: '' };

/** A method without a path, such as `Method.HostRequest`, goes to the member, which rejects an unknown one. */
function describeMethod(method: Method): MethodInfo {
  return methodByNumber(method) ?? { ...UNLISTED_METHOD, method };
}

const NO_METADATA: Metadata = { get: () => undefined, getAll: () => [], getBytes: () => undefined, names: () => [] };

/** Returns the metadata that the client would send over a network, as far as the router reads it. */
function toMetadata({ isInternal, wantsRevisionFirst, lockName }: RequestHints = {}, requireLeader = false): Metadata {
  if (!isInternal && !wantsRevisionFirst && !requireLeader && lockName === undefined) return NO_METADATA;
  const flags: Record<string, boolean | undefined> = {
    hasleader: requireLeader,
    [INTERNAL_METADATA]: isInternal,
    [REVISION_FIRST_METADATA]: wantsRevisionFirst,
  };
  return {
    ...NO_METADATA,
    get: name => (flags[name] === true ? 'true' : undefined),
    getBytes: name => (name === LOCK_NAME_METADATA ? lockName : undefined),
  };
}

class LocalCall implements UncountedCall, ClientStream {
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: Peer;
  readonly deadlineMs = undefined;
  readonly unsentBytes = 0;
  listener = NOOP_LISTENER;
  isCanceled = false;
  bagIndex = 0;
  readonly #client: LocalClient;
  readonly #onMessage: (message: Uint8Array) => void;
  readonly #onEnd: (error: Error | undefined) => void;
  #removeLimits: (() => void) | undefined;
  #counts: GrpcCounts | undefined;
  #slot = -1;
  #startMs = 0;
  #isReadOnlyTxn = false;
  #isAtMember = false;
  #isPaused = false;
  #hasEnded = false;

  constructor(
    client: LocalClient,
    { path }: MethodInfo,
    metadata: Metadata,
    onMessage: (message: Uint8Array) => void,
    onEnd: (error: Error | undefined) => void,
  ) {
    this.path = path;
    this.metadata = metadata;
    this.peer = client.peer;
    this.#client = client;
    this.#onMessage = onMessage;
    this.#onEnd = onEnd;
    client.calls.add(this);
  }

  // Service side (Call).

  countIn(counts: GrpcCounts): void {
    const method = countedMethod(this.path);
    this.#counts = counts;
    this.#slot = method.slot;
    this.#startMs = counts.begin(method, 'unknown');
    counts.inProcessCalls += 1;
  }

  /** The process stays alive for a member's response, but not for a request that a rule holds. */
  setAtMember(isAtMember: boolean): void {
    if (isAtMember === this.#isAtMember) return;
    this.#isAtMember = isAtMember;
    if (isAtMember) holdProcess();
    else releaseProcess();
  }

  reply(message: Uint8Array): void {
    this.sendMessage(message);
    this.#finish(GrpcCode.Ok, undefined);
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    this.sendMessage(concatBytes(...parts), true);
    this.#finish(GrpcCode.Ok, undefined);
  }

  sendMessage(message: Uint8Array, given = false, head?: Uint8Array): boolean {
    if (this.#hasEnded) return false;
    this.#counts?.messageSent(this.#slot, message.length + (head?.length ?? 0));
    // The body of a fan-out is shared with other streams, so it must not be changed.
    if (head !== undefined && head.length > 0) this.#onMessage(concatBytes(head, message));
    else this.#onMessage(given ? message : message.slice());
    return !this.#isPaused;
  }

  end(code: number, text: string): void {
    if (this.#hasEnded) return;
    if (code !== GrpcCode.Ok) this.#counts?.recordFailure(this.#slot, text);
    this.#finish(code, code === GrpcCode.Ok ? undefined : new EtcdError(code, text));
  }

  // Client side (ClientStream).

  send(request: Uint8Array): void {
    if (this.#hasEnded) return;
    this.#counts?.messageReceived(this.#slot, request.length);
    this.#isReadOnlyTxn = isReadOnlyTxn(this.#slot, request);
    this.listener.message(request);
  }

  halfClose(): void {
    if (!this.#hasEnded) this.listener.halfClose();
  }

  cancel(): void {
    this.isCanceled = true;
    this.#abort('client', undefined);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#hasEnded) this.listener.drain?.();
  }

  /** Aborts the call at its timeout or signal. */
  limit(options: CallOptions): void {
    const abort = (error: Error): void => this.#abort(options.signal?.aborted ? 'client' : 'deadline', error);
    this.#removeLimits = limitCall(this.#client.clock, options, abort);
  }

  /** Ends the call, because the client was closed. A unary request that its member has received completes. */
  close(): void {
    if (!this.#isAtMember) this.#abort('client', new ClosedError());
  }

  /** Ends the call with `error`, and stops its work. */
  #abort(reason: CancelReason, error: Error | undefined): void {
    // Proxies and recipes pass their timeout as a signal.
    const isTimeout = error instanceof EtcdError && error.code === GrpcCode.DeadlineExceeded;
    const status = isTimeout ? etcdError(EtcdErrorCode.ContextDeadlineExceeded) : undefined;
    if (this.#finish(status?.grpcCode ?? GrpcCode.Canceled, error)) this.listener.cancel(reason, status);
  }

  /** Returns false if the call had ended before. */
  #finish(code: number, error: Error | undefined): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    if (this.#counts !== undefined) {
      this.#counts.end(this.#slot, code, this.#startMs, this.#isReadOnlyTxn);
      this.#counts.inProcessCalls -= 1;
    }
    this.setAtMember(false);
    this.#client.calls.delete(this);
    this.#removeLimits?.();
    this.#onEnd(error);
    return true;
  }
}
