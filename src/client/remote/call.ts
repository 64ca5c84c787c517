/**
 * The attempts of one call or stream at remote servers.
 *
 *     wait for a token -> wait for a connection with a free stream -> send
 *
 * Retries start until the call's deadline, or without one for `connectTimeoutMs`. Each attempt may wait that long for its
 * connection.
 */

import type { InFlightMap } from '../../base/in-flight-map.js';
import { type Clock, sleep, TIMER_MS_MAX, type Timer } from '../../runtime/clock.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method, MethodKind, methodByNumber } from '../../wire/methods.js';
import { invalidArgument } from '../arguments.js';
import { EtcdError } from '../channel.js';
import { ClosedError, errorFromCode, errorFromStatus } from '../errors.js';
import type { Connection } from '../grpc/connection.js';
import type { CallHeaders } from '../grpc/request-headers.js';
import { PING_TIMED_OUT, RECYCLED, REFUSED, type Status } from '../grpc/status.js';
import { Attempts, type RequestOptions } from '../retry/attempts.js';
import { type Failure, NoConnectionError, TransportError } from '../retry/failure.js';
import { orAborted, Scope } from '../scope.js';
import type { Balancer } from './balancer.js';
import type { CallQueue } from './call-queue.js';
import type { HealthChecks } from './health-check.js';
import { type Login, NO_TOKEN } from './login.js';

/** The state that the calls of a channel share. */
export interface RemoteContext {
  readonly clock: Clock;
  readonly balancer: Balancer;
  readonly queue: CallQueue;
  readonly healthChecks: HealthChecks;
  readonly failsEarly: boolean;
  readonly isTraced: boolean;
  /** Undefined if calls have no token. */
  readonly login: Login | undefined;
  /** The scope of each open call and stream. They share no signal, because adding a listener takes linear time. */
  readonly scopes: InFlightMap<Scope>;
}

type Send<Value> = (connection: Connection, headers: CallHeaders) => Promise<Value>;

/** Minimum time that a retry has to connect, so that the call's error is the server's. */
const RECONNECT_MS_MIN = 500;
/** The part of its time that a call may have spent before its request, for its timeout to count against the connection. */
const SETUP_SHARE_MAX = 0.1;
/** The wait before a health check if a call's deadline is unknown, as that of `AbortSignal.timeout()` is. */
const HEALTH_CHECK_DELAY_MS = 250;
/** A server may send this message with the code Unknown. */
const DEADLINE_EXCEEDED = etcdError(EtcdErrorCode.ContextDeadlineExceeded).message;

/** A starting server holds a login until it has a quorum. This is longer than a running server takes to fail one. */
const LOGIN_FAILOVER_MS = 10_000;

let nextCallId = 0;

export class RemoteCall extends Attempts {
  readonly scope: Scope;
  readonly #context: RemoteContext;
  readonly #id = nextCallId++;
  readonly #method: Method;
  readonly #hints: RequestOptions | undefined;
  readonly #startMs = this.clock.nowMs();
  readonly #deadlineMs: number;
  readonly #hadExpired: boolean;
  #token = NO_TOKEN;
  #connection: Connection | undefined;
  /** The balancer's epoch in which the attempt has begun to wait: for a token, a connection or the response. */
  #epoch: number;
  /** The call's start or its latest failover. Time at an earlier server says nothing about the current connection. */
  #setupStartMs = this.#startMs;
  /** The time from `#setupStartMs` until the latest request was sent. */
  #setupMs = 0;
  /** The time from which `connectTimeoutMs` limits the retries. */
  #retryStartMs = this.#startMs;
  /** Set if the latest attempt can time out. */
  #healthCheck: { readonly timer: Timer; readonly sinceMs: number } | undefined;

