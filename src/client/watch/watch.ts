/**
 * Watches deliver the changes to a range in order and exactly once.
 *
 * When the stream fails with a transient error, it is reopened on any reachable server and resumes at `#nextRevision`.
 *
 *   server -> stream -> queue -> reader        #nextRevision = 1 + the latest revision that is queued or complete
 *
 * A batch contains all events of one or more revisions. Revisions are never split, so resuming skips no event. When the
 * queue reaches QUEUE_BYTES_MAX, the watch is paused, and the unread events remain in the server's store. A watch ends
 * when the caller cancels or aborts it, or with an error: CompactedError if `#nextRevision` is compacted.
 *
 * Invariants: `#nextRevision` never decreases; a watch has at most one stream, and none after its end; `#queueBytes`
 * includes every batch that the reader has not taken.
 */

import { assert } from '../../base/assert.js';
import type { Timer } from '../../runtime/clock.js';
import { optionRules } from '../../runtime/option-rules.js';
import { BOOLEAN, oneOf } from '../../runtime/value-rules.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { CALL_RULES, checkOptions } from '../arguments.js';
import { setCallerStack } from '../call.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from '../channel.js';
import { publish } from '../diagnostics.js';
import { withJson } from '../display.js';
import { streamEndedError } from '../errors.js';
import { Namespace } from '../kv/namespace.js';
import { type Bounds, containsKey, parseWatchRange, type Range } from '../kv/ranges.js';
import { FLAG, REVISION } from '../kv/requests.js';
import { type ResponseHeader, toLocalKv } from '../kv/results.js';
import { Attempts } from '../retry/attempts.js';
import { Scope } from '../scope.js';
import { WatchContinuity } from './continuity.js';
import { toCancelError, type WatchEvent, type WatchResponse, type WatchSettings } from './messages.js';
import { WatchStream, type WatchSubscriber } from './stream.js';

/** The options of `client.watch()`. `signal` and `timeoutMs` apply to the entire watch. */
export interface WatchOptions extends WatchSettings, CallOptions {
  /**
   * Fails over to another server if the connected one has no leader and may therefore miss changes.
   *
   * @default true
   */
  readonly requireLeader?: boolean;
}

const WATCH_OPTIONS = optionRules<WatchOptions>({
  startRevision: REVISION,
  previous: FLAG,
  filter: oneOf(['noPut', 'noDelete']),
  progressNotify: FLAG,
  fragment: FLAG,
  requireLeader: BOOLEAN,
  ...CALL_RULES,
});

/** All events of one or more revisions, or a progress notification without events. */
export interface WatchBatch {
  /** The store's revision when the server sent the batch. */
  readonly revision: number;
  /** The events in order of revision. Empty for a progress notification. */
  readonly events: readonly WatchEvent[];
  /** True for a progress notification, caused by the `progressNotify` option or by {@link Watch.requestProgress}. */
  readonly isProgress: boolean;
  /** The header of the server's response. */
  readonly header: ResponseHeader;
}

interface QueuedBatch {
  readonly batch: WatchBatch;
  readonly sizeBytes: number;
}

/** The queue size at which the watch is paused. It resumes at half of this size. */
const QUEUE_BYTES_MAX = 1024 * 1024;
/** The estimated memory of a batch in addition to its message. */
const BATCH_OVERHEAD_BYTES = 512;

/** Long enough to create a watcher over a slow link before the watch moves again. */
const FAILOVER_CHECK_INTERVAL_MS = 5_000;

/**
 * A watch on a key or range. It starts when it is created, not when it is first read, and delivers every change in
 * order and exactly once. After a disconnect it reconnects and resumes automatically. A slow reader applies
 * backpressure and misses nothing, unless the unread revisions are compacted.
 *
 * @example
 * using watch = client.watch({ prefix: 'users/' });
 * await watch.created;
 * for await (const { type, kv, revision } of watch) console.log(type, kv.key, kv.value, revision);
 */
