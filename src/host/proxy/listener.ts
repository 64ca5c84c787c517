/**
 * A proxy's endpoint for one member.
 *
 *     client --> public port --relay.ts--> inner port --> the member's endpoint: TLS, HTTP/2 or HTTP/1
 *
 * The inner port tells the endpoint which proxy a connection has passed, whatever its protocol, and also when the member
 * listens on a unix socket. The public port stays open while the member is down, and then resets new connections.
 */
import type { Socket } from 'node:net';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { advertisedUrlOf, urlOf } from '../config/listen-address.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import { ExtraAddress } from '../endpoint/extra-address.js';
import { registerProxyPort } from '../grpc/proxy-ports.js';
import type { ProxyLink } from './link.js';
import { abort, Relay } from './relay.js';

export class ProxyListener {
  readonly #public: ExtraAddress;
  readonly #inner = new ExtraAddress({ host: '127.0.0.1', port: 0, secure: false });
  #unregister: () => void = () => undefined;

  private constructor({ address: { host, secure } }: Endpoint) {
    // On the member's host, for which its certificate is valid.
    this.#public = new ExtraAddress({ host, port: 0, secure });
  }

  /** Listens on a free port. Throws StartError if there is none. */
  static async open(link: ProxyLink, endpoint: Endpoint): Promise<ProxyListener> {
    const listener = new ProxyListener(endpoint);
    const serve = (socket: Socket): void => {
      keepNodeTicksRunning();
      socket.on('error', () => undefined); // 'close' follows
      if (!endpoint.accept(socket)) abort(socket);
    };
    try {
      await listener.#inner.open(endpoint, serve);
      const { port } = listener.#inner.address;
      listener.#unregister = registerProxyPort(port, {
        proxy: link,
        findClient: relayPort => findRelay(link, relayPort, port)?.clientAddress,
      });
      await listener.#public.open(endpoint, socket => {
        keepNodeTicksRunning();
        new Relay(link, socket, port);
      });
    } catch (error) {
      listener.close();
      throw error;
    }
    return listener;
  }

  get url(): string {
    return urlOf(this.#public.address);
  }

  /** The URL for member lists. */
  get advertisedUrl(): string {
    return advertisedUrlOf(this.#public.address);
  }

  /** Stops accepting connections. */
  close(): void {
    this.#public.close();
    this.#inner.close();
    this.#unregister();
  }
}

function findRelay({ connections }: ProxyLink, relayPort: number, serverPort: number): Relay | undefined {
  for (const each of connections) if (each instanceof Relay && each.connects(relayPort, serverPort)) return each;
  return undefined;
}
