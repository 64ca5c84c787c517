/**
 * HTTP/1: turns the requests of node:http into exchanges.
 *
 * This server never listens; it gets its connections from the endpoint. While a client does not read its answer, no
 * more of its body is read. Bodies have no time limit here, because a stream's may last forever; their readers set one
 * (exchange.ts). If an answer is complete long before the body, the connection is closed instead of reading the rest.
 * Between two requests a connection may stay open forever (resting-connections.ts).
 *
 * An Upgrade that is not supported here (h2c, or a websocket on another path) is ignored and its request served
 * normally, as RFC 9110 §7.8 says. node:http has detached the connection by then, so the connection starts again with
 * the same request without its Upgrade.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { DISCARD_BYTES_MAX, REQUEST_HEAD_BYTES_MAX } from '../../http2/limits.js';
import { ThrottledSocket } from '../../http2/throttled-socket.js';
import { realClock } from '../../runtime/real-clock.js';
import type { Peer } from '../grpc/call.js';
import { peerCommonName } from '../tls/peer-certificate.js';
import { BodyGate } from './body-gate.js';
import { type BodyListener, drainBytes, type Exchange, type HeaderPair } from './exchange.js';
import { RestingConnections } from './resting-connections.js';

/** Handles the requests of a server. */
export interface Http1Handler {
  accept(exchange: Exchange): void;
  /** Returns whether this Upgrade is accepted. If so, the handler owns the connection from now on. */
  upgrade(request: IncomingMessage, socket: Socket, head: Buffer): boolean;
}

/** How long the head of a request may take. */
const headersTimeoutMs = 10_000;
/** How often that is checked. */
const headersCheckMs = 1_000;

/** How long a client has to read why its head was refused. */
const lingerTimeoutMs = 1_000;

const lastHeader: HeaderPair = ['Connection', 'close'];

/** The status for each error that node:http finds in a head. */
const refusals: ReadonlyMap<string, string> = new Map([
  ['HPE_HEADER_OVERFLOW', '431 Request Header Fields Too Large'],
  ['HPE_CHUNK_EXTENSIONS_OVERFLOW', '413 Payload Too Large'],
  ['ERR_HTTP_REQUEST_TIMEOUT', '408 Request Timeout'],
]);

const serverOptions = {
  requestTimeout: 0,
  headersTimeout: headersTimeoutMs,
  connectionsCheckingInterval: headersCheckMs,
  keepAliveTimeout: 0,
  maxHeaderSize: REQUEST_HEAD_BYTES_MAX,
} as const;

/**
 * Creates the server. Emitting 'connection' on it passes it a socket. At most `restingMax` of its connections may be
 * open without a request.
 */
export function createHttp1(handler: Http1Handler, restingMax: number): Server {
  const resting = new RestingConnections(restingMax);
  const server = createServer(serverOptions, (request, response) => {
    const { socket } = request as { socket: Duplex };
    resting.begun(socket, response);
    if (socket instanceof ThrottledSocket) {
      socket.requestStarted(request, announcedBytes(request));
      response.once('close', () => socket.responseFinished());
    }
    handler.accept(new Http1Exchange(request, response));
  });
  server.on('connection', (duplex: Duplex) => {
    duplex.once('close', () => resting.over(duplex));
  });
  server.on('upgrade', (request: IncomingMessage, duplex: Duplex, head: Buffer) => {
    resting.over(duplex);
    const socket = socketOf(duplex);
    if (duplex instanceof ThrottledSocket) head = Buffer.concat([head, duplex.release()]);
    if (!handler.upgrade(request, socket, head)) beginAnew(server, request, socket, head);
  });
  server.on('clientError', (error: NodeJS.ErrnoException, socket) => refuse(error.code ?? '', socket as Socket));
  return server;
}

