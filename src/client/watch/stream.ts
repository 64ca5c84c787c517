/**
 * Carries the watches of a client over shared Watch streams, because servers and proxies limit the number of streams.
 *
 * Invariants: each subscriber has one current watcher, and a closed stream has none. A stream ends with its last
 * subscriber.
 *
 * Flow control applies to a whole stream, so the stream is paused only for a slow subscriber that is alone on it.
 * Otherwise the subscriber's watcher is replaced by a muted one, which filters out all events, until the reader has
 * caught up. The muted watcher is there to receive the cancellation by a restore or by a revoked permission.
 */
import { assert } from '../../base/assert.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { type Channel, type ClientStream, clockOf, type EtcdError } from '../channel.js';
import { errorFromCode, fromDecodeError } from '../errors.js';
import type { Bounds } from '../kv/ranges.js';
import type { ResponseHeader } from '../kv/results.js';
import { CreateRequests } from './creates.js';
import { LivenessMonitor } from './liveness.js';
import {
  decodeWatchResponse,
  encodeMutedWatchCreate,
  encodeProgressRequest,
  encodeRevisionProbe,
  encodeWatchCancel,
  encodeWatchCreate,
  type WatchResponse,
  type WatchSettings,
} from './messages.js';
import { ProgressRequests } from './progress.js';

/** A watch, as its stream sees it. */
export interface WatchSubscriber {
  readonly bounds: Bounds;
  readonly settings: WatchSettings;
  readonly requireLeader: boolean;
  /** Mirrors have their own streams, because a progress request waits for all watchers of its stream. */
  readonly isMirror: boolean;
  /** Returns the revision at which a new watcher must start, or 0 for the one after its creation. */
  nextRevision(): number;
  /** Returns true while the reader is too far behind. A change must be reported with `WatchStream.updateFlow`. */
  isPaused(): boolean;
  /** Returns true if the subscriber keeps the process alive. A change must be reported with `WatchStream.updateRef`. */
  hasRef(): boolean;
  /** Receives a response of the subscriber's watcher. */
  response(response: WatchResponse, sizeBytes: number): void;
  /** Receives the response to one progress request. */
  progress(header: ResponseHeader): void;
  /** Asks the subscriber to continue on another stream. */
  move(): void;
  /** Reports that the stream has ended. */
  end(error: EtcdError | undefined): void;
  /** Reports a malformed response, after which the stream has been canceled. */
  fail(error: Error): void;
}

interface Watcher {
  readonly subscriber: WatchSubscriber;
  readonly isMuted: boolean;
  /** 0 until the server has created a watcher that starts after its creation. */
  startRevision: number;
  /** Undefined until the server has created the watcher. */
  id: number | undefined;
}

/** A request above the server's size limit, which is at least 512 KiB, would end the stream for all subscribers. */
const SHARED_RANGE_BYTES_MAX = 256 * 1024;

/** The streams of each channel that accept more subscribers. */
const sharedStreams = new WeakMap<Channel, Set<WatchStream>>();

export class WatchStream {
  readonly #channel: Channel;
  readonly #requireLeader: boolean;
  readonly #isForMirrors: boolean;
  readonly #stream: ClientStream;
  readonly #progress: ProgressRequests<WatchSubscriber>;
  /** The current watcher of each subscriber. */
  readonly #subscribers = new Map<WatchSubscriber, Watcher>();
  /** The watchers by id. Each stays until the server reports its cancellation. */
  readonly #watchers = new Map<number, Watcher>();
  readonly #creates = new CreateRequests(request => this.#stream.send(request));
  /** The subscribers that keep the process alive. */
  readonly #referenced = new Set<WatchSubscriber>();
  readonly #liveness: LivenessMonitor | undefined;
  #isClosed = false;
  #isPaused = false;
  /** The number of compacted watchers that a proxy may still have. The stream stays open until there is none. */
  #deadWatchers = 0;

