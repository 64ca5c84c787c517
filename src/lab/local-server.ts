/** An HTTP server on loopback with a token, JSON bodies and the lab's errors. The lab and the pool each run one. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import { utf8Decode } from '../base/bytes.js';
import { listenAt } from '../host/endpoint/listening.js';
import { restoreRequest, UPGRADE_OPTIONS } from '../host/gateway/http1.js';
import { readBoundedStream } from '../runtime/bounded-input.js';
import { attempt } from '../runtime/file-errors.js';
import { toListenOptions } from '../runtime/listen-options.js';
import { checkHost } from './access.js';
import { LabError, toLabError } from './error.js';
import type { AnyBody } from './fields.js';

const BODY_BYTES_MAX = 1_000_000;
/** A query may hold a key of etcd's default request limit, percent-encoded. */
const HEADER_BYTES_MAX = 5 << 20;
const TOKEN_BYTES = 18;

export interface LocalAddress {
  readonly port: number;
  readonly token: string;
}

export interface LocalServer extends LocalAddress {
  /** URL for programs: `http://lab:TOKEN@127.0.0.1:PORT`. */
  readonly url: string;
  /** Stops listening, and closes all connections. */
  close(): Promise<void>;
}

/** Serves a request whose Host header is valid, and must check its credentials. A rejection is sent as an error. */
type Handler = (request: IncomingMessage, response: ServerResponse, url: URL) => Promise<void>;

/** Like {@link Handler}, for the handshake of a WebSocket. A rejection is sent as an empty response. */
type WebSocketHandler = (request: IncomingMessage, socket: Duplex, head: Buffer, url: URL) => Promise<void>;

/** Listens at the `earlier` address, or else on a free port with a new token. Rejects with StartError. */
export async function serveLocally(
  handle: Handler,
  earlier?: LocalAddress,
  handleWebSocket?: WebSocketHandler,
): Promise<LocalServer> {
  let port = 0;
  const server = createServer({ maxHeaderSize: HEADER_BYTES_MAX, ...UPGRADE_OPTIONS }, async (request, response) => {
    try {
      await handle(request, response, parseTarget(request, port));
    } catch (error) {
      sendError(response, error);
    }
  });
  // `closeAllConnections` does not know these.
  const upgraded = new Set<Duplex>();
  server.on('upgrade', async (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    // Java's HTTP client asks for h2c in every request.
    if (handleWebSocket === undefined || request.headers.upgrade?.toLowerCase() !== 'websocket') {
      restoreRequest(request, socket, head);
      return void server.emit('connection', socket);
    }
    upgraded.add(socket);
    socket.on('error', () => undefined).once('close', () => upgraded.delete(socket));
    try {
      await handleWebSocket(request, socket, head, parseTarget(request, port));
    } catch (error) {
      const { status } = toLabError(error);
      socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nContent-Length: 0\r\n\r\n`, () => socket.destroy());
    }
  });
  // Closing an idle connection races with the client's next POST, which the client cannot retry.
  server.keepAliveTimeout = 0;
  // The server must not keep the process alive; its owner controls that.
  server.unref().on('connection', socket => socket.unref());
  const wanted = { host: '127.0.0.1', port: 0, secure: false, earlierPorts: earlier ? [earlier.port] : [] };
  await listenAt(wanted, 'listenClientUrls', async (host, candidate) => {
    await once(server.listen(toListenOptions(host, candidate)), 'listening');
    port = (server.address() as { port: number }).port;
  });
  // The program on the earlier port may have received the token from an open console, so the token changes with the port.
  const token = port === earlier?.port ? earlier.token : randomBytes(TOKEN_BYTES).toString('base64url');
  return {
    port,
    token,
    url: `http://lab:${token}@127.0.0.1:${port}`,
    close: async () => {
      const closed = new Promise(resolve => server.close(resolve));
      server.closeAllConnections();
      for (const socket of upgraded) socket.destroy();
      await closed;
    },
  };
}

/** Returns the URL of a request to `port`. Throws LabError if it or the Host header is invalid. */
function parseTarget({ headers, url: target = '/' }: IncomingMessage, port: number): URL {
  checkHost(headers, port);
  const base = `http://127.0.0.1:${port}`;
  if (!URL.canParse(target, base)) throw new LabError(400, 'path', `invalid path ${target}`);
  const url = new URL(target, base);
  // URLSearchParams would replace other bytes with U+FFFD, and so name another key.
  if (attempt(() => url.search.replace(/(%[0-9a-f]{2})+/gi, decodeURIComponent)) === undefined)
    throw new LabError(400, 'path', 'the query is not valid UTF-8; send bytes in base64, as in key64');
  return url;
}

/** Returns the body of a request. Rejects with LabError if it is larger than `bytesMax`. */
export async function readBytes(request: IncomingMessage, bytesMax: number, remedy = ''): Promise<Buffer> {
  const tooLarge = (name: string) => new LabError(413, 'size', `${name} must be at most ${bytesMax} bytes${remedy}`);
  try {
    // Keep the connection open, so that the client receives the error for an oversized body.
    return await readBoundedStream(request.iterator({ destroyOnReturn: false }), 'request body', {
      bytesMax,
      tooLarge,
    });
  } finally {
    // Discards the rest of such a body, which precedes the next request of the connection.
    request.resume();
  }
}

export async function readText(request: IncomingMessage): Promise<string> {
  const text = utf8Decode(await readBytes(request, BODY_BYTES_MAX));
  if (text === undefined) throw new LabError(400, 'json', 'request body is not valid UTF-8; encode the JSON as UTF-8');
  return text;
}

export function parseBody(text: string): AnyBody {
  if (text.trim() === '') return {};
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    throw new LabError(400, 'json', 'request body is not valid JSON');
  }
  if (typeof body === 'object' && body !== null && !Array.isArray(body)) return body as AnyBody;
  throw new LabError(400, 'json', 'request body must be a JSON object, such as {"member":"m2"}');
}

function sendError(response: ServerResponse, error: unknown): void {
  if (response.headersSent || response.destroyed) return void response.destroy();
  const { status, code, message } = toLabError(error);
  send(response, status, { error: { code, message } });
}

export function send(response: ServerResponse, status: number, value: unknown): void {
  sendBody(response, status, `${JSON.stringify(value)}\n`, { 'Content-Type': 'application/json' });
}

export function sendBody(response: ServerResponse, status: number, body: string | Uint8Array, headers: object): void {
  response.writeHead(status, {
    ...headers,
    'Content-Length': Buffer.byteLength(body),
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
  });
  response.end(body);
}
