/**
 * The calls that wait for a connection, or for the server's limit on concurrent streams.
 *
 * A call has no stream while it waits, and one loop connects for all of them. The cost of a new connection therefore does
 * not grow with the queue.
 *
 * Invariants: calls start in the order of their arrival, and the loop runs only while a call waits for a connection.
 */
import { InFlightMap } from '../../base/in-flight-map.js';
import { type Clock, TIMER_MS_MAX, type Timer } from '../../runtime/clock.js';
import type { Connection } from '../grpc/connection.js';
import type { NoConnectionError } from '../retry/failure.js';
import type { Balancer } from './balancer.js';

interface QueuedCall {
  readonly queuedAtMs: number;
  /** How long the call waits while there is no connection. */
  readonly connectTimeoutMs: number;
  /** Opens the call's stream, synchronously. */
  start(connection: Connection): void;
  fail(error: NoConnectionError): void;
}

export class CallQueue {
  readonly #clock: Clock;
  readonly #balancer: Balancer;
  /** By consecutive ids, because the first entry of a Map with many deletions takes linear time to find. */
  readonly #calls = new InFlightMap<QueuedCall>();
  #firstId = 0;
  #nextId = 0;
  #connecting: AbortController | undefined;
  #connectTimer: Timer | undefined;

  constructor(clock: Clock, balancer: Balancer) {
    this.#clock = clock;
    this.#balancer = balancer;
    balancer.onChange = () => this.#advance();
  }

  /** The connection on which a new call can start without waiting. */
  get connection(): Connection | undefined {
    const { connection } = this.#balancer;
    return this.#calls.size === 0 && connection?.hasFreeStream === true ? connection : undefined;
  }

  /** Adds a call, and returns the function that removes it. The wait does not keep the process alive. */
  add(call: QueuedCall): () => void {
    const id = this.#nextId++;
    this.#calls.set(id, call);
    this.#advance();
    return () => {
      if (this.#calls.delete(id) && this.#calls.size === 0) this.#stopConnecting();
    };
  }

  #findFirst(): QueuedCall | undefined {
    if (this.#calls.size === 0) return undefined;
    while (!this.#calls.has(this.#firstId)) this.#firstId += 1;
    return this.#calls.get(this.#firstId);
  }

  #advance(): void {
    for (let call = this.#findFirst(); call !== undefined && !this.#balancer.isClosed; call = this.#findFirst()) {
      const { connection } = this.#balancer;
      if (connection === undefined) return this.#startConnecting(call);
      this.#stopConnecting();
      if (!connection.hasFreeStream) return;
      this.#calls.delete(this.#firstId);
      call.start(connection);
    }
  }

  #startConnecting(first: QueuedCall): void {
    if (this.#connecting !== undefined) return;
    this.#connecting = new AbortController();
    this.#failLater(this.#clock.nowMs(), first.connectTimeoutMs);
    void this.#balancer.connect(this.#connecting.signal);
  }

  #stopConnecting(): void {
    this.#connecting?.abort();
    this.#connectTimer?.close();
    this.#connecting = this.#connectTimer = undefined;
  }

  #failLater(connectingSinceMs: number, delayMs: number): void {
    const fail = (): void => this.#failOverdue(connectingSinceMs);
    this.#connectTimer = this.#clock.setTimeout(fail, Math.min(Math.ceil(delayMs), TIMER_MS_MAX)).unref();
  }

  /** The time in which a call has waited only for a free stream does not count. */
  #failOverdue(connectingSinceMs: number): void {
    const nowMs = this.#clock.nowMs();
    for (let call = this.#findFirst(); call !== undefined; call = this.#findFirst()) {
      const leftMs = Math.max(call.queuedAtMs, connectingSinceMs) + call.connectTimeoutMs - nowMs;
      if (leftMs > 0) return this.#failLater(connectingSinceMs, leftMs);
      this.#calls.delete(this.#firstId);
      call.fail(this.#balancer.describeFailures());
    }
    this.#stopConnecting();
  }
}
