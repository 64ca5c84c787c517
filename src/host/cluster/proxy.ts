/** A real or simulated cluster's proxy: its faults (proxy/link.ts), a listener for each member, and its clients. */
import { type InspectOptions, inspect } from 'node:util';
import { StartError } from '../../base/start-error.js';
import type { Channel } from '../../client/channel.js';
import type { EtcdClient } from '../../client/client.js';
import type { Clock } from '../../runtime/clock.js';
import { checkNoArgument } from '../arguments.js';
import { withProxyUrls } from '../endpoint/proxied-call.js';
import type { CallProxy } from '../grpc/call.js';
import { proxiedChannel } from '../proxy/channel.js';
import { ProxyLink } from '../proxy/link.js';
import { Relay } from '../proxy/relay.js';
import type { ClusterClientOptions, TestProxy } from './test-cluster.js';

/** Options of {@link ClusterProxy.client}. */
export interface ProxyClientOptions extends ClusterClientOptions {}

/**
 * The network between one instance of an application and the cluster. Its faults affect only the clients that use its
 * endpoints or its `client()`. A member list that is requested through a proxy has the proxy's endpoints, so a client
 * with auto-sync stays behind it.
 */
export interface ClusterProxy extends TestProxy {
  /**
   * The client URLs, one for each member, in the order of the members. They serve everything that the members' own
   * endpoints serve, with the same certificates and users.
   */
  readonly endpoints: string[];
  /** The number of open TCP connections to the proxy's endpoints. */
  readonly connections: number;
  /**
   * Returns the client URL for the member with this hexadecimal id, if the proxy has one.
   *
   * @internal
   */
  endpointOf(memberId: string): string | undefined;
}

/** A proxy's endpoint for one member. */
export interface MemberListener {
  readonly url: string;
  /** The URL for member lists. */
  readonly advertisedUrl: string;
  /** Stops accepting connections. */
  close(): void;
}

/** Opens a member's endpoint for the proxy with this link. Rejects with StartError. */
export type OpenListener = (link: ProxyLink) => Promise<MemberListener>;

/** What a proxy needs of its cluster. */
export interface ProxyContext {
  readonly clock: Clock;
  /** Records what the user did to the proxy, for the report of a failed test. */
  readonly record: (event: string) => void;
  /** Called for each new proxy. */
  readonly onCreate: (proxy: TestProxy) => void;
  /** Opens an in-process channel whose calls carry `proxy`. */
  readonly openChannel: (options: ProxyClientOptions, proxy: CallProxy) => Channel;
  /** Creates a client for the user. */
  readonly createClient: (channel: Channel) => EtcdClient;
}

export class RunningProxy implements ClusterProxy {
  readonly name: string;
  readonly #context: ProxyContext;
  readonly #link: ProxyLink;
  /** By member id, in the order of the members. */
  readonly #listeners = new Map<bigint, MemberListener>();
  readonly #clients = new Set<Channel>();
  readonly #onClose: () => void;
  #isClosed = false;

  constructor(name: string, context: ProxyContext, onClose: () => void) {
    this.name = name;
    this.#context = context;
    this.#link = new ProxyLink(name, context.clock);
    this.#onClose = onClose;
  }

  get endpoints(): string[] {
    return [...this.#listeners.values()].map(({ url }) => url);
  }

  endpointOf(memberId: string): string | undefined {
    return this.#listeners.get(BigInt(`0x${memberId}`))?.url;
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
    const proxied = proxiedChannel(this.#context.openChannel(options, link), link);
    const channel: Channel = {
      ...proxied,
      unary: async (method, ...rest) => withProxyUrls(method, await proxied.unary(method, ...rest), link),
      close: () => {
        this.#clients.delete(channel);
        proxied.close?.();
      },
    };
    this.#clients.add(channel);
    return this.#context.createClient(channel);
  }

  cut(...ignored: unknown[]): void {
    this.#checkOpen('cut');
    checkNoArgument('cut()', ignored, 'the proxy stays cut off from all members until heal()');
    this.#link.cut();
    this.#record('was cut');
  }

  reset(...ignored: unknown[]): void {
    this.#checkOpen('reset');
    checkNoArgument('reset()', ignored, 'it closes all connections of the proxy');
    this.#link.reset();
    this.#record('was reset');
  }

  delay(delayMs: number): void {
    this.#checkOpen('delay');
    this.#link.delay(delayMs);
    this.#record(`was delayed by ${delayMs} ms`);
  }

  heal(...ignored: unknown[]): void {
    checkNoArgument('heal()', ignored, 'it ends the cut and the delay');
    const hadFaults = this.isCut || this.delayMs > 0;
    this.#link.heal();
    if (hadFaults) this.#record('healed');
  }

  /** Opens the endpoint for a member, unless it is open. Throws StartError. */
  async listenFor(id: bigint, openListener: OpenListener): Promise<void> {
    if (this.#isClosed || this.#listeners.has(id)) return;
    const listener = await openListener(this.#link);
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
    this.#link.isClosed = true;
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

  #record(event: string): void {
    this.#context.record(`proxy ${this.name} ${event}`);
  }

  #checkOpen(action: string): void {
    if (!this.#isClosed) return;
    const remedy = `await cluster.proxy('${this.name}') opens a new one`;
    throw new StartError('KVORUM_PROXY_CLOSED', `cannot ${action} proxy ${this.name}: it is closed; ${remedy}`);
  }
}