/** Tells a client what is wrong with its head, if it still reads, and closes the connection. */
function refuse(code: string, socket: Socket): void {
  if (socket.destroyed || !socket.writable || socket.bytesWritten > 0) {
    socket.destroy(); // An answer may have begun, and a second head would be taken for a part of it.
    return;
  }
  const status = refusals.get(code) ?? '400 Bad Request';
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
  const timeout = realClock.setTimeout(() => socket.destroy(), lingerTimeoutMs);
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
  const commonName = peerCommonName(socket);
  return { address: socket.remoteAddress ?? '', port: socket.remotePort ?? 0, commonName };
}

function beginAnew(server: Server, request: IncomingMessage, socket: Socket, head: Buffer): void {
  const lines = [`${request.method} ${request.url} HTTP/${request.httpVersion}`];
  for (const [name, value] of headersOf(request)) {
    if (name !== 'upgrade' && name !== 'connection' && name !== 'http2-settings') lines.push(`${name}: ${value}`);
  }
  socket.pause();
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]));
  server.emit('connection', new ThrottledSocket(socket));
}

/** A request of node:http. `headers` replaces its headers, if they are to look different. */
export class Http1Exchange implements Exchange {
  readonly takesPieces = true;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #gate = new BodyGate();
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
    if (!hasBody(request)) this.#gate.end();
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
    return this.#gate.complete;
  }

  get unsentBytes(): number {
    return this.#response.writableLength;
  }

  read(listener: BodyListener): void {
    this.#gate.read(listener);
    if (this.#gate.complete) return;
    this.#request.on('data', (chunk: Buffer) => {
      this.#readBytes += chunk.length;
      this.#gate.data(chunk);
    });
    this.#request.on('end', () => this.#gate.end());
  }

  addHeaders(headers: readonly HeaderPair[]): void {
    this.#added = [...this.#added, ...headers];
  }

  respond(status: number, headers: readonly HeaderPair[], body: string): void {
    const length: HeaderPair = ['Content-Length', String(Buffer.byteLength(body))];
    const isLast = !this.#gate.complete && announcedBytes(this.#request) - this.#readBytes > DISCARD_BYTES_MAX;
    if (isLast) this.#deafen();
    this.begin(status, [...headers, length, ...(isLast ? [lastHeader] : [])]);
    this.#response.end(body);
    if (!isLast) this.#boundRest();
  }

  begin(status: number, headers: readonly HeaderPair[]): void {
    for (const [name, value] of [...this.#added, ...headers]) this.#response.setHeader(name, value);
    this.#response.writeHead(status);
  }

  write(text: string): boolean {
    this.#response.write(text);
    this.#waiting = this.#response.writableLength > drainBytes;
    if (this.#waiting) this.#request.pause();
    return !this.#waiting;
  }

  end(): void {
    this.#response.end();
    if (this.#waiting) this.#request.resume(); // the sender will not be told to drain any more
    this.#waiting = false;
    this.#boundRest();
  }

  abort(): void {
    this.#gate.close();
    if (this.#response.writableEnded) this.#request.socket.destroySoon();
    else this.#request.socket.destroy();
  }

  release(): void {}

  #drained(): void {
    if (!this.#waiting) return;
    this.#waiting = false;
    this.#request.resume();
    this.#gate.drain();
  }

  /** The answer is complete. Of the rest of the body at most `DISCARD_BYTES_MAX` is read. */
  #boundRest(): void {
    if (this.#gate.complete) return;
    let leftBytes = DISCARD_BYTES_MAX;
    this.#request.on('data', (chunk: Buffer) => {
      leftBytes -= chunk.length;
      if (leftBytes >= 0) return;
      this.#deafen();
      this.#request.socket.destroySoon();
    });
  }

  #deafen(): void {
    const { socket } = this.#request as { socket: Duplex };
    if (socket instanceof ThrottledSocket) socket.stopReading(lingerTimeoutMs);
  }

  /** One direction has closed. If the other has not, the connection is broken. */
  #closed(): void {
    if (!this.#request.complete || (this.#response.closed && !this.#response.writableFinished)) {
      this.#gate.gone('client');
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
