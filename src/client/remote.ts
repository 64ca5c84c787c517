/**
 * The remote channel: gRPC calls to one of several endpoints.
 *
 * All calls go to the first endpoint that accepts a connection, until it is unavailable, is a learner, or lets a call
 * time out; then to the next one, round-robin. Within `connectTimeoutMs` of its start, a call
 *   - waits for a connection to any endpoint;
 *   - is retried after Unavailable if it is a read, or if the server has certainly not processed it.
 * A partitioned or frozen server takes longer than that to fail, so such a call also gets one attempt per endpoint.
 * A stream that has reached a server is not opened again here, because only its user knows where to resume.
 * With a username, every call carries a token. A call that is rejected only for its token is retried with a new one.
 */
import { defer, sleep } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { allowManyListeners } from '../runtime/signals.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../wire/errors.js';
import { Method, methodByNumber } from '../wire/methods.js';
import { decode, encode } from '../wire/schema.js';
import { invalidArgument } from './arguments.js';
import {
  type CallOptions,
  type Channel,
  type ClientStream,
  EtcdError,
  IDEMPOTENT_METHODS,
  type StreamListener,
  type StreamOptions,
} from './channel.js';
import { checkConnectOptions, endpointsOf, type InternalConnectOptions } from './connect-options.js';
import { ClosedError, errorFromCode, isLearnerRejection, isTimeout } from './errors.js';
import type { CallHeaders, Connection } from './grpc/connection.js';
import { Endpoint } from './grpc/endpoint.js';
import { frameMessage } from './grpc/framing.js';
import type { Status } from './grpc/status.js';
import { Login, NO_TOKEN } from './login.js';
import { RemoteStream } from './remote-stream.js';
import { backoffMs, orAborted, Scope } from './scope.js';

const CONNECT_TIMEOUT_MS = 5_000;
/** Minimum time to wait for one endpoint before the next one is tried. */
const ENDPOINT_TIMEOUT_MIN_MS = 500;
/** Delay after a round in which no endpoint accepted a connection. */
const ROUND_DELAY_MS = 50;
/** Maximum number of logins for one call. Users and roles may change while it is in flight. */
const LOGINS_MAX = 3;
/** A server may send this message with the code Unknown. */
const DEADLINE_EXCEEDED = etcdError(EtcdErrorCode.ContextDeadlineExceeded).message;

export class RemoteChannel implements Channel {
  readonly #endpoints: readonly Endpoint[];
  readonly #connectTimeoutMs: number;
  /** Undefined if calls have no token. */
  readonly #login: Login | undefined;
  readonly #closing = new AbortController();
  /** Ends each open call and stream. A set, because adding a listener to a signal takes linear time. */
  readonly #abortCallbacks = new Set<(error: EtcdError) => void>();
  #current = 0;

