/** A proxy of a running cluster: its faults (proxy/link.ts), a listener for each member, and its in-process clients. */
import { type InspectOptions, inspect } from 'node:util';
import type { Logger } from 'pino';
import type { Channel } from '../../client/channel.js';
import { createClient, type EtcdClient } from '../../client/client.js';
import { realClock } from '../../runtime/real-clock.js';
import { checkNoArgument } from '../arguments.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import { withProxyUrls } from '../endpoint/proxied-call.js';
import type { CallProxy } from '../grpc/call.js';
import { proxiedChannel } from '../proxy/channel.js';
import { ProxyLink } from '../proxy/link.js';
import { ProxyListener } from '../proxy/listener.js';
import { Relay } from '../proxy/relay.js';
import { StartError } from '../start-error.js';
import type { MemberRef } from './supervisor.js';

/** Options of {@link ClusterProxy.client}. */
export interface ProxyClientOptions {
  /** Sends every call to this member, even while it is down, paused or partitioned. By default calls go to the leader. */
  readonly member?: MemberRef;
}

/**
 * The network between one instance of an application and the cluster. Its faults affect only the clients that use its
 * endpoints or its `client()`. A member list that is requested through a proxy has the proxy's endpoints, so a client
 * with auto-sync stays behind it.
 */
export interface ClusterProxy {
  /** The proxy's name, by which rules and traces select its requests. */
  readonly name: string;
  /**
   * The client URLs, one for each member, in the order of the members. They serve everything that the members' own
   * endpoints serve, with the same certificates and users.
   */
  readonly endpoints: string[];
  /** Whether the proxy is cut. */
  readonly isCut: boolean;
  /** The latency that the proxy adds, in milliseconds. */
  readonly delayMs: number;
  /** The number of open TCP connections to the proxy's endpoints. */
  readonly connections: number;
  /** Whether the proxy or its cluster was closed. */
  readonly closed: boolean;
  /**
   * Creates a client behind this proxy. Like `cluster.client()`, it needs no sockets and has all permissions. It is
   * closed with the proxy, or by its `close`.
   *
   * @param options - A member to pin the client to.
   * @returns The client.
   * @throws {@link StartError} with `KVORUM_UNKNOWN_MEMBER` or `KVORUM_PROXY_CLOSED`.
   */
  client(options?: ProxyClientOptions): EtcdClient;
  /**
   * Stops all traffic in both directions until `heal`, pings included. Connections stay open, and new ones get no
   * response. `cluster.advance()` expires the leases of the proxy's clients.
   *
   * @throws {@link StartError} with `KVORUM_PROXY_CLOSED`.
   * @example
   * worker.cut();
   * await cluster.advance({ seconds: 60 }); // the worker's lock is free, and the worker does not know
   */
  cut(): void;
  /**
   * Closes the proxy's connections at once and discards the data in flight. A write in flight may have been applied.
   * Clients can reconnect; a cut or a delay continues.
   *
   * @throws {@link StartError} with `KVORUM_PROXY_CLOSED`.
   */
  reset(): void;
  /**
   * Delays everything that the cluster sends to the proxy's clients, so that each call and each watch event takes that
   * much longer. The order is preserved. It replaces the previous delay.
   *
   * @param delayMs - The latency in milliseconds, from 0 to 60000.
   * @throws {@link StartError} with `KVORUM_INVALID_ARGUMENT` or `KVORUM_PROXY_CLOSED`.
   */
  delay(delayMs: number): void;
  /** Ends the cut and the delay. As in TCP, the data that was held is delivered, in its order. */
  heal(): void;
  /**
   * Closes the proxy's endpoints, connections and clients, and frees its name.
   *
   * @returns A promise that resolves when the proxy is closed.
   */
  close(): Promise<void>;
  /** Calls {@link ClusterProxy.close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** What a proxy needs of its cluster. */
export interface ProxyContext {
  readonly logger: Logger;
  /** Calls `dispose` when the current test of a fixture ends. Does nothing outside of fixtures. */
  readonly addToScope: (dispose: () => unknown) => void;
  /** Creates an in-process client whose calls carry `proxy`. */
  readonly createClient: (options: ProxyClientOptions, proxy: CallProxy) => EtcdClient;
}

export class RunningProxy implements ClusterProxy {
  readonly name: string;
  readonly #context: ProxyContext;
  readonly #link: ProxyLink;
  /** By member id, in the order of the members. */
  readonly #listeners = new Map<bigint, ProxyListener>();
  readonly #clients = new Set<Channel>();
  readonly #onClose: () => void;
  #isClosed = false;

