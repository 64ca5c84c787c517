/**
 * The client library's connection within the process. Requests enter a member's ring like those of a gRPC call, without
 * sockets and HTTP/2.
 */
import { concatBytes } from '../../base/bytes.js';
import { type Channel, type ClientStream, EtcdError, type StreamListener } from '../../client/channel.js';
import { ClosedError, createClient, type EtcdClient } from '../../client/client.js';
import { withRetries } from '../../client/retry/in-process.js';
import { type Clock, defer, nextRound, sleep } from '../../runtime/clock.js';
import { keepAliveUntil } from '../../runtime/hold-process.js';
import { realClock } from '../../runtime/real-clock.js';
import { CreditReturn } from '../../transport/stream-credit.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { openRangeStream } from '../api/range-stream.js';
import { openSnapshot } from '../api/snapshot.js';
import type { HostAuth } from '../auth/host-auth.js';
import { isPasswordMethod, passwordCall } from '../auth/password-calls.js';
import type { CallListener, StreamResponder } from '../grpc/call.js';
import { interceptChannel, type Route } from '../intercept/channel.js';
import type { Interceptor } from '../intercept/interceptor.js';
import { type CallContext, callMember, createEtcdError, type RequestPort } from '../member/call.js';
import type { MemberPort, StreamWaiter } from '../member/port.js';

/** The settings of an in-process client. */
interface InProcessSettings {
  /** The identity on whose behalf the client calls. */
  readonly context: CallContext;
  readonly auth: HostAuth;
  /** Whether the cluster is closed. By default it never is. */
  readonly isClosed?: () => boolean;
  /** Returns the error because of which the cluster has closed itself, if it has. */
  readonly findCloseCause?: () => Error | undefined;
  /** Whether `port` returns another member once one is paused or partitioned. Streams then move there. */
  readonly failsOver?: boolean;
  /** The clock of the ports. By default the real one. */
  readonly clock?: Clock;
  /** Makes rules and traces apply to the client. kvorum's own clients have none. */
  readonly interception?: Interception | undefined;
}

export interface Interception {
  readonly interceptor: Interceptor;
  readonly memberName: (port: MemberPort) => string;
}

/** Streams that the host serves instead of the member. */
const HOST_STREAMS = new Map<Method, typeof openRangeStream>([
  [Method.KvRangeStream, openRangeStream],
  [Method.Snapshot, openSnapshot],
]);

/**
 * A client whose calls go to the member that `port` returns at that time. Once the client or its cluster is closed,
 * calls fail, and streams that end are not opened again.
 */
export function inProcessClient(port: () => MemberPort, settings: InProcessSettings): EtcdClient {
  const { context, auth, isClosed = () => false, failsOver = false, clock = realClock } = settings;
  let closed = false;
  const createClosedError = () => explainClose(settings.findCloseCause?.());
  const rejectClosed = closedRejections(clock, createClosedError);
  const streams = new Set<OpenStream>();
  const callsTo = (port: () => MemberPort): Route['channel'] => ({
    stream: (method, listener, { requireLeader = false, hints } = {}) => {
      if (closed || isClosed()) return closedStream(listener);
      const open = HOST_STREAMS.get(method);
      const wantsRevisionFirst = hints?.wantsRevisionFirst === true;
      if (open !== undefined)
        return new HostStream(
          call => open(call, port(), { ...context, requireLeader, wantsRevisionFirst }),
          listener,
          streams,
        );
      return new InProcessStream(port(), method, { ...context, requireLeader, failsOver }, listener, streams, isClosed);
    },
    unary: (method, request, options = {}) => {
      if (closed) return rejectClosed();
      if (!isPasswordMethod(method)) return callMember(port(), method, request, options, context);
      const whileOpen = openWhile(port(), () => !closed);
      return keepAliveUntil(passwordCall(auth, whileOpen, method, request, options, context));
    },
  });
  const direct: Channel = {
    clock,
    ...callsTo(port),
    hasBackgroundStreams: true,
    awaited: keepAliveUntil,
    close: () => {
      closed = true;
      for (const stream of streams) stream.close();
    },
  };
  const { interception } = settings;
  const channel = interception === undefined ? direct : withInterception(direct, interception, port, callsTo, context);
  if (settings.isClosed === undefined) return createClient(channel);
  const closable = untilClosed(channel, isClosed, rejectClosed, createClosedError);
  // The retries of a proxy's client must pass through the proxy, whose channel adds them.
  return createClient(context.proxy === undefined ? withRetries(closable, () => closed || isClosed()) : closable);
}

