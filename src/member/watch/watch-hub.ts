/**
 * The watch engine of one member: connects its key space to its clients' Watch streams, without doing any I/O.
 *
 *   request ──> responses: created, canceled, progress
 *   changes of the turn ──> deliver() ──> Live: synced watchers; each event is encoded once for all watchers of a group
 *   step() ──> CatchUp: unsynced watchers read the store;  ProgressTimers: notifications for idle watchers
 *
 * Guarantees (W1-W12): a watcher receives every event exactly once, in order, in complete revisions. A progress
 * response with revision r follows every event up to r. Nothing is sent to a watcher after it is canceled. A slow
 * client only uses up the credit of its own stream, and later catches up from the store.
 *
 * Every request first delivers the changes made before it. A response with revision r is therefore correct at r.
 */
import { compareBytes } from '../../base/bytes.js';
import type { Prng } from '../../base/prng.js';
import { STREAM_CREDIT_BYTES } from '../../transport/stream-credit.js';
import { decode, type Message } from '../../wire/schema.js';
import { INVALID_WATCH_ID, WatchCancelReason } from '../../wire/watch.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { rangeEndOf } from '../mvcc/range.js';
import { CatchUp } from './catch-up.js';
import { Live } from './live.js';
import { ProgressTimers } from './progress-timers.js';
import { WatchResponseWriter, type WatchResponseWriterOptions } from './response-writer.js';
import { Stream, Watcher, WatcherState } from './watcher.js';
import { Watchers } from './watchers.js';

/** Authorizes the clients of watch streams. */
export interface WatchPermissions {
  /**
   * Returns the cancel_reason if the stream's client may not watch the range. An empty `rangeEnd` means the key alone.
   */
  checkWatch(streamId: number, key: Uint8Array, rangeEnd: Uint8Array): string | undefined;
  /** Like `checkWatch`, but for an existing watcher, whose client may have lost its permission. */
  recheckWatch(streamId: number, key: Uint8Array, rangeEnd: Uint8Array): string | undefined;
}

export interface WatchOptions extends WatchResponseWriterOptions {
  readonly permissions: WatchPermissions;
  readonly progressNotifyIntervalMs: number;
  readonly prng: Prng;
}

type CreateRequest = Message<'etcdserverpb.WatchCreateRequest'>;

const FILTER_NO_PUT = 0;
const FILTER_NO_DELETE = 1;
const RESTORED_REASON = 'the cluster was restored to a checkpoint: read the keys again and watch from that revision';

/** The key that an empty key in a request represents. */
const FIRST_KEY = new Uint8Array(1);

export class WatchHub {
  readonly #streams = new Map<number, Stream>();
  readonly #watchers = new Watchers();
  readonly #writer: WatchResponseWriter;
  readonly #live: Live;
  readonly #catchUp: CatchUp;
  readonly #timers: ProgressTimers;
  readonly #permissions: WatchPermissions;
  #mvcc: Mvcc;
  /** Number of times the store was restored to a checkpoint. */
  #restores: number;

