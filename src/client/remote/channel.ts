/**
 * The remote channel: gRPC calls to one of several endpoints.
 *
 * The client fails over (grpc/balancer.ts) when its server is unavailable, is a learner, or lets a call time out.
 * Within `connectTimeoutMs` of its start, a call
 *   - waits for a connection to any endpoint;
 *   - is retried after Unavailable if it is a read, or if the server has certainly not processed it.
 * A partitioned or frozen server takes longer than that to fail, so such a call also gets one attempt per endpoint.
 * A stream that has reached a server is not opened again here, because only its user knows where to resume.
 * With a username, every call carries a token. A call that is rejected only for its token is retried with a new one.
 * Open calls and streams keep the process alive; the connections do not.
 */
import { type Clock, defer, sleep } from '../../runtime/clock.js';
import { holdProcess, releaseProcess } from '../../runtime/hold-process.js';
import { allowManyListeners } from '../../runtime/signals.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method, methodByNumber } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { invalidArgument } from '../arguments.js';
import {
  type CallOptions,
  type Channel,
  type ClientStream,
  EtcdError,
  IDEMPOTENT_METHODS,
  type StreamListener,
  type StreamOptions,
} from '../channel.js';
import { checkConnectOptions, type InternalConnectOptions } from '../connect-options.js';
import {
  ClosedError,
  errorFromCode,
  errorFromStatus,
  hasEtcdMessage,
  isLearnerRejection,
  isTimeout,
} from '../errors.js';
import type { CallHeaders, Connection } from '../grpc/connection.js';
import { frameMessage } from '../grpc/framing.js';
import { type Network, nodeNetwork } from '../grpc/network.js';
import type { Status } from '../grpc/status.js';
import { RemoteStream } from '../retry/stream.js';
import { backoffMs, orAborted, Scope } from '../scope.js';
import { Balancer } from './balancer.js';
import { Login, NO_TOKEN } from './login.js';

/** Maximum number of logins for one call. Users and roles may change while it is in flight. */
const LOGINS_MAX = 3;
/** Minimum time that a retry has to connect, so that the call's error is the server's. */
const RECONNECT_MS_MIN = 500;
/** The part of its time that a call may have waited for a connection, for its timeout to count against that connection. */
const HANDSHAKE_SHARE_MAX = 0.1;
/** A server may send this message with the code Unknown. */
const DEADLINE_EXCEEDED = etcdError(EtcdErrorCode.ContextDeadlineExceeded).message;

export class RemoteChannel implements Channel {
  readonly clock: Clock;
  readonly #balancer: Balancer;
  readonly #defaultTimeoutMs: number | undefined;
  /** Undefined if calls have no token. */
  readonly #login: Login | undefined;
  readonly #closing = new AbortController();
  /** Ends each open call and stream. A set, because adding a listener to a signal takes linear time. */
  readonly #abortCallbacks = new Set<(error: EtcdError) => void>();

