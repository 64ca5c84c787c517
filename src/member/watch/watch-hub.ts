/**
 * The watch engine of one member: pure code between its key space and its clients' Watch streams.
 *
 *   request ──> answers: created, canceled, progress
 *   changes of the turn ──> deliver() ──> Live: synced watchers; each event is encoded once for all watchers of a group
 *   step() ──> CatchUp: unsynced watchers read the store;  ProgressTimers: notifications for quiet watchers
 *
 * What a watcher can rely on (W1-W12): it gets every event once, in order, and whole revisions at a time. A progress
 * response with revision r follows every event up to r. Nothing follows the end of a watcher. A client that reads
 * slowly uses up the credit of its own stream and catches up from the store.
 *
 * Every request first delivers the changes made before it. An answer with revision r is therefore correct at r.
 */
import { compareBytes, EMPTY_BYTES } from '../../base/bytes.js';
import type { Prng } from '../../base/prng.js';
import type { WatcherView } from '../../transport/control.js';
import { streamCreditBytes } from '../../transport/stream-credit.js';
import { decode, type Message } from '../../wire/schema.js';
import { INVALID_WATCH_ID, WatchCancelReason } from '../../wire/watch.js';
import type { RangeEnd } from '../mvcc/key-index.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { rangeEndOf } from '../mvcc/range.js';
import { CatchUp } from './catch-up.js';
import { Live } from './live.js';
import { Outlet, type OutletOptions } from './outlet.js';
import { ProgressTimers } from './progress-timers.js';
import { Stream, Watcher, WatcherState } from './watcher.js';
import { Watchers } from './watchers.js';

export type { WatchSink } from './outlet.js';

/** Decides what the clients of streams may watch. */
export interface WatchRights {
  /**
   * Returns the cancel_reason if the stream's client may not watch the range. An empty `rangeEnd` means the key alone.
   */
  refuseWatch(streamId: number, key: Uint8Array, rangeEnd: Uint8Array): string | undefined;
  /** The same for an existing watcher, whose client may have lost its permission. */
  refuseWatcher(streamId: number, key: Uint8Array, rangeEnd: Uint8Array): string | undefined;
}

export interface WatchOptions extends OutletOptions {
  readonly rights: WatchRights;
  readonly progressNotifyIntervalMs: number;
  readonly prng: Prng;
}

type CreateRequest = Message<'etcdserverpb.WatchCreateRequest'>;

const FILTER_NO_PUT = 0;
const FILTER_NO_DELETE = 1;
const wentBackReason = 'the cluster went back to a checkpoint: read again, and watch from there';

/** The key that an empty key in a request stands for. */
const FIRST_KEY = new Uint8Array(1);

export class WatchHub {
  readonly #streams = new Map<number, Stream>();
  readonly #watchers = new Watchers();
  readonly #outlet: Outlet;
  readonly #live: Live;
  readonly #catchUp: CatchUp;
  readonly #timers: ProgressTimers;
  readonly #rights: WatchRights;
  #mvcc: Mvcc;
  /** How often the store was restored to a checkpoint. */
  #restores: number;