  constructor(context: RemoteContext, method: Method, options?: RequestOptions) {
    super(context.clock, 'remote', method, options);
    this.endpointCount = context.balancer.endpointCount;
    this.endpoint = context.balancer.endpointName;
    this.isTraced = context.isTraced;
    this.scope = new Scope(this.clock, options);
    this.#context = context;
    this.#method = method;
    this.#hints = options;
    this.#epoch = context.balancer.epoch;
    this.#deadlineMs = this.#startMs + (options?.timeoutMs ?? Number.POSITIVE_INFINITY);
    this.#hadExpired = options?.signal?.aborted === true || this.#deadlineMs <= this.#startMs;
    context.scopes.set(this.#id, this.scope);
  }

  /** False if a new call would use another connection. */
  get isCurrent(): boolean {
    return !this.isSent || this.#connection === this.#context.balancer.connection;
  }

  get hasFailedOver(): boolean {
    return this.#epoch !== this.#context.balancer.epoch;
  }

  /** Calls `send`. That is synchronous if a token and a free stream are there, so that calls keep their order. */
  async attempt<Value>(send: Send<Value>): Promise<Value> {
    const { balancer, queue, login } = this.#context;
    const path = methodPath(this.#method);
    this.isSent = false;
    this.endpoint = balancer.endpointName;
    this.#epoch = balancer.epoch;
    if (balancer.isClosed) throw new ClosedError();
    this.scope.throwIfAborted();
    const token = login?.token() ?? NO_TOKEN;
    this.#token = typeof token === 'string' ? token : await orAborted(token.catch(throwCopy), this.scope.signal);
    this.scope.throwIfAborted();
    const nowMs = this.clock.nowMs();
    this.#scheduleHealthCheck(nowMs);
    const { connection } = queue;
    if (connection !== undefined) return await this.#send(send, connection, path, nowMs);
    return await new Promise((resolve, reject) => {
      this.scope.onAbort = reason => {
        leave();
        reject(reason);
      };
      const leave = queue.add({
        queuedAtMs: nowMs,
        connectTimeoutMs: Math.max(balancer.connectTimeoutMs, this.failures > 0 ? RECONNECT_MS_MIN : 0),
        start: free => resolve(this.#send(send, free, path, this.clock.nowMs())),
        fail: reject,
      });
    });
  }

  /**
   * Returns the error for a failed status. A server may notice the deadline first and reset the stream, which a proxy
   * reports as HTTP status 502. The error is the same, whichever side is first.
   */
  toError(status: Status): EtcdError {
    const { code, message } = status;
    if (status === REFUSED || status === RECYCLED) {
      return new TransportError(message, { reason: status === REFUSED ? 'refused' : 'recycled', outcome: 'rejected' });
    }
    // A NAT may have dropped only this connection, and noticing that takes as long as all retries may.
    if (status === PING_TIMED_OUT && this.failures === 0) this.#retryStartMs = this.clock.nowMs();
    const isReset = code === GrpcCode.Canceled || code === GrpcCode.Unavailable;
    const isDeadline =
      code === GrpcCode.DeadlineExceeded
        ? message.startsWith('Deadline exceeded')
        : (isReset && this.clock.nowMs() >= this.#deadlineMs) ||
          (code === GrpcCode.Unknown && message === DEADLINE_EXCEEDED);
    if (isDeadline) return errorFromCode(EtcdErrorCode.ContextDeadlineExceeded);
    // The Lock and Election services send the code Unknown themselves.
    return methodPath(this.#method).startsWith('/etcdserverpb.')
      ? errorFromStatus(code, message)
      : new EtcdError(code, message);
  }

  /** Calls `fail` when a login should try the next endpoint. The last one has no limit, because logins can be slow. */
  limitLogin(fail: (status: Status) => void): Timer | undefined {
    if (this.#method !== Method.Authenticate || this.failures + 1 >= this.endpointCount) return undefined;
    const status = { code: GrpcCode.Unavailable, message: 'no response to the login' };
    return this.clock.setTimeout(() => fail(status), LOGIN_FAILOVER_MS);
  }

  end(): void {
    this.#context.scopes.delete(this.#id);
    this.#healthCheck?.timer.close();
    this.scope.end();
  }

  override discardToken(error: unknown): boolean {
    return error instanceof EtcdError && this.#context.login?.isTokenError(error, this.#token) === true;
  }

  override failOver({ reason }: Pick<Failure, 'reason'>, error?: unknown): void {
    if (this.#hadExpired) return;
    const { balancer, login } = this.#context;
    const isTimeout = reason === 'timeout';
    if (isTimeout && this.#isServerHealthy) return;
    if (isTimeout && balancer.connection === undefined && error instanceof EtcdError) {
      error.cause ??= balancer.describeFailures();
    }
    // A call that has spent much of its time on a handshake or login proves nothing about the connection. Replacing it
    // would leave the next call with a handshake, and on a slow link no call would succeed again.
    const wasSentLate = this.#setupMs > (this.clock.nowMs() - this.#setupStartMs) * SETUP_SHARE_MAX;
    this.#setupStartMs = this.clock.nowMs();
    // A pending login waits for the same silent server.
    if (balancer.failOver(this.#epoch, reason, isTimeout && wasSentLate) && isTimeout) login?.abandon();
  }

  protected override timeLeftMs({ reason }: Failure): number {
    const { balancer, failsEarly } = this.#context;
    // A wrong endpoint must end in its own error, and not in a timeout.
    const mayBeWrongEndpoint = reason === 'wrong-member' || !balancer.hasEverConnected;
    if (Number.isFinite(this.#deadlineMs) && !mayBeWrongEndpoint && !failsEarly) return Number.POSITIVE_INFINITY;
    return this.#retryStartMs + balancer.connectTimeoutMs - this.clock.nowMs();
  }

  protected override wait(delayMs: number): Promise<void> {
    this.isSent = false;
    this.#epoch = this.#context.balancer.epoch;
    return sleep(this.clock, delayMs, { signal: this.scope.signal, ref: false });
  }

  /** The connection on which the attempt waits: for its response, or for a free stream. */
  get #awaitedConnection(): Connection | undefined {
    return this.isSent ? this.#connection : this.#context.balancer.connection;
  }

  get #isServerHealthy(): boolean {
    const connection = this.#awaitedConnection;
    if (connection === undefined || this.#healthCheck === undefined || this.hasResponded) return false;
    return this.#context.healthChecks.hasPassed(connection, this.#healthCheck.sinceMs);
  }

  /** Checks the server halfway to the deadline, so that the next call need not wait for the result. */
  #scheduleHealthCheck(sinceMs: number): void {
    const isDownload = methodByNumber(this.#method)?.kind === MethodKind.ServerStream;
    const delayMaxMs =
      isDownload || this.#hints?.signal !== undefined ? HEALTH_CHECK_DELAY_MS : Number.POSITIVE_INFINITY;
    const delayMs = Math.min(Math.floor((this.#deadlineMs - sinceMs) / 2), delayMaxMs);
    if (delayMs > TIMER_MS_MAX) return;
    const check = (): void => {
      const connection = this.#awaitedConnection;
      if (connection?.isReady === true && !this.hasResponded)
        this.#context.healthChecks.start(connection, this.#token, sinceMs);
    };
    this.#healthCheck?.timer.close();
    this.#healthCheck = { timer: this.clock.setTimeout(check, Math.max(delayMs, 0)).unref(), sinceMs };
  }

  #send<Value>(send: Send<Value>, connection: Connection, path: string, nowMs: number): Promise<Value> {
    const { balancer } = this.#context;
    this.#setupMs = nowMs - this.#setupStartMs;
    const timeoutMs = this.#deadlineMs - nowMs;
    if (timeoutMs <= 0) return Promise.reject(errorFromCode(EtcdErrorCode.ContextDeadlineExceeded));
    this.isSent = true;
    this.endpoint = balancer.endpointName;
    this.#epoch = balancer.epoch;
    this.#connection = connection;
    return send(connection, { path, token: this.#token, timeoutMs, hints: this.#hints });
  }
}

/** One login fails for all calls that wait for it. Each call gets its own error, which will carry its caller's stack. */
function throwCopy(error: unknown): never {
  if (error instanceof NoConnectionError) throw new NoConnectionError(error.message, error.firstConnectTimeoutMs);
  throw error instanceof EtcdError ? new EtcdError(error.code, error.message) : error;
}

function methodPath(method: Method): string {
  const info = methodByNumber(method);
  if (info === undefined) throw invalidArgument(`unknown method number ${method}`);
  return info.path;
}