  constructor(options: InternalConnectOptions, network: Network = nodeNetwork) {
    checkConnectOptions(options);
    const { username, password = '', authToken } = options;
    this.clock = network.clock;
    this.#balancer = new Balancer(options, network);
    this.#defaultTimeoutMs = options.timeoutMs;
    if (authToken !== undefined) this.#login = new Login(async () => authToken);
    else if (username !== undefined) this.#login = new Login(() => this.#logIn(username, password));
    allowManyListeners(this.#closing.signal);
  }

  unary(method: Method, request: Uint8Array, options?: CallOptions): Promise<Uint8Array> {
    const hasDefault = options?.timeoutMs === undefined && this.#defaultTimeoutMs !== undefined;
    const limits = hasDefault ? { ...options, timeoutMs: this.#defaultTimeoutMs } : options;
    return this.#unary(method, frameMessage(request), limits, this.#login);
  }

  isLoginRefusal(error: EtcdError, stream: ClientStream | undefined): boolean {
    return stream instanceof RemoteStream && this.#login?.isTokenError(error, stream.token) === true;
  }

  isCurrent(stream: ClientStream): boolean {
    if (!(stream instanceof RemoteStream)) return false;
    return stream.connection === undefined || stream.connection === this.#balancer.connection;
  }

  reportTimeout(stream: ClientStream): void {
    if (stream instanceof RemoteStream) this.#failOverAfterTimeout(stream.epoch);
  }

  stream(method: Method, listener: StreamListener, options: StreamOptions = {}): ClientStream {
    const { requireLeader, failover = options.elsewhere } = options;
    const balancer = this.#balancer;
    const retryUntilMs = this.clock.nowMs() + balancer.connectTimeoutMs;
    let rejections = 0;
    // Runs synchronously if a token and a connection are there, so that the stream keeps its order with other calls.
    const open = async (): Promise<void> => {
      const { signal } = this.#closing;
      if (signal.aborted) throw new ClosedError();
      stream.epoch = balancer.epoch;
      const login = this.#login?.token() ?? NO_TOKEN;
      const token = typeof login === 'string' ? login : await waitForToken(login, signal);
      const giveUpAtMs = this.clock.nowMs() + balancer.connectTimeoutMs;
      while (balancer.connection === undefined) await balancer.connect(giveUpAtMs, signal);
      stream.epoch = balancer.epoch;
      stream.open(balancer.connection, { path: methodPath(method), token, requireLeader });
    };
    const start = (): void => void open().catch((error: unknown) => stream.fail(toEtcdError(error)));
    const stream = new RemoteStream(listener, {
      reopen: () => defer(start),
      rejectedByLearner: () => {
        balancer.failOver(stream.epoch);
        if (!this.#canTryOtherMember(rejections, retryUntilMs)) return false;
        this.clock.setTimeout(start, backoffMs(this.clock, rejections++)).unref();
        return true;
      },
      ended: error => {
        this.#abortCallbacks.delete(stream.fail);
        if (error !== undefined) this.isLoginRefusal(error, stream);
        if (error?.code === GrpcCode.Unavailable) balancer.failOver(stream.epoch);
      },
    });
    this.#abortCallbacks.add(stream.fail);
    if (failover === true) this.#failOverAfterTimeout(balancer.epoch);
    start();
    return stream;
  }

  close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort(new ClosedError());
    // Each call gets its own error, which will carry its caller's stack.
    for (const end of [...this.#abortCallbacks]) end(new ClosedError());
    this.#balancer.close();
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
    const { clock } = this;
    const balancer = this.#balancer;
    const path = methodPath(method);
    const hadExpired = options?.signal?.aborted === true || (options?.timeoutMs ?? 1) <= 0;
    const scope = new Scope(clock, options);
    const end = (error: EtcdError): void => scope.abort(error);
    this.#abortCallbacks.add(end);
    holdProcess();
    const startMs = clock.nowMs();
    let giveUpAtMs = startMs + balancer.connectTimeoutMs;
    const retryUntilMs = giveUpAtMs;
    const deadlineMs = options?.timeoutMs === undefined ? undefined : startMs + options.timeoutMs;
    // The epoch in which the call has begun to wait: for a token, a connection or the response.
    let { epoch } = balancer;
    let connectingMs = 0;
    try {
      for (let attempt = 0, logins = 0; ; attempt++) {
        scope.throwIfAborted();
        epoch = balancer.epoch;
        const pending = login?.token() ?? NO_TOKEN;
        const token = typeof pending === 'string' ? pending : await waitForToken(pending, scope.signal);
        while (balancer.connection === undefined) {
          const beganMs = clock.nowMs();
          await balancer.connect(giveUpAtMs, scope.signal);
          connectingMs += clock.nowMs() - beganMs;
        }
        epoch = balancer.epoch;
        const timeoutMs = deadlineMs === undefined ? undefined : deadlineMs - clock.nowMs();
        if (timeoutMs !== undefined && timeoutMs <= 0) throw errorFromCode(EtcdErrorCode.ContextDeadlineExceeded);
        const outcome = await exchange(balancer.connection, { path, token, timeoutMs }, request, scope);
        if (!('code' in outcome)) return outcome;
        if (outcome.isRecycled === true) {
          attempt -= 1;
          giveUpAtMs = clock.nowMs() + balancer.connectTimeoutMs;
          continue;
        }
        const error = toCallError(path, outcome, deadlineMs !== undefined && clock.nowMs() >= deadlineMs);
        if (login?.isTokenError(error, token) === true && logins++ < LOGINS_MAX) continue;
        const isWrongMember = isLearnerRejection(error) || isFollowerRejection(method, error);
        if (!isWrongMember && error.code !== GrpcCode.Unavailable) throw error;
        // One refused stream does not show that the server is unhealthy.
        if (outcome.isUnprocessed === true && attempt === 0) continue;
        balancer.failOver(epoch);
        const isSafeToRetry = outcome.isUnprocessed === true || IDEMPOTENT_METHODS.has(method);
        const canRetry = isWrongMember
          ? this.#canTryOtherMember(attempt, retryUntilMs)
          : isSafeToRetry && this.#hasAttemptsLeft(attempt, retryUntilMs);
        if (!canRetry) throw error;
        await sleep(clock, backoffMs(clock, attempt), { signal: scope.signal });
        // The retry needs a new connection.
        const connectMs = attempt + 1 < balancer.endpointCount ? balancer.connectTimeoutMs : 0;
        giveUpAtMs = Math.max(giveUpAtMs, clock.nowMs() + Math.max(connectMs, RECONNECT_MS_MIN));
      }
    } catch (error) {
      if (!isTimeout(error) || hadExpired) throw error;
      if (balancer.connection === undefined && error instanceof EtcdError) error.cause ??= balancer.describeFailures();
      // A call that has spent much of its time on the handshake proves nothing about the connection. Replacing it would
      // leave the next call with a handshake too, and on a slow link no call would succeed again.
      this.#failOverAfterTimeout(epoch, connectingMs > (clock.nowMs() - startMs) * HANDSHAKE_SHARE_MAX);
      throw error;
    } finally {
      releaseProcess();
      this.#abortCallbacks.delete(end);
      scope.end();
    }
  }

  /** Fails over, and makes later calls stop waiting for a login that was sent in `epoch`. */
  #failOverAfterTimeout(epoch: number, keepConnection = false): void {
    if (this.#balancer.failOver(epoch, keepConnection)) this.#login?.abandon();
  }

  /** Returns true if a call may be retried after its attempt with the zero-based number `attempt` has failed. */
  #hasAttemptsLeft(attempt: number, retryUntilMs: number): boolean {
    return attempt + 1 < this.#balancer.endpointCount || this.clock.nowMs() < retryUntilMs;
  }

  /** Like `#hasAttemptsLeft`, for a call that its member cannot serve. One endpoint is taken to be one member. */
  #canTryOtherMember(attempt: number, retryUntilMs: number): boolean {
    return this.#balancer.endpointCount > 1 && this.#hasAttemptsLeft(attempt, retryUntilMs);
  }
}

/** Returns true if a follower has rejected the one call that only the leader serves. */
function isFollowerRejection(method: Method, error: EtcdError): boolean {
  return method === Method.MoveLeader && hasEtcdMessage(error, EtcdErrorCode.NotLeader);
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
function toCallError(path: string, { code, message }: Status, hasExpired: boolean): EtcdError {
  const isReset = code === GrpcCode.Canceled || code === GrpcCode.Unavailable;
  const isDeadline =
    code === GrpcCode.DeadlineExceeded
      ? message.startsWith('Deadline exceeded')
      : (isReset && hasExpired) || (code === GrpcCode.Unknown && message === DEADLINE_EXCEEDED);
  if (isDeadline) return errorFromCode(EtcdErrorCode.ContextDeadlineExceeded);
  // The Lock and Election services send the code Unknown themselves.
  return path.startsWith('/etcdserverpb.') ? errorFromStatus(code, message) : new EtcdError(code, message);
}

function toEtcdError(error: unknown): EtcdError {
  return error instanceof EtcdError ? error : new EtcdError(GrpcCode.Internal, String(error));
}
