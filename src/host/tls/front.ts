/**
 * The TLS handshakes of one endpoint: takes accepted TCP connections and passes on verified TLS connections.
 *
 *     accepted socket --> handshake --> client's certificate --> ready(socket, ALPN's choice, common name)
 *                             `-- timeout, plaintext, no certificate, revoked --> closed, a line in the log
 *
 * Invariant: a socket is in `#handshakes` from when it is accepted until it is ready or closed.
 *
 * If a certificate is invalid, Node closes the socket and reports the reason when the client's address is no longer
 * known. The address comes with 'close' of the plain socket, the reason with 'tlsClientError' after it, in the same
 * round of the event loop. If two sockets close in the same round, their reasons may be swapped.
 */
import type { Socket } from 'node:net';
import { createServer, type SecureContext, type Server, type TLSSocket } from 'node:tls';
import type { Logger } from 'pino';
import { realClock } from '../../runtime/real-clock.js';
import { remoteAddressOf } from '../../runtime/remote-address.js';
import { ThrottledLog } from '../../runtime/throttled-log.js';
import type { TlsContext, TlsSource } from './contexts.js';
import { CLIENT_GONE, describeHandshakeError } from './handshake-errors.js';
import { checkClientCertificate, namesOf, peerCommonName } from './peer-certificate.js';

export type Protocol = 'h2' | 'http/1.1' | undefined;

/** Takes a connection whose client was accepted. `protocol` is undefined if the client did not name one. */
export type Ready = (socket: TLSSocket, protocol: Protocol, commonName: string | undefined) => void;

/** etcd's tlsHandshakeTimeout. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** The first byte that a TLS client sends. No HTTP request begins with it. */
const HANDSHAKE_RECORD_TYPE = 0x16;

interface FrontOptions {
  /** The peer port speaks only HTTP/1.1. The default is `client`. */
  readonly endpoint?: 'client' | 'peer';
  readonly timeoutMs?: number | undefined;
  /** Closes a connection that is rejected after its handshake. The default destroys it. */
  readonly closeRejected?: (socket: TLSSocket) => void;
}

export class TlsFront {
  readonly #contexts: TlsSource;
  readonly #logger: Logger;
  readonly #rejectionLog: ThrottledLog;
  readonly #rejectedMessage: string;
  readonly #closeRejected: (socket: TLSSocket) => void;
  readonly #server: Server;
  readonly #timeoutMs: number;
  /** Connections that may or may not use TLS, until their first byte. */
  readonly #undetected = new Set<Socket>();
  /** By the client's address and port. */
  readonly #handshakes = new Map<string, Socket>();
  /** Addresses of sockets that closed in this event loop iteration and have no logged reason yet. */
  readonly #unexplained: string[] = [];
  #applied: TlsContext;