function withInterception(
  direct: Channel,
  { interceptor, memberName }: Interception,
  port: () => MemberPort,
  callsTo: (port: () => MemberPort) => Route['channel'],
  { proxy }: CallContext,
): Channel {
  const routes = new WeakMap<MemberPort, Route>();
  return interceptChannel(direct, interceptor, () => {
    const target = port();
    const route = routes.get(target) ?? {
      origin: { member: memberName(target), client: undefined, proxy: proxy?.name, user: undefined },
      channel: callsTo(() => target),
    };
    routes.set(target, route);
    return route;
  });
}

function explainClose(cause: Error | undefined): ClosedError {
  return Object.assign(new ClosedError(), cause && { cause, message: `the cluster has stopped: ${cause.message}` });
}

/** After this many calls, a closed client rejects in a later round of the event loop. */
const IMMEDIATE_REJECTIONS_MAX = 100;
/** After this many, the calls are taken to come from a retry loop that will never stop. */
const PROMPT_REJECTIONS_MAX = 20_000;
const SLOW_REJECTION_MS = 100;

/**
 * Returns a function that rejects a call of a closed client. A retry loop that a test has left behind must neither block
 * the thread nor keep the process alive, so the rejections become slower.
 */
function closedRejections(clock: Clock, createError: () => ClosedError): () => Promise<never> {
  let calls = 0;
  return async () => {
    calls += 1;
    if (calls > PROMPT_REJECTIONS_MAX) await sleep(clock, SLOW_REJECTION_MS, { ref: false });
    else if (calls > IMMEDIATE_REJECTIONS_MAX) await nextRound(clock);
    throw createError();
  };
}

/** Returns a port that cancels a request whose client was closed while its password was being hashed. */
function openWhile(port: MemberPort, isOpen: () => boolean): RequestPort {
  return {
    clock: port.clock,
    get leaving() {
      return port.leaving;
    },
    cancel: requestId => port.cancel(requestId),
    open: (method, request, requireLeader, waiter, ...rest) => {
      if (isOpen()) return port.open(method, request, requireLeader, waiter, ...rest);
      waiter.end(EtcdErrorCode.ContextCanceled, '');
      return -1;
    },
  };
}

/** Ends calls with ClosedError once the cluster is closed, whatever their own error is. */
function untilClosed(
  channel: Channel,
  isClosed: () => boolean,
  rejectClosed: () => Promise<never>,
  createError: () => ClosedError,
): Channel {
  const mapClosed = (error: unknown): never => {
    const isOurs = error instanceof EtcdError && error.code === GrpcCode.Unavailable && isClosed();
    throw isOurs ? createError() : error;
  };
  return {
    ...channel,
    unary: (method, request, options) =>
      isClosed() ? rejectClosed() : channel.unary(method, request, options).catch(mapClosed),
  };
}

/** A stream of a closed client. */
function closedStream(listener: StreamListener): ClientStream {
  defer(() => listener.end(new ClosedError()));
  return { send() {}, halfClose() {}, cancel() {}, pause() {}, resume() {} };
}

/** A stream that must end when its client is closed. */
interface OpenStream {
  close(): void;
}

class InProcessStream implements ClientStream, StreamWaiter {
  readonly failsOver: boolean;
  readonly proxy: CallContext['proxy'];
  readonly #listener: StreamListener;
  readonly #port: MemberPort;
  readonly #credit = new CreditReturn();
  /** The client's open streams, including this one. */
  readonly #siblings: Set<OpenStream>;
  /** Whether the cluster is closed or closing, so that the stream is not opened again. */
  readonly #isClosed: () => boolean;
  readonly #streamId: number;
  #paused = false;
  #canceled = false;

