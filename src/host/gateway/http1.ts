/**
 * HTTP/1: turns the requests of node:http into exchanges.
 *
 * This server never listens; it gets its connections from the endpoint. While a client does not read its response, no
 * more of its body is read. Bodies have no timeout here, because a stream's body is unbounded; their readers set one
 * (exchange.ts). If the response is complete long before the body, the connection is closed instead of reading the
 * rest. Between requests a connection may stay open indefinitely (idle-connections.ts).
 *
 * An Upgrade that is not supported here (h2c, or a websocket on another path) is ignored and its request served
 * normally, as RFC 9110 §7.8 says. If node:http has detached the connection by then, the connection starts again with
 * the same request without its Upgrade.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { DISCARD_BYTES_MAX, REQUEST_HEAD_BYTES_MAX } from '../../http2/limits.js';
import { ThrottledSocket } from '../../http2/throttled-socket.js';
import { realClock } from '../../runtime/real-clock.js';
import { isDestroyedHere } from '../../runtime/socket-state.js';
import type { Peer } from '../grpc/call.js';
import { identifyClient } from '../grpc/proxy-ports.js';
import { peerCommonName } from '../tls/peer-certificate.js';
import { BodyBuffer } from './body-buffer.js';
import { type BodyListener, DRAIN_BYTES, type Exchange, type HeaderPair } from './exchange.js';
import { IdleConnections } from './idle-connections.js';

/** Handles the requests of a server. */
interface Http1Handler {
  accept(exchange: Exchange): void;
  /** Returns whether this Upgrade is accepted. If so, the handler owns the connection from now on. */
  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): boolean;
}

/** Timeout for receiving a request head. */
const HEADERS_TIMEOUT_MS = 10_000;
/** Interval at which the head timeout is checked. */
const HEADERS_CHECK_MS = 1_000;

/** Time that a client gets to read an error response before its connection is destroyed. */
const LINGER_TIMEOUT_MS = 1_000;

const CLOSE_HEADER: HeaderPair = ['Connection', 'close'];

/** The status for each error that node:http finds in a head. */
const STATUS_BY_ERROR_CODE: ReadonlyMap<string, string> = new Map([
  ['HPE_HEADER_OVERFLOW', '431 Request Header Fields Too Large'],
  ['HPE_CHUNK_EXTENSIONS_OVERFLOW', '413 Payload Too Large'],
  ['ERR_HTTP_REQUEST_TIMEOUT', '408 Request Timeout'],
]);

/**
 * The options of a server that calls {@link restoreRequest}. Node 26 consumes the body of an Upgrade, so that request
 * could not start again. Releases that lack this option leave the body on the connection.
 */
export const UPGRADE_OPTIONS = { shouldUpgradeCallback: (request: IncomingMessage) => !hasBody(request) } as const;

const SERVER_OPTIONS = {
  requestTimeout: 0,
  headersTimeout: HEADERS_TIMEOUT_MS,
  connectionsCheckingInterval: HEADERS_CHECK_MS,
  keepAliveTimeout: 0,
  maxHeaderSize: REQUEST_HEAD_BYTES_MAX,
  ...UPGRADE_OPTIONS,
} as const;

/**
 * Creates the server. Emitting 'connection' on it passes it a socket. At most `idleMax` of its connections may be
 * open without a request.
 */
export function createHttp1(handler: Http1Handler, idleMax: number): Server {
  const idle = new IdleConnections(idleMax);
  const server = createServer(SERVER_OPTIONS, (request, response) => {
    const { socket } = request as { socket: Duplex };
    idle.markActive(socket, response);
    if (socket instanceof ThrottledSocket) {
      socket.requestStarted(request, announcedBytes(request));
      response.once('close', () => socket.responseFinished());
    }
    handler.accept(new Http1Exchange(request, response));
  });
  server.on('connection', (duplex: Duplex) => {
    duplex.once('close', () => idle.remove(duplex));
  });
  server.on('upgrade', (request: IncomingMessage, duplex: Duplex, head: Buffer) => {
    idle.remove(duplex);
    const socket = socketOf(duplex);
    if (duplex instanceof ThrottledSocket) head = Buffer.concat([head, duplex.release()]);
    if (handler.upgrade(request, socket, head)) return;
    restoreRequest(request, socket.pause(), head);
    server.emit('connection', new ThrottledSocket(socket));
  });
  server.on('clientError', (error: NodeJS.ErrnoException, socket) => rejectHead(error.code ?? '', socket as Socket));
  return server;
}

/** Responds to a malformed head, if the socket is still writable, and closes the connection. */
function rejectHead(code: string, socket: Socket): void {
  if (socket.destroyed || !socket.writable || socket.bytesWritten > 0) {
    socket.destroy(); // A response may have started, and a second head would be read as part of it.
    return;
  }
  const status = STATUS_BY_ERROR_CODE.get(code) ?? '400 Bad Request';
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
  const timeout = realClock.setTimeout(() => socket.destroy(), LINGER_TIMEOUT_MS);
  socket.once('close', () => timeout.close());
}

/** The headers of the request, with names in lower case. */
export function headersOf(request: IncomingMessage): HeaderPair[] {
  const { rawHeaders } = request;
  return Array.from({ length: rawHeaders.length / 2 }, (_, at) => [
    (rawHeaders[2 * at] as string).toLowerCase(),
    rawHeaders[2 * at + 1] as string,
  ]);
}

/** The socket of a request, below any layers between it and node:http. */
export function socketOf(stream: Duplex): Socket {
  return stream instanceof ThrottledSocket ? stream.socket : (stream as Socket);
}