  constructor(options: InternalConnectOptions) {
    checkConnectOptions(options);
    const { tls, username, password = '' } = options;
    this.#endpoints = endpointsOf(options).map(address => new Endpoint(address, tls, options.checkEndpoint));
    this.#connectTimeoutMs = options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
    if (username !== undefined) this.#login = new Login(() => this.#logIn(username, password));
    allowManyListeners(this.#closing.signal);
  }

  unary(method: Method, request: Uint8Array, options?: CallOptions): Promise<Uint8Array> {
    return this.#unary(method, frameMessage(request), options, this.#login);
  }

  isLoginRefusal(error: EtcdError, stream: ClientStream | undefined): boolean {
    return stream instanceof RemoteStream && this.#login?.isTokenError(error, stream.token) === true;
  }

  isCurrent(stream: ClientStream): boolean {
    if (!(stream instanceof RemoteStream)) return false;
    return stream.connection === undefined || stream.connection === this.#endpoint.connection;
  }

  reportTimeout(stream: ClientStream): void {
    if (stream instanceof RemoteStream) this.#failOverAfterTimeout(stream.endpoint ?? this.#endpoint);
  }

  stream(method: Method, listener: StreamListener, options: StreamOptions = {}): ClientStream {
    const { requireLeader, failover = options.elsewhere } = options;
    const retryUntilMs = realClock.nowMs() + this.#connectTimeoutMs;
    let rejections = 0;
    // Runs synchronously if a token and a connection are there, so that the stream keeps its order with other calls.
    const open = async (): Promise<void> => {
      const { signal } = this.#closing;
      if (signal.aborted) throw new ClosedError();
      const login = this.#login?.token() ?? NO_TOKEN;
      const token = typeof login === 'string' ? login : await waitForToken(login, signal);
      const giveUpAtMs = realClock.nowMs() + this.#connectTimeoutMs;
      while (this.#endpoint.connection === undefined) await this.#connect(giveUpAtMs, signal);
      stream.endpoint = this.#endpoint;
      stream.open(this.#endpoint.connection, { path: methodPath(method), token, requireLeader });
    };
    const start = (): void => void open().catch((error: unknown) => stream.fail(toEtcdError(error)));
    const stream = new RemoteStream(listener, {
      reopen: () => defer(start),
      rejectedByLearner: () => {
        this.#failOverFrom(stream.endpoint);
        if (this.#endpoints.length === 1 || !this.#hasAttemptsLeft(rejections, retryUntilMs)) return false;
        realClock.setTimeout(start, backoffMs(realClock, rejections++));
        return true;
      },
      ended: error => {
        this.#abortCallbacks.delete(stream.fail);
        if (error !== undefined) this.isLoginRefusal(error, stream);
        if (error?.code === GrpcCode.Unavailable) this.#failOverFrom(stream.endpoint);
      },
    });
    this.#abortCallbacks.add(stream.fail);
    if (failover === true) this.#failOverFrom(this.#endpoint);
    start();
    return stream;
  }

  close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort(new ClosedError());
    // Each call gets its own error, which will carry its caller's stack.
    for (const end of [...this.#abortCallbacks]) end(new ClosedError());
    for (const endpoint of this.#endpoints) endpoint.close();
  }

  /** The endpoint that new calls go to. */
  get #endpoint(): Endpoint {
    return this.#endpoints[this.#current] as Endpoint;
  }

  async #logIn(name: string, password: string): Promise<string> {
    const request = frameMessage(encode('etcdserverpb.AuthenticateRequest', { name, password }));
    const response = await this.#unary(Method.Authenticate, request, undefined, undefined);
    return decode('etcdserverpb.AuthenticateResponse', response).token;
  }

  async #unary(
    method: Method,
    request: Buffer,
    options: CallOptions | undefined,
    login: Login | undefined,
  ): Promise<Uint8Array> {
    if (this.#closing.signal.aborted) throw new ClosedError();
    const path = methodPath(method);
    const hadExpired = options?.signal?.aborted === true || options?.timeoutMs === 0;
    const scope = new Scope(realClock, options);
    const end = (error: EtcdError): void => scope.abort(error);
    this.#abortCallbacks.add(end);
    const startMs = realClock.nowMs();
    let giveUpAtMs = startMs + this.#connectTimeoutMs;
    const retryUntilMs = giveUpAtMs;
    // The endpoint that the call is waiting for: for a token, a connection or the response.
    let endpoint = this.#endpoint;
    const deadlineMs = options?.timeoutMs === undefined ? undefined : startMs + options.timeoutMs;
    try {
      for (let attempt = 0, logins = 0; ; attempt++) {
        scope.throwIfAborted();
        endpoint = this.#endpoint;
        const pending = login?.token() ?? NO_TOKEN;
        const token = typeof pending === 'string' ? pending : await waitForToken(pending, scope.signal);
        while (this.#endpoint.connection === undefined) await this.#connect(giveUpAtMs, scope.signal);
        endpoint = this.#endpoint;
        const timeoutMs = deadlineMs === undefined ? undefined : deadlineMs - realClock.nowMs();
        if (timeoutMs !== undefined && timeoutMs <= 0) throw errorFromCode(EtcdErrorCode.ContextDeadlineExceeded);
        const outcome = await exchange(this.#endpoint.connection, { path, token, timeoutMs }, request, scope);
        if (!('code' in outcome)) return outcome;
        if (outcome.isRecycled === true) {
          attempt -= 1;
          giveUpAtMs = realClock.nowMs() + this.#connectTimeoutMs;
          continue;
        }
        const error = toCallError(outcome, deadlineMs);
        if (login?.isTokenError(error, token) === true && logins++ < LOGINS_MAX) continue;
        const isLearner = isLearnerRejection(error);
        if (isLearner ? this.#endpoints.length === 1 : error.code !== GrpcCode.Unavailable) throw error;
        // One refused stream does not show that the server is unhealthy.
        if (outcome.isUnprocessed === true && attempt === 0) continue;
        this.#failOverFrom(endpoint);
        const isSafeToRetry = isLearner || outcome.isUnprocessed === true || IDEMPOTENT_METHODS.has(method);
        if (!isSafeToRetry || !this.#hasAttemptsLeft(attempt, retryUntilMs)) throw error;
        await sleep(realClock, backoffMs(realClock, attempt), { signal: scope.signal });
        if (attempt + 1 < this.#endpoints.length) giveUpAtMs = realClock.nowMs() + this.#connectTimeoutMs;
      }
    } catch (error) {
      if (isTimeout(error) && !hadExpired) this.#failOverAfterTimeout(endpoint);
      throw error;
    } finally {
      this.#abortCallbacks.delete(end);
      scope.end();
    }
  }

  /** Makes an endpoint that has a connection the current one. Rejects with Unavailable if none has one in time. */
  async #connect(giveUpAtMs: number, signal: AbortSignal): Promise<void> {
    const count = this.#endpoints.length;
    const endpointTimeoutMs = Math.max(this.#connectTimeoutMs / count, ENDPOINT_TIMEOUT_MIN_MS);
    for (;;) {
      const first = this.#current;
      for (let i = 0; i < count; i++) {
        const position = (first + i) % count;
        const endpoint = this.#endpoints[position] as Endpoint;
        if (endpoint.connection === undefined) {
          const leftMs = giveUpAtMs - realClock.nowMs();
          if (i > 0 && leftMs <= 0) continue;
          await endpoint.connect(Math.min(endpointTimeoutMs, leftMs), signal);
        }
        if (endpoint.connection === undefined) continue;
        // A failover during the wait takes precedence. The caller then checks the new endpoint.
        if (this.#current === first) this.#current = position;
        return;
      }
      if (realClock.nowMs() >= giveUpAtMs) {
        const addresses = this.#endpoints.map(({ address }) => address).join(', ');
        throw new EtcdError(GrpcCode.Unavailable, `no connection to ${addresses}: ${this.#endpoint.lastFailure}`);
      }
      await sleep(realClock, ROUND_DELAY_MS, { signal });
    }
  }

  /** Sends later calls to the next endpoint, unless they already go to another one. */
  #failOverFrom(endpoint: Endpoint | undefined): void {
    if (this.#endpoint === endpoint) this.#current = (this.#current + 1) % this.#endpoints.length;
  }

  /** Like `#failOverFrom`. Later calls also stop waiting for a login that was sent to `endpoint`. */
  #failOverAfterTimeout(endpoint: Endpoint): void {
    if (this.#endpoint !== endpoint || this.#endpoints.length === 1) return;
    this.#failOverFrom(endpoint);
    this.#login?.abandon();
  }

  /** Returns true if a call may be retried after its attempt with the zero-based number `attempt` has failed. */
  #hasAttemptsLeft(attempt: number, retryUntilMs: number): boolean {
    return attempt + 1 < this.#endpoints.length || realClock.nowMs() < retryUntilMs;
  }
}

/** Sends one request. Resolves with the response or the failed status; rejects if `scope` is aborted. */
function exchange(
  connection: Connection,
  headers: CallHeaders,
  request: Buffer,
  scope: Scope,
): Promise<Buffer | Status> {
  return new Promise((resolve, reject) => {
    scope.throwIfAborted();
    let response: Buffer | undefined;
    const call = connection.startCall(headers, {
      message: message => {
        if (response === undefined) response = message;
        else call.finish({ code: GrpcCode.Unimplemented, message: 'Too many responses received' });
      },
      end: status => {
        if (status.code !== GrpcCode.Ok) resolve(status);
        else resolve(response ?? { code: GrpcCode.Unimplemented, message: 'No message received' });
      },
    });
    scope.onAbort = reason => {
      call.cancel();
      reject(reason);
    };
    call.halfClose(request);
  });
}

async function waitForToken(token: Promise<string>, signal: AbortSignal): Promise<string> {
  try {
    return await orAborted(token, signal);
  } catch (error) {
    // One login fails for all calls that wait for it. Each call gets its own error.
    throw error instanceof EtcdError && error !== signal.reason ? new EtcdError(error.code, error.message) : error;
  }
}

function methodPath(method: Method): string {
  const info = methodByNumber(method);
  if (info === undefined) throw invalidArgument(`unknown method number ${method}`);
  return info.path;
}

/**
 * A server may notice the deadline first and reset the stream, which a proxy reports as HTTP status 502. The error is the
 * same, whichever side is first.
 */
function toCallError({ code, message }: Status, deadlineMs: number | undefined): EtcdError {
  const hasExpired = deadlineMs !== undefined && realClock.nowMs() >= deadlineMs;
  const isReset = code === GrpcCode.Canceled || code === GrpcCode.Unavailable;
  const isDeadline =
    code === GrpcCode.DeadlineExceeded
      ? message.startsWith('Deadline exceeded')
      : (isReset && hasExpired) || (code === GrpcCode.Unknown && message === DEADLINE_EXCEEDED);
  return isDeadline ? errorFromCode(EtcdErrorCode.ContextDeadlineExceeded) : new EtcdError(code, message);
}

function toEtcdError(error: unknown): EtcdError {
  return error instanceof EtcdError ? error : new EtcdError(GrpcCode.Internal, String(error));
}
