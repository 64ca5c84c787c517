/**
 * Gives each watch of a stream its own progress requests, although the protocol has them only for a whole stream.
 *
 * The server ignores a progress request while any watcher of the stream is catching up or starts at a future revision,
 * and its response does not say which request it belongs to. Requests are therefore served in rounds:
 *
 *   probe the server's revision -> request progress -> a response with at least that revision, or a delay -> next round
 *
 * A watcher with a future start has no events pending, so the probe itself answers its requests. If it keeps the
 * requests of other watchers unanswered, it is moved to another stream. It cannot lose events by a compaction there.
 */
import type { Clock, Timer } from '../../runtime/clock.js';
import type { ResponseHeader } from '../kv/results.js';
import { backoffMs } from '../scope.js';

/** A watch that can request progress notifications. */
interface ProgressSubscriber {
  progress(header: ResponseHeader): void;
  move(): void;
}

/** The stream, as its progress requests see it. */
interface ProgressStream<Subscriber> {
  /** Asks the server for a response header, which it sends in any state. */
  probe(onHeader: (header: ResponseHeader) => void): void;
  /** Sends a progress request. */
  request(): void;
  /** Returns the subscribers whose watchers start after `revision`. */
  startingAfter(revision: number): Subscriber[];
}

interface ProgressRequest<Subscriber> {
  readonly subscriber: Subscriber;
  /** The lowest revision that answers the request. Undefined until a later probe has returned. */
  revision: number | undefined;
}

export class ProgressRequests<Subscriber extends ProgressSubscriber> {
  readonly #clock: Clock;
  readonly #stream: ProgressStream<Subscriber>;
  #requests: ProgressRequest<Subscriber>[] = [];
  #isProbing = false;
  /** Set while the server's response is awaited. */
  #retry: Timer | undefined;

  constructor(clock: Clock, stream: ProgressStream<Subscriber>) {
    this.#clock = clock;
    this.#stream = stream;
  }

  add(subscriber: Subscriber): void {
    this.#requests.push({ subscriber, revision: undefined });
    if (this.#retry === undefined) this.#startRound(0);
  }

  /** Forgets the requests of a subscriber. */
  drop(subscriber: Subscriber): void {
    this.#requests = this.#requests.filter(request => request.subscriber !== subscriber);
  }

  /** Forgets all requests. */
  clear(): void {
    this.#requests = [];
    this.#retry?.close();
  }

  /** Handles the server's response to a progress request. */
  onResponse(header: ResponseHeader): void {
    this.#answer(header, ({ revision }) => revision !== undefined && revision <= header.revision);
    if (!this.#isWaiting) this.#startRound(0);
  }

  /** True if a request waits for the server's response rather than for a probe. */
  get #isWaiting(): boolean {
    return this.#requests.some(({ revision }) => revision !== undefined);
  }

  #startRound(attempt: number): void {
    this.#retry?.close();
    this.#retry = undefined;
    if (this.#isProbing || this.#requests.length === 0) return;
    this.#isProbing = true;
    const requests = [...this.#requests];
    this.#stream.probe(header => {
      this.#isProbing = false;
      for (const request of requests) request.revision ??= header.revision;
      this.#onProbed(header, attempt);
    });
  }

  #onProbed(header: ResponseHeader, attempt: number): void {
    const future = new Set(this.#stream.startingAfter(header.revision));
    this.#answer(header, ({ subscriber, revision }) => revision !== undefined && future.has(subscriber));
    if (!this.#isWaiting) return this.#startRound(0);
    if (attempt > 0) for (const subscriber of future) subscriber.move();
    this.#stream.request();
    this.#retry = this.#clock.setTimeout(() => this.#startRound(attempt + 1), backoffMs(this.#clock, attempt + 2));
    this.#retry.unref();
  }

  #answer(header: ResponseHeader, isAnswered: (request: ProgressRequest<Subscriber>) => boolean): void {
    const answered = this.#requests.filter(isAnswered);
    this.#requests = this.#requests.filter(request => !isAnswered(request));
    for (const { subscriber } of answered) subscriber.progress(header);
  }
}
