/**
 * An additional address of a member's endpoint, TCP or a unix socket. Its connections are served like those of the
 * first address. It opens and closes with the endpoint.
 */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { TCP_KEEP_ALIVE } from '../../http2/limits.js';
import { toListenOptions } from '../../runtime/listen-options.js';
import { isLoopback } from '../config/connection-limits.js';
import { acceptsPlaintext, type ListenAddress, withBoundPort } from '../config/listen-address.js';
import { listenAt } from './listening.js';

interface ConnectionLimit {
  readonly connectionsMax: number;
  onDrop(): void;
}

export class ExtraAddress {
  /** Includes the actual port. */
  #address: ListenAddress;
  /** The IP address; empty for a unix socket. */
  #boundTo = '';
  #server: Server | undefined;

  constructor(address: ListenAddress) {
    this.#address = address;
  }

  get address(): ListenAddress {
    return this.#address;
  }

  /** Whether other machines can reach the address without TLS. */
  get isExposed(): boolean {
    return acceptsPlaintext(this.#address) && this.#boundTo !== '' && !isLoopback(this.#boundTo);
  }

  /** Throws StartError if the address cannot be used. */
  async open(limit: ConnectionLimit | undefined, accept: (socket: Socket) => void): Promise<void> {
    const server = createServer(TCP_KEEP_ALIVE, accept);
    server.maxConnections = limit?.connectionsMax ?? Number.POSITIVE_INFINITY;
    server.on('drop', () => limit?.onDrop());
    server.unref().prependListener('connection', socket => socket.unref());
    await listenAt(this.#address, 'listenClientUrls', async (host, port) => {
      server.listen(toListenOptions(host, port));
      await once(server, 'listening');
    });
    const bound = server.address();
    if (typeof bound === 'object' && bound !== null) {
      this.#address = withBoundPort(this.#address, bound.port);
      this.#boundTo = bound.address;
    }
    this.#server = server;
  }

  /** Stops accepting. Existing connections are closed by the gRPC listener that serves them. */
  close(): void {
    this.#server?.close();
    this.#server = undefined;
  }
}
