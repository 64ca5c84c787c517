/**
 * The link to one peer: it dials, takes the peer's own connection, and reconnects.
 *
 *     this member ── dials ──> peer      carries the peer's messages
 *     this member <── dials ── peer      carries this member's messages
 *
 * As in etcd, all that a member sends passes its own peer port, so blocking that port silences the member at once.
 * Heartbeats go both ways on both connections. If the peer's greeting lacks `splitsDirections`, the connection that the
 * lower id has dialed carries the messages of both members.
 *
 * The link is connected while both connections work. Each member has then admitted the other at its own port, by its
 * own TLS flags and its own check of the greeting; one lenient member cannot open the cluster to a caller. When the
 * connection with the peer's messages ends, or either becomes silent, the link closes both and both members dial again.
 */
import type { Socket } from 'node:net';
import type { Logger } from 'pino';
import type { Timer } from '../../../runtime/clock.js';
import { realClock } from '../../../runtime/real-clock.js';
import { FramedConnection, TIMEOUT_TICKS } from './connection.js';
import type { Dialer } from './dialer.js';
import type { Greeting, LocalMember, PeerLink, PeerLinkHandler } from './types.js';

export interface LinkContext {
  readonly local: LocalMember;
  readonly dialer: Dialer;
  readonly logger: Logger;
  readonly maxPayloadBytes: number;
  /** Logs a warning unless it was logged recently. */
  readonly warn: (fields: object, message: string) => void;
  readonly onRemoved: () => void;
}

interface Connections {
  /** The connection on which the peer sends its messages. */
  readonly incoming: FramedConnection;
  /** The connection on which the peer sends only heartbeats. */
  readonly heartbeats: FramedConnection;
  /** The one of the two on which this member sends its messages. */
  readonly outgoing: FramedConnection;
}

/** The delay before the next dial doubles between these limits. A peer that starts is dialed as soon as it calls. */
const REDIAL_MS_MIN = 25;
const REDIAL_MS_MAX = 1_000;
/**
 * How long a dial may still take after the peer has called. A proxy may hold a dial open that it has accepted while the
 * peer was down, and never forward it.
 */
const STALE_DIAL_MS = 250;
/** How long a closing link may take to send what it has buffered. */
const LINGER_MS = 1_000;

export class Link implements PeerLink {
  readonly id: string;
  readonly #context: LinkContext;
  readonly #logFields: object;
  /** The URLs in the member table; undefined for a caller that is not listed there. */
  #listedUrls: readonly string[] | undefined;
  /** The peer's last greeting. Its URLs are newer than the table if this member has missed an update. */
  #greeting: Greeting | undefined;
  #handler: PeerLinkHandler | undefined;
  #dialed: Socket | undefined;
  #accepted: Socket | undefined;
  #connections: Connections | undefined;
  /** Aborts the dial in progress. */
  #dialing: AbortController | undefined;
  /** Whether the last dial was aborted. The next one gets the whole timeout, or a slow link might never connect. */
  #wasDialAborted = false;
  #urlIndex = 0;
  #redialMs = REDIAL_MS_MIN;
  #redialTimer: Timer | undefined;
  /** Number of ticks since the link was connected or has last gained a socket. */
  #waitingTicks = 0;
  #isClosed = false;

  constructor(id: string, context: LinkContext) {
    this.id = id;
    this.#context = context;
    this.#logFields = { 'remote-peer-id': id };
  }

  get isConnected(): boolean {
    return this.#connections !== undefined;
  }

  get isBackedUp(): boolean {
    return this.#connections?.outgoing.isBackedUp === true;
  }

  get isListed(): boolean {
    return this.#listedUrls !== undefined;
  }

  /** Whether the peer is neither in the member table nor has been connected recently. */
  get isAbandoned(): boolean {
    return !this.isListed && this.#waitingTicks > TIMEOUT_TICKS;
  }

  send(kind: number, aux: number, id: number, payload: Uint8Array): boolean {
    this.#connections?.outgoing.send(kind, aux, id, payload);
    return this.#connections !== undefined;
  }

  flush(): void {
    this.#connections?.outgoing.flush();
  }

  pause(): void {
    this.#connections?.incoming.pause();
    this.#connections?.heartbeats.pause();
  }

  resume(): void {
    this.#connections?.incoming.resume();
    this.#connections?.heartbeats.resume();
  }

