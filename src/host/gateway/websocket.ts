/**
 * Websockets: turns a connection below /v3/ into an exchange. Each frame of the client is a part of the request's body,
 * and each line of the response is a frame. The call counts as a POST. The socket closes after the response.
 *
 * Browsers cannot set headers for websockets. The token may therefore follow `Bearer` in the list of subprotocols.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { type WebSocket, WebSocketServer } from 'ws';
import type { Peer } from '../grpc/call.js';
import { BodyBuffer } from './body-buffer.js';
import { type BodyListener, DRAIN_BYTES, type Exchange, type HeaderPair } from './exchange.js';
import { JSON_EXPANSION_MAX } from './gateway-call.js';
import { headersOf, peerOf, socketOf } from './http1.js';

/** A client that pings without reading is disconnected when more pongs than this are queued. */
const maxPendingAutoPongs = 8;

const servers = new Map<number, WebSocketServer>();

/** Accepts the websocket and passes on the exchange. An invalid handshake gets status 400. */
export function acceptWebsocket(
  request: IncomingMessage,
  socket: Socket,
  head: Buffer,
  receiveBytesMax: number,
  accept: (exchange: Exchange) => void,
): void {
  const maxPayload = receiveBytesMax * JSON_EXPANSION_MAX;
  let server = servers.get(maxPayload);
  if (server === undefined) {
    const options = {
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload,
      maxPendingAutoPongs,
    };
    server = new WebSocketServer(options);
    servers.set(maxPayload, server);
  }
  server.handleUpgrade(request, socket, head, connection => {
    accept(new WebsocketExchange(connection, request, peerOf(socket)));
    socket.resume(); // The socket is paused (http2/throttled-socket.ts).
  });
}

class WebsocketExchange implements Exchange {
  readonly method = 'POST';
  readonly target: string;
  readonly host: string;
  /** Each write is a separate message. */
  readonly supportsChunks = false;
  readonly headers: readonly HeaderPair[];
  readonly peer: Peer;
  readonly secure: boolean;
  readonly #connection: WebSocket;
  readonly #socket: Socket;
  readonly #body = new BodyBuffer();
  #waiting = false;

  constructor(connection: WebSocket, request: IncomingMessage, peer: Peer) {
    this.#connection = connection;
    this.#socket = socketOf(request.socket);
    this.target = request.url ?? '/';
    this.host = request.headers.host ?? '';
    this.headers = [...tokenOf(request), ...headersOf(request)];
    this.peer = peer;
    this.secure = 'encrypted' in this.#socket;
    connection.on('message', data => this.#body.data(data as Buffer));
    connection.on('close', () => this.#body.gone('client'));
    connection.on('error', ignore); // 'close' follows
  }

  get bodyComplete(): boolean {
    return this.#body.complete;
  }

  get unsentBytes(): number {
    return this.#connection.bufferedAmount;
  }

  read(listener: BodyListener): void {
    this.#body.read(listener);
  }

  addHeaders(): void {}

  respond(_status: number, _headers: readonly HeaderPair[], body: string): void {
    this.write(body);
    this.end();
  }

  begin(): void {}

  write(text: string): boolean {
    // If the kernel rejects a write, nothing is queued, and the socket is only destroyed a tick later. A sender that
    // looks at the queue would continue until the heap is full. 'close' follows.
    if (!this.#socket.writable) return false;
    this.#connection.send(text.trimEnd(), () => this.#sent());
    this.#waiting ||= this.#connection.bufferedAmount > DRAIN_BYTES;
    if (this.#waiting) this.#connection.pause();
    return !this.#waiting;
  }

  end(): void {
    this.#body.end();
    if (this.#connection.isPaused) this.#connection.resume();
    this.#connection.close(1_000);
  }

  abort(): void {
    this.#body.close();
    this.#connection.terminate();
  }

  release(): void {}

  #sent(): void {
    if (!this.#waiting || !this.#socket.writable || this.#connection.bufferedAmount > DRAIN_BYTES / 2) return;
    this.#waiting = false;
    this.#connection.resume();
    this.#body.drain();
  }
}

/** `Sec-WebSocket-Protocol: Bearer, <token>` means `Authorization: Bearer <token>`. */
function tokenOf(request: IncomingMessage): HeaderPair[] {
  const match = /^Bearer\s*,\s*(\S+)$/.exec(request.headers['sec-websocket-protocol'] ?? '');
  return match === null ? [] : [['authorization', `Bearer ${match[1]}`]];
}

function ignore(): void {}
