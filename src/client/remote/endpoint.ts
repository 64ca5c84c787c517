/**
 * One endpoint and its connection, which is established on demand, with gRPC's backoff after a failure.
 *
 * An endpoint may stand for several servers: a name with several addresses, or a load balancer. A connection that has
 * failed its calls is therefore replaced, and the next one prefers another address. The name is resolved at every
 * attempt, because the servers may have moved.
 *
 * Invariants: at most one connection accepts calls, and only the client's end closes a healthy connection that has calls.
 */

import { assert } from '../../base/assert.js';
import { findWorkingDirectory } from '../../runtime/base-directory.js';
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import type { InternalConnectOptions, MessageLimits } from '../connect-options.js';
import { publish } from '../diagnostics.js';
import { parseAddress, type Target } from '../grpc/address.js';
import { Connection } from '../grpc/connection.js';
import { dial } from '../grpc/dial.js';
import { PING_INTERVAL_MS } from '../grpc/keepalive.js';
import type { Network, Route } from '../grpc/network.js';
import { tlsConnectionOptions } from '../grpc/tls.js';
import { orAborted, Scope } from '../scope.js';

const BACKOFF = { firstMs: 100, maxMs: 2_000, multiplier: 1.6, jitter: 0.2 } as const;
/** After this time an attempt is abandoned, and the next one resolves the name again. */
const DIAL_TIMEOUT_MS = 20_000;
/** How long a call waits for an endpoint whose previous attempt has failed, before it tries the others. */
const FAILING_WAIT_MS = 50;
/** A replaced connection stays open for its calls. Beyond this number, they are used again in turn. */
const REPLACED_CONNECTIONS_MAX = 16;
const NO_RESPONSE = 'connection timed out';

export class Endpoint {
  /** As the user wrote it. */
  readonly address: string;
  /** The address without a user and password. */
  readonly name: string;
  readonly #network: Network;
  readonly #route: Route;
  readonly #messageLimits: MessageLimits | undefined;
  readonly #authority: string;
  readonly #clientName: string | undefined;
  readonly #check: InternalConnectOptions['checkEndpoint'];
  readonly #onChange: () => void;
  /** The open connections, with their IP addresses. The least recently used is first. */
  readonly #connections = new Map<Connection, string>();
  #latest: { readonly connection: Connection; readonly host: string } | undefined;
  /** The IP addresses whose connections were replaced. The most recent is last. */
  #replacedHosts: string[] = [];
  #attempt: { readonly scope: Scope; readonly done: Promise<void> } | undefined;
  #failures = 0;
  #lastFailure = NO_RESPONSE;
  #retryAtMs = 0;
  #pingIntervalMs = PING_INTERVAL_MS;

