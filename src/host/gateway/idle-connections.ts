/**
 * Tracks idle HTTP/1 connections. Clients pool them, and as in etcd they have no timeout, because a request sent while
 * its connection is being closed would be lost. Instead their number is limited: above the limit, the one that has been
 * idle longest is closed.
 */
import type { ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';

export class IdleConnections {
  readonly #countMax: number;
  /** The connection that has been idle for longest comes first. */
  readonly #idle = new Set<Duplex>();
  /** The response to each connection's latest request. Clients may pipeline requests. */
  readonly #newest = new WeakMap<Duplex, ServerResponse>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#idle.size;
  }

  /** Marks a connection as active until `response` closes. */
  markActive(connection: Duplex, response: ServerResponse): void {
    this.remove(connection);
    this.#newest.set(connection, response);
    response.once('close', () => {
      if (this.#newest.get(connection) === response && !connection.destroyed) this.#markIdle(connection);
    });
  }

  /** Stops tracking a connection that is active, closed or upgraded. */
  remove(connection: Duplex): void {
    this.#idle.delete(connection);
  }

  #markIdle(connection: Duplex): void {
    this.#idle.add(connection);
    if (this.#idle.size <= this.#countMax) return;
    const [first] = this.#idle as Iterable<Duplex>;
    this.remove(first as Duplex);
    first?.destroy();
  }
}