  constructor(
    port: MemberPort,
    method: Method,
    { principal, isInternal, requireLeader = false, failsOver, proxy }: CallContext & { readonly failsOver: boolean },
    listener: StreamListener,
    siblings: Set<OpenStream>,
    isClosed: () => boolean,
  ) {
    this.#listener = listener;
    this.failsOver = failsOver;
    this.proxy = proxy;
    this.#port = port;
    this.#siblings = siblings;
    this.#isClosed = isClosed;
    siblings.add(this);
    this.#streamId = port.openStream(method, requireLeader, this, principal, isInternal);
  }

  // Caller side (ClientStream).

  send(request: Uint8Array): void {
    this.#port.send(this.#streamId, request);
  }

  halfClose(): void {
    this.#port.halfClose(this.#streamId);
  }

  cancel(): void {
    this.#siblings.delete(this);
    this.#canceled = true;
    this.#port.cancel(this.#streamId);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#returnCredit(this.#credit.drained());
  }

  // Member side (StreamWaiter).

  isStalled(): boolean {
    return this.#listener.isStalled?.() === true;
  }

  received(message: Uint8Array, given: boolean, head: Uint8Array | undefined): void {
    if (this.#canceled) return;
    // The body of a fan-out is shared with other streams, so it must not be changed.
    const whole =
      head !== undefined && head.length > 0 ? concatBytes(head, message) : given ? message : message.slice();
    this.#returnCredit(this.#credit.sent(whole.length, !this.#paused));
    this.#listener.message(whole);
  }

  ended(code: EtcdErrorCode | 0, detail: string): void {
    if (this.#canceled) return;
    if (this.#isClosed()) this.#end(new ClosedError());
    else this.#end(code === 0 ? undefined : createEtcdError(code, detail));
  }

  /** The client was closed. */
  close(): void {
    if (this.#canceled) return;
    this.#port.cancel(this.#streamId);
    this.#end(new ClosedError());
  }

  /** Deferred, so that the caller of the constructor has the stream first. */
  #end(error: EtcdError | undefined): void {
    this.#siblings.delete(this);
    defer(() => {
      if (this.#canceled) return;
      this.#canceled = true;
      this.#listener.end(error);
    });
  }

  #returnCredit(bytes: number): void {
    if (bytes > 0) this.#port.credit(this.#streamId, bytes);
  }
}

/** A stream that the host serves, as it does for remote clients. */
class HostStream implements ClientStream, StreamResponder {
  readonly #listener: StreamListener;
  readonly #siblings: Set<OpenStream>;
  readonly #call: CallListener;
  #paused = false;
  #finished = false;

  constructor(open: (call: StreamResponder) => CallListener, listener: StreamListener, siblings: Set<OpenStream>) {
    this.#listener = listener;
    this.#siblings = siblings;
    this.#call = open(this);
    siblings.add(this);
  }

  // Caller side (ClientStream).

  send(request: Uint8Array): void {
    this.#call.message(request);
  }

  halfClose(): void {
    this.#call.halfClose();
  }

  cancel(): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#siblings.delete(this);
    this.#call.cancel('client');
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#call.drain?.();
  }

  // Host side (StreamResponder).

  sendMessage(message: Uint8Array, given = false): boolean {
    if (!this.#finished) this.#listener.message(given ? message : message.slice());
    return !this.#paused;
  }

  end(code: number, text: string): void {
    if (code === GrpcCode.Ok) this.#end(undefined);
    else this.#end(new EtcdError(code, text));
  }

  /** The client was closed. */
  close(): void {
    if (this.#finished) return;
    this.cancel();
    this.#listener.end(new ClosedError());
  }

  #end(error: EtcdError | undefined): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#siblings.delete(this);
    this.#listener.end(error);
  }
}