  constructor(mvcc: Mvcc, options: WatchOptions, restores = 0) {
    this.#rights = options.rights;
    this.#outlet = new Outlet(options);
    this.#live = new Live(this.#watchers, this.#outlet);
    this.#catchUp = new CatchUp(this.#watchers, this.#outlet);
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
    return { streams: this.#streams.size, watchers, unsynced, eventsSent: this.#outlet.eventsSent };
  }

  /** Up to `limit` watchers, those that are furthest behind first. */
  slowest(limit: number): WatcherView[] {
    const { currentRevision } = this.#mvcc;
    const all = [...this.#streams.values()].flatMap(stream => [...stream.watchers.values()]);
    const views = all
      .filter(({ state }) => state !== WatcherState.Cancelled)
      .map(({ stream, group, start, next, state }) => {
        const revision = state === WatcherState.Synced ? currentRevision : next - 1;
        return { stream, group, start, revision, behind: Math.max(0, currentRevision - revision) };
      });
    return views
      .sort((left, right) => right.behind - left.behind)
      .slice(0, limit)
      .map(({ stream, group, start, revision, behind }) => ({
        streamId: stream.id,
        key: group.key,
        rangeEnd: rangeEndBytes(group.to),
        startRevision: start,
        revision,
        behind,
      }));
  }

  /** A client has opened a stream. */
  open(streamId: number): void {
    this.#streams.set(streamId, new Stream(streamId, streamCreditBytes));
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

  /** The client has disconnected: removes the stream and its watchers. Unknown ids are ignored. */
  close(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    this.#streams.delete(streamId);
    this.#outlet.closed(stream);
    this.#timers.remove(stream);
    for (const watcher of stream.watchers.values()) this.#watchers.remove(watcher);
  }

  /** The client has read this many bytes of the stream. */
  credit(streamId: number, bytes: number): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    this.#outlet.taken(stream, bytes);
    this.#watchers.settle(stream);
  }

  /**
   * Users or roles have changed. Delivers the events up to now, then cancels the watchers that may no longer see their
   * keys.
   */
  rightsChanged(): void {
    this.deliver();
    for (const stream of this.#streams.values()) {
      for (const watcher of [...stream.watchers.values()]) {
        if (watcher.state === WatcherState.Cancelled) continue;
        const { key, to } = watcher.group;
        const cancelReason = this.#rights.refuseWatcher(stream.id, key, rangeEndBytes(to));
        if (cancelReason !== undefined) this.#end(stream, watcher, cancelReason);
      }
    }
  }

  /**
   * The store was replaced. Watchers continue where they were. If the state has gone back to a checkpoint, they cannot:
   * the same revisions will come again with other contents. They are then cancelled as if a compaction had overtaken
   * them, which clients can handle, and told the revision from which they can watch again.
   */
  replaceStore(mvcc: Mvcc, restores = 0): void {
    if (restores !== this.#restores) this.#cancelAll(mvcc.currentRevision);
    this.#restores = restores;
    const next = this.#live.next;
    for (const stream of this.#streams.values()) {
      for (const watcher of stream.watchers.values()) {
        if (watcher.state !== WatcherState.Synced) continue;
        this.#watchers.fallBehind(watcher, Math.max(watcher.next, next));
      }
    }
    this.#mvcc.listener = undefined;
    this.#mvcc = mvcc;
    this.#live.restart(mvcc.currentRevision);
    this.#catchUp.restart();
    this.#listen();
  }

  /** Sends the events of the entries that were just applied. */
  deliver(): void {
    this.#live.deliver(this.#mvcc);
  }

  /**
   * Does a bounded part of the catching up, and sends the progress notifications that are due. Returns whether there is
   * more to do at once.
   */
  step(nowMs: number, recordsMax: number): boolean {
    this.deliver();
    const moreDue = this.#timers.due(nowMs, this.#notify);
    return this.#catchUp.step(this.#mvcc, recordsMax) || moreDue;
  }

  #listen(): void {
    this.#mvcc.listener = {
      changed: (main, _sub, tombstone, _slot, record) => this.#live.changed(main, tombstone, record),
    };
  }

  #create(stream: Stream, request: CreateRequest, nowMs: number): void {
    const { currentRevision } = this.#mvcc;
    const key = request.key.length === 0 ? FIRST_KEY : request.key;
    const cancelReason = this.#rights.refuseWatch(stream.id, key, request.range_end) ?? refusal(stream, key, request);
    if (cancelReason !== undefined) {
      const watchId = INVALID_WATCH_ID;
      this.#outlet.answer(stream, currentRevision, { watchId, created: true, canceled: true, cancelReason });
      return;
    }
    const watchId = request.watch_id === 0n ? freeWatchId(stream) : request.watch_id;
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
    const watcher = new Watcher(stream, watchId, group, start, next, request.fragment, request.progress_notify);
    stream.startMax = Math.max(stream.startMax, start);
    this.#outlet.answer(stream, currentRevision, { watchId, created: true });
    this.#watchers.add(watcher, synced);
    if (watcher.progressNotify) {
      stream.notified += 1;
      if (stream.notified === 1) this.#timers.add(stream, nowMs);
    }
  }