  /**
   * Opens nothing. `onChange` is called when `connection` may have changed, or may have a free stream. Throws a TypeError
   * for an invalid address, certificate or key.
   */
  constructor(text: string, options: InternalConnectOptions, network: Network, onChange: (endpoint: Endpoint) => void) {
    const { name, tls, checkEndpoint, messageLimits } = options;
    const address = parseAddress(text);
    const isSecure = address.isSecure ?? tls !== undefined;
    this.address = text;
    this.name = 'path' in address.target ? address.target.path : address.authority;
    this.#network = network;
    this.#messageLimits = messageLimits;
    this.#clientName = name;
    this.#check = checkEndpoint;
    this.#onChange = () => onChange(this);
    this.#route = {
      address,
      baseDirectory: findWorkingDirectory(),
      tls: isSecure ? tlsConnectionOptions(address, tls ?? {}) : undefined,
    };
    this.#authority = tls?.serverName || address.authority;
  }

  /** The connection, if it accepts new calls. */
  get connection(): Connection | undefined {
    return this.#latest?.connection.isReady === true ? this.#latest.connection : undefined;
  }

  get hasEverConnected(): boolean {
    return this.#latest !== undefined;
  }

  /** The reason why there is no connection. */
  get lastFailure(): string {
    return this.#lastFailure;
  }

  /**
   * Starts an attempt to connect unless the backoff forbids it. Waits until it ends, `timeoutMs` elapses or `signal` is
   * aborted; the attempt continues in any case.
   */
  async connect(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#network;
    keepNodeTicksRunning();
    if (this.#attempt === undefined) {
      if (clock.nowMs() < this.#retryAtMs) return;
      const scope = new Scope(clock, undefined);
      this.#attempt = { scope, done: this.#dial(scope) };
    }
    const waitMs = Math.min(timeoutMs, this.#failures > 0 ? FAILING_WAIT_MS : TIMER_MS_MAX);
    const wait = new Scope(clock, { signal, timeoutMs: waitMs }).unref();
    await orAborted(this.#attempt.done, wait.signal).catch(() => {});
    wait.end();
  }

  /** Makes later calls use another connection. The open calls stay on theirs. */
  replaceConnection(): void {
    if (this.#latest === undefined) return;
    const { connection, host } = this.#latest;
    this.#replacedHosts = [...this.#replacedHosts.filter(other => other !== host), host];
    connection.setReplaced(true);
    if (this.#connections.size <= REPLACED_CONNECTIONS_MAX || this.#attempt !== undefined) return;
    const oldest = [...this.#connections].find(([other]) => other.isUsable);
    if (oldest !== undefined) this.#use(...oldest);
  }

  /** Closes every socket without waiting for the server. */
  close(): void {
    this.#attempt?.scope.abort(new Error('the client is closed'));
    for (const connection of [...this.#connections.keys()]) connection.destroy();
  }

  #use(connection: Connection, host: string): void {
    assert(this.connection === undefined, 'at most one connection of an endpoint accepts calls');
    this.#connections.delete(connection);
    this.#connections.set(connection, host);
    this.#latest = { connection, host };
    connection.setReplaced(false);
  }

  async #dial(scope: Scope): Promise<void> {
    const { clock } = this.#network;
    const timer = clock.setTimeout(() => scope.abort(new Error(NO_RESPONSE)), DIAL_TIMEOUT_MS).unref();
    try {
      if (this.#check !== undefined) await orAborted(this.#check(this.address), scope.signal);
      const targets = this.#sortTargets(await orAborted(this.#network.resolve(this.#route), scope.signal));
      const dialed = await dial(this.#network, this.#route, targets, scope.signal);
      const host = hostOf(dialed.target);
      const connection = new Connection(dialed.session, {
        clock,
        isSecure: this.#route.tls !== undefined,
        authority: this.#authority,
        isInternal: this.#network.isInternal,
        clientName: this.#clientName,
        messageLimits: this.#messageLimits,
        pingIntervalMs: this.#pingIntervalMs,
        onTooManyPings: () => {
          this.#pingIntervalMs = Math.min(2 * this.#pingIntervalMs, TIMER_MS_MAX);
        },
        onChange: this.#onChange,
        onDestroyed: destroyed => {
          if (this.#connections.delete(destroyed))
            publish('disconnected', () => ({ endpoint: this.name, address: host }));
        },
      });
      if (scope.signal.aborted) return connection.destroy();
      this.#use(connection, host);
      publish('connected', () => ({ endpoint: this.name, address: host }));
      this.#failures = 0;
      this.#lastFailure = NO_RESPONSE;
    } catch (error) {
      const delayMs = Math.min(BACKOFF.firstMs * BACKOFF.multiplier ** this.#failures, BACKOFF.maxMs);
      this.#retryAtMs = clock.nowMs() + delayMs * (1 + BACKOFF.jitter * (2 * clock.random() - 1));
      this.#failures += 1;
      this.#lastFailure = (error as Error).message;
      publish('connectError', () => ({ endpoint: this.name, error: this.#lastFailure }));
    } finally {
      timer.close();
      this.#attempt = undefined;
    }
    this.#onChange();
  }

  /** Moves the replaced addresses to the end, so that failovers visit all addresses in any order of the resolver. */
  #sortTargets(targets: readonly Target[]): Target[] {
    const replaced = this.#replacedHosts.filter(host => targets.some(target => hostOf(target) === host));
    this.#replacedHosts = replaced;
    return targets.toSorted((a, b) => replaced.indexOf(hostOf(a)) - replaced.indexOf(hostOf(b)));
  }
}

function hostOf(target: Target): string {
  return 'host' in target ? target.host : target.path;
}
