/**
 * Passes the calls of an in-process client through the interceptor, which handles gRPC calls.
 *
 *     client -> LocalCall -> interceptor -> the channel to the member
 */

import {
  type CallOptions,
  type Channel,
  type ClientStream,
  clockOf,
  EtcdError,
  type StreamListener,
} from '../../client/channel.js';
import { ClosedError } from '../../client/client.js';
import type { RequestOptions } from '../../client/retry/attempts.js';
import { type Clock, defer, TIMER_MS_MAX } from '../../runtime/clock.js';
import { allowManyListeners } from '../../runtime/signals.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { type Method, type MethodInfo, methodByNumber } from '../../wire/methods.js';
import { LOCK_NAME_METADATA } from '../../wire/request-hints.js';
import {
  type Call,
  type CallListener,
  type CancelReason,
  type Metadata,
  NOOP_LISTENER,
  type Peer,
  type Service,
} from '../grpc/call.js';
import { createEtcdError } from '../member/call.js';
import { Bag } from './bag.js';
import type { Interceptor } from './interceptor.js';
import type { Origin } from './registry.js';

/** A member that an in-process client calls. */
export interface Route {
  readonly origin: Origin;
  readonly channel: Pick<Channel, 'unary' | 'stream'>;
}

const NO_METADATA: Metadata = { get: () => undefined, getAll: () => [], getBytes: () => undefined, names: () => [] };
const LOCAL_PEER: Peer = { address: '', port: 0, commonName: undefined };

/** Returns `direct` with interception. An intercepted call stays with the member that `route` returns at its start. */
export function interceptChannel(direct: Channel, interceptor: Interceptor, route: () => Route): Channel {
  const clock = clockOf(direct);
  const client: LocalClient = { clock, calls: new Bag() };
  let isClosed = false;
  const infoOf = (method: Method): MethodInfo | undefined =>
    interceptor.intercepts(method) && !isClosed ? methodByNumber(method) : undefined;

  const unary = (info: MethodInfo, request: Uint8Array, options: RequestOptions | undefined): Promise<Uint8Array> =>
    new Promise((resolve, reject) => {
      options?.signal?.throwIfAborted();
      const { origin, channel } = route();
      const call = new LocalCall(info, client, resolve, error => error !== undefined && reject(error));
      if (options !== undefined) call.limit(options);
      if (options?.lockName !== undefined) {
        call.metadata = {
          ...NO_METADATA,
          getBytes: name => (name === LOCK_NAME_METADATA ? options.lockName : undefined),
        };
      }
      call.listener = interceptor.intercept(call, info, origin, call.unaryService(channel));
      call.listener.message(request);
    });

  return {
    ...direct,
    unary: (method, request, options?: RequestOptions) => {
      const info = options?.isInternal === true ? undefined : infoOf(method);
      return info === undefined ? direct.unary(method, request, options) : unary(info, request, options);
    },
    stream: (method, listener, options) => {
      const info = infoOf(method);
      if (info === undefined) return direct.stream(method, listener, options);
      const { origin, channel } = route();
      // A stream's listener is never called before `stream`, `send` or `cancel` has returned.
      const onEnd = (error: Error | undefined): void =>
        defer(() => call.isCanceled || listener.end(error as EtcdError | undefined));
      const call: LocalCall = new LocalCall(info, client, message => listener.message(message), onEnd);
      const service = call.streamService(inner => channel.stream(method, inner, options));
      call.listener = interceptor.intercept(call, info, origin, service);
      return call;
    },
    close: () => {
      isClosed = true;
      for (const call of client.calls.toArray()) call.close();
      direct.close?.();
    },
  };
}

interface LocalClient {
  readonly clock: Clock;
  /** The intercepted calls that have not ended. */
  readonly calls: Bag<LocalCall>;
}

/** The call of an in-process client, in the form of a gRPC call. */
class LocalCall implements Call, ClientStream {
  metadata = NO_METADATA;
  readonly peer = LOCAL_PEER;
  readonly deadlineMs = undefined;
  readonly unsentBytes = 0;
  listener: CallListener = NOOP_LISTENER;
  isCanceled = false;
  bagIndex = 0;
  readonly #info: MethodInfo;
  readonly #client: LocalClient;
  readonly #onMessage: (message: Uint8Array) => void;
  readonly #onEnd: (error: Error | undefined) => void;
  /** The error of the member's channel, which keeps its class if the interceptor passes it on. */
  #memberError: Error | undefined;
  /** Removes the timeout and the signal's listener; undefined if the call has neither. */
  #removeLimits: (() => void) | undefined;
  #isAtMember = false;
  #isPaused = false;
  #hasEnded = false;

