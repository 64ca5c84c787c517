/**
 * A listener of --listen-metrics-urls: only serves a member's /metrics, /health, /livez and /readyz, on its own
 * address. It opens and closes with the member's endpoint and has the same limits and certificates.
 */
import { assert } from '../../base/assert.js';
import { HTTP2_LIMITS_DEFAULT } from '../../http2/limits.js';
import { Http2Listener } from '../../http2/socket.js';
import { type ListenAddress, urlOf, withBoundPort } from '../config/listen-address.js';
import { peerOf } from '../gateway/http1.js';
import type { TlsFront } from '../tls/front.js';
import type { OpenTls } from '../tls/open.js';
import { listenAt } from './listening.js';
import { PlainHttp, type PlainHttpOptions } from './plain-http.js';

interface MetricsListenerOptions extends Omit<PlainHttpOptions, 'gateway' | 'monitoringOnly'> {
  readonly onDrop: () => void;
}

export class MetricsListener {
  /** Includes the actual port. */
  #address: ListenAddress;
  readonly #options: MetricsListenerOptions;
  readonly #tls: OpenTls | undefined;
  #listener: Http2Listener | undefined;
  #front: TlsFront | undefined;

  constructor(address: ListenAddress, options: MetricsListenerOptions, tls: OpenTls | undefined) {
    assert(!address.secure || tls !== undefined, 'an https listener without certificates');
    this.#tls = address.secure ? tls : undefined;
    this.#address = address;
    this.#options = options;
  }

  get address(): ListenAddress {
    return this.#address;
  }

  get url(): string {
    return urlOf(this.#address);
  }

  /** Throws StartError if the address cannot be used. */
  async open(): Promise<void> {
    if (this.#listener !== undefined) return;
    const http = new PlainHttp({ ...this.#options, gateway: undefined, monitoringOnly: true });
    const { connectionsMax = HTTP2_LIMITS_DEFAULT.connectionsMax } = this.#options;
    const front = this.#tls?.front((socket, protocol) => listener.attach(socket, protocol));
    const listener: Http2Listener = new Http2Listener({
      encrypt: front && (socket => front.accept(socket)),
      limits: { ...HTTP2_LIMITS_DEFAULT, connectionsMax },
      httpServer: http.server,
      onDrop: this.#options.onDrop,
      accept: (stream, head, socket) => http.acceptStream(stream, head, peerOf(socket)),
    });
    await listenAt(this.#address, 'listenMetricsUrls', async (host, wanted) => {
      const { port } = await listener.listen(host, wanted);
      this.#address = withBoundPort(this.#address, port);
    });
    this.#listener = listener;
    this.#front = front;
  }

  async close(): Promise<void> {
    const listener = this.#listener;
    this.#listener = undefined;
    this.#front?.close();
    await listener?.close(0);
  }
}