/** The client at the other end of a socket. */
export function peerOf(socket: Socket): Peer {
  const { address, port, proxy } = identifyClient(socket);
  return { address, port, commonName: peerCommonName(socket), proxy, isBroken: () => isDestroyedHere(socket) };
}

/** Puts a request back on its detached connection without its Upgrade, so that a server can read it again. */
export function restoreRequest(request: IncomingMessage, socket: Duplex, head: Buffer): void {
  const lines = [`${request.method} ${request.url} HTTP/${request.httpVersion}`];
  for (const [name, value] of headersOf(request)) {
    if (name !== 'upgrade' && name !== 'connection' && name !== 'http2-settings') lines.push(`${name}: ${value}`);
  }
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]));
}

/** An exchange over node:http. `headers` overrides the request's headers. */
export class Http1Exchange implements Exchange {
  readonly supportsChunks = true;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #body = new BodyBuffer();
  #added: readonly HeaderPair[] = [];
  #headers: readonly HeaderPair[] | undefined;
  #waiting = false;
  /** The bytes of the body that were read. */
  #readBytes = 0;

  constructor(request: IncomingMessage, response: ServerResponse, headers?: readonly HeaderPair[]) {
    this.#request = request;
    this.#response = response;
    this.#headers = headers;
    request.on('close', () => this.#closed());
    response.on('close', () => this.#closed());
    response.on('drain', () => this.#drained());
    request.on('error', ignore); // 'close' follows
    response.on('error', ignore);
    if (!hasBody(request)) this.#body.end();
  }

  get method(): string {
    return this.#request.method ?? '';
  }

  get target(): string {
    return this.#request.url ?? '/';
  }

  get host(): string {
    return this.#request.headers.host ?? '';
  }

  get headers(): readonly HeaderPair[] {
    this.#headers ??= headersOf(this.#request);
    return this.#headers;
  }

  get peer(): Peer {
    return peerOf(socketOf(this.#request.socket));
  }

  get secure(): boolean {
    return 'encrypted' in socketOf(this.#request.socket);
  }

  get bodyComplete(): boolean {
    return this.#body.complete;
  }

  get unsentBytes(): number {
    return this.#response.writableLength;
  }

  read(listener: BodyListener): void {
    this.#body.read(listener);
    if (this.#body.complete) return;
    this.#request.on('data', (chunk: Buffer) => {
      this.#readBytes += chunk.length;
      this.#body.data(chunk);
    });
    this.#request.on('end', () => this.#body.end());
  }

  addHeaders(headers: readonly HeaderPair[]): void {
    this.#added = [...this.#added, ...headers];
  }

  respond(status: number, headers: readonly HeaderPair[], body: string): void {
    const length: HeaderPair = ['Content-Length', String(Buffer.byteLength(body))];
    const isLast = !this.#body.complete && announcedBytes(this.#request) - this.#readBytes > DISCARD_BYTES_MAX;
    if (isLast) this.#stopReading();
    this.begin(status, [...headers, length, ...(isLast ? [CLOSE_HEADER] : [])]);
    this.#response.end(body);
    if (!isLast) this.#limitDiscard();
  }

  begin(status: number, headers: readonly HeaderPair[]): void {
    for (const [name, value] of [...this.#added, ...headers]) this.#response.setHeader(name, value);
    this.#response.writeHead(status);
  }

  write(text: string): boolean {
    // Clients parse each chunk as one message. Node 26 merges the writes of a tick, unless the socket is corked already.
    const { socket } = this.#response;
    socket?.cork();
    this.#response.write(text);
    socket?.uncork();
    this.#waiting = this.#response.writableLength > DRAIN_BYTES;
    if (this.#waiting) this.#request.pause();
    return !this.#waiting;
  }

  end(): void {
    this.#response.end();
    if (this.#waiting) this.#request.resume(); // the sender will not be told to drain any more
    this.#waiting = false;
    this.#limitDiscard();
  }

  abort(): void {
    this.#body.close();
    if (this.#response.writableEnded) this.#request.socket.destroySoon();
    else this.#request.socket.destroy();
  }

  release(): void {}

  #drained(): void {
    if (!this.#waiting) return;
    this.#waiting = false;
    this.#request.resume();
    this.#body.drain();
  }

  /** Limits how much of the body is read after the response is complete, to `DISCARD_BYTES_MAX`. */
  #limitDiscard(): void {
    if (this.#body.complete) return;
    let leftBytes = DISCARD_BYTES_MAX;
    this.#request.on('data', (chunk: Buffer) => {
      leftBytes -= chunk.length;
      if (leftBytes >= 0) return;
      this.#stopReading();
      this.#request.socket.destroySoon();
    });
  }

  #stopReading(): void {
    const { socket } = this.#request as { socket: Duplex };
    if (socket instanceof ThrottledSocket) socket.stopReading(LINGER_TIMEOUT_MS);
  }

  /** One direction has closed. If the other has not, the connection is broken. */
  #closed(): void {
    if (!this.#request.complete || (this.#response.closed && !this.#response.writableFinished)) {
      this.#body.gone('client');
    }
  }
}

function hasBody(request: IncomingMessage): boolean {
  return request.headers['transfer-encoding'] !== undefined || announcedBytes(request) > 0;
}

/** The announced length of the body; 0 if there is none. */
function announcedBytes({ headers }: IncomingMessage): number {
  return Number(headers['content-length'] ?? 0);
}

function ignore(): void {}