  constructor(name: string, context: ProxyContext, onClose: () => void) {
    this.name = name;
    this.#context = context;
    this.#link = new ProxyLink(name, realClock);
    this.#onClose = onClose;
  }

  get endpoints(): string[] {
    return [...this.#listeners.values()].map(({ url }) => url);
  }

  get isCut(): boolean {
    return this.#link.isCut;
  }

  get delayMs(): number {
    return this.#link.delayMs;
  }

  get connections(): number {
    return [...this.#link.connections].filter(each => each instanceof Relay && each.isOpen).length;
  }

  get closed(): boolean {
    return this.#isClosed;
  }

  client(options: ProxyClientOptions = {}): EtcdClient {
    this.#checkOpen('create a client of');
    const link = this.#link;
    const proxied = proxiedChannel(this.#context.createClient(options, link).channel, link);
    const channel: Channel = {
      ...proxied,
      unary: async (method, ...rest) => withProxyUrls(method, await proxied.unary(method, ...rest), link),
      close: () => {
        this.#clients.delete(channel);
        proxied.close?.();
      },
    };
    this.#clients.add(channel);
    const client = createClient(channel);
    this.#context.addToScope(() => client.close());
    return client;
  }

  cut(...ignored: unknown[]): void {
    this.#checkOpen('cut');
    checkNoArgument('cut()', ignored, 'the proxy stays cut off from all members until heal()');
    this.#link.cut();
    this.#context.logger.info({ proxy: this.name }, 'cut a proxy');
  }

  reset(...ignored: unknown[]): void {
    this.#checkOpen('reset');
    checkNoArgument('reset()', ignored, 'it closes all connections of the proxy');
    this.#link.reset();
    this.#context.logger.info({ proxy: this.name }, 'reset the connections of a proxy');
  }

  delay(delayMs: number): void {
    this.#checkOpen('delay');
    this.#link.delay(delayMs);
    this.#context.logger.info({ proxy: this.name, delayMs }, 'set the delay of a proxy');
  }

  heal(...ignored: unknown[]): void {
    checkNoArgument('heal()', ignored, 'it ends the cut and the delay');
    const hadFaults = this.isCut || this.delayMs > 0;
    this.#link.heal();
    if (hadFaults) this.#context.logger.info({ proxy: this.name }, 'healed a proxy');
  }

  /** Opens the endpoint for a member, unless it is open. Throws StartError. */
  async listenFor(id: bigint, endpoint: Endpoint): Promise<void> {
    if (this.#isClosed || this.#listeners.has(id)) return;
    const listener = await ProxyListener.open(this.#link, endpoint);
    if (this.#isClosed) return listener.close();
    this.#listeners.set(id, listener);
    this.#link.clientUrls.set(id, listener.advertisedUrl);
  }

  /** Closes the endpoint for a member that was removed. */
  stopListeningFor(id: bigint): void {
    this.#listeners.get(id)?.close();
    this.#listeners.delete(id);
    this.#link.clientUrls.delete(id);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClose();
    for (const listener of this.#listeners.values()) listener.close();
    for (const client of [...this.#clients]) client.close?.();
    this.#link.reset();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** The proxy as `console.log` and test runners print it. */
  toJSON(): object {
    const { name, endpoints, isCut, delayMs } = this;
    return this.#isClosed ? { name, closed: true } : { name, endpoints, isCut, delayMs };
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return inspect(this.toJSON(), { ...options, depth: 2 });
  }

  #checkOpen(action: string): void {
    if (!this.#isClosed) return;
    const remedy = `await cluster.proxy('${this.name}') opens a new one`;
    throw new StartError('KVORUM_PROXY_CLOSED', `cannot ${action} proxy ${this.name}: it is closed; ${remedy}`);
  }
}
