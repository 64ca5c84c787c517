/**
 * An echo Http2Listener on a free port that records its requests, plus helpers to connect to it.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { type AddressInfo, connect as connectTcp, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { CLIENT_PREFACE } from '../../src/http2/frames.js';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../src/http2/limits.js';
import { Http2Listener } from '../../src/http2/socket.js';
import type { ResetCause, Stream, StreamReceiver } from '../../src/http2/stream.js';
import { END_TRAILERS, OK_HEADERS, settingsFrame } from './peer.js';

const EMPTY = new Uint8Array(0);

/** Echoes the request body once it has ended, or responds with N zero bytes for `/zeros/N`. */
class Echo implements StreamReceiver {
  readonly heldBytes = 0;
  readonly missingBytes = 0;
  readonly #stream: Stream;
  readonly #path: string;
  readonly #parts: Uint8Array[] = [];
  readonly #notifyReset: (cause: ResetCause) => void;

  constructor(stream: Stream, path: string, notifyReset: (cause: ResetCause) => void) {
    this.#stream = stream;
    this.#path = path;
    this.#notifyReset = notifyReset;
  }

  onData(bytes: Uint8Array, from: number, to: number): void {
    if (this.#path === '/costly') for (const untilMs = performance.now() + 0.2; performance.now() < untilMs; );
    this.#parts.push(bytes.slice(from, to));
  }

  onEnd(): void {
    if (this.#path === '/never') return;
    const zeros = /^\/zeros\/(\d+)$/.exec(this.#path);
    const body = zeros === null ? Buffer.concat(this.#parts) : Buffer.alloc(Number(zeros[1]));
    this.#stream.respond(OK_HEADERS, EMPTY, body, END_TRAILERS, true);
    this.#stream.release();
  }

  onReset(cause: ResetCause): void {
    this.#notifyReset(cause);
    this.#stream.release();
  }

  onWritable(): void {}
}

/** A listener with an HTTP/1 fallback, and clients for both protocols. All are closed after the test. */
export class Fixture {
  readonly listener: Http2Listener;
  readonly address: AddressInfo;
  readonly resets: ResetCause[];
  /** Paths and sockets of the requests, in the order in which they were accepted. */
  readonly paths: string[];
  readonly sockets: Socket[];

  private constructor(
    listener: Http2Listener,
    address: AddressInfo,
    recorded: { resets: ResetCause[]; paths: string[]; sockets: Socket[] },
  ) {
    this.listener = listener;
    this.address = address;
    this.resets = recorded.resets;
    this.paths = recorded.paths;
    this.sockets = recorded.sockets;
  }

  static async start(t: TestContext, limits: Partial<Http2Limits> = {}, http = true): Promise<Fixture> {
    const resets: ResetCause[] = [];
    const paths: string[] = [];
    const sockets: Socket[] = [];
    const httpServer = createServer({ headersTimeout: 100, connectionsCheckingInterval: 20 }, (request, response) => {
      request.on('error', () => {});
      let length = 0;
      request.on('data', (part: Buffer) => {
        length += part.length;
      });
      request.on('end', () => response.end(`${request.method} ${request.url} ${length}`));
    });
    const listener = new Http2Listener({
      limits: { ...HTTP2_LIMITS_DEFAULT, ...limits },
      accept: (stream, head, socket) => {
        paths.push(head.path);
        sockets.push(socket);
        return new Echo(stream, head.path, cause => resets.push(cause));
      },
      ...(http ? { httpServer } : {}),
    });
    const address = await listener.listen('127.0.0.1', 0);
    t.after(() => listener.close(0));
    return new Fixture(listener, address, { resets, paths, sockets });
  }

  get origin(): string {
    return `http://127.0.0.1:${this.address.port}`;
  }

  session(t: TestContext): ClientHttp2Session {
    const session = connect(this.origin);
    session.on('error', () => {});
    t.after(() => session.destroy());
    return session;
  }

  socket(t: TestContext): Socket {
    const socket = connectTcp(this.address.port, '127.0.0.1');
    socket.on('error', () => {});
    t.after(() => socket.destroy());
    return socket;
  }

  /** Returns a socket that has completed the handshake and discards its input. */
  async open(t: TestContext): Promise<Socket> {
    const socket = this.socket(t);
    socket.write(Buffer.concat([CLIENT_PREFACE, settingsFrame([])]));
    await once(socket, 'data');
    return socket.resume();
  }
}
