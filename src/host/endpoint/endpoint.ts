/**
 * One member's client endpoint: a listener on a fixed address, TCP or a unix socket, for gRPC, plain HTTP and JSON,
 * with TLS if its URL says https. It may have extra addresses, and an http and an https URL may share one.
 *
 * The cluster opens an endpoint for each member. router.ts passes gRPC calls to the member, plain-http.ts serves other
 * HTTP requests.
 *
 * The endpoint is bound before the member exists, so that its port is known and a port in use is found early. The
 * listener closes when the member is stopped, as an etcd process would close it; `reopen` binds the same address again.
 */
import type { Socket } from 'node:net';
import { assert } from '../../base/assert.js';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../http2/limits.js';
import { type PortReservation, reservePort } from '../../runtime/port-reservation.js';
import { GRPC_OVERHEAD_BYTES, type MemberSettings } from '../../transport/control.js';
import type { HostAuth } from '../auth/host-auth.js';
import { isLoopback } from '../config/connection-limits.js';
import {
  acceptsPlaintext,
  acceptsTls,
  advertisedUrlOf,
  type ListenAddress,
  splitSchemes,
  urlOf,
  withBoundPort,
} from '../config/listen-address.js';
import type { GatewayContext } from '../gateway/gateway.js';
import type { Call, CallListener, Service } from '../grpc/call.js';
import { countedService } from '../grpc/counted-call.js';
import { GrpcCounts } from '../grpc/counts.js';
import { openDeferred } from '../grpc/deferred-call.js';
import { createGrpcListener, type GrpcListener, type Silencer } from '../grpc/server.js';
import type { MemberHandle } from '../member/handle.js';
import { HealthCounts } from '../metrics/health-counts.js';
import { MemberView } from '../metrics/member-view.js';
import type { MetricsSource } from '../metrics/source.js';
import type { HttpSettings } from '../resolve-options.js';
import type { TlsFront } from '../tls/front.js';
import type { OpenTls } from '../tls/open.js';
import { ExtraAddress } from './extra-address.js';
import { listenAt } from './listening.js';
import { memberService, type ServingCluster } from './member-service.js';
import { MetricsListener } from './metrics-listener.js';
import { PlainHttp } from './plain-http.js';
import { proxiedCall } from './proxied-call.js';
import { Sources } from './sources.js';

export interface EndpointAddresses {
  /** The first is that of the endpoint's URL. No two differ only in their scheme. */
  readonly clientAddresses: readonly ListenAddress[];
  readonly metricsAddresses: readonly ListenAddress[];
}