  reset(reason?: string): void {
    if (reason !== undefined)
      this.#context.warn({ ...this.#logFields, error: reason }, 'closed the connection to a peer');
    for (const socket of this.#disconnect()) socket.destroy();
    this.#scheduleDial();
  }

  /** Sets the peer's URLs in the member table; undefined if it is not listed there. */
  list(peerUrls: readonly string[] | undefined): void {
    const isChanged = peerUrls?.join() !== this.#listedUrls?.join();
    this.#listedUrls = peerUrls;
    if (peerUrls === undefined || !isChanged) return;
    this.#handler ??= this.#context.local.attach(this);
    void this.#dial();
  }

  /** Takes the paused connection that the peer has dialed. It replaces an earlier one. `confirm` responds to the peer. */
  accept(socket: Socket, greeting: Greeting, confirm: () => void): void {
    // Before the response, or the peer would connect with this member's old dial. The next dial would then reset the
    // peer's link in the same way, and so on without end.
    if (this.isConnected) this.reset();
    confirm();
    this.#accepted?.destroy();
    this.#accepted = socket;
    this.#greeting = greeting;
    this.#adopt(socket);
    const dialing = this.#wasDialAborted ? undefined : this.#dialing;
    if (dialing !== undefined) realClock.setTimeout(() => dialing.abort(), STALE_DIAL_MS).unref();
    void this.#dial();
  }

  tick(): void {
    if (this.#connections !== undefined) {
      this.#redialMs = REDIAL_MS_MIN;
      this.#connections.incoming.tick();
      this.#connections?.heartbeats.tick();
      return;
    }
    this.#waitingTicks += 1;
    if (this.#waitingTicks <= TIMEOUT_TICKS || (this.#dialed ?? this.#accepted) === undefined) return;
    this.reset(this.#dialed && 'the peer does not connect to this member; its log has the reason');
  }

  /** Ends the link permanently. Resolves when the buffered frames are sent and the sockets are closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#redialTimer?.close();
    this.flush();
    const sockets = this.#disconnect();
    this.#handler?.onDetach();
    await Promise.all(sockets.map(endSocket));
  }

  async #dial(): Promise<void> {
    if (this.#isClosed || this.#dialing !== undefined || this.#dialed !== undefined) return;
    this.#redialTimer?.close();
    this.#redialTimer = undefined;
    const { local, dialer, warn, onRemoved } = this.#context;
    const urls = [...new Set([...(this.#listedUrls ?? []), ...(this.#greeting?.peerUrls ?? [])])];
    const { clusterId, id: from, peerUrls, origin } = local;
    const acceptedBefore = this.#accepted;
    this.#dialing = new AbortController();
    const { signal } = this.#dialing;
    const url = urls[this.#urlIndex % urls.length] ?? '';
    const greeting = { clusterId, from, to: this.id, peerUrls, origin, splitsDirections: true };
    const result = await dialer.greet(url, greeting, signal);
    this.#dialing = undefined;
    this.#wasDialAborted = signal.aborted;
    if (!('failure' in result)) {
      if (this.#isClosed) return void result.destroy();
      this.#dialed = result;
      return this.#adopt(result);
    }
    if (this.#isClosed) return;
    // Only a listed member is believed: any caller can make this member dial a URL.
    if (result.failure === 'removed' && this.#listedUrls?.includes(url) === true) onRemoved();
    else warn({ ...this.#logFields, error: result.reason }, 'failed to connect to a peer');
    this.#urlIndex += 1;
    // A peer that has called meanwhile has just started.
    if (this.#accepted !== acceptedBefore) this.#redialMs = REDIAL_MS_MIN;
    this.#scheduleDial();
  }

  #scheduleDial(): void {
    if (this.#isClosed || this.#redialTimer !== undefined) return;
    this.#redialTimer = realClock.setTimeout(() => {
      this.#redialTimer = undefined;
      void this.#dial();
    }, this.#redialMs);
    this.#redialMs = Math.min(2 * this.#redialMs, REDIAL_MS_MAX);
  }

  /** Watches a socket that has passed the greeting, and connects the link if it has the other one. */
  #adopt(socket: Socket): void {
    const onEnd = (): void => {
      if (socket === this.#dialed || socket === this.#accepted) this.#lose(socket);
    };
    socket.on('end', onEnd).on('close', onEnd);
    if (socket.destroyed) return this.#lose(socket);
    this.#waitingTicks = 0;
    if (this.#dialed === undefined || this.#accepted === undefined) return;
    const { local, logger, maxPayloadBytes } = this.#context;
    const isLower = BigInt(`0x${local.id}`) < BigInt(`0x${this.id}`);
    const isSplit = this.#greeting?.splitsDirections === true;
    const [first, second] = isSplit || isLower ? [this.#dialed, this.#accepted] : [this.#accepted, this.#dialed];
    const fail = (reason: string): void => this.reset(reason);
    this.#handler ??= local.attach(this);
    const incoming = new FramedConnection(first, maxPayloadBytes, this.#handler, fail);
    const heartbeats = FramedConnection.forHeartbeats(second, () => this.#handler?.onDrain(), fail);
    this.#connections = { incoming, heartbeats, outgoing: isSplit ? heartbeats : incoming };
    logger.info(this.#logFields, 'peer became active');
    this.#handler.onConnect();
  }

  #lose(socket: Socket): void {
    // The end of this connection may overtake the peer's last messages, so only its silence closes the link.
    if (this.#connections?.heartbeats.uses(socket) === true) return void socket.destroy();
    if (this.isConnected) return this.reset();
    socket.destroy();
    if (socket === this.#accepted) this.#accepted = undefined;
    else this.#dialed = undefined;
    this.#scheduleDial();
  }

  /** Gives up both sockets, which the caller must close. */
  #disconnect(): Socket[] {
    const sockets = [this.#dialed, this.#accepted].filter(socket => socket !== undefined);
    const { isConnected } = this;
    this.#dialed = undefined;
    this.#accepted = undefined;
    this.#connections = undefined;
    if (!isConnected) return sockets;
    if (!this.#isClosed) this.#context.logger.info(this.#logFields, 'peer became inactive');
    this.#handler?.onDisconnect();
    return sockets;
  }
}

/** Closes a socket after its buffered bytes. It keeps reading, because unread bytes would cause a reset. */
function endSocket(socket: Socket): Promise<void> {
  if (socket.destroyed) return Promise.resolve();
  return new Promise(resolve => {
    const timer = realClock.setTimeout(() => socket.destroy(), LINGER_MS);
    socket.once('close', () => {
      timer.close();
      resolve();
    });
    socket.end().resume();
  });
}
