/**
 * The HTTP server through which the Prometheus of `--up` discovers and scrapes the members.
 *
 *     GET /targets                 the members, in the format of Prometheus' HTTP service discovery
 *     GET /metrics?member=NAME     that member's metrics
 *
 * Prometheus thus needs one address that never changes, and neither certificates nor a route to each member.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { toListenOptions } from '../../runtime/listen-options.js';
import { type Discovery, instanceOf } from './discovery.js';
import { describeRequestError, getText } from './http.js';

export class Relay {
  readonly #server = createServer((request, response) => void this.#serve(request, response));
  readonly #discover: Discovery;
  readonly #report: (line: string) => void;
  /** The members whose last scrape has failed. */
  readonly #failing = new Set<string>();
  #wasScraped = false;

  /** `report` gets a line when the scrapes of a member begin to fail, and when they succeed again. */
  constructor(discover: Discovery, report: (line: string) => void) {
    this.#discover = discover;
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
      if (path === '/targets') return respond(200, 'application/json', await this.#listTargets(request.headers.host));
      const member = path === '/metrics' ? new URLSearchParams(query).get('member') : null;
      const metrics = member === null ? undefined : await this.#scrape(member, abandoned.signal);
      if (metrics === undefined) return respond(404, 'text/plain', 'not found\n');
      respond(200, 'text/plain; version=0.0.4; charset=utf-8', metrics);
    } catch (error) {
      respond(502, 'text/plain', `${describeRequestError(error)}\n`);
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
      if (this.#failing.delete(member)) this.#report(`scraping ${member} again`);
      return metrics;
    } catch (error) {
      if (this.#server.listening && !this.#failing.has(member)) {
        this.#failing.add(member);
        const cause = signal.aborted ? 'no response within the scrape interval' : describeRequestError(error);
        this.#report(`cannot scrape ${member}: ${cause}`);
      }
      throw error;
    }
  }
}