export class Endpoint implements EndpointAddresses {
  /** Serves etcd's JSON API for this member. */
  readonly gateway: GatewayContext;
  readonly metricsSource: MetricsSource;
  /** Called when {@link isListening} has changed: after the listener has opened, and before it closes. */
  onListeningChange: () => void = () => undefined;
  /** Called when one of its listeners, or that of a proxy, has closed a connection over {@link connectionsMax}. */
  onDrop: () => void = () => undefined;
  readonly #auth: HostAuth;
  readonly #tls: OpenTls | undefined;
  readonly #extra: readonly ExtraAddress[];
  readonly #plainHttp: PlainHttp;
  readonly #receiveBytesMax: number;
  readonly #counts: GrpcCounts;
  readonly #metricsListeners: readonly MetricsListener[];
  readonly #limits: Partial<Http2Limits>;
  /** Includes the actual port. */
  #address: ListenAddress;
  /** The IP address; empty for a unix socket. */
  #boundTo = '';
  #begin: (service: Service) => void = () => undefined;
  readonly #begun = new Promise<Service>(resolve => {
    this.#begin = resolve;
  });
  /** Until the member exists, calls wait, as connections to an etcd that is starting do. */
  #service: Service = call => openDeferred(call, this.#begun, service => service(call));
  /** Present while serving is deferred. */
  #onRelease: (() => void)[] | undefined;
  #handle: MemberHandle | undefined;
  #view: MemberView | undefined;
  #listener: GrpcListener | undefined;
  #front: TlsFront | undefined;
  /** Made when the endpoint is first suspended; empty once it is closed. */
  #reservations: Promise<PortReservation | undefined>[] | undefined;

  private constructor(
    address: ListenAddress,
    settings: MemberSettings,
    http: HttpSettings,
    auth: HostAuth,
    tls: OpenTls | undefined,
    metricsAddresses: readonly ListenAddress[],
    extra: readonly ListenAddress[],
  ) {
    const isSecure = [address, ...extra].some(acceptsTls);
    assert(!isSecure || tls !== undefined, 'an https endpoint without certificates');
    this.#auth = auth;
    this.#address = address;
    this.#tls = isSecure ? tls : undefined;
    this.#extra = extra.map(each => new ExtraAddress(each));
    this.#receiveBytesMax = settings.maxRequestBytes + GRPC_OVERHEAD_BYTES;
    this.#counts = new GrpcCounts(http.metrics === 'extensive');
    this.gateway = {
      service: countedService(call => this.#open(call), this.#counts),
      receiveBytesMax: this.#receiveBytesMax,
    };
    this.#limits = http.limits;
    const member = () => this.#handle;
    const metrics = {
      member: () => this.#view,
      grpc: this.#counts,
      health: new HealthCounts(),
      load: () => ({
        connections: this.#listener?.connections() ?? 0,
        calls: (this.#listener?.calls() ?? 0) + this.#counts.inProcessCalls,
      }),
    };
    this.metricsSource = metrics;
    const { connectionsMax } = http.limits;
    const shared = { access: http, commonNames: auth.commonNames, member, metrics, connectionsMax };
    this.#plainHttp = new PlainHttp({ ...shared, gateway: http.enableGrpcGateway ? this.gateway : undefined });
    const onDrop = () => this.onDrop();
    this.#metricsListeners = metricsAddresses.map(each => new MetricsListener(each, { ...shared, onDrop }, tls));
  }

  /** Binds the addresses; port 0 means a free one. Throws StartError if an address is in use or not allowed. */
  static async bind(
    { clientAddresses: [first, ...others], metricsAddresses }: EndpointAddresses,
    settings: MemberSettings,
    http: HttpSettings,
    auth: HostAuth,
    tls: OpenTls | undefined,
  ): Promise<Endpoint> {
    assert(first !== undefined, 'an endpoint without a client address');
    const endpoint = new Endpoint(first, settings, http, auth, tls, metricsAddresses, others);
    try {
      for (const listener of endpoint.#metricsListeners) await listener.open();
      await endpoint.#listen();
    } catch (error) {
      await Promise.all(endpoint.#metricsListeners.map(listener => listener.close()));
      throw error;
    }
    return endpoint;
  }

  get address(): ListenAddress {
    return this.#address;
  }

  get counts(): GrpcCounts {
    return this.#counts;
  }

  get connectionsMax(): number {
    return this.#limits.connectionsMax ?? HTTP2_LIMITS_DEFAULT.connectionsMax;
  }

  get url(): string {
    return urlOf(this.#address);
  }

  /** {@link url}, and the URLs of the extra addresses. */
  get listenUrls(): string[] {
    return this.#urlAddresses.map(urlOf);
  }

  /** {@link address} and the extra addresses, with their actual ports. */
  get clientAddresses(): ListenAddress[] {
    return [this.#address, ...this.#extra.map(({ address }) => address)];
  }

  get #urlAddresses(): ListenAddress[] {
    return this.clientAddresses.flatMap(splitSchemes);
  }

  get isListening(): boolean {
    return this.#listener !== undefined;
  }

  /** Undefined while the endpoint is not listening. */
  get silencer(): Silencer | undefined {
    return this.#listener;
  }

  get advertisedUrls(): string[] {
    return this.#urlAddresses.map(advertisedUrlOf);
  }

  /** The URL of the additional listener for metrics; undefined if there is none. */
  get metricsUrl(): string | undefined {
    return this.#metricsListeners[0]?.url;
  }

  /** The addresses of the listeners for metrics, with their actual ports. */
  get metricsAddresses(): ListenAddress[] {
    return this.#metricsListeners.map(({ address }) => address);
  }

  /** Whether other machines can reach the endpoint without TLS. */
  get isExposed(): boolean {
    const isFirst = acceptsPlaintext(this.#address) && this.#boundTo !== '' && !isLoopback(this.#boundTo);
    return isFirst || this.#extra.some(({ isExposed }) => isExposed);
  }

  /** Postpones {@link serve} until the returned function is called. Meanwhile calls wait and health checks fail. */
  deferServing(): () => void {
    const onRelease: (() => void)[] = [];
    this.#onRelease = onRelease;
    return () => {
      this.#onRelease = undefined;
      for (const serve of onRelease) serve();
    };
  }

  /** Routes calls to this member from now on. */
  serve(handle: MemberHandle, cluster: ServingCluster): void {
    if (this.#onRelease !== undefined) {
      this.#onRelease.push(() => this.serve(handle, cluster));
      return;
    }
    this.#handle = handle;
    this.#view = new MemberView(handle);
    this.#service = memberService(handle, this.#auth, cluster);
    this.#begin(this.#service);
  }

  /** Serves a connection that a proxy has accepted. Returns false if the endpoint is not listening. */
  accept(socket: Socket): boolean {
    if (this.#listener === undefined) return false;
    serveSocket(socket, this.#address, this.#listener, this.#front);
    return true;
  }

  #open(call: Call): CallListener {
    const { proxy } = call.peer;
    return this.#service(proxy === undefined ? call : proxiedCall(call, proxy));
  }

  /** Stops responding to gRPC clients until `thaw`, as a stopped process would. */
  freeze(): void {
    this.#listener?.freeze();
  }

  thaw(): void {
    this.#listener?.thaw();
  }

  /** Resolves when everything that the gRPC clients have sent so far has been passed to the member. */
  async roundTrip(): Promise<void> {
    await this.#listener?.roundTrip();
  }

  async reopen(): Promise<void> {
    for (const listener of this.#metricsListeners) await listener.open();
    if (this.#listener === undefined) await this.#listen();
  }

  /** Like `close`, but the ports are reserved for `reopen`. */
  async suspend(graceMs: number): Promise<void> {
    const onPorts = [...this.clientAddresses, ...this.metricsAddresses].filter(({ path }) => path === undefined);
    this.#reservations ??= onPorts.map(({ port }) => reservePort(port));
    await this.#stopListening(graceMs);
  }

  /** Stops listening permanently. Open calls may continue for `graceMs`, then their connections are closed. */
  async close(graceMs: number): Promise<void> {
    const reservations = this.#reservations ?? [];
    this.#reservations = [];
    await this.#stopListening(graceMs);
    for (const reservation of await Promise.all(reservations)) reservation?.release();
  }

  async #stopListening(graceMs: number): Promise<void> {
    const listener = this.#listener;
    this.#listener = undefined;
    if (listener !== undefined) this.onListeningChange();
    this.#front?.close();
    for (const extra of this.#extra) extra.close();
    await Promise.all([...this.#metricsListeners.map(each => each.close()), listener?.close(graceMs)]);
  }

  async #listen(): Promise<void> {
    const front = this.#tls?.front((socket, protocol, name) => listener.attach(socket, protocol, name));
    const listener: GrpcListener = createGrpcListener({
      service: call => this.#open(call),
      httpServer: this.#plainHttp.server,
      acceptPlain: (stream, head, peer) => this.#plainHttp.acceptStream(stream, head, peer),
      receiveBytesMax: this.#receiveBytesMax,
      encrypt: acceptsTls(this.#address) ? socket => serveSocket(socket, this.#address, listener, front) : undefined,
      limits: this.#limits,
      onDrop: () => this.onDrop(),
      counts: this.#counts,
      sources: new Sources((source, isPaused) => this.#handle?.port.pause(source, isPaused)),
    });
    await listenAt(this.#address, 'listenClientUrls', async (host, wanted) => {
      const { address, port } = await listener.listen(host, wanted);
      this.#address = withBoundPort(this.#address, port);
      this.#boundTo = address;
    });
    this.#listener = listener;
    this.#front = front;
    try {
      for (const extra of this.#extra) {
        await extra.open(this, socket => serveSocket(socket, extra.address, listener, front));
      }
    } catch (error) {
      await this.#stopListening(0);
      throw error;
    }
    this.onListeningChange();
  }
}

/** Serves a connection that was accepted at `address`, with or without TLS. */
function serveSocket(socket: Socket, address: ListenAddress, listener: GrpcListener, front?: TlsFront): void {
  const servePlaintext = (): void => listener.attach(socket, undefined, undefined);
  if (address.hasBothSchemes === true) front?.acceptIfTls(socket, servePlaintext);
  else if (address.secure) front?.accept(socket);
  else servePlaintext();
}
