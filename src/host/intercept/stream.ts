/**
 * Base class for the interception of watch and keep-alive streams. They outlive rules and traces, so each is wrapped
 * from its start, and passes messages through while there is none.
 *
 * Responses that wait for a rule count as unread: beyond a limit the member gets no credit, and its watchers fall behind
 * in the store. A stream that fails discards them, as a broken connection would.
 *
 * Invariant: a stream that ends with an error leaves at least one record of it.
 */
import { STREAM_CREDIT_BYTES } from '../../transport/stream-credit.js';
import { type ErrorStatus, EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import {
  type Call,
  type CallListener,
  type CallProxy,
  type CancelReason,
  NOOP_LISTENER,
  type Service,
} from '../grpc/call.js';
import { CANCEL_STATUSES, findConnectionLoss } from './client-status.js';
import { DISCONNECTED } from './failures.js';
import { failCall, InnerCall, type Responder } from './inner-call.js';
import { ALL_LANES, OrderedQueue, type StartWait } from './ordered-queue.js';
import type { OpenStream, Origin, Passage, Registry } from './registry.js';
import type { InjectedRule } from './rule.js';

/** Limit on waiting messages that credit does not cover: requests, and the responses to them. */
const QUEUED_BYTES_MAX = 32 * 1024 * 1024;
const SILENCED: ErrorStatus = { grpcCode: GrpcCode.Unavailable, message: 'kvorum: connection silenced' };

export abstract class InterceptedStream implements CallListener, Responder, OpenStream {
  protected readonly registry: Registry;
  readonly origin: Origin;
  protected readonly requests = new OrderedQueue();
  protected readonly responses = new OrderedQueue(() => this.#resumeService());
  protected inner: CallListener = NOOP_LISTENER;
  protected readonly proxy: CallProxy | undefined;
  readonly #call: Call;
  readonly #proxyResets: number | undefined;
  #hasEnded = false;
  /** The client's connection is above its high-water mark. */
  #isClientFull = false;
  /** The service waits for `drain`. */
  #isServicePaused = false;

  constructor(call: Call, registry: Registry, origin: Origin) {
    this.#call = call;
    this.proxy = call.peer.proxy;
    this.#proxyResets = this.proxy?.resets;
    this.registry = registry;
    this.origin = origin;
  }

  open(service: Service): this {
    this.registry.streams.add(this);
    const inner = service(new InnerCall(this.#call, this));
    if (!this.#hasEnded) this.inner = inner;
    return this;
  }

  disconnect(): void {
    this.#close(DISCONNECTED).cancel('client');
    failCall(this.#call, DISCONNECTED, this.registry.clock);
  }

  abandon(): void {
    this.#close(SILENCED).cancel('client');
  }

  // Client side (CallListener).

  message(bytes: Uint8Array): void {
    if (this.#hasEnded) return;
    const isOverLimit = Math.max(this.requests.bytes, this.responses.bytes) > QUEUED_BYTES_MAX;
    if (isOverLimit) this.fail(etcdError(EtcdErrorCode.RequestTooManyRequests));
    else this.onRequest(bytes);
  }

  halfClose(): void {
    this.requests.push(ALL_LANES, 0, () => this.inner.halfClose());
  }

  cancel(reason: CancelReason, status?: ErrorStatus): void {
    this.#close(status ?? CANCEL_STATUSES[reason]).cancel(reason);
    this.#call.end(GrpcCode.Canceled, '');
  }

  drain(): void {
    this.#isClientFull = false;
    this.#resumeService();
  }

  // Service side (Responder).

  sendMessage(message: Uint8Array, given = false, head?: Uint8Array): boolean {
    if (this.#hasEnded) return false;
    this.onResponse(message, given, head);
    if (this.#isFull) this.#isServicePaused = true;
    else this.#resumeService();
    return !this.#isFull;
  }

  reply(message: Uint8Array): void {
    this.sendMessage(message);
    this.end(GrpcCode.Ok, '');
  }

  end(code: number, text: string): void {
    if (this.#hasEnded) return;
    const end = (): void => {
      this.#close({ grpcCode: code as GrpcCode, message: text });
      this.#call.end(code, text);
    };
    if (code === GrpcCode.Ok) this.responses.push(ALL_LANES, 0, end);
    else end();
  }

  /** Handles a request. The bytes are only valid during the call. */
  protected abstract onRequest(bytes: Uint8Array): void;

  /** Handles a response, with the arguments of `Call.sendMessage`. */
  protected abstract onResponse(message: Uint8Array, given: boolean, head: Uint8Array | undefined): void;

  /** Called once, when the stream ends. */
  protected abstract onEnd(status: ErrorStatus): void;

  /** Sends a response to the client. */
  protected send(message: Uint8Array, given: boolean, head?: Uint8Array): void {
    if (!this.#hasEnded && !this.#call.sendMessage(message, given, head)) this.#isClientFull = true;
  }

  /** Ends the stream with an injected status. */
  protected fail(status: ErrorStatus): void {
    if (this.#hasEnded) return;
    this.#close(status).cancel('client');
    failCall(this.#call, status, this.registry.clock);
  }

  /** Returns the wait of a queued message on which `rule` fires. */
  protected waitFor(rule: InjectedRule, passage: Passage): StartWait {
    passage.rule = rule;
    return ready =>
      rule.fire({
        isAwaited: false,
        describe: () => this.registry.describe(passage),
        proceed: ready,
        abort: () => this.fail(etcdError(EtcdErrorCode.Stopped)),
      });
  }

  /** Whether a part of a response is buffered. It counts as unread, so that the member can limit large responses. */
  protected get hasPartialResponse(): boolean {
    return false;
  }

  get #isFull(): boolean {
    return this.#isClientFull || this.hasPartialResponse || this.responses.bytes > STREAM_CREDIT_BYTES;
  }

  #resumeService(): void {
    if (!this.#isServicePaused || this.#isFull) return;
    this.#isServicePaused = false;
    this.inner.drain?.();
  }

  /** Discards what waits, and returns the service's listener. */
  #close(status: ErrorStatus): CallListener {
    const { inner } = this;
    if (this.#hasEnded) return inner;
    this.#hasEnded = true;
    this.registry.streams.delete(this);
    this.inner = NOOP_LISTENER;
    this.requests.discard();
    this.responses.discard();
    this.onEnd(findConnectionLoss(this.#call.peer, this.#proxyResets) ?? status);
    return inner;
  }
}
