/**
 * The peer port of a process that runs one member of a cluster, and its links to the other members.
 *
 *     listener.ts --> [tls.ts] --> greeting (protocol.ts) --,
 *                                                           +--> link.ts --> connection.ts --> frames.ts --> handler
 *     dialer.ts ----> [tls.ts] --> greeting ----------------'
 *
 * Everything that arrives is untrusted. The port checks greetings and frames; the member checks the messages in them.
 */
import { createServer, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Timer } from '../../../runtime/clock.js';
import { realClock } from '../../../runtime/real-clock.js';
import { remoteAddressOf } from '../../../runtime/remote-address.js';
import type { ListenAddress } from '../../config/listen-address.js';
import { parsePeerUrl } from './address.js';
import { Dialer, type DialFailure } from './dialer.js';
import { payloadBytesMax } from './frames.js';
import { Link, type LinkContext } from './link.js';
import { type BoundAddress, PeerListener } from './listener.js';
import {
  acceptGreeting,
  BAD_CERTIFICATE,
  BAD_CERTIFICATE_PATH,
  checkVersion,
  GREETING_HEADER,
  MEMBERS_PATH,
  NO_MIXED_CLUSTERS,
  PEER_PATH,
  type Rejection,
  Status,
  VERSION_HEADER,
} from './protocol.js';
import { confirmUpgrade, isEtcdPeerPath, respond, respondToOther } from './responses.js';
import type { PeerTls } from './tls.js';
import type { LocalMember, MemberTable, PeerAddress, PeerPortOptions } from './types.js';

const TICK_MS = 1_000;
/** Maximum number of links to callers that are not in the member table. */
const UNLISTED_LINKS_MAX = 8;
/** A warning is logged once in this many ticks, and at most WARNINGS_MAX different ones are. */
const WARNING_PERIOD_TICKS = 60;
const WARNINGS_MAX = 64;

const STARTING: Rejection = { status: Status.unavailable, reason: 'the member is still starting' };
const TOO_MANY_CALLERS: Rejection = { status: Status.unavailable, reason: 'too many unknown members are connected' };

export class PeerPort {
  readonly #options: PeerPortOptions;
  readonly #addresses: readonly ListenAddress[];
  readonly #listener: PeerListener;
  readonly #dialer: Dialer;
  readonly #links = new Map<string, Link>();
  readonly #timer: Timer;
  readonly #recentWarnings = new Set<string>();
  #tls: Promise<PeerTls> | undefined;
  #context: LinkContext | undefined;
  #ticks = 0;
  #isRemoved = false;

