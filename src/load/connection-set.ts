/**
 * A fixed number of connections, spread over the endpoints. A broken connection is replaced by one to the next endpoint
 * that accepts it, as in a client, so that a run survives the loss of a member.
 */
import { GrpcCode } from '../wire/errors.js';
import { type ClusterAccess, createRoute, type Route } from './route.js';

export interface ReplaceableConnection {
  /** Resolves when the connection is usable. Rejects if it fails first. */
  ready(): Promise<void>;
  /** Closes the connection and reports it as failed. */
  fail(status: number, reason: string): void;
  close(): void;
}

/** What a connection needs from its set. */
export interface ConnectionContext {
  readonly route: Route;
  /** Empty without authentication. */
  readonly token: string;
  /** Must be called once when the connection breaks. */
  readonly failed: (status: number, message: string) => void;
}

interface ConnectionSetOptions<Connection> {
  readonly access: ClusterAccess;
  readonly create: (context: ConnectionContext, slot: number) => Connection;
  /** Called when a connection that was ready has failed. */
  readonly lost?: (status: number, message: string) => void;
  /** Called repeatedly while there is no connection and no endpoint accepts one. */
  readonly unreachable?: (message: string) => void;
}

const RETRY_DELAY_MS = 50;

export class ConnectionSet<Connection extends ReplaceableConnection> {
  /** The connections by slot. A slot is undefined while it reconnects. */
  readonly slots: (Connection | undefined)[] = [];
  readonly #options: ConnectionSetOptions<Connection>;
  readonly #routes: readonly Route[];
  readonly #opening = new Set<Connection>();
  #isClosed = false;

  constructor(options: ConnectionSetOptions<Connection>) {
    this.#options = options;
    this.#routes = options.access.endpoints.map(endpoint => createRoute(endpoint, options.access.tls));
  }

  /** Adds slots up to `size`. Resolves when each is connected or has tried every endpoint; it then keeps trying. */
  async grow(size: number): Promise<void> {
    const attempts: Promise<void>[] = [];
    for (let slot = this.slots.length; slot < size; slot++) {
      this.slots.push(undefined);
      attempts.push(this.#connect(slot, slot));
    }
    await Promise.all(attempts);
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of [...this.slots, ...this.#opening]) connection?.close();
  }

  /** Tries every endpoint once, from the one at `first`, and schedules another round if none accepts. */
  async #connect(slot: number, first: number): Promise<void> {
    let failure = '';
    for (let at = first; at < first + this.#routes.length && !this.#isClosed; at++) {
      try {
        return await this.#open(slot, at % this.#routes.length);
      } catch (error) {
        failure = (error as Error).message;
      }
    }
    if (this.#isClosed) return;
    if (this.slots.every(connection => connection === undefined)) this.#options.unreachable?.(failure);
    this.#reconnect(slot, first);
  }

  #reconnect(slot: number, first: number): void {
    setTimeout(() => this.#connect(slot, first), RETRY_DELAY_MS);
  }

  async #open(slot: number, at: number): Promise<void> {
    const token = (await this.#options.access.tokens?.token()) ?? '';
    if (this.#isClosed) return;
    let failure: string | undefined;
    const failed = (status: number, message: string): void => {
      failure = message;
      if (status !== GrpcCode.Unavailable) this.#options.access.tokens?.isExpired(status, message, token);
      if (this.slots[slot] !== connection) return;
      this.slots[slot] = undefined;
      this.#options.lost?.(status, message);
      this.#reconnect(slot, at + 1);
    };
    const connection = this.#options.create({ route: this.#routes[at]!, token, failed }, slot);
    this.#opening.add(connection);
    await connection.ready().finally(() => this.#opening.delete(connection));
    // The connection may have failed in the socket read that made it ready.
    if (failure !== undefined) throw new Error(failure);
    this.slots[slot] = connection;
  }
}
