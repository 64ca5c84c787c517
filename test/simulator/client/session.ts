/**
 * The client's HTTP/2 session and streams, without frames and with the server at the other end of a link.
 *
 * The server completes a unary request even if the client has canceled it, as it does once the request is proposed.
 */
import type { ClientStream, EtcdError } from '../../../src/client/channel.js';
import { frameMessage, MessageReader } from '../../../src/client/grpc/framing.js';
import type { Session, SessionListener } from '../../../src/client/http2/session.js';
import type { RequestStream, ResponseListener } from '../../../src/client/http2/stream.js';
import { ErrorCode } from '../../../src/http2/error-codes.js';
import type { HeaderSet } from '../../../src/http2/hpack/encoder.js';
import { HeaderField } from '../../../src/http2/hpack/field.js';
import { createDeferred } from '../../../src/runtime/deferred.js';
import { Method, methodByPath } from '../../../src/wire/methods.js';
import { REVISION_FIRST_METADATA } from '../../../src/wire/request-hints.js';
import { type Link, type LinkConnection, Pipe } from './link.js';

const STREAMING: ReadonlySet<number> = new Set([Method.Watch, Method.LeaseKeepAlive, Method.KvRangeStream]);

export class SimulatedSession implements Session, LinkConnection {
  listener: SessionListener | undefined;
  bytesRead = 0;
  acceptsRequests = true;
  isClosed = false;
  readonly streamsMax = Number.POSITIVE_INFINITY;
  readonly link: Link;
  readonly toServer: Pipe;
  /** The streams that are open at the client. */
  readonly streams = new Set<SimulatedStream>();
  /** The streams that are open at the server. */
  readonly served = new Set<ClientStream>();
  readonly #toClient: Pipe;
  readonly #ready = createDeferred();
  #nextId = 1;
  #lastAcceptedId = 0;
  #isGoingAway = false;
  #isServerClosed = false;
  #dropsResponses = false;

  constructor(link: Link) {
    this.link = link;
    this.toServer = new Pipe(link);
    this.#toClient = new Pipe(link);
  }

  connect(): Promise<void> {
    this.toServer.send(() => {
      if (this.link.refuses) return this.reset();
      this.link.connections.add(this);
      this.respond(this.#ready.resolve);
    });
    return this.#ready.promise;
  }

  request(sets: readonly HeaderSet[], listener: ResponseListener): SimulatedStream {
    const headers = Object.fromEntries(sets.flatMap(set => set.fields.map(({ field }) => [field.name, field.value])));
    const stream = new SimulatedStream(this, this.#nextId, headers, listener);
    this.#nextId += 2;
    this.streams.add(stream);
    this.toServer.send(() => {
      if (this.#isGoingAway) return;
      this.#lastAcceptedId = stream.id;
      stream.accept(this.#isServerClosed);
    });
    return stream;
  }

  ping(onResponse: () => void): void {
    this.toServer.send(() => this.respond(onResponse));
  }

  destroy(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.acceptsRequests = false;
    this.toServer.send(() => this.#closeServer());
    for (const stream of [...this.streams]) stream.abort(ErrorCode.Cancel);
    this.#ready.reject(new Error('connection refused'));
    this.listener?.onClose();
  }

  /** Sends something from the server to the client. */
  respond(deliver: () => void): void {
    if (this.#dropsResponses || this.#isServerClosed) return;
    this.#toClient.send(() => {
      if (this.isClosed) return;
      this.bytesRead += 1;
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
      this.acceptsRequests = false;
      this.listener?.onGoaway(ErrorCode.NoError, lastId, '');
      for (const stream of [...this.streams]) if (stream.id > lastId) stream.abort(ErrorCode.RefusedStream);
    });
  }

  #closeServer(): void {
    this.#isServerClosed = true;
    this.link.connections.delete(this);
    for (const stream of this.served) stream.cancel();
  }
}

class SimulatedStream implements RequestStream {
  readonly id: number;
  readonly #listener: ResponseListener;
  readonly #session: SimulatedSession;
  readonly #headers: Record<string, string>;
  readonly #reader = new MessageReader();
  #onRequest: ((message: Uint8Array) => void) | undefined;
  #served: ClientStream | undefined;

  constructor(session: SimulatedSession, id: number, headers: Record<string, string>, listener: ResponseListener) {
    this.#listener = listener;
    this.id = id;
    this.#session = session;
    this.#headers = headers;
  }

  get #isOpen(): boolean {
    return this.#session.streams.has(this);
  }

  /** Starts the server's side. */
  accept(isConnectionClosed: boolean): void {
    const { link, served } = this.#session;
    const { method } = methodByPath(String(this.#headers[':path']))!;
    const server = link.server(String(this.#headers.token ?? ''));
    const message = (bytes: Uint8Array): void => {
      const frame = frameMessage(bytes);
      this.#session.respond(() => this.#isOpen && this.#listener.onData(frame));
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
    if (!this.#isOpen) return;
    this.#session.toServer.send(() => {
      for (const request of this.#reader.read(chunk)!) this.#onRequest?.(request);
    });
  }

  end(chunk?: Buffer): void {
    if (!this.#isOpen) return;
    if (chunk !== undefined) this.write(chunk);
    else this.#session.toServer.send(() => this.#served?.halfClose());
  }

  /** As with a window that runs out, the responses in flight still arrive. */
  pause(): void {
    this.#session.toServer.send(() => this.#served?.pause());
  }

  resume(): void {
    if (this.#isOpen) this.#session.toServer.send(() => this.#served?.resume());
  }

  cancel(): void {
    if (this.#session.streams.delete(this)) this.#session.toServer.send(() => this.#served?.cancel());
  }

  abort(code: ErrorCode): void {
    if (this.#session.streams.delete(this)) this.#listener.onReset(code);
  }

  #end(error: EtcdError | undefined): void {
    this.#session.respond(() => {
      if (!this.#session.streams.delete(this)) return;
      this.#listener.onEnd([
        new HeaderField('grpc-status', String(error?.code ?? 0)),
        new HeaderField('grpc-message', encodeURI(error?.message ?? '')),
      ]);
    });
  }
}
