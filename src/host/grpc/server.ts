/**
 * A gRPC server: a listening socket whose HTTP/2 requests become calls of one service. Each member's endpoint has one.
 */
import type { Server as HttpServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../http2/limits.js';
import { Http2Listener } from '../../http2/socket.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { isDestroyedHere } from '../../runtime/socket-state.js';
import type { Peer, Service } from './call.js';
import { GrpcCounts } from './counts.js';
import { Deadlines } from './deadlines.js';
import { MessageBuffers } from './message-buffers.js';
import { findProxy, identifyClient } from './proxy-ports.js';
import { acceptCall, type Client, type PlainAcceptor, type ServingContext } from './server-call.js';

/** Allocates source numbers to connections, and is notified of their backpressure. */
export interface ConnectionSources {
  /** Returns a number for a new connection; undefined if none is free. */
  take(): number | undefined;
  /** Frees the number of a closed connection. */
  release(source: number): void;
  /** Reports whether a connection's unsent data exceeds `Http2Limits.highWaterMarkBytes`. */
  setBackpressure(source: number, isBackpressured: boolean): void;
}

export interface GrpcListenerOptions {
  readonly service: Service;
  /** Serves HTTP/1 on the same port; undefined if such connections are closed. */
  readonly httpServer?: HttpServer;
  /** Serves HTTP/2 requests that are not gRPC calls; undefined if they are rejected with 415. */
  readonly acceptPlain?: PlainAcceptor;
  /** The largest request message; by default etcd's `max-request-bytes` plus 512 KiB. */
  readonly receiveBytesMax?: number;
  readonly limits?: Partial<Http2Limits>;
  /** The counters of the calls; undefined if they are not counted. */
  readonly counts?: GrpcCounts;
  /** By default connections have no numbers. */
  readonly sources?: ConnectionSources;
  /**
   * Receives accepted connections, wraps them in TLS and passes them to `attach`. TLS clients have no ping limit, as in
   * etcd, where a different library serves TLS.
   */
  readonly encrypt?: ((socket: Socket) => void) | undefined;
  /** Called when a connection over the limit was closed. */
  readonly onDrop?: (() => void) | undefined;
}

/** The part of a listener that drills and the incident `silent-connections` use. */
export type Silencer = Pick<GrpcListener, 'silence' | 'closeSilent' | 'silentConnections' | 'connections'>;

export interface GrpcListener {
  /**
   * Listens. Port 0 means a free port; without a port, `host` is the path of a unix socket. Rejects with the system's
   * error.
   */
  listen(host: string, port?: number): Promise<AddressInfo>;
  /**
   * Serves a socket that was accepted elsewhere, such as a TLS socket. `protocol` was agreed by ALPN, `commonName` is
   * that of the client's verified certificate.
   */
  attach(socket: Socket, protocol: 'h2' | 'http/1.1' | undefined, commonName: string | undefined): void;
  /** Sends GOAWAY to all clients. Calls may continue for `graceMs`, then their connections are closed. */
  close(graceMs: number): Promise<void>;
  /** Stops responding on gRPC connections, pings and new connections included. Plain HTTP connections continue. */
  freeze(): void;
  thaw(): void;
  /** Makes the open connections deliver nothing, in either direction, until `closeSilent` closes them. */
  silence(): void;
  closeSilent(): void;
  silentConnections(): number;
  /** Resolves when everything that the clients have sent so far has been handled, except for those that are cut off. */
  roundTrip(): Promise<void>;
  /** The number of open HTTP/2 connections. */
  connections(): number;
  /** The number of calls whose work has not stopped. */
  calls(): number;
}

/** etcd's default: 1.5 MiB for a request, and 512 KiB for what gRPC adds. */
const RECEIVE_BYTES_MAX_DEFAULT = 1_572_864 + 524_288;

/** Resolution of deadlines: the most by which one may fire late. */
const DEADLINE_TICK_MS = 10;

/** Creates a server, which does nothing before `listen` or `attach`. */
export function createGrpcListener(options: GrpcListenerOptions): GrpcListener {
  const clock = () => realClock.nowMs();
  const deadlines = new DeadlineTimer(clock);
  const receiveBytesMax = options.receiveBytesMax ?? RECEIVE_BYTES_MAX_DEFAULT;
  const { acceptPlain } = options;
  const plainPeers = new WeakSet<Peer>();
  const context: ServingContext = {
    service: options.service,
    deadlines: deadlines.wheel,
    clock,
    receiveBytesMax,
    acceptPlain:
      acceptPlain &&
      ((stream, head, peer) => {
        plainPeers.add(peer);
        return acceptPlain(stream, head, peer);
      }),
    counts: options.counts ?? new GrpcCounts(),
  };
  const { sources } = options;
  const commonNames = new WeakMap<Socket, string>();
  const clients = new WeakMap<Socket, Client>();
  let isClosing = false;
  const registerClient = (socket: Socket): Client => {
    const source = sources?.take();
    if (source !== undefined) socket.once('close', () => sources?.release(source));
    const { address, port, proxy } = identifyClient(socket);
    const disconnect = (): void => void socket.destroy();
    const resets = proxy?.resets;
    let state: 'open' | 'closed' | 'broken' = 'open';
    const noteEnd = (isByClient: boolean) => (): void => {
      // A client also closes its connection when the server asks for that with GOAWAY.
      if (state === 'open') state = isByClient && !isClosing && proxy?.resets === resets ? 'closed' : 'broken';
    };
    // The other listeners cancel the calls, whose traces need the state.
    socket.prependOnceListener('end', noteEnd(true));
    socket.prependOnceListener('error', noteEnd(true));
    socket.prependOnceListener('close', noteEnd(false));
    const connectionState = () => state;
    const isBroken = () => state === 'broken' || isDestroyedHere(socket);
    const commonName = commonNames.get(socket);
    const peer: Peer = { address, port, source, commonName, proxy, disconnect, isBroken, connectionState };
    const client = { peer, buffers: new MessageBuffers(receiveBytesMax) };
    clients.set(socket, client);
    return client;
  };
  const listener = new Http2Listener({
    limits: { ...HTTP2_LIMITS_DEFAULT, ...options.limits, ...(options.encrypt && { pingIntervalMsMin: 0 }) },
    httpServer: options.httpServer,
    encrypt: options.encrypt,
    onDrop: options.onDrop,
    accept: (stream, head, socket) => {
      const receiver = acceptCall(context, stream, head, clients.get(socket) ?? registerClient(socket));
      deadlines.run();
      return receiver;
    },
    onBackpressure: (socket, isBackpressured) => {
      const source = clients.get(socket)?.peer.source;
      if (source !== undefined) sources?.setBackpressure(source, isBackpressured);
    },
  });
  const isPlain = (socket: Socket): boolean => {
    const client = clients.get(socket);
    return client !== undefined && plainPeers.has(client.peer);
  };
  return {
    freeze: () => listener.freeze(isPlain),
    thaw: () => listener.thaw(),
    silence: () => listener.silence(),
    closeSilent: () => listener.closeSilent(),
    silentConnections: () => listener.silentConnections,
    roundTrip: () => listener.roundTrip(socket => findProxy(socket)?.isCut === true),
    listen: (host, port) => listener.listen(host, port),
    attach: (socket, protocol, commonName) => {
      if (commonName !== undefined) commonNames.set(socket, commonName);
      listener.attach(socket, protocol);
    },
    close: graceMs => {
      isClosing = true;
      return listener.close(graceMs);
    },
    connections: () => listener.connections,
    calls: () => listener.handlers,
  };
}

/** Advances the wheel while it has entries. */
class DeadlineTimer {
  readonly wheel: Deadlines;
  readonly #clock: () => number;
  #timer: Timer | undefined = undefined;

  constructor(clock: () => number) {
    this.#clock = clock;
    this.wheel = new Deadlines(DEADLINE_TICK_MS, clock());
  }

  /** To be called after entries may have been added. */
  run(): void {
    if (this.wheel.size > 0) this.#timer ??= realClock.setInterval(() => this.#advance(), DEADLINE_TICK_MS).unref();
  }

  #advance(): void {
    this.wheel.advance(this.#clock());
    if (this.wheel.size > 0) return;
    this.#timer?.close();
    this.#timer = undefined;
  }
}