  #cancel(stream: Stream, watchId: bigint): void {
    const watcher = stream.watchers.get(watchId);
    if (watcher !== undefined) this.#end(stream, watcher, undefined);
  }

  #end(stream: Stream, watcher: Watcher, cancelReason: string | undefined): void {
    const { currentRevision } = this.#mvcc;
    this.#remove(watcher);
    this.#outlet.answer(stream, currentRevision, { watchId: watcher.id, canceled: true, cancelReason });
  }

  #remove(watcher: Watcher): void {
    const { stream } = watcher;
    this.#watchers.remove(watcher);
    if (!watcher.progressNotify) return;
    stream.notified -= 1;
    if (stream.notified === 0) this.#timers.remove(stream);
  }

  /** Cancels all watchers because the state has gone back to `revision`. */
  #cancelAll(revision: number): void {
    for (const stream of this.#streams.values()) {
      for (const watcher of [...stream.watchers.values()]) {
        if (watcher.state === WatcherState.Cancelled) this.#remove(watcher);
        else this.#endAsWentBack(watcher, revision);
      }
      stream.startMax = 0;
    }
  }

  /** Names a compact revision, from which the client can watch again without missing anything. */
  #endAsWentBack(watcher: Watcher, revision: number): void {
    this.#remove(watcher);
    const notice = { watchId: watcher.id, compactRevision: revision + 1, cancelReason: wentBackReason };
    this.#outlet.answer(watcher.stream, revision, { ...notice, canceled: true });
  }

  /** Answers only if all the stream's watchers are synced. Otherwise the client has to ask again, as with etcd. */
  #progress(stream: Stream): void {
    const { currentRevision } = this.#mvcc;
    if (stream.watchers.size === 0 || stream.unsynced.size > 0 || stream.cancelled > 0) return;
    if (stream.startMax > currentRevision) {
      // The watcher with the latest start may have been removed.
      stream.startMax = 0;
      for (const { start } of stream.watchers.values()) stream.startMax = Math.max(stream.startMax, start);
      if (stream.startMax > currentRevision) return;
    }
    this.#outlet.answer(stream, currentRevision, { watchId: INVALID_WATCH_ID });
  }

  /** Sends a progress notification to the stream's watchers that have had no event since the last one. */
  readonly #notify = (stream: Stream): void => {
    const { currentRevision } = this.#mvcc;
    const body = this.#outlet.body(currentRevision, [], 0, 0);
    for (const watcher of stream.watchers.values()) {
      if (!watcher.progressNotify) continue;
      const quiet = !watcher.active && watcher.state === WatcherState.Synced && watcher.start <= currentRevision;
      if (quiet) this.#outlet.collect(watcher, body.length);
      watcher.active = false;
    }
    this.#outlet.fanOut(body, 0);
  };
}

/** The reason why a watcher cannot be created; undefined if it can. */
function refusal(stream: Stream, key: Uint8Array, request: CreateRequest): WatchCancelReason | undefined {
  if (request.start_revision < 0n) return WatchCancelReason.NegativeStart;
  const to = rangeEndOf(request.range_end);
  if (to !== undefined && to !== null && compareBytes(key, to) >= 0) return WatchCancelReason.EmptyRange;
  const taken = request.watch_id !== 0n && stream.watchers.has(request.watch_id);
  return taken ? WatchCancelReason.DuplicateId : undefined;
}

/** The range_end that encodes `to`. */
function rangeEndBytes(to: RangeEnd): Uint8Array {
  if (to === undefined) return EMPTY_BYTES;
  return to ?? FIRST_KEY;
}

/** The next free watch id. Ids are not used again. */
function freeWatchId(stream: Stream): bigint {
  while (stream.watchers.has(stream.nextWatchId)) stream.nextWatchId += 1n;
  stream.nextWatchId += 1n;
  return stream.nextWatchId - 1n;
}