  constructor(contexts: TlsSource, logger: Logger, ready: Ready, options: FrontOptions = {}) {
    const { endpoint = 'client', timeoutMs = HANDSHAKE_TIMEOUT_MS } = options;
    this.#rejectedMessage = `rejected connection on ${endpoint} endpoint`;
    this.#closeRejected = options.closeRejected ?? (socket => socket.destroy());
    this.#timeoutMs = timeoutMs;
    this.#contexts = contexts;
    this.#logger = logger;
    this.#rejectionLog = new ThrottledLog(logger);
    this.#applied = contexts.current;
    const requiresCert = contexts.requiresCertificate;
    // This server never listens. It only gets the sockets passed to `accept`.
    this.#server = createServer({
      ...this.#applied.options,
      ALPNProtocols: endpoint === 'peer' ? ['http/1.1'] : ['h2', 'http/1.1'],
      handshakeTimeout: timeoutMs,
      requestCert: requiresCert,
      rejectUnauthorized: requiresCert,
    });
    allowPartialChains(this.#server);
    this.#server.on('secureConnection', socket => this.#secured(socket, ready));
    this.#server.on('tlsClientError', (error, socket) => {
      this.#failed(error, socket);
      socket.destroy();
    });
  }

  /** Starts the handshake of an accepted connection. */
  accept(socket: Socket): void {
    const name = nameOf(socket);
    if (name === undefined) {
      socket.destroy(); // already closed
      return;
    }
    const context = this.#contexts.current;
    if (context !== this.#applied) {
      this.#applied = context;
      this.#server.setSecureContext(context.options);
      allowPartialChains(this.#server);
    }
    this.#handshakes.set(name, socket);
    socket.on('error', ignore);
    socket.once('close', () => {
      if (this.#handshakes.get(name) !== socket) return;
      this.#handshakes.delete(name);
      this.#unexplained.push(name);
      realClock.setImmediate(() => {
        if (this.#takeUnexplained(name)) this.#logRejection(name, CLIENT_GONE, '');
      });
    });
    this.#server.emit('connection', socket);
  }

  /** Like `accept` if the client begins a handshake. Otherwise calls `onPlaintext`, with no byte consumed. */
  acceptIfTls(socket: Socket, onPlaintext: () => void): void {
    const timer = realClock.setTimeout(() => socket.destroy(), this.#timeoutMs).unref();
    const release = (): void => {
      timer.close();
      this.#undetected.delete(socket);
    };
    this.#undetected.add(socket);
    socket.on('error', ignore).once('close', release);
    socket.once('data', (chunk: Buffer) => {
      release();
      socket.off('close', release).pause().unshift(chunk);
      if (chunk[0] === HANDSHAKE_RECORD_TYPE) return this.accept(socket);
      onPlaintext();
      socket.resume();
    });
  }

  /** The number of handshakes in progress. */
  get handshakes(): number {
    return this.#handshakes.size;
  }

  /** Aborts the handshakes in progress. */
  close(): void {
    const sockets = [...this.#handshakes.values(), ...this.#undetected];
    this.#handshakes.clear();
    for (const socket of sockets) socket.destroy();
  }

  /** Closes a connection after its handshake, and logs the reason. */
  reject(socket: TLSSocket, reason: string): void {
    if (socket.destroyed) return;
    this.#logRejection(nameOf(socket) ?? '', reason, socket.servername, namesOf(socket));
    this.#closeRejected(socket);
  }

  #secured(socket: TLSSocket, ready: Ready): void {
    const name = nameOf(socket);
    if (name !== undefined) this.#handshakes.delete(name);
    socket.on('error', ignore); // 'close' follows
    const rejection = checkClientCertificate(socket, this.#applied.rules, realClock.wallMs());
    if (rejection !== undefined) return this.reject(socket, rejection);
    const { alpnProtocol } = socket;
    const protocol = alpnProtocol === 'h2' || alpnProtocol === 'http/1.1' ? alpnProtocol : undefined;
    ready(socket, protocol, peerCommonName(socket));
  }

  #failed(error: Error, socket: TLSSocket): void {
    const name = nameOf(socket) ?? this.#unexplained[0];
    if (name === undefined) return; // 'close' follows
    if (this.#handshakes.delete(name) || this.#takeUnexplained(name)) {
      this.#logRejection(name, describeHandshakeError(error, socket.authorizationError), socket.servername);
    }
  }

  /** Removes a closed socket from those that await a reason. Returns whether it was among them. */
  #takeUnexplained(name: string): boolean {
    const at = this.#unexplained.indexOf(name);
    if (at !== -1) this.#unexplained.splice(at, 1);
    return at !== -1;
  }

  /** Logs a rejected client with etcd's message and fields. As in etcd 3.6, a port probe is logged at debug level. */
  #logRejection(remoteAddress: string, error: string, serverName: TLSSocket['servername'], names = {}): void {
    const fields = { 'remote-addr': remoteAddress, 'server-name': serverName || '', ...names, error };
    if (error === CLIENT_GONE) this.#logger.debug(fields, this.#rejectedMessage);
    else this.#rejectionLog.warn(fields, this.#rejectedMessage);
  }
}

/**
 * Trusts every certificate in --trusted-ca-file, including intermediate authorities, because Go treats every
 * certificate in a pool as a root. Node has this option for clients, but its server does not pass it on. If
 * Node's internals change, this has no effect, and chains must lead to a root.
 */
function allowPartialChains(server: Server): void {
  const { _sharedCreds: shared } = server as unknown as { _sharedCreds?: SecureContext };
  const context = shared?.context as { setAllowPartialTrustChain?: () => void } | undefined;
  context?.setAllowPartialTrustChain?.();
}

/** Clients of a unix socket have no address. Each gets a name, which belongs to the socket below TLS. */
const unixNames = new WeakMap<Socket, string>();
let unixClients = 0;

/** A client's address and port; undefined if it has disconnected and its address is no longer known. */
function nameOf(socket: Socket): string | undefined {
  if (socket.remotePort !== undefined) return `${remoteAddressOf(socket)}:${socket.remotePort}`;
  const below = plainSocketOf(socket);
  const known = unixNames.get(below);
  if (known !== undefined || below.localPort !== undefined || below.destroyed) return known;
  unixClients += 1;
  unixNames.set(below, `@${unixClients}`);
  return unixNames.get(below);
}

/** Returns the socket below a TLS socket, to which Node has no public way; a plain socket is returned as it is. */
export function plainSocketOf(socket: Socket): Socket {
  return (socket as { readonly _parent?: Socket })._parent ?? socket;
}

function ignore(): void {}