  /** Throws StartError if a URL is invalid. */
  constructor(options: PeerPortOptions) {
    const { listenUrls, clock = realClock } = options;
    this.#options = options;
    this.#addresses = listenUrls.map(parsePeerUrl);
    const http = createServer({ requireHostHeader: false }, request => this.#handleRequest(request));
    http.on('upgrade', (request, _, head) => this.#handleRequest(request, head));
    this.#listener = new PeerListener(http);
    this.#dialer = new Dialer(async () => (await this.#openTls()).connect);
    this.#timer = clock.setInterval(() => this.#tick(), TICK_MS).unref();
  }

  /**
   * Listens on all URLs or on none, and returns them with their actual ports. Until {@link serve}, callers are told to
   * try again. Rejects with a StartError, whose `cause` is the system's error; it may then be called again.
   */
  async listen(): Promise<string[]> {
    const tls = this.#addresses.some(({ secure }) => secure) ? await this.#openTls() : undefined;
    const bound: BoundAddress[] = [];
    try {
      for (const address of this.#addresses) {
        bound.push(await this.#listener.listen(address, address.secure ? tls?.accept : undefined));
      }
    } catch (error) {
      this.#listener.close();
      throw error;
    }
    const { logger } = this.#options;
    for (const { url, isExposed, secure } of bound) {
      // Some harnesses start the next member when they see this line of etcd 3.3.
      logger.info(`listening for peers on ${url}`);
      if (!isExposed || (secure && tls?.verifiesCallers === true)) continue;
      logger.warn(
        `the peer URL ${url} is reachable from other machines without ${secure ? 'client certificates' : 'TLS'}, so ` +
          'anyone there can read and change all data as a member; listen on 127.0.0.1, or use https with ' +
          '--peer-client-cert-auth and --peer-trusted-ca-file',
      );
    }
    return bound.map(({ url }) => url);
  }

  /** Requests the member table of the member at `url`. It never rejects, and needs neither `listen` nor `serve`. */
  queryMembers(url: string): Promise<MemberTable | DialFailure> {
    return this.#dialer.queryMembers(url);
  }

  /** Accepts peers and responds to queries on behalf of `local`. */
  serve(local: LocalMember): void {
    this.#context = {
      local,
      dialer: this.#dialer,
      logger: this.#options.logger,
      maxPayloadBytes: payloadBytesMax(this.#options.maxRequestBytes),
      warn: (fields, message) => this.#warn(fields, message),
      onRemoved: () => {
        if (!this.#isRemoved) local.onRemoved();
        this.#isRemoved = true;
      },
    };
  }

  /**
   * Makes the links match the member table: dials `peers`, except this member, and closes the links to the members
   * that the table lists as removed. Does nothing before {@link serve}.
   */
  setPeers(peers: readonly PeerAddress[]): void {
    const context = this.#context;
    if (context === undefined) return;
    const { removed } = context.local.table();
    for (const link of this.#links.values()) {
      if (removed.includes(link.id)) this.#closeLink(link);
      else if (!peers.some(({ id }) => id === link.id)) link.list(undefined);
    }
    for (const { id, peerUrls } of peers) {
      if (id !== context.local.id && !removed.includes(id)) this.#linkTo(id, context).list(peerUrls);
    }
  }

  /** Stops listening and dialing. Resolves when the links have sent their buffered frames, or after a second. */
  async close(): Promise<void> {
    this.#context = undefined;
    this.#timer.close();
    this.#listener.close();
    this.#dialer.close();
    const links = [...this.#links.values()];
    this.#links.clear();
    await Promise.all(links.map(link => link.close()));
  }

  #openTls(): Promise<PeerTls> {
    const { tls, logger } = this.#options;
    this.#tls ??= import('./tls.js').then(({ openPeerTls }) => openPeerTls(tls, this.#addresses, logger));
    return this.#tls;
  }

  /** `head` is present for an upgrade: the bytes that have followed the request. */
  #handleRequest({ url: path = '', headers, socket }: IncomingMessage, head?: Buffer): void {
    // A second request on a connection whose response has ended it.
    if (!socket.writable) return void socket.destroy();
    if (path === BAD_CERTIFICATE_PATH) {
      const fields = { 'remote-addr': remoteAddressOf(socket), error: BAD_CERTIFICATE };
      this.#warn(fields, 'rejected connection on peer endpoint');
      return respond(socket, Status.ok, '');
    }
    if (path !== MEMBERS_PATH && (path !== PEER_PATH || head === undefined)) {
      const fields = { 'remote-addr': remoteAddressOf(socket), error: NO_MIXED_CLUSTERS };
      if (isEtcdPeerPath(path)) this.#warn(fields, 'rejected a request of etcd on the peer port');
      return respondToOther(socket, path);
    }
    const context = this.#context;
    const mismatch = checkVersion(headers[VERSION_HEADER]);
    if (mismatch !== undefined || context === undefined) return this.#reject(socket, mismatch ?? STARTING);
    if (path === MEMBERS_PATH) return respond(socket, Status.ok, JSON.stringify(context.local.table()));
    const greeting = acceptGreeting(headers[GREETING_HEADER], context.local);
    if ('reason' in greeting) return this.#reject(socket, greeting);
    const unlisted = [...this.#links.values()].filter(link => !link.isListed).length;
    if (!this.#links.has(greeting.from) && unlisted >= UNLISTED_LINKS_MAX)
      return this.#reject(socket, TOO_MANY_CALLERS);
    this.#listener.release(socket);
    socket.pause().unshift(head);
    this.#linkTo(greeting.from, context).accept(socket, greeting, () => confirmUpgrade(socket));
  }

  #reject(socket: Socket, rejection: Rejection): void {
    const { status, reason } = rejection;
    if (rejection !== STARTING)
      this.#warn({ 'remote-addr': remoteAddressOf(socket), error: reason }, 'rejected a peer');
    respond(socket, status, reason);
  }

  #linkTo(id: string, context: LinkContext): Link {
    const link = this.#links.get(id) ?? new Link(id, context);
    this.#links.set(id, link);
    return link;
  }

  #closeLink(link: Link): void {
    this.#links.delete(link.id);
    void link.close();
  }

  #tick(): void {
    this.#ticks += 1;
    if (this.#ticks % WARNING_PERIOD_TICKS === 0) this.#recentWarnings.clear();
    this.#listener.tick();
    this.#dialer.tick();
    for (const link of this.#links.values()) {
      link.tick();
      if (link.isAbandoned) this.#closeLink(link);
    }
  }

  #warn(fields: object, message: string): void {
    const key = JSON.stringify([fields, message]);
    if (this.#recentWarnings.has(key) || this.#recentWarnings.size >= WARNINGS_MAX) return;
    this.#recentWarnings.add(key);
    this.#options.logger.warn(fields, message);
  }
}
