/** One server address and its connection, which is established on demand, with gRPC's backoff after a failure. */
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { realClock } from '../../runtime/real-clock.js';
import type { InternalConnectOptions, TlsOptions } from '../connect-options.js';
import { orAborted, Scope } from '../scope.js';
import { parseAddress } from './address.js';
import { Connection } from './connection.js';
import { dial, type Route } from './dial.js';
import { PING_INTERVAL_MS } from './keepalive.js';
import { tlsConnectionOptions } from './tls.js';

const BACKOFF = { firstMs: 100, maxMs: 2_000, multiplier: 1.6, jitter: 0.2 } as const;
/** After this time an attempt is abandoned, and the next one resolves the name again. */
const DIAL_TIMEOUT_MS = 20_000;
/** How long a call waits for an endpoint whose previous attempt has failed, before it tries the others. */
const FAILING_WAIT_MS = 50;
const NO_RESPONSE = 'connection timed out';

export class Endpoint {
  /** As the user wrote it. */
  readonly address: string;
  readonly #route: Route;
  readonly #authority: string;
  readonly #check: InternalConnectOptions['checkEndpoint'];
  /** Includes the connections that are draining. */
  readonly #connections = new Set<Connection>();
  #latest: Connection | undefined;
  #attempt: { readonly scope: Scope; readonly done: Promise<void> } | undefined;
  #failures = 0;
  #lastFailure = NO_RESPONSE;
  #retryAtMs = 0;
  #pingIntervalMs = PING_INTERVAL_MS;

  /** Opens nothing. Throws a TypeError for an invalid address, certificate or key. */
  constructor(text: string, tls: TlsOptions | undefined, check?: InternalConnectOptions['checkEndpoint']) {
    const address = parseAddress(text);
    const isSecure = address.isSecure ?? tls !== undefined;
    this.address = text;
    this.#check = check;
    this.#route = { address, tls: isSecure ? tlsConnectionOptions(address, tls ?? {}) : undefined };
    this.#authority = tls?.serverName || address.authority;
  }

  /** The connection, if it accepts new calls. */
  get connection(): Connection | undefined {
    return this.#latest?.isReady === true ? this.#latest : undefined;
  }

  /** The reason why there is no connection. */
  get lastFailure(): string {
    return this.#lastFailure;
  }

  /** Starts an attempt to connect unless the backoff forbids it, and waits for its end, at most for `timeoutMs`. */
  async connect(timeoutMs: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    keepNodeTicksRunning();
    if (this.#attempt === undefined) {
      if (realClock.nowMs() < this.#retryAtMs) return;
      const scope = new Scope(realClock, undefined);
      this.#attempt = { scope, done: this.#dial(scope) };
    }
    const waitMs = Math.min(timeoutMs, this.#failures > 0 ? FAILING_WAIT_MS : TIMER_MS_MAX);
    const wait = new Scope(realClock, { signal, timeoutMs: waitMs });
    await orAborted(this.#attempt.done, wait.signal).catch(() => {});
    wait.end();
    signal.throwIfAborted();
  }

  /** Closes every socket without waiting for the server. */
  close(): void {
    this.#attempt?.scope.abort(new Error('the client is closed'));
    for (const connection of [...this.#connections]) connection.destroy();
  }

  async #dial(scope: Scope): Promise<void> {
    const timer = realClock.setTimeout(() => scope.abort(new Error(NO_RESPONSE)), DIAL_TIMEOUT_MS).unref();
    try {
      if (this.#check !== undefined) await orAborted(this.#check(this.address), scope.signal);
      const connection = new Connection(await dial(this.#route, scope.signal), {
        authority: this.#authority,
        pingIntervalMs: this.#pingIntervalMs,
        onTooManyPings: () => {
          this.#pingIntervalMs = Math.min(2 * this.#pingIntervalMs, TIMER_MS_MAX);
        },
        onDestroyed: destroyed => this.#connections.delete(destroyed),
      });
      if (scope.signal.aborted) return connection.destroy();
      this.#connections.add(connection);
      this.#latest = connection;
      this.#failures = 0;
      this.#lastFailure = NO_RESPONSE;
    } catch (error) {
      const delayMs = Math.min(BACKOFF.firstMs * BACKOFF.multiplier ** this.#failures, BACKOFF.maxMs);
      this.#retryAtMs = realClock.nowMs() + delayMs * (1 + BACKOFF.jitter * (2 * realClock.random() - 1));
      this.#failures += 1;
      this.#lastFailure = describeFailure(error as Error);
    } finally {
      timer.close();
      this.#attempt = undefined;
    }
  }
}

/** Returns one line. The message of an OpenSSL error is a dump of its error stack, but its `reason` is readable. */
function describeFailure({ message, reason }: Error & { readonly reason?: string }): string {
  return reason !== undefined && message.includes('SSL routines') ? `TLS: ${reason}` : message.trim();
}
