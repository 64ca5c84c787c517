/**
 * What a client endpoint serves besides gRPC, over HTTP/1 and HTTP/2: /version, /metrics, /debug/vars, health checks
 * (health.ts) and etcd's JSON gateway.
 *
 *     connection without the HTTP/2 preface --> http1 --,
 *     HTTP/2 request other than a gRPC call --> http2 --+--> access rules --> /version, /health, /metrics, /v3/…, 404
 *     websocket below /v3/ -------------------> websocket
 *
 * The gateway, the websockets and the metrics are loaded at the first request, because most clusters never need them.
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { posix } from 'node:path';
import { CLUSTER_VERSION, ETCD_VERSION } from '../../base/version.js';
import { HTTP2_LIMITS_DEFAULT } from '../../http2/limits.js';
import type { RequestHead } from '../../http2/request-head.js';
import type { Stream, StreamReceiver } from '../../http2/stream.js';
import { lazyImport } from '../../runtime/lazy-import.js';
import { Cell } from '../../transport/control.js';
import { type AccessRules, admit, isHostAllowed, isOriginAllowed } from '../gateway/access.js';
import { discardBody, type Exchange, type HeaderPair, respondText } from '../gateway/exchange.js';
import type { GatewayContext } from '../gateway/gateway.js';
import { createHttp1, peerOf } from '../gateway/http1.js';
import { Http2Exchange } from '../gateway/http2.js';
import type { Peer } from '../grpc/call.js';
import type { EndpointRegistry, Scrape } from '../metrics/registry.js';
import type { MetricsSource } from '../metrics/source.js';
import { escapeHtml, serveBrowserPage } from './browser-page.js';
import { debugVars } from './debug-vars.js';
import { type HealthMember, serveHealth } from './health.js';

const loadGateway = lazyImport(() => import('../gateway/gateway.js'));
const loadWebsocket = lazyImport(() => import('../gateway/websocket.js'));
const loadRegistry = lazyImport(() => import('../metrics/registry.js'));

/** The parts of a member that plain HTTP uses. */
type HttpMember = HealthMember;

export interface PlainHttpOptions {
  readonly access: AccessRules;
  /** Undefined with `--enable-grpc-gateway=false`. */
  readonly gateway: GatewayContext | undefined;
  /** Whether client certificates name users. The gateway ignores them. */
  readonly commonNames: boolean;
  /** Undefined until the member exists. */
  readonly member: () => HttpMember | undefined;
  readonly metrics: MetricsSource;
  /** The limit of the endpoint's listener. Half of the connections may be HTTP/1 without a request. */
  readonly connectionsMax?: number | undefined;
  /** Only serve /metrics and the health checks. */
  readonly monitoringOnly?: boolean;
}

/** etcd's text. */
const COMMON_NAME_IGNORED_TEXT =
  'CommonName of client sending a request against gateway will be ignored and not used as expected';

type ServeGateway = typeof import('../gateway/gateway.js').serveGateway;

/** The HTTP side of one endpoint, which does not listen itself. */
export class PlainHttp {
  /** Serves connections that are not HTTP/2. */
  readonly server: Server;
  readonly #options: PlainHttpOptions;
  #serveGateway: ServeGateway | undefined;
  #registry: EndpointRegistry | undefined;

  constructor(options: PlainHttpOptions) {
    this.#options = options;
    const { connectionsMax = HTTP2_LIMITS_DEFAULT.connectionsMax } = options;
    this.server = createHttp1(
      {
        accept: exchange => this.accept(exchange),
        upgrade: (request, socket, head) => this.#upgrade(request, socket, head),
      },
      Math.ceil(connectionsMax / 2),
    );
  }

  /** Serves an HTTP/2 request that is not a gRPC call. */
  acceptStream(stream: Stream, head: RequestHead, peer: Peer): StreamReceiver {
    const exchange = new Http2Exchange(stream, head, peer);
    this.accept(exchange);
    return exchange;
  }

  /** Serves one request. */
  accept(exchange: Exchange): void {
    const path = pathOf(exchange.target);
    const { access, gateway, member, metrics, monitoringOnly = false } = this.#options;
    if (gateway !== undefined && path.startsWith('/v3/') && this.#hasIgnoredCommonName(exchange)) {
      respondText(exchange, 400, COMMON_NAME_IGNORED_TEXT);
      return discardBody(exchange);
    }
    if (!admit(access, exchange)) return discardBody(exchange);
    const normalized = posix.normalize(path);
    if (normalized !== path) {
      redirect(exchange, normalized);
      return discardBody(exchange);
    }
    if (gateway !== undefined && path.startsWith('/v3/')) return this.#gateway(gateway, exchange, path);
    if (path === '/version' && !monitoringOnly) serveVersion(exchange, member());
    else if (path === '/debug/vars' && !monitoringOnly) this.#serveDebugVars(exchange);
    else if (path === '/metrics') this.#serveMetrics(exchange);
    else if (!serveHealth(exchange, path, member(), metrics.health) && !this.#serveRoot(exchange, path)) {
      respondText(exchange, 404, '404 page not found');
    }
    discardBody(exchange);
  }

