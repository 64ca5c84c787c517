/**
 * The listening sockets of the peer port, up to the point where a connection has a request.
 *
 * Invariant: a connection is in `#pending` from when it is accepted until it is released or closed. Those connections
 * are limited in number and age. The oldest makes way for a new one, so idle callers cannot keep a member out.
 */
import { once } from 'node:events';
import type { Server as HttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { toListenOptions } from '../../../runtime/listen-options.js';
import { isLoopback } from '../../config/connection-limits.js';
import { type ListenAddress, urlOf } from '../../config/listen-address.js';
import { listenAt } from '../../endpoint/listening.js';
import { TIMEOUT_TICKS } from './connection.js';

/** Performs the TLS handshake of an accepted connection, and calls `onVerified` if the caller is admitted. */
export type AcceptTls = (socket: Socket, onVerified: (secure: Socket) => void) => void;

export interface BoundAddress {
  /** Has the actual port. */
  readonly url: string;
  /** Whether other machines can reach the address. */
  readonly isExposed: boolean;
  readonly secure: boolean;
}

const PENDING_MAX = 128;

export class PeerListener {
  readonly #http: HttpServer;
  readonly #servers: Server[] = [];
  /** The age in ticks of each plain socket, oldest first. */
  readonly #pending = new Map<Socket, number>();
  readonly #plainSockets = new WeakMap<Socket, Socket>();

  /** `http` never listens itself. It gets the accepted connections. */
  constructor(http: HttpServer) {
    this.#http = http;
  }

  /** Listens on one more address. `acceptTls` is required for a secure one. Rejects with StartError. */
  async listen(address: ListenAddress, acceptTls: AcceptTls | undefined): Promise<BoundAddress> {
    const server = createServer({ noDelay: true }, socket => this.#accept(socket, acceptTls));
    await listenAt(address, 'listenPeerUrls', async (host, port) => {
      await once(server.listen(toListenOptions(host, port)), 'listening');
    });
    // A failed accept, for example without free file descriptors, leaves the server listening.
    this.#servers.push(server.on('error', ignore));
    const { secure } = address;
    if (address.path !== undefined) return { url: urlOf(address), isExposed: false, secure };
    const bound = server.address() as AddressInfo;
    return { url: urlOf({ ...address, port: bound.port }), isExposed: !isLoopback(bound.address), secure };
  }

  /** Exempts a connection from the limits, because a link owns it now. */
  release(socket: Socket): void {
    this.#pending.delete(this.#plainSockets.get(socket) ?? socket);
  }

  tick(): void {
    for (const [socket, ticks] of this.#pending) {
      if (ticks < TIMEOUT_TICKS) this.#pending.set(socket, ticks + 1);
      else this.#drop(socket);
    }
  }

  /** Stops listening and closes the pending connections. `listen` may be called again. */
  close(): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const socket of this.#pending.keys()) this.#drop(socket);
  }

  #accept(socket: Socket, acceptTls: AcceptTls | undefined): void {
    if (this.#pending.size >= PENDING_MAX) this.#drop(this.#pending.keys().next().value as Socket);
    this.#pending.set(socket, 0);
    socket.on('error', ignore).once('close', () => this.#pending.delete(socket));
    if (acceptTls === undefined) return void this.#http.emit('connection', socket);
    acceptTls(socket, secure => {
      this.#plainSockets.set(secure, socket);
      this.#http.emit('connection', secure);
    });
  }

  #drop(socket: Socket): void {
    this.#pending.delete(socket);
    socket.destroy();
  }
}

function ignore(): void {}
