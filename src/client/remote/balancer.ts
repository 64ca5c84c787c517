/**
 * Chooses the endpoint of a client's calls.
 *
 * All calls go to one endpoint until a failover, and then to the next one, round-robin. Every move starts a new epoch.
 * A call reports a failure with the epoch in which it started, so any number of calls that fail together cause one move.
 *
 * A failover normally opens a new connection even if there is only one endpoint. The client cannot tell whether that is
 * one member or a load balancer, where a new connection may reach another member.
 *
 * Invariants: no call has a later epoch than the balancer, a failover ends no call, and a closed balancer does not connect.
 */

import { assert } from '../../base/assert.js';
import { type Clock, sleep } from '../../runtime/clock.js';
import { endpointsOf, type InternalConnectOptions } from '../connect-options.js';
import { publish } from '../diagnostics.js';
import { parseAddress } from '../grpc/address.js';
import type { Connection } from '../grpc/connection.js';
import type { Network } from '../grpc/network.js';
import { type FailureReason, NoConnectionError } from '../retry/failure.js';
import { Scope } from '../scope.js';
import { Endpoint } from './endpoint.js';

const CONNECT_TIMEOUT_MS = 5_000;
/** Minimum time to wait for one endpoint before the next one is tried. */
const ENDPOINT_TIMEOUT_MIN_MS = 500;
/** Delay after a round in which no endpoint accepted a connection. */
const ROUND_DELAY_MS = 50;
/** The user and password of a URL, which an error must not show. */
const USER_INFO = /(?<=^\s*https?:\/\/)[^/?#]*@/i;

export class Balancer {
  /** How long a call tries to reach a server. */
  readonly connectTimeoutMs: number;
  isClosed = false;
  /** Called when `connection` may have changed, or may have a free stream. */
  onChange = (): void => {};
  readonly #clock: Clock;
  readonly #endpoints: readonly Endpoint[];
  #current = 0;
  #epoch = 0;
  /** The current round of `connect`. It ends with its epoch. */
  #round: { readonly scope: Scope; readonly tried: Set<Endpoint> } | undefined;

  /** Throws a TypeError for an invalid endpoint, certificate or key. */
  constructor(options: InternalConnectOptions, network: Network) {
    this.connectTimeoutMs = options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
    this.#clock = network.clock;
    const addresses = endpointsOf(options);
    // In `https://a:2379,b:2379`, a failover must not send the password and the keys in plain text.
    const impliesTls = options.tls === undefined && addresses.some(address => parseAddress(address).isSecure);
    const shared = impliesTls ? { ...options, tls: {} } : options;
    const onChange = (endpoint: Endpoint): void => this.#onEndpointChange(endpoint);
    this.#endpoints = addresses.map(address => new Endpoint(address, shared, network, onChange));
  }

  get endpointCount(): number {
    return this.#endpoints.length;
  }

  get endpointName(): string {
    return this.#endpoint.name;
  }

  get epoch(): number {
    return this.#epoch;
  }

  get hasEverConnected(): boolean {
    return this.#endpoints.some(endpoint => endpoint.hasEverConnected);
  }

  /** The connection for new calls, if there is one. */
  get connection(): Connection | undefined {
    return this.#endpoint.connection;
  }

  /**
   * Tries the endpoints in rounds until `signal` is aborted, which the caller must do once `connection` is set. It does not
   * keep the process alive.
   */
  async connect(signal: AbortSignal): Promise<void> {
    assert(!this.isClosed, 'a closed balancer does not connect');
    const count = this.#endpoints.length;
    const endpointTimeoutMs = Math.max(this.connectTimeoutMs / count, ENDPOINT_TIMEOUT_MIN_MS);
    while (!signal.aborted) {
      const round = { scope: new Scope(this.#clock, { signal }), tried: new Set<Endpoint>() };
      this.#round = round;
      for (let i = 0; i < count && !round.scope.signal.aborted; i++) {
        const endpoint = this.#endpoints[(this.#current + i) % count] as Endpoint;
        round.tried.add(endpoint);
        if (endpoint.connection !== undefined) this.#onEndpointChange(endpoint);
        else await endpoint.connect(endpointTimeoutMs, round.scope.signal);
      }
      await sleep(this.#clock, ROUND_DELAY_MS, { signal: round.scope.signal, ref: false }).catch(() => {});
      round.scope.end();
      if (this.#round === round) this.#round = undefined;
    }
  }

  /**
   * Sends later calls to the next endpoint, unless `epoch` has ended. Returns true if it has done so. Unless
   * `keepConnection` is set, calls that return to the current endpoint use a new connection.
   */
  failOver(epoch: number, reason: FailureReason, keepConnection: boolean): boolean {
    assert(epoch <= this.#epoch, 'no call has a later epoch than the balancer');
    if (epoch !== this.#epoch) return false;
    const endpoint = this.#endpoint;
    this.#moveTo((this.#current + 1) % this.#endpoints.length, reason);
    if (!keepConnection) endpoint.replaceConnection();
    this.onChange();
    return true;
  }

  /** Returns the error that tells why each endpoint has no connection. */
  describeFailures(): NoConnectionError {
    const addressesByFailure = new Map<string, string[]>();
    for (const { address, lastFailure } of this.#endpoints) {
      const shown = address.replace(USER_INFO, '');
      addressesByFailure.set(lastFailure, [...(addressesByFailure.get(lastFailure) ?? []), shown]);
    }
    const parts = [...addressesByFailure].map(([failure, addresses]) => `${addresses.join(', ')}: ${failure}`);
    return new NoConnectionError(
      `no connection to ${parts.join('; ')}`,
      this.hasEverConnected ? undefined : this.connectTimeoutMs,
    );
  }

  /** Closes every socket without waiting for the servers. */
  close(): void {
    for (const endpoint of this.#endpoints) endpoint.close();
  }

  get #endpoint(): Endpoint {
    return this.#endpoints[this.#current] as Endpoint;
  }

  #onEndpointChange(endpoint: Endpoint): void {
    // The attempts at the earlier endpoints of a round continue, and the first to succeed wins.
    const isCandidate = this.#round?.tried.has(endpoint) === true && endpoint.connection !== undefined;
    if (isCandidate && this.connection === undefined) this.#moveTo(this.#endpoints.indexOf(endpoint), 'no-connection');
    this.onChange();
  }

  #moveTo(position: number, reason: FailureReason): void {
    const from = this.endpointName;
    this.#current = position;
    this.#epoch += 1;
    this.#round?.scope.abort(reason);
    this.#round = undefined;
    publish('failover', () => ({ from, to: this.endpointName, reason }));
  }
}