  constructor(
    info: MethodInfo,
    client: LocalClient,
    onMessage: (message: Uint8Array) => void,
    onEnd: (error: Error | undefined) => void,
  ) {
    this.#info = info;
    this.#client = client;
    client.calls.add(this);
    this.#onMessage = onMessage;
    this.#onEnd = onEnd;
  }

  get path(): string {
    return this.#info.path;
  }

  // Interceptor side (Call). The messages come from the member's channel or are copies, so the client may keep them.

  reply(message: Uint8Array): void {
    this.sendMessage(message);
    this.#finish(undefined);
  }

  sendMessage(message: Uint8Array): boolean {
    if (!this.#hasEnded) this.#onMessage(message);
    return !this.#isPaused;
  }

  end(code: number, text: string): void {
    if (code === GrpcCode.Ok) this.#finish(undefined);
    else if (this.#memberError?.message === text) this.#finish(this.#memberError);
    // An injected error takes time, or a retry loop would never yield to timers, simulated ones included.
    else if (!this.#hasEnded) this.#client.clock.setTimeout(() => this.#finish(new EtcdError(code, text)), 1);
  }

  // Client side (ClientStream).

  send(request: Uint8Array): void {
    if (!this.#hasEnded) this.listener.message(request);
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
  limit({ signal, timeoutMs = Number.POSITIVE_INFINITY }: CallOptions): void {
    if (signal === undefined && timeoutMs > TIMER_MS_MAX) return;
    const onTimeout = (): void => this.#abort('deadline', createEtcdError(EtcdErrorCode.ContextDeadlineExceeded));
    const onAbort = (): void => this.#abort('client', signal?.reason as Error);
    const timer = timeoutMs > TIMER_MS_MAX ? undefined : this.#client.clock.setTimeout(onTimeout, timeoutMs);
    if (signal !== undefined) allowManyListeners(signal);
    signal?.addEventListener('abort', onAbort, { once: true });
    this.#removeLimits = () => {
      timer?.close();
      signal?.removeEventListener('abort', onAbort);
    };
  }

  /** Ends the call with `error`, and stops its work. */
  #abort(reason: CancelReason, error: Error | undefined): void {
    if (this.#finish(error)) this.listener.cancel(reason);
  }

  /** The client was closed. As without interception, a unary call that its member has received completes. */
  close(): void {
    if (!this.#isAtMember) this.#abort('client', new ClosedError());
  }

  // Member side.

  unaryService(channel: Route['channel']): Service {
    return inner => {
      // An AbortController costs more than the rest of a put's interception.
      const controller = this.#removeLimits && new AbortController();
      const onResponse = (response: Uint8Array): void => {
        this.#isAtMember = false;
        inner.reply(response);
      };
      return {
        message: request => {
          this.#isAtMember = true;
          const options = controller && { signal: controller.signal };
          channel.unary(this.#info.method, request, options).then(onResponse, error => this.#endInner(inner, error));
        },
        halfClose() {},
        cancel: () => controller?.abort(),
      };
    };
  }

  streamService(open: (listener: StreamListener) => ClientStream): Service {
    return inner => {
      const stream: ClientStream = open({
        message: message => inner.sendMessage(message, true) || stream.pause(),
        end: error => this.#endInner(inner, error),
        isStalled: () => inner.isStalled?.() === true,
      });
      return {
        message: request => stream.send(request),
        halfClose: () => stream.halfClose(),
        cancel: () => stream.cancel(),
        drain: () => stream.resume(),
      };
    };
  }

  #endInner(inner: Call, error: Error | undefined): void {
    this.#memberError = error;
    if (error === undefined) inner.end(GrpcCode.Ok, '');
    else inner.end(error instanceof EtcdError ? error.code : GrpcCode.Unknown, error.message);
  }

  /** Returns false if the call had ended before. */
  #finish(error: Error | undefined): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    this.#client.calls.delete(this);
    this.#removeLimits?.();
    this.#onEnd(error);
    return true;
  }
}
