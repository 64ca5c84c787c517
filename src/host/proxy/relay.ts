/**
 * Copies the bytes of one TCP connection to a member and back, subject to the proxy's faults. It does not look at them,
 * so TLS, HTTP/2 pings, HTTP/1 and websockets are all affected alike.
 *
 * A sender whose direction is full is no longer read, so memory is bounded and TCP makes it wait. The end of a connection
 * is held like its data: during a cut, neither side learns that the other is gone.
 */
import { connect, type Socket } from 'node:net';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { remoteAddressOf } from '../../runtime/remote-address.js';
import type { PeerAddress } from '../grpc/call.js';
import { Direction, type LinkConnection, type ProxyLink } from './link.js';

export class Relay implements LinkConnection {
  readonly toServer: Direction;
  readonly toClient: Direction;
  readonly clientAddress: PeerAddress;
  readonly #link: ProxyLink;
  readonly #serverPort: number;
  readonly #client: Socket;
  /** Undefined while a connection that was opened during a cut waits for its end. */
  #server: Socket | undefined;

  /** Relays `client` to `serverPort` of 127.0.0.1. */
  constructor(link: ProxyLink, client: Socket, serverPort: number) {
    this.#link = link;
    this.#client = client;
    this.#serverPort = serverPort;
    this.clientAddress = { address: remoteAddressOf(client), port: client.remotePort ?? 0 };
    this.toServer = new Direction(link, 'server', () => this.#updateFlow());
    this.toClient = new Direction(link, 'client', () => this.#updateFlow());
    link.connections.add(this);
    this.#forward(client, this.toServer, () => this.#server);
    this.toServer.send(() => {
      this.#server = connect({ host: '127.0.0.1', port: serverPort }).unref();
      this.#forward(this.#server, this.toClient, () => client);
    });
  }

  /** Whether the client's end of the connection is open. */
  get isOpen(): boolean {
    return !this.#client.destroyed;
  }

  get unreadBytes(): number {
    return this.#client.writableLength;
  }

  /** Returns whether the relay's connection to the member has these ports. */
  connects(relayPort: number, serverPort: number): boolean {
    return this.#serverPort === serverPort && this.#server?.localPort === relayPort;
  }

  reset(): void {
    this.#release();
    abort(this.#client);
    if (this.#server !== undefined) abort(this.#server);
  }

  #forward(from: Socket, direction: Direction, receiver: () => Socket | undefined): void {
    from.allowHalfOpen = true;
    from.setNoDelay(true);
    from.on('data', (chunk: Buffer) => {
      keepNodeTicksRunning();
      direction.send(() => receiver()?.writable === true && receiver()?.write(chunk), chunk.length);
      this.#updateFlow();
    });
    from.on('drain', () => this.#updateFlow());
    from.on('error', () => undefined); // 'close' follows
    from.on('end', () => {
      // A client that gives up before it was connected has sent nothing that the member could receive.
      if (this.#server === undefined) this.reset();
      else direction.send(() => receiver()?.end());
    });
    from.on('close', hasFailed => {
      if (!this.#link.connections.has(this)) return;
      if (this.#server === undefined) this.reset();
      else if (this.#client.destroyed && this.#server.destroyed) this.#release();
      else if (hasFailed) direction.send(() => this.reset());
    });
  }

  #updateFlow(): void {
    setPaused(this.#client, this.toServer.isFull || this.#server?.writableNeedDrain === true);
    if (this.#server !== undefined) setPaused(this.#server, this.toClient.isFull || this.#client.writableNeedDrain);
  }

  #release(): void {
    this.#link.connections.delete(this);
    this.toServer.clear();
    this.toClient.clear();
  }
}

function setPaused(socket: Socket, isPaused: boolean): void {
  if (isPaused) socket.pause();
  else if (socket.isPaused()) socket.resume();
}

/** Closes a socket with a TCP reset, which libuv cannot send while it connects or shuts down. */
export function abort(socket: Socket): void {
  if (socket.destroyed || socket.connecting || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