  /** Whether the client has a certificate that names a user over gRPC but not through the gateway. */
  #hasIgnoredCommonName({ peer }: Exchange): boolean {
    const { commonNames, member } = this.#options;
    return commonNames && peer.commonName !== undefined && member()?.cells.get(Cell.authEnabled) === 1;
  }

  #gateway(context: GatewayContext, exchange: Exchange, path: string): void {
    if (this.#serveGateway !== undefined) return this.#serveGateway(context, exchange, path);
    loadGateway().then(
      ({ serveGateway }) => {
        this.#serveGateway = serveGateway;
        serveGateway(context, exchange, path);
      },
      // The package may have been replaced since the start.
      (error: unknown) => respondText(exchange, 500, `kvorum: ${String(error)}`),
    );
  }

  #serveRoot(exchange: Exchange, path: string): boolean {
    return path === '/' && this.#options.monitoringOnly !== true && serveBrowserPage(exchange);
  }

  #serveDebugVars(exchange: Exchange): void {
    if (exchange.method !== 'GET') return rejectMethod(exchange);
    const text = debugVars(this.#options.metrics.member());
    exchange.respond(200, [['Content-Type', 'application/json; charset=utf-8']], text);
  }

  /** Accepts every method, as etcd does, because some monitors use HEAD. */
  #serveMetrics(exchange: Exchange): void {
    this.#scrape().then(
      ({ contentType, text }) => exchange.respond(200, [['Content-Type', contentType]], text),
      (error: unknown) => respondText(exchange, 500, `kvorum: ${String(error)}`),
    );
  }

  async #scrape(): Promise<Scrape> {
    const { EndpointRegistry } = await loadRegistry();
    this.#registry ??= new EndpointRegistry(this.#options.metrics);
    return await this.#registry.scrape();
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): boolean {
    const { access, gateway } = this.#options;
    const { origin, host = '', upgrade } = request.headers;
    const wanted = upgrade?.toLowerCase() === 'websocket' && pathOf(request.url ?? '').startsWith('/v3/');
    if (!wanted || gateway === undefined || !isHostAllowed(access, host)) return false;
    if (!isOriginAllowed(access, origin, host, peerOf(socket).address)) {
      socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n');
      return true;
    }
    loadWebsocket().then(
      ({ acceptWebsocket }) =>
        acceptWebsocket(request, socket, head, gateway.receiveBytesMax, exchange => this.accept(exchange)),
      () => socket.destroy(),
    );
    return true;
  }
}

/** The path of a request target as Go reads it. Older prefixes are replaced: `/v3beta/…` becomes `/v3/…`. */
function pathOf(target: string): string {
  const local = /^https?:\/\/[^/?#]*/i.exec(target);
  const escaped = (local === null ? target : target.slice(local[0].length)).split(/[?#]/, 1)[0] || '/';
  const path = unescaped(escaped);
  return path.startsWith('/v3beta/') ? path.replace('/v3beta/', '/v3/') : path;
}

function unescaped(path: string): string {
  if (!path.includes('%')) return path;
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

/** Redirects a path with `//`, `/./` or `/../` to the clean one, as Go's server does. Status 307 keeps the method. */
function redirect(exchange: Exchange, path: string): void {
  const escaped = encodeURI(path).replace(/[?#]/g, encodeURIComponent);
  const location: HeaderPair = ['Location', `${escaped}${/\?[^#]*/.exec(exchange.target)?.[0] ?? ''}`];
  if (exchange.method !== 'GET' && exchange.method !== 'HEAD') return exchange.respond(307, [location], '');
  const type: HeaderPair = ['Content-Type', 'text/html; charset=utf-8'];
  exchange.respond(307, [type, location], `<a href="${escapeHtml(location[1])}">Temporary Redirect</a>.\n\n`);
}

function rejectMethod(exchange: Exchange): void {
  respondText(exchange, 405, 'Method Not Allowed', [['Allow', 'GET']]);
}

function serveVersion(exchange: Exchange, member: HttpMember | undefined): void {
  if (exchange.method !== 'GET') return rejectMethod(exchange);
  const decided = member !== undefined && member.cells.get(Cell.publishedAttributes) > 0;
  const number = member?.cells.get(Cell.clusterVersion) ?? 0;
  const version = number === 0 ? CLUSTER_VERSION : `${Math.floor(number / 1000)}.${number % 1000}.0`;
  const body = {
    etcdserver: ETCD_VERSION,
    etcdcluster: decided ? version : 'not_decided',
    storage: decided ? version : 'unknown',
  };
  exchange.respond(200, [['Content-Type', 'application/json']], JSON.stringify(body));
}
