/**
 * The HTTP server through which the Prometheus of `--up` discovers and scrapes the members, and scrapes the user's
 * services.
 *
 *     GET /targets                 the members, in the format of Prometheus' HTTP service discovery
 *     GET /metrics?member=NAME     that member's metrics
 *     GET http://HOST:PORT/PATH    a service's response, as from an HTTP proxy; only for the configured addresses
 *
 * Prometheus thus needs one address that never changes, and neither certificates nor a route to each target.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { urlToHttpOptions } from 'node:url';
import { toListenOptions } from '../../runtime/listen-options.js';
import { httpRequest } from '../connect/http.js';
import { type Discovery, instanceOf } from './discovery.js';
import { describeRequestError, getText } from './http.js';

export class Relay {
  readonly #server = createServer((request, response) => void this.#serve(request, response));
  readonly #discover: Discovery;
  /** The origins of the user's services. */
  readonly #origins: ReadonlySet<string | undefined>;
  readonly #report: (line: string) => void;
  /** The members and URLs whose last scrape has failed. */
  readonly #failing = new Set<string>();
  #wasScraped = false;

  /**
   * `services` has the `HOST:PORT` of each service. `report` gets a line when the scrapes of a target begin to fail, and
   * when they succeed again.
   */
  constructor(discover: Discovery, services: readonly string[], report: (line: string) => void) {
    this.#discover = discover;
    this.#origins = new Set(services.map(address => parseUrl(`http://${address}`)?.origin));
    this.#report = report;
  }

  /** True once Prometheus has asked for the metrics of a member. */
  get wasScraped(): boolean {
    return this.#wasScraped;
  }

  /** Listens on a port of 127.0.0.1, or on a unix socket. */
  async listen(address: number | string): Promise<void> {
    const options = typeof address === 'number' ? toListenOptions('127.0.0.1', address) : toListenOptions(address);
    await once(this.#server.listen(options), 'listening');
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const respond = (status: number, type: string, body: string): void => {
      response.writeHead(status, { 'content-type': type }).end(body);
    };
    const [path, query] = (request.url ?? '').split('?');
    const abandoned = new AbortController();
    response.on('close', () => abandoned.abort());
    try {
      const url = parseUrl(request.url ?? '');
      if (url && this.#origins.has(url.origin)) return await this.#forward(url, request, response, abandoned.signal);
      if (path === '/targets') return respond(200, 'application/json', await this.#listTargets(request.headers.host));
      const member = path === '/metrics' ? new URLSearchParams(query).get('member') : null;
      const metrics = member === null ? undefined : await this.#scrape(member, abandoned.signal);
      if (metrics === undefined) return respond(404, 'text/plain', 'not found\n');
      respond(200, 'text/plain; version=0.0.4; charset=utf-8', metrics);
    } catch (error) {
      if (!response.headersSent) respond(502, 'text/plain', `${describeRequestError(error)}\n`);
    }
  }

  /** `relay` is the address at which Prometheus has reached this server, which differs inside a container. */
  async #listTargets(relay: string | undefined): Promise<string> {
    const { name: cluster, targets } = await this.#discover();
    const groups = targets.map(target => ({
      targets: [relay],
      labels: { cluster, member: target.member, instance: instanceOf(target), __param_member: target.member },
    }));
    return JSON.stringify(groups);
  }

  /** Returns undefined for an unknown member. */
  async #scrape(member: string, signal: AbortSignal): Promise<string | undefined> {
    this.#wasScraped = true;
    try {
      const { targets, tls } = await this.#discover();
      const target = targets.find(each => each.member === member);
      if (target === undefined) return undefined;
      if (target.isDown) throw new Error('it is not running');
      const metrics = await getText(target.address, '/metrics', { signal, tls });
      this.#noteSuccess(member);
      return metrics;
    } catch (error) {
      this.#noteFailure(member, error, signal);
      throw error;
    }
  }

  /** Passes on the headers and the body unchanged, so that Prometheus and the service negotiate the format. */
  async #forward(url: URL, { headers }: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<void> {
    // The query may have a secret.
    const target = `${url.origin}${url.pathname}`;
    try {
      const reply = await httpRequest({ ...urlToHttpOptions(url), headers, signal }, false);
      const status = reply.statusCode as number;
      if (status >= 400) this.#noteFailure(target, new Error(`HTTP status ${status}`), signal);
      await pipeline(reply, response.writeHead(status, reply.headers));
      if (status < 400) this.#noteSuccess(target);
    } catch (error) {
      this.#noteFailure(target, error, signal);
      throw error;
    }
  }

  #noteSuccess(target: string): void {
    if (this.#failing.delete(target)) this.#report(`scraping ${target} again`);
  }

  #noteFailure(target: string, error: unknown, signal: AbortSignal): void {
    if (!this.#server.listening || this.#failing.has(target)) return;
    this.#failing.add(target);
    const cause = signal.aborted ? 'no response within the scrape interval' : describeRequestError(error);
    this.#report(`cannot scrape ${target}: ${cause}`);
  }
}

function parseUrl(text: string): URL | undefined {
  return URL.canParse(text) ? new URL(text) : undefined;
}
