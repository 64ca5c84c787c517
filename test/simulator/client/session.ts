/**
 * The parts of Node's HTTP/2 session and stream that the client uses, with the server at the other end of a link.
 *
 * The server completes a unary request even if the client has canceled it, as it does once the request is proposed.
 */
import { EventEmitter } from 'node:events';
import type { OutgoingHttpHeaders } from 'node:http2';
import type { ClientStream, EtcdError } from '../../../src/client/channel.js';
import { frameMessage, MessageReader } from '../../../src/client/grpc/framing.js';
import { Method, methodByPath } from '../../../src/wire/methods.js';
import { REVISION_FIRST_METADATA } from '../../../src/wire/request-hints.js';
import { type Link, type LinkConnection, Pipe } from './link.js';

const STREAMING: ReadonlySet<number> = new Set([Method.Watch, Method.LeaseKeepAlive, Method.KvRangeStream]);

export class SimulatedSession extends EventEmitter implements LinkConnection {
  /** True after a GOAWAY. */
  closed = false;
  destroyed = false;
  readonly socket = { bytesRead: 0, destroyed: false, destroy: () => this.destroy() };
  readonly link: Link;
  readonly toServer: Pipe;
  /** The streams that are open at the client. */
  readonly streams = new Set<SimulatedStream>();
  /** The streams that are open at the server. */
  readonly served = new Set<ClientStream>();
  readonly #toClient: Pipe;
  #nextId = 1;
  #lastAcceptedId = 0;
  #isGoingAway = false;
  #isServerClosed = false;
  #dropsResponses = false;

  constructor(link: Link) {
    super();
    this.link = link;
    this.toServer = new Pipe(link);
    this.#toClient = new Pipe(link);
  }

  connect(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.once('close', () => reject(new Error('connection refused')));
      this.toServer.send(() => {
        if (this.link.refuses) return this.reset();
        this.link.connections.add(this);
        this.respond(resolve);
      });
    });
  }

  request(headers: OutgoingHttpHeaders): SimulatedStream {
    const stream = new SimulatedStream(this, this.#nextId, headers);
    this.#nextId += 2;
    this.streams.add(stream);
    this.toServer.send(() => {
      if (this.#isGoingAway) return;
      this.#lastAcceptedId = stream.id;
      stream.accept(this.#isServerClosed);
    });
    return stream;
  }

  ping(callback: (error: Error | null) => void): void {
    if (this.closed) this.link.clock.setImmediate(() => callback(new Error('HTTP2 ping cancelled')));
    else this.settings({}, callback);
  }

  settings(_settings: object, callback: (error: Error | null) => void): void {
    this.toServer.send(() => this.respond(() => callback(null)));
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.socket.destroyed = true;
    this.toServer.send(() => this.#closeServer());
    for (const stream of [...this.streams]) stream.destroy();
    this.emit('close');
  }

  /** Sends something from the server to the client. */
  respond(deliver: () => void): void {
    if (this.#dropsResponses || this.#isServerClosed) return;
    this.#toClient.send(() => {
      if (this.destroyed) return;
      this.socket.bytesRead += 1;
      deliver();
    });
  }

  dropResponses(): void {
    this.#dropsResponses = true;
  }

  reset(): void {
    this.#closeServer();
    this.#toClient.send(() => this.destroy());
  }

  goAway(): void {
    this.#isGoingAway = true;
    const lastId = this.#lastAcceptedId;
    this.respond(() => {
      this.emit('goaway', 0, lastId);
      this.closed = true;
      for (const stream of [...this.streams]) if (stream.id > lastId) stream.destroy();
    });
  }

  #closeServer(): void {
    this.#isServerClosed = true;
    this.link.connections.delete(this);
    for (const stream of this.served) stream.cancel();
  }
}

class SimulatedStream extends EventEmitter {
  readonly id: number;
  readonly readableLength = 0;
  closed = false;
  destroyed = false;
  writable = true;
  readonly #session: SimulatedSession;
  readonly #headers: OutgoingHttpHeaders;
  readonly #reader = new MessageReader();
  #onRequest: ((message: Uint8Array) => void) | undefined;
  #served: ClientStream | undefined;

  constructor(session: SimulatedSession, id: number, headers: OutgoingHttpHeaders) {
    super();
    this.id = id;
    this.#session = session;
    this.#headers = headers;
  }

  /** Starts the server's side. */
  accept(isConnectionClosed: boolean): void {
    const { link, served } = this.#session;
    const { method } = methodByPath(String(this.#headers[':path']))!;
    const server = link.server(String(this.#headers.token ?? ''));
    const message = (bytes: Uint8Array): void => {
      const frame = frameMessage(bytes);
      this.#session.respond(() => this.closed || this.emit('data', frame));
    };
    if (!STREAMING.has(method)) {
      this.#onRequest = request =>
        void server
          .unary(method, request)
          .then(message)
          .then(
            () => this.#end(undefined),
            error => this.#end(error),
          );
    } else if (!isConnectionClosed) {
      const listener = { message, end: (error: EtcdError | undefined) => this.#end(error) };
      const hints = { wantsRevisionFirst: this.#headers[REVISION_FIRST_METADATA] === 'true' };
      const stream = server.stream(method, listener, { requireLeader: this.#headers.hasleader === 'true', hints });
      served.add(stream);
      this.#served = stream;
      this.#onRequest = request => stream.send(request);
    }
  }

  write(chunk: Buffer): void {
    this.#session.toServer.send(() => {
      for (const request of this.#reader.read(chunk)!) this.#onRequest?.(request);
    });
  }

  end(chunk?: Buffer): void {
    this.writable = false;
    if (chunk !== undefined) this.write(chunk);
    else this.#session.toServer.send(() => this.#served?.halfClose());
  }

  /** As with a window that runs out, the responses in flight still arrive. */
  pause(): void {
    this.#session.toServer.send(() => this.#served?.pause());
  }

  resume(): void {
    if (!this.closed) this.#session.toServer.send(() => this.#served?.resume());
  }

  close(): void {
    this.#session.toServer.send(() => this.#served?.cancel());
    this.destroy();
  }

  destroy(): void {
    if (this.closed) return;
    this.closed = this.destroyed = true;
    this.writable = false;
    this.#session.streams.delete(this);
    this.emit('close');
  }

  #end(error: EtcdError | undefined): void {
    this.#session.respond(() => {
      if (this.closed) return;
      this.emit('trailers', {
        'grpc-status': String(error?.code ?? 0),
        'grpc-message': encodeURI(error?.message ?? ''),
      });
      this.destroy();
    });
  }
}