  private constructor(channel: Channel, { requireLeader, isMirror, bounds }: WatchSubscriber) {
    this.#channel = channel;
    this.#requireLeader = requireLeader;
    this.#isForMirrors = isMirror;
    const listener = {
      message: (bytes: Uint8Array): void => this.#onMessage(bytes),
      end: (error: EtcdError | undefined): void => {
        for (const subscriber of this.#close()) subscriber.end(error);
      },
    };
    this.#stream = channel.stream(Method.Watch, listener, { requireLeader });
    this.#progress = new ProgressRequests(clockOf(channel), {
      probe: onHeader => this.#probe(onHeader),
      request: () => this.#stream.send(encodeProgressRequest()),
      startingAfter: revision => this.#startingAfter(revision),
    });
    if (channel.isRemote !== true) return;
    this.#liveness = new LivenessMonitor(channel, {
      stream: this.#stream,
      key: bounds.key,
      isPaused: () => this.#isPaused,
      probe: () => {
        if (this.#creates.isIdle) this.#probe(() => {});
      },
      leave: () => {
        this.#stream.cancel();
        listener.end(errorFromCode(EtcdErrorCode.ContextDeadlineExceeded));
      },
    });
  }

  /** Adds a subscriber to a stream at the channel's current endpoint, other than `except`, and returns that stream. */
  static subscribe(channel: Channel, subscriber: WatchSubscriber, except?: WatchStream): WatchStream {
    const { requireLeader, isMirror } = subscriber;
    const { key, rangeEnd } = subscriber.bounds;
    const canShare = channel.isRemote === true && key.length + rangeEnd.length <= SHARED_RANGE_BYTES_MAX;
    const streams = sharedStreams.get(channel) ?? new Set();
    const isSuitable = (stream: WatchStream): boolean =>
      stream !== except &&
      stream.#requireLeader === requireLeader &&
      stream.#isForMirrors === isMirror &&
      stream.isCurrent;
    const stream = (canShare ? [...streams].find(isSuitable) : undefined) ?? new WatchStream(channel, subscriber);
    if (canShare) sharedStreams.set(channel, streams.add(stream));
    stream.#create(subscriber, false);
    stream.#updatePause();
    stream.updateRef(subscriber);
    return stream;
  }

  /** False if a new stream would use another connection. */
  get isCurrent(): boolean {
    return this.#stream.isCurrent !== false;
  }

  /** True if the client has left the stream's server because of a failure. */
  get hasFailedOver(): boolean {
    return this.#stream.hasFailedOver === true;
  }

  /** Removes a subscriber, which receives nothing afterward. */
  unsubscribe(subscriber: WatchSubscriber): void {
    const watcher = this.#subscribers.get(subscriber);
    if (watcher === undefined) return;
    this.#subscribers.delete(subscriber);
    if (this.#closeIfUnused()) return;
    this.#cancel(watcher);
    this.#updatePause();
    this.updateRef(subscriber);
  }

  /** Lets the process exit unless some subscriber keeps it alive. */
  updateRef(subscriber: WatchSubscriber): void {
    if (this.#subscribers.has(subscriber) && subscriber.hasRef()) this.#referenced.add(subscriber);
    else this.#referenced.delete(subscriber);
    this.#stream.setRef?.(this.#referenced.size > 0);
  }

  /** Stops or continues the subscriber's events, according to its `isPaused`. */
  updateFlow(subscriber: WatchSubscriber): void {
    if (this.#subscribers.get(subscriber)?.isMuted === true && !subscriber.isPaused()) this.#create(subscriber, false);
    this.#updatePause();
  }

  /** Requests one progress notification. The request is dropped if the watcher is not created yet, or is replaced. */
  requestProgress(subscriber: WatchSubscriber): void {
    const watcher = this.#subscribers.get(subscriber);
    if (watcher?.id !== undefined && !watcher.isMuted) this.#progress.add(subscriber);
  }

  /** Returns true if a new token may fix `error`. A stream's token is fixed, so it then accepts no more subscribers. */
  isLoginRefusal(error: EtcdError): boolean {
    if (this.#channel.isLoginRefusal?.(error, this.#stream) !== true) return false;
    this.retire();
    return true;
  }

  /** Makes the stream accept no more subscribers. */
  retire(): void {
    sharedStreams.get(this.#channel)?.delete(this);
  }

  /** Creates a watcher for the subscriber, and then cancels its previous one. */
  #create(subscriber: WatchSubscriber, isMuted: boolean): void {
    assert(!this.#isClosed, 'a closed watch stream has no watchers');
    const { bounds, settings } = subscriber;
    const previous = this.#subscribers.get(subscriber);
    const startRevision = isMuted ? 0 : subscriber.nextRevision();
    const watcher: Watcher = { subscriber, isMuted, startRevision, id: undefined };
    this.#subscribers.set(subscriber, watcher);
    this.#creates.add({
      encode: id =>
        isMuted ? encodeMutedWatchCreate(bounds, id) : encodeWatchCreate(bounds, settings, startRevision, id),
      onResponse: response => this.#onCreated(watcher, response),
      isObsolete: () => !this.#isCurrent(watcher),
    });
    if (previous !== undefined) this.#cancel(previous);
  }

  /** Cancels a watcher that is no longer current. One that has no id yet is canceled when it gets one. */
  #cancel({ subscriber, id }: Watcher): void {
    this.#progress.drop(subscriber);
    if (id !== undefined) this.#stream.send(encodeWatchCancel(id));
  }

  #probe(onHeader: (header: ResponseHeader) => void): void {
    this.#creates.add({
      encode: encodeRevisionProbe,
      onResponse: ({ header, isCanceled, watchId }) => {
        // A proxy may accept the request before its server has seen it.
        if (!isCanceled) this.#stream.send(encodeWatchCancel(watchId));
        onHeader(header);
      },
    });
  }

  #startingAfter(revision: number): WatchSubscriber[] {
    const watchers = [...this.#subscribers.values()];
    return watchers.filter(({ startRevision }) => startRevision > revision).map(({ subscriber }) => subscriber);
  }

  #onMessage(bytes: Uint8Array): void {
    let response: WatchResponse;
    try {
      response = decodeWatchResponse(bytes);
    } catch (error) {
      this.#stream.cancel();
      for (const subscriber of this.#close()) subscriber.fail(fromDecodeError(error) as Error);
      return;
    }
    if (response.isCreated) return this.#creates.onResponse(response);
    if (response.watchId < 0) return this.#progress.onResponse(response.header);
    const watcher = this.#watchers.get(response.watchId);
    if (watcher === undefined) return;
    if (response.isCanceled) return this.#onCanceled(watcher, response);
    if (!this.#isCurrent(watcher)) return;
    const { subscriber } = watcher;
    // A fast reader gets the chance to take a large batch before its watcher is muted.
    const mustMute = subscriber.isPaused() && !this.#isPaused && !watcher.isMuted;
    subscriber.response(response, bytes.length);
    if (mustMute && this.#isCurrent(watcher)) this.#create(subscriber, true);
  }

  #onCreated(watcher: Watcher, response: WatchResponse): void {
    const { header, watchId, isCanceled } = response;
    if (!isCanceled) {
      watcher.id = watchId;
      watcher.startRevision ||= header.revision + 1;
      this.#watchers.set(watchId, watcher);
    }
    if (this.#isCurrent(watcher)) watcher.subscriber.response(response, 0);
    else if (!isCanceled) this.#stream.send(encodeWatchCancel(watchId));
  }

  #onCanceled(watcher: Watcher, response: WatchResponse): void {
    this.#watchers.delete(response.watchId);
    if (response.compactRevision !== 0 && this.#channel.isRemote === true) this.#removeDeadWatcher(response.watchId);
    // The server may have canceled a replaced watcher before it has created the replacement.
    const hasCause = response.compactRevision !== 0 || response.cancelReason !== '';
    if (this.#isCurrent(watcher) || (hasCause && this.#subscribers.has(watcher.subscriber))) {
      watcher.subscriber.response(response, 0);
    }
  }

  /**
   * `etcd grpc-proxy` keeps a compacted watcher until its client cancels it, and attaches new watchers of the same range
   * to it, which then receive nothing. The next watch therefore has to follow the cancellation on this stream.
   */
  #removeDeadWatcher(watchId: number): void {
    this.#deadWatchers += 1;
    this.#stream.send(encodeWatchCancel(watchId));
    this.#probe(() => {
      this.#deadWatchers -= 1;
      this.#closeIfUnused();
    });
  }

  #closeIfUnused(): boolean {
    if (this.#subscribers.size > 0 || this.#deadWatchers > 0) return false;
    this.#close();
    this.#stream.cancel();
    return true;
  }

  #isCurrent(watcher: Watcher): boolean {
    return this.#subscribers.get(watcher.subscriber) === watcher;
  }

  #updatePause(): void {
    const [only] = this.#subscribers.size === 1 ? this.#subscribers.keys() : [];
    const isPaused = only?.isPaused() === true;
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#stream.pause();
    else this.#stream.resume();
  }

  /** Removes all subscribers and returns them. The stream accepts no more. */
  #close(): WatchSubscriber[] {
    const subscribers = [...this.#subscribers.keys()];
    this.retire();
    this.#subscribers.clear();
    this.#progress.clear();
    this.#liveness?.stop();
    this.#isClosed = true;
    return subscribers;
  }
}