export class Watch implements AsyncIterable<WatchEvent>, Disposable {
  readonly #channel: Channel;
  readonly #namespace: Namespace;
  readonly #bounds: Bounds;
  readonly #subscriber: WatchSubscriber;
  readonly #continuity: WatchContinuity;
  readonly #options: WatchOptions;
  readonly #scope: Scope;
  readonly #created: Promise<number>;
  #resolveCreated: (revision: number) => void = () => {};
  #rejectCreated: (error: Error) => void = () => {};
  #nextRevision: number;
  /** The revision of the last event or progress notification that was queued. */
  #deliveredRevision = 0;
  /** The number of progress requests without a response. */
  #progressRequests = 0;
  #stream: WatchStream | undefined;
  /** True until the first watcher on `#stream` is created. */
  #isOpening = false;
  #retry: Timer | undefined;
  #failoverCheck: Timer | undefined;
  readonly #attempts: Attempts;
  #fragments: WatchEvent[] = [];
  #fragmentsBytes = 0;
  #queue: QueuedBatch[] = [];
  /** The batches that wait for the result of the continuity check. They count toward `#queueBytes`. */
  #unverified: QueuedBatch[] = [];
  #queueBytes = 0;
  #isPaused = false;
  #isEnded = false;
  #isBackground = false;
  #endsAtReconnect = false;
  #isCreationAwaited = false;
  #failure: Error | undefined;
  #readers: (() => void)[] = [];

