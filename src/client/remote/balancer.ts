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

export class Balancer {
  /** How long a call tries to reach a server. */
  readonly connectTimeoutMs: number;
  isClosed = false;
  readonly #clock: Clock;
  readonly #endpoints: readonly Endpoint[];
  #current = 0;
  #epoch = 0;
  /** Aborted when the epoch ends. */
  #epochEnd = new AbortController();

  /** Throws a TypeError for an invalid endpoint, certificate or key. */
  constructor(options: InternalConnectOptions, network: Network) {
    this.connectTimeoutMs = options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
    this.#clock = network.clock;
    const addresses = endpointsOf(options);
    // In `https://a:2379,b:2379`, a failover must not send the password and the keys in plain text.
    const impliesTls = options.tls === undefined && addresses.some(address => parseAddress(address).isSecure);
    const shared = impliesTls ? { ...options, tls: {} } : options;
    this.#endpoints = addresses.map(address => new Endpoint(address, shared, network));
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

  /** The connection for new calls, if there is one. */
  get connection(): Connection | undefined {
    return this.#endpoint.connection;
  }

  /**
   * Waits for one round of the endpoints, or until `connection` is set or the epoch has ended. The wait does not keep the
   * process alive. Rejects with NoConnectionError if the round has failed and `giveUpAtMs` has passed.
   */
  async connect(giveUpAtMs: number, signal: AbortSignal): Promise<void> {
    assert(!this.isClosed || signal.aborted, 'a closed balancer does not connect');
    const count = this.#endpoints.length;
    const endpointTimeoutMs = Math.max(this.connectTimeoutMs / count, ENDPOINT_TIMEOUT_MIN_MS);
    const round = new Scope(this.#clock, { signal }, this.#epochEnd.signal);
    const tried: number[] = [];
    try {
      for (let i = 0; i < count && !round.signal.aborted; i++) {
        const position = (this.#current + i) % count;
        const endpoint = this.#endpoints[position] as Endpoint;
        tried.push(position);
        const leftMs = giveUpAtMs - this.#clock.nowMs();
        if (endpoint.connection === undefined && (i === 0 || leftMs > 0)) {
          await endpoint.connect(Math.min(endpointTimeoutMs, leftMs), round.signal);
        }
        // The attempts at earlier endpoints continue, and may have succeeded meanwhile.
        const ready = tried.find(each => this.#endpoints[each]?.connection !== undefined);
        if (ready === undefined || round.signal.aborted) continue;
        if (ready !== this.#current) this.#moveTo(ready, 'no-connection');
        return;
      }
      signal.throwIfAborted();
      if (round.signal.aborted) return;
      if (this.#clock.nowMs() >= giveUpAtMs) throw this.describeFailures();
      await sleep(this.#clock, ROUND_DELAY_MS, { signal, ref: false });
    } finally {
      round.end();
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
    return true;
  }

  /** Returns the error that tells why each endpoint has no connection. */
  describeFailures(): NoConnectionError {
    const addressesByFailure = new Map<string, string[]>();
    for (const { address, lastFailure } of this.#endpoints) {
      addressesByFailure.set(lastFailure, [...(addressesByFailure.get(lastFailure) ?? []), address]);
    }
    const parts = [...addressesByFailure].map(([failure, addresses]) => `${addresses.join(', ')}: ${failure}`);
    return new NoConnectionError(
      `no connection to ${parts.join('; ')}`,
      this.#endpoints.some(endpoint => endpoint.hasEverConnected) ? undefined : this.connectTimeoutMs,
    );
  }

  /** Closes every socket without waiting for the servers. */
  close(): void {
    for (const endpoint of this.#endpoints) endpoint.close();
  }

  get #endpoint(): Endpoint {
    return this.#endpoints[this.#current] as Endpoint;
  }

  #moveTo(position: number, reason: FailureReason): void {
    const from = this.endpointName;
    const ended = this.#epochEnd;
    this.#current = position;
    this.#epoch += 1;
    this.#epochEnd = new AbortController();
    ended.abort(reason);
    publish('failover', () => ({ from, to: this.endpointName, reason }));
  }
}