  constructor(mvcc: Mvcc, options: WatchOptions, restores = 0) {
    this.#permissions = options.permissions;
    this.#writer = new WatchResponseWriter(options);
    this.#live = new Live(this.#watchers, this.#writer);
    this.#catchUp = new CatchUp(this.#watchers, this.#writer, (watcher, reason) =>
      this.#cancelWatcher(watcher.stream, watcher, reason),
    );
    this.#timers = new ProgressTimers(options.progressNotifyIntervalMs, options.prng);
    this.#mvcc = mvcc;
    this.#restores = restores;
    this.#listen();
  }

  /** Open streams, watchers, unsynced watchers, and events sent so far. */
  get counts(): {
    readonly streams: number;
    readonly watchers: number;
    readonly unsynced: number;
    readonly eventsSent: number;
  } {
    const { total: watchers, unsynced } = this.#watchers;
    return { streams: this.#streams.size, watchers, unsynced, eventsSent: this.#writer.eventsSent };
  }

  /** Yields the watchers that are not canceled. */
  *watchers(): Generator<Watcher> {
    for (const stream of this.#streams.values()) {
      for (const watcher of stream.watchers.values()) if (watcher.state !== WatcherState.Canceled) yield watcher;
    }
  }

  /** Registers a stream that a client has opened. */
  open(streamId: number): void {
    this.#streams.set(streamId, new Stream(streamId, STREAM_CREDIT_BYTES));
  }

  /** Handles a WatchRequest. Throws ProtoError if it cannot be decoded. Requests of unknown kinds are ignored. */
  request(streamId: number, bytes: Uint8Array, nowMs: number): void {
    const request = decode('etcdserverpb.WatchRequest', bytes);
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    this.deliver();
    if (request.create_request !== undefined) this.#create(stream, request.create_request, nowMs);
    else if (request.cancel_request !== undefined) this.#cancel(stream, request.cancel_request.watch_id);
    else if (request.progress_request !== undefined) this.#progress(stream);
  }

  /** Removes the stream and its watchers after the client has disconnected. Ignores unknown ids. */
  close(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    this.#streams.delete(streamId);
    this.#writer.releaseStream(stream);
    this.#timers.remove(stream);
    for (const watcher of stream.watchers.values()) this.#watchers.remove(watcher);
  }

  /** Returns credit to the stream for `bytes` that its client has read. */
  credit(streamId: number, bytes: number): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    this.#writer.addCredit(stream, bytes);
    this.#watchers.updateReady(stream);
  }

  /**
   * Handles a change of users or roles: delivers all pending events, then cancels the watchers that may no longer read
   * their keys.
   */
  permissionsChanged(): void {
    this.deliver();
    for (const stream of this.#streams.values()) {
      for (const watcher of [...stream.watchers.values()]) {
        if (watcher.state === WatcherState.Canceled) continue;
        const { key, rangeEnd } = watcher.group.toRequestRange();
        const cancelReason = this.#permissions.recheckWatch(stream.id, key, rangeEnd);
        if (cancelReason !== undefined) this.#cancelWatcher(stream, watcher, cancelReason);
      }
    }
  }

  /**
   * Switches to a new store. Watchers resume where they were, unless the state was restored to a checkpoint, after
   * which the same revisions recur with different contents. In that case they are canceled as if by a compaction, which
   * clients can handle, with the revision from which they can watch again.
   */
  replaceStore(mvcc: Mvcc, restores = 0): void {
    if (restores !== this.#restores) this.#cancelAll(mvcc.currentRevision);
    this.#restores = restores;
    this.#unsyncAll(this.#live.next);
    this.#mvcc.listener = undefined;
    this.#mvcc = mvcc;
    this.#live.restart(mvcc.currentRevision);
    this.#catchUp.restart();
    this.#listen();
  }

  /** Sends the events of the entries that were just applied. */
  deliver(): void {
    const { next } = this.#live;
    if (!this.#live.deliver(this.#mvcc)) this.#unsyncAll(next);
  }

  /**
   * Does a bounded amount of catch-up work and sends the progress notifications that are due. Returns whether more work
   * is ready.
   */
  step(nowMs: number, recordsMax: number): boolean {
    this.deliver();
    const moreDue = this.#timers.due(nowMs, this.#notify);
    return this.#catchUp.step(this.#mvcc, nowMs, recordsMax) || moreDue;
  }

  /** Whether `step` may have to send a periodic progress notification by `atMs`. */
  isProgressDueBy(atMs: number): boolean {
    return this.#timers.isDueBy(atMs);
  }

  /** Makes all synced watchers read the events that they lack, from revision `next` on, from the store. */
  #unsyncAll(next: number): void {
    for (const stream of this.#streams.values()) {
      for (const watcher of stream.watchers.values()) {
        if (watcher.state !== WatcherState.Synced) continue;
        this.#watchers.fallBehind(watcher, Math.max(watcher.next, next));
      }
    }
  }

  #listen(): void {
    this.#mvcc.listener = {
      changed: (main, _sub, tombstone, _slot, record) => this.#live.changed(main, tombstone, record),
    };
  }

  #create(stream: Stream, request: CreateRequest, nowMs: number): void {
    const { currentRevision } = this.#mvcc;
    const key = request.key.length === 0 ? FIRST_KEY : request.key;
    const cancelReason = this.#checkCreateRequest(stream, key, request);
    if (cancelReason !== undefined) {
      const watchId = INVALID_WATCH_ID;
      this.#writer.sendNotice(stream, currentRevision, { watchId, created: true, canceled: true, cancelReason });
      return;
    }
    const watchId = request.watch_id === 0n ? allocateWatchId(stream) : request.watch_id;
    const start = Number(request.start_revision);
    const synced = start === 0 || start > currentRevision;
    const next = start === 0 ? currentRevision + 1 : start;
    const group = this.#watchers.groups.acquire(
      key,
      rangeEndOf(request.range_end),
      request.filters.includes(FILTER_NO_PUT),
      request.filters.includes(FILTER_NO_DELETE),
      request.prev_kv,
    );
    const { fragment, progress_notify: progressNotify } = request;
    const watcher = new Watcher(stream, watchId, group, start, next, fragment, progressNotify);
    stream.startMax = Math.max(stream.startMax, start);
    this.#writer.sendNotice(stream, currentRevision, { watchId, created: true });
    this.#watchers.add(watcher, synced);
    if (watcher.progressNotify) {
      stream.progressWatchers += 1;
      if (stream.progressWatchers === 1) this.#timers.add(stream, nowMs);
    }
  }

  /** Returns the reason why the watcher cannot be created, or undefined if it can. The checks are in etcd's order. */
  #checkCreateRequest(stream: Stream, key: Uint8Array, request: CreateRequest): string | undefined {
    if (request.start_revision < 0n) return WatchCancelReason.NegativeStart;
    const denial = this.#permissions.checkWatch(stream.id, key, request.range_end);
    if (denial !== undefined) return denial;
    const to = rangeEndOf(request.range_end);
    if (to !== undefined && to !== null && compareBytes(key, to) >= 0) return WatchCancelReason.EmptyRange;
    const taken = request.watch_id !== 0n && stream.watchers.has(request.watch_id);
    return taken ? WatchCancelReason.DuplicateId : undefined;
  }

  #cancel(stream: Stream, watchId: bigint): void {
    const watcher = stream.watchers.get(watchId);
    if (watcher !== undefined) this.#cancelWatcher(stream, watcher, undefined);
  }

  #cancelWatcher(stream: Stream, watcher: Watcher, cancelReason: string | undefined): void {
    const { currentRevision } = this.#mvcc;
    this.#remove(watcher);
    this.#writer.sendNotice(stream, currentRevision, { watchId: watcher.id, canceled: true, cancelReason });
  }

  #remove(watcher: Watcher): void {
    const { stream } = watcher;
    this.#watchers.remove(watcher);
    if (!watcher.progressNotify) return;
    stream.progressWatchers -= 1;
    if (stream.progressWatchers === 0) this.#timers.remove(stream);
  }

  /** Cancels all watchers because the state was rolled back to `revision`. */
  #cancelAll(revision: number): void {
    for (const stream of this.#streams.values()) {
      for (const watcher of [...stream.watchers.values()]) {
        if (watcher.state === WatcherState.Canceled) this.#remove(watcher);
        else this.#cancelAfterRestore(watcher, revision);
      }
      stream.startMax = 0;
    }
  }

  /** Cancels a watcher with a compact revision from which its client can watch again without missing events. */
  #cancelAfterRestore(watcher: Watcher, revision: number): void {
    this.#remove(watcher);
    const notice = { watchId: watcher.id, compactRevision: revision + 1, cancelReason: RESTORED_REASON };
    this.#writer.sendNotice(watcher.stream, revision, { ...notice, canceled: true });
  }

  /** Responds only if all of the stream's watchers are synced. Otherwise the client has to retry, as with etcd. */
  #progress(stream: Stream): void {
    const { currentRevision } = this.#mvcc;
    if (stream.watchers.size === 0 || stream.unsynced.size > 0 || stream.canceled > 0) return;
    if (stream.startMax > currentRevision) {
      // The watcher with the latest start may have been removed.
      stream.startMax = 0;
      for (const { start } of stream.watchers.values()) stream.startMax = Math.max(stream.startMax, start);
      if (stream.startMax > currentRevision) return;
    }
    this.#writer.sendNotice(stream, currentRevision, { watchId: INVALID_WATCH_ID });
  }

  /** Sends a progress notification to the stream's watchers that have had no event since the last one. */
  readonly #notify = (stream: Stream): void => {
    const { currentRevision } = this.#mvcc;
    const body = this.#writer.encodeBody(currentRevision, [], 0, 0);
    for (const watcher of stream.watchers.values()) {
      if (!watcher.progressNotify) continue;
      const idle = !watcher.active && watcher.state === WatcherState.Synced && watcher.start <= currentRevision;
      if (idle) this.#writer.collect(watcher, body.length);
      watcher.active = false;
    }
    this.#writer.fanOut(body, 0);
  };
}

/** Allocates the next free watch id. Allocated ids are never reused. */
function allocateWatchId(stream: Stream): bigint {
  while (stream.watchers.has(stream.nextWatchId)) stream.nextWatchId += 1n;
  stream.nextWatchId += 1n;
  return stream.nextWatchId - 1n;
}