  /** @internal */
  constructor(channel: Channel, range: Range, options: WatchOptions, namespace = Namespace.ROOT, isMirror = false) {
    checkOptions(options, WATCH_OPTIONS);
    const { key, rangeEnd } = namespace.toStoreBounds(parseWatchRange(range));
    // Copied, because the caller may reuse its arrays.
    this.#bounds = { key: new Uint8Array(key), rangeEnd: new Uint8Array(rangeEnd) };
    this.#channel = channel;
    this.#namespace = namespace;
    this.#attempts = new Attempts(clockOf(channel), 'outage', Method.Watch);
    this.#subscriber = {
      bounds: this.#bounds,
      settings: options,
      requireLeader: options.requireLeader ?? true,
      isMirror,
      nextRevision: () => this.#nextRevision,
      isPaused: () => this.#isPaused,
      hasRef: () => this.#hasRef,
      response: (response, sizeBytes) => this.#onResponse(response, sizeBytes),
      progress: header => this.#onRequestedProgress(header),
      move: () => this.#move(),
      end: error => this.#onEnd(error),
      fail: error => this.#finish(error),
    };
    this.#continuity = new WatchContinuity(channel, this.#bounds.key, {
      pass: () => {
        for (const queued of this.#unverified.splice(0)) this.#enqueue(queued);
      },
      fail: error => this.#finish(error),
    });
    this.#options = options;
    this.#nextRevision = options.startRevision ?? 0;
    this.#created = new Promise((resolve, reject) => {
      this.#resolveCreated = resolve;
      this.#rejectCreated = reject;
    });
    // Awaiting `created` is optional, because the reader receives the same error.
    this.#created.catch(() => {});
    this.#scope = new Scope(clockOf(channel), options);
    const { signal } = this.#scope;
    signal.addEventListener('abort', () => this.#finish(signal.reason as Error), { once: true });
    if (signal.aborted) this.#finish(signal.reason as Error);
    else this.#open();
  }

  /**
   * Resolves when the server has registered the watch, with the revision after which all changes are delivered. Rejects
   * if the watch ends before that.
   */
  get created(): Promise<number> {
    this.#channel.awaited?.(this.#created).catch(() => {});
    this.#isCreationAwaited = !this.#attempts.hasResponded;
    this.#updateRef();
    return this.#created;
  }

  /**
   * Iterates over the events. Exiting the loop cancels the watch.
   *
   * @returns The events in order of revision.
   * @throws The errors of {@link Watch.batches}.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    for await (const { events } of this.batches()) yield* events;
  }

  /**
   * Iterates over batches of complete revisions and progress notifications. Exiting the loop cancels the watch.
   *
   * @returns The batches in order of arrival.
   * @throws {@link CompactedError} if the revisions that the watch needs have been compacted, or the store was
   * restored.
   * @throws {@link ClusterChangedError} if the watch has reconnected to a different cluster.
   * @throws {@link EtcdError} for any other permanent failure, or the signal's reason.
   */
  async *batches(): AsyncGenerator<WatchBatch, void, undefined> {
    try {
      for (;;) {
        const batch = await this.#nextBatch();
        if (batch === undefined) return;
        yield batch;
      }
    } catch (error) {
      throw setCallerStack(error, this.#options);
    } finally {
      this.cancel();
    }
  }

  /**
   * Requests a progress notification: a batch with `isProgress`, which means that all events up to its revision have
   * been delivered. Only this watch receives it, once it has caught up. etcd before 3.4.25 and 3.5.8 responds even
   * earlier, so rely only on `progressNotify` there.
   */
  requestProgress(): void {
    this.#progressRequests += 1;
    this.#stream?.requestProgress(this.#subscriber);
  }

  /**
   * Allows the process to exit while a reader waits for this watch. Call it before reading.
   *
   * @returns This watch.
   */
  unref(): this {
    this.#isBackground = true;
    this.#updateRef();
    this.#scope.unref();
    return this;
  }

  /**
   * Moves the watch to the client's current server after a failover. A member that no longer applies writes may still
   * respond to probes. The caller must handle CompactedError, which a move can cause.
   *
   * @internal
   */
  followFailovers(): this {
    if (this.#channel.isRemote !== true || this.#isEnded) return this;
    const check = (): void => {
      if (this.#stream?.hasFailedOver === true) this.#move();
    };
    this.#failoverCheck = clockOf(this.#channel).setInterval(check, FAILOVER_CHECK_INTERVAL_MS).unref();
    return this;
  }

  /**
   * Makes the watch cancel itself where it would resume after a disconnect or failover.
   *
   * @internal
   */
  endAtReconnect(): this {
    this.#endsAtReconnect = true;
    return this;
  }

  /**
   * Keeps later watches off this watch's stream, which has stalled.
   *
   * @internal
   */
  retireStream(): void {
    this.#stream?.retire();
  }

  /**
   * Ends the watch with an error.
   *
   * @internal
   */
  fail(error: Error): void {
    this.#finish(error);
  }

  /**
   * False between a disconnect and the next attempt, and after the end.
   *
   * @internal
   */
  get isConnected(): boolean {
    return this.#stream !== undefined;
  }

  /**
   * True if the watch is on the connection that new calls use.
   *
   * @internal
   */
  get isCurrent(): boolean {
    return this.#stream?.isCurrent === true;
  }

  /** Cancels the watch. Its iterators finish, and queued events are discarded. */
  cancel(): void {
    this.#finish(undefined);
  }

  /** Cancels the watch at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.cancel();
  }

  /** True if the stream and the retry timer keep the process alive. */
  get #hasRef(): boolean {
    return this.#channel.hasBackgroundStreams !== true && (!this.#isBackground || this.#isCreationAwaited);
  }

  #updateRef(): void {
    this.#stream?.updateRef(this.#subscriber);
    if (this.#hasRef) this.#retry?.ref();
    else this.#retry?.unref();
  }

  #open(except?: WatchStream): void {
    assert(!this.#isEnded && this.#stream === undefined, 'a watch has at most one stream, and none after its end');
    if (this.#endsAtReconnect && except?.isCurrent !== true) return this.cancel();
    this.#retry = undefined;
    this.#isOpening = true;
    this.#stream = WatchStream.subscribe(this.#channel, this.#subscriber, except);
  }

  #leaveStream(): void {
    this.#stream?.unsubscribe(this.#subscriber);
    this.#stream = undefined;
  }

  #move(): void {
    const previous = this.#stream;
    this.#leaveStream();
    if (!this.#isPaused) this.#open(previous);
  }

  #onResponse(response: WatchResponse, sizeBytes: number): void {
    const { header, isCreated, isCanceled } = response;
    this.#continuity.observe(header, this.#isOpening && isCreated && !isCanceled);
    if (this.#isEnded) return;
    if (isCanceled) this.#onEnd(toCancelError(response));
    else if (isCreated) this.#onCreated(header);
    else if (response.events.length > 0) this.#onEvents(response, sizeBytes);
    // A notification between fragments must not make a resumed watch skip their revision.
    else if (this.#fragments.length === 0) {
      this.#nextRevision = Math.max(this.#nextRevision, header.revision + 1);
      this.#pushProgress(header);
    }
  }

  /** Handles the creation of the first watcher, and of each one that replaces it. */
  #onCreated(header: ResponseHeader): void {
    if (this.#isOpening && this.#attempts.hasResponded)
      publish('watchResumed', () => ({ startRevision: this.#nextRevision }));
    this.#isOpening = false;
    this.#isCreationAwaited = false;
    this.#updateRef();
    this.#attempts.noteResponse();
    this.#fragments = [];
    this.#fragmentsBytes = 0;
    if (this.#nextRevision === 0) this.#nextRevision = header.revision + 1;
    this.#resolveCreated(this.#nextRevision - 1);
    for (let i = 0; i < this.#progressRequests; i++) this.#stream?.requestProgress(this.#subscriber);
  }

  #onEvents(response: WatchResponse, sizeBytes: number): void {
    const { header, events, isFragment } = response;
    for (const event of events) {
      // A server may start earlier than requested, and a faulty proxy may send the events of another watcher.
      const isDuplicate = event.revision < this.#nextRevision;
      if (!isDuplicate && containsKey(this.#bounds, event.kv.keyBytes)) this.#fragments.push(event);
    }
    this.#fragmentsBytes += sizeBytes;
    if (isFragment) return;
    const assembled = this.#fragments;
    const last = assembled.at(-1);
    const assembledBytes = this.#fragmentsBytes;
    this.#fragments = [];
    this.#fragmentsBytes = 0;
    if (last === undefined) return;
    assert(last.revision >= this.#nextRevision, 'the next revision of a watch never decreases');
    this.#nextRevision = last.revision + 1;
    this.#deliveredRevision = last.revision;
    this.#push({ revision: header.revision, events: assembled, isProgress: false, header }, assembledBytes);
  }

  /** Old servers respond to a progress request while events are pending, so it is not safe to resume there. */
  #onRequestedProgress(header: ResponseHeader): void {
    this.#progressRequests -= 1;
    // A lagging member must not make the reported revision decrease.
    this.#pushProgress({ ...header, revision: Math.max(header.revision, this.#deliveredRevision) });
  }

  #pushProgress(header: ResponseHeader): void {
    this.#deliveredRevision = Math.max(this.#deliveredRevision, header.revision);
    this.#push({ revision: header.revision, events: [], isProgress: true, header }, 0);
  }

  #push(batch: WatchBatch, messageBytes: number): void {
    withJson(batch.header);
    const sizeBytes = messageBytes + BATCH_OVERHEAD_BYTES;
    const mustWait = this.#continuity.isChecking && (!batch.isProgress || this.#unverified.length > 0);
    if (mustWait) this.#unverified.push({ batch, sizeBytes });
    else this.#enqueue({ batch, sizeBytes });
    this.#queueBytes += sizeBytes;
    if (!this.#isPaused && this.#queueBytes >= QUEUE_BYTES_MAX) {
      this.#isPaused = true;
      this.#stream?.updateFlow(this.#subscriber);
    }
  }

  #enqueue(queued: QueuedBatch): void {
    this.#continuity.delivered(queued.batch.events);
    this.#queue.push(queued);
    this.#wakeReaders();
  }

  /** Returns the next batch, or undefined if the watch was canceled. */
  async #nextBatch(): Promise<WatchBatch | undefined> {
    for (;;) {
      const queued = this.#queue.shift();
      if (queued !== undefined) {
        this.#queueBytes -= queued.sizeBytes;
        assert(this.#queueBytes >= 0, 'the size of the queue includes every batch');
        if (this.#isPaused && this.#queueBytes <= QUEUE_BYTES_MAX / 2) this.#resume();
        return this.#toLocalBatch(queued.batch);
      }
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#isEnded) return undefined;
      const woken = new Promise<void>(resolve => {
        this.#readers.push(resolve);
      });
      await (this.#isBackground ? woken : (this.#channel.awaited?.(woken) ?? woken));
    }
  }

  #toLocalBatch(batch: WatchBatch): WatchBatch {
    const namespace = this.#namespace;
    if (namespace.isRoot) return batch;
    const events = batch.events.map(event => ({
      ...event,
      kv: toLocalKv(event.kv, namespace),
      previous: event.previous && toLocalKv(event.previous, namespace),
    }));
    return { ...batch, events };
  }

  #resume(): void {
    this.#isPaused = false;
    if (this.#isEnded) return;
    if (this.#stream !== undefined) this.#stream.updateFlow(this.#subscriber);
    else if (this.#retry === undefined) this.#open();
  }

  /** Handles the end of the stream or of the watcher. `etcd grpc-proxy` reports an outage in either way. */
  #onEnd(error: EtcdError | undefined): void {
    const cause = error ?? streamEndedError();
    const delayMs = this.#attempts.fail(cause, this.#stream?.isLoginRefusal(cause) === true);
    if (delayMs === undefined) return this.#finish(cause);
    this.#leaveStream();
    this.#retry = clockOf(this.#channel).setTimeout(() => {
      this.#retry = undefined;
      // While paused, the stream is reopened only after the reader has drained the queue.
      if (!this.#isPaused) this.#open();
    }, delayMs);
    this.#updateRef();
  }

  #finish(failure: Error | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#failure = failure;
    // Canceling or aborting discards the queue. A failed watch still delivers the events that preceded the failure.
    if (failure === undefined || this.#scope.signal.aborted) this.#queue = [];
    this.#retry?.close();
    this.#failoverCheck?.close();
    this.#scope.end();
    this.#unverified = [];
    this.#continuity.end();
    this.#leaveStream();
    this.#rejectCreated(failure ?? new EtcdError(GrpcCode.Canceled, 'the watch was canceled before it was created'));
    this.#wakeReaders();
  }

  #wakeReaders(): void {
    const readers = this.#readers;
    this.#readers = [];
    for (const wake of readers) wake();
  }
}
