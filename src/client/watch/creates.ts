/**
 * Pairs the create requests of a watch stream with their responses, which `etcd grpc-proxy` sends in any order.
 *
 * Each request proposes a watch id. A response is anonymous if it does not repeat that id: it is a rejection, or the
 * server assigns its own ids, as older proxies do. An anonymous response is accepted only if one request can be its
 * cause. Otherwise its watcher is canceled, and the requests in question are sent again one at a time.
 *
 * Requests are pipelined, whereas Go's client creates one watch at a time. Otherwise a write could reach the server
 * before a watch that the program had requested earlier, and the watch would miss it.
 */
import { encodeWatchCancel, type WatchResponse } from './messages.js';

/** A create request that has no response yet. */
interface CreateRequest {
  encode(watchId: number): Uint8Array;
  onResponse(response: WatchResponse): void;
  /** Returns true if the watcher is no longer wanted. */
  isObsolete?(): boolean;
}

/** Servers count their own ids from 0, so the first of them cannot be mistaken for a proposed one. */
const FIRST_WATCH_ID = 1_000_000;

export class CreateRequests {
  readonly #send: (request: Uint8Array) => void;
  /** The requests that were sent, by their proposed id. */
  readonly #inFlight = new Map<number, CreateRequest>();
  /** The number of requests in `#inFlight` whose response has arrived and was discarded. */
  #discarded = 0;
  /** The requests that are sent one at a time, oldest first. */
  #waiting: CreateRequest[] = [];
  #assignsOwnIds = false;
  #nextId = FIRST_WATCH_ID;

  constructor(send: (request: Uint8Array) => void) {
    this.#send = send;
  }

  /** True if no request waits for its response. */
  get isIdle(): boolean {
    return this.#inFlight.size === 0;
  }

  add(request: CreateRequest): void {
    const mustWait = this.#assignsOwnIds || this.#discarded > 0 || this.#waiting.length > 0;
    if (mustWait && this.#inFlight.size + this.#waiting.length > 0) this.#waiting.push(request);
    else this.#start(request);
  }

  /** Handles a response with `created`. */
  onResponse(response: WatchResponse): void {
    const request = this.#take(response);
    if (request === undefined && !response.isCanceled) this.#send(encodeWatchCancel(response.watchId));
    request?.onResponse(response);
    if (this.#inFlight.size > this.#discarded) return;
    if (this.#discarded > 0) this.#waiting = [...this.#inFlight.values(), ...this.#waiting];
    this.#inFlight.clear();
    this.#discarded = 0;
    // Short-lived watches could otherwise join the queue faster than it drains.
    while (this.#waiting[0]?.isObsolete?.() === true) this.#waiting.shift();
    const next = this.#waiting.shift();
    if (next !== undefined) this.#start(next);
  }

  /** Removes and returns the request that has caused `response`, if that is certain. */
  #take({ watchId, isCanceled }: WatchResponse): CreateRequest | undefined {
    if (this.#inFlight.size === 0) return undefined;
    const isAnonymous = this.#assignsOwnIds || !this.#inFlight.has(watchId);
    this.#assignsOwnIds ||= isAnonymous && !isCanceled;
    if (isAnonymous && this.#inFlight.size > 1) {
      this.#discarded += 1;
      return undefined;
    }
    const [id = watchId] = isAnonymous ? this.#inFlight.keys() : [];
    const request = this.#inFlight.get(id);
    this.#inFlight.delete(id);
    return request;
  }

  #start(request: CreateRequest): void {
    const id = this.#nextId++;
    this.#inFlight.set(id, request);
    this.#send(request.encode(id));
  }
}
