/**
 * Applies a proxy's faults to a client without sockets. All calls and streams of the client share one connection, so
 * they keep their order.
 *
 * A call or stream that its caller abandons before the member has received it is never sent. Retries during a cut
 * therefore take no memory.
 */

import type { Channel, ClientStream, EtcdError, StreamListener, StreamOptions } from '../../client/channel.js';
import { ClosedError } from '../../client/client.js';
import type { RequestOptions } from '../../client/retry/attempts.js';
import { TransportError } from '../../client/retry/failure.js';
import { withRetries } from '../../client/retry/in-process.js';
import { Scope } from '../../client/scope.js';
import { defer } from '../../runtime/clock.js';
import type { Method } from '../../wire/methods.js';
import { Direction, type HeldItem, type LinkConnection, type ProxyLink } from './link.js';

/** Returns a channel that reaches `inner` through `link`. Closing it closes `inner`. */
export function proxiedChannel(inner: Channel, link: ProxyLink): Channel {
  const connection = new ChannelConnection(inner, link);
  const channel: Channel = {
    ...inner,
    clock: link.clock,
    unary: (method, request, options) => {
      const response = connection.unary(method, Uint8Array.from(request), options);
      return inner.awaited?.(response) ?? response;
    },
    stream: (method, listener, options) => connection.stream(method, listener, options),
    close: () => connection.close(),
  };
  return withRetries(channel, () => connection.isClosed);
}

/** A call or a stream. */
interface InFlight {
  /** Ends it at both ends, without passing through the connection. */
  fail(error: EtcdError): void;
}

class ChannelConnection implements LinkConnection {
  readonly toServer: Direction;
  readonly toClient: Direction;
  readonly inFlight = new Set<InFlight>();
  /** The streams that were paused because too many responses are held. */
  readonly waiting = new Set<ProxiedStream>();
  readonly #inner: Channel;
  readonly #link: ProxyLink;
  isClosed = false;

  constructor(inner: Channel, link: ProxyLink) {
    this.#inner = inner;
    this.#link = link;
    this.toServer = new Direction(link, 'server');
    this.toClient = new Direction(link, 'client', () => {
      for (const stream of [...this.waiting]) stream.updateFlow();
    });
    link.connections.add(this);
  }

  async unary(method: Method, request: Uint8Array, options: RequestOptions = {}): Promise<Uint8Array> {
    // The inner channel slows down a loop that retries after the end.
    if (this.isClosed) return await this.#inner.unary(method, request);
    const { signal: _signal, timeoutMs: _timeoutMs, ...hints } = options;
    const scope = new Scope(this.#link.clock, options);
    try {
      return await this.#exchange(method, request, hints, scope);
    } finally {
      scope.end();
    }
  }

  #exchange(method: Method, request: Uint8Array, hints: RequestOptions, scope: Scope): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      scope.throwIfAborted();
      const cancellation = new AbortController();
      const call: InFlight = {
        fail: error => {
          this.inFlight.delete(call);
          cancellation.abort(error);
          reject(error);
        },
      };
      const respond = (settle: () => void, bytes = 0): void => {
        if (!this.inFlight.has(call)) return;
        this.toClient.send(() => this.inFlight.delete(call) && settle(), bytes);
      };
      let isSent = false;
      this.inFlight.add(call);
      const held = this.toServer.send(() => {
        isSent = true;
        this.#inner.unary(method, request, { ...hints, signal: cancellation.signal }).then(
          response => respond(() => resolve(response), response.length),
          (error: unknown) => respond(() => reject(error)),
        );
      });
      scope.onAbort = reason => {
        reject(reason);
        if (isSent) return void this.toServer.send(() => call.fail(reason as EtcdError));
        this.toServer.withdraw(held as HeldItem);
        this.inFlight.delete(call);
      };
    });
  }

  stream(method: Method, listener: StreamListener, options: StreamOptions | undefined): ClientStream {
    if (this.isClosed) return this.#inner.stream(method, listener, options);
    return new ProxiedStream(this, listener, responses => this.#inner.stream(method, responses, options));
  }

  reset(): void {
    const message = `the connection was reset by proxy ${this.#link.name}`;
    this.#failAll(() => new TransportError(message, { reason: 'recycled', outcome: 'unknown' }));
  }

  close(): void {
    this.isClosed = true;
    this.#link.connections.delete(this);
    this.#failAll(() => new ClosedError());
    this.#inner.close?.();
  }

  #failAll(createError: () => EtcdError): void {
    this.toServer.clear();
    this.toClient.clear();
    for (const each of [...this.inFlight]) each.fail(createError());
  }
}

class ProxiedStream implements ClientStream, InFlight {
  readonly #connection: ChannelConnection;
  readonly #listener: StreamListener;
  /** Undefined until the stream has reached the member. */
  #inner: ClientStream | undefined;
  /** Everything that was sent before the stream reached the member. */
  #unsent: HeldItem[] = [];
  /** Whether the listener may still be called. */
  #isOpen = true;
  #isPausedByCaller = false;

  constructor(connection: ChannelConnection, listener: StreamListener, open: (to: StreamListener) => ClientStream) {
    this.#connection = connection;
    this.#listener = listener;
    connection.inFlight.add(this);
    const { toClient } = connection;
    const responses: StreamListener = {
      message: bytes => {
        if (!this.#isOpen) return;
        toClient.send(() => this.#isOpen && listener.message(bytes), bytes.length);
        if (toClient.isFull) this.updateFlow();
      },
      end: error =>
        void toClient.send(() => {
          this.#release();
          this.#end(error);
        }),
    };
    this.#sendToServer(() => {
      this.#unsent = [];
      this.#inner = open(responses);
      if (this.#isPausedByCaller) this.#inner.pause();
    });
  }

  send(request: Uint8Array): void {
    const copy = Uint8Array.from(request);
    this.#sendToServer(() => this.#inner?.send(copy));
  }

  halfClose(): void {
    this.#sendToServer(() => this.#inner?.halfClose());
  }

  cancel(): void {
    if (this.#inner === undefined) {
      for (const item of this.#unsent) this.#connection.toServer.withdraw(item);
      this.#release();
    } else this.#sendToServer(() => this.#release());
    this.#isOpen = false;
  }

  pause(): void {
    this.#isPausedByCaller = true;
    this.updateFlow();
  }

  resume(): void {
    this.#isPausedByCaller = false;
    this.updateFlow();
  }

  /** Pauses or resumes the member's responses. */
  updateFlow(): void {
    const { toClient, waiting, inFlight } = this.#connection;
    if (toClient.isFull && inFlight.has(this)) waiting.add(this);
    else waiting.delete(this);
    if (toClient.isFull || this.#isPausedByCaller) this.#inner?.pause();
    else this.#inner?.resume();
  }

  fail(error: EtcdError): void {
    this.#release();
    defer(() => this.#end(error));
  }

  #sendToServer(deliver: () => void): void {
    if (!this.#isOpen || !this.#connection.inFlight.has(this)) return;
    const held = this.#connection.toServer.send(deliver);
    if (held !== undefined && this.#inner === undefined) this.#unsent.push(held);
  }

  #release(): void {
    this.#connection.inFlight.delete(this);
    this.#connection.waiting.delete(this);
    this.#inner?.cancel();
  }

  #end(error: EtcdError | undefined): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#listener.end(error);
  }
}
