/**
 * Keeps the map of a mirror equal to its range.
 *
 *   read the store's revision -> watch from the next one -> load the range at it -> apply the events until the watch ends
 *
 * The watch never reconnects by itself, because a replaced cluster can have the same id and revision but other keys. The
 * follower starts a new watch after its own revision, and keeps the map if it matches the store at that revision. After a
 * compaction or a restore it loads the range again.
 *
 * The map is current once it has reached the revision of a linearizable read. If the last writes were outside the range,
 * only a progress notification shows that, or a summary on servers whose notifications are not exact.
 *
 * Invariant: between two turns of the event loop, and in `onChanges`, the map equals the range at `revision`. A revision
 * is applied as a whole, and a load replaces the map only when it is complete.
 */
import { type Clock, sleep } from '../../runtime/clock.js';
import { createDeferred, type Deferred } from '../../runtime/deferred.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from '../channel.js';
import { ClusterChangedError } from '../errors.js';
import type { Namespace } from '../kv/namespace.js';
import { streamRange } from '../kv/range-stream.js';
import type { Range } from '../kv/ranges.js';
import type { KeyValue } from '../kv/results.js';
import { isSameWrite } from '../kv/same-write.js';
import { type RetryPolicy, retryTransient } from '../retry/steps.js';
import { orAborted, Scope } from '../scope.js';
import { Watch, type WatchBatch } from '../watch/watch.js';
import { KeyMap } from './key-map.js';
import { MirrorReads } from './mirror-reads.js';

/** The change of one key. A deleted key has no `current`, and a new one no `previous`. */
export interface KeyChange {
  readonly keyBytes: Uint8Array;
  readonly current: KeyValue | undefined;
  readonly previous: KeyValue | undefined;
}

interface FollowerListener {
  /** Receives the changes of one revision or of one load. */
  onChanges(changes: readonly KeyChange[]): void;
  /** Receives the error after which the follower has stopped. */
  onFailure(error: unknown): void;
}

/** A watch whose events continue the map. */
interface Feed {
  readonly watch: Watch;
  /** The number of progress requests, and of those that may have their response. */
  requested: number;
  answered: number;
  /** The revision that the latest request should report. */
  requestedRevision: number;
  hasExactProgress?: boolean;
}

/** The limits of one attempt to catch up. A background check is internal. */
type CatchUpLimits = Required<CallOptions> & { readonly isInternal?: boolean };

/** The pause between two background checks, and the timeout of their requests. */
const CHECK_INTERVAL_MS = 5_000;

export class MirrorFollower {
  pairs = new KeyMap();
  revision = 0;
  /** The wall-clock time of the latest read whose revision the map has reached. */
  confirmedAtMs = 0;
  /** Whether the application reads `confirmedAtMs`. Otherwise a background check is not worth a scan of the range. */
  isConfirmationUsed = false;
  readonly #clock: Clock;
  readonly #reads: MirrorReads;
  readonly #listener: FollowerListener;
  readonly #stop = new AbortController();
  /** Undefined between two watches. */
  #feed: Feed | undefined;
  /** The cluster in which the next watch may start after `revision`. Undefined if that history is lost. */
  #clusterId: bigint | undefined;
  #hasCheckFailed = false;
  /** Resolved by the next batch, loaded key or change of the feed. */
  #activity: Deferred | undefined;

  /** Throws a TypeError for an invalid range. */
  constructor(channel: Channel, namespace: Namespace, range: Range, listener: FollowerListener) {
    this.#clock = clockOf(channel);
    this.#reads = new MirrorReads(channel, namespace, range);
    this.#listener = listener;
  }

  /** Aborted when the follower has stopped. */
  get stopped(): AbortSignal {
    return this.#stop.signal;
  }

  get isConnected(): boolean {
    return this.#feed?.watch.isConnected === true && !this.#hasCheckFailed;
  }

  /** Loads the range, and follows it from then on. */
  async start(policy: RetryPolicy): Promise<void> {
    void this.#follow(await this.#connect(policy));
    void this.#checkRegularly();
  }

  stop(reason: unknown): void {
    this.#stop.abort(reason);
  }

  /** Waits until the map has every write that was acknowledged before the call. */
  sync(policy: RetryPolicy): Promise<void> {
    // Requiring the current connection of a feed that is newer than the call would let frequent failovers starve it.
    const earlierFeed = this.#feed;
    return retryTransient(this.#clock, Method.KvRange, policy, limits => this.#catchUp(limits, earlierFeed));
  }

  async #follow(first: Watch): Promise<void> {
    const signal = this.stopped;
    try {
      for (let watch = first; ; watch = await this.#connect({ signal, hasResponded: true })) {
        try {
          for await (const batch of watch.batches()) this.#apply(batch);
        } catch (error) {
          if (!isHistoryLost(error)) throw error;
          this.#clusterId = undefined;
        }
        this.#dropFeed();
      }
    } catch (error) {
      if (signal.aborted) return;
      this.stop(error);
      this.#listener.onFailure(error);
    }
  }

  /** Returns a watch that continues the map, which it loads if necessary. */
  async #connect(policy: RetryPolicy): Promise<Watch> {
    for (;;) {
      let watch: Watch | undefined;
      try {
        const started = await retryTransient(this.#clock, Method.Watch, policy, limits => this.#startWatch(limits));
        watch = started.watch;
        const revision = await watch.created;
        const pairs = this.#clusterId === undefined ? await this.#load(revision, policy) : await this.#verify(policy);
        // Only a watch that has lasted through the reads shows that they come from the store that it follows.
        if (pairs === undefined || !watch.isConnected) continue;
        const changes = pairs === this.pairs || this.revision === 0 ? [] : listChanges(this.pairs, pairs);
        this.pairs = pairs;
        this.revision = revision;
        this.#feed = { watch: watch.followFailovers(), requested: 0, answered: 0, requestedRevision: 0 };
        this.#clusterId = started.store.clusterId;
        this.#hasCheckFailed = false;
        if (revision === started.store.revision) this.#confirm(started.readAtMs);
        this.#listener.onChanges(changes);
        this.#noteActivity();
        return watch;
      } catch (error) {
        policy.signal.throwIfAborted();
        if (!isHistoryLost(error)) throw error;
        this.#clusterId = undefined;
      } finally {
        if (this.#feed?.watch !== watch) watch?.cancel();
      }
    }
  }

  /** Returns a created watch. The read comes first even if the revision is known, because it finds a healthy server. */
  async #startWatch(limits: CallOptions) {
    const readAtMs = this.#clock.wallMs();
    const store = await this.#reads.readState(limits);
    if (store.clusterId !== this.#clusterId || store.revision < this.revision) this.#clusterId = undefined;
    const startRevision = (this.#clusterId === undefined ? store.revision : this.revision) + 1;
    const options = { startRevision, progressNotify: true, signal: this.stopped };
    const { channel, namespace, range } = this.#reads;
    const watch = new Watch(channel, range, options, namespace, true);
    const scope = new Scope(this.#clock, limits);
    try {
      await orAborted(watch.created, scope.signal);
      return { watch: watch.endAtReconnect(), store, readAtMs };
    } catch (error) {
      watch.cancel();
      throw error;
    } finally {
      scope.end();
    }
  }

  /** Returns the map if the store has the same history. */
  async #verify(policy: RetryPolicy): Promise<KeyMap | undefined> {
    const matches = (limits: CallOptions) => this.#reads.matches(this.pairs, this.revision, limits);
    if (await retryTransient(this.#clock, Method.KvRange, policy, matches)) return this.pairs;
    this.#clusterId = undefined;
    return undefined;
  }

  async #load(revision: number, policy: RetryPolicy): Promise<KeyMap> {
    const pairs = new KeyMap();
    const { channel, namespace, range } = this.#reads;
    for await (const kv of streamRange(channel, namespace, range, { revision }, policy)) {
      pairs.set(kv);
      this.#noteActivity();
    }
    return pairs;
  }

  #apply({ events, isProgress, revision: progressRevision }: WatchBatch): void {
    let changes: KeyChange[] = [];
    for (const [at, { type, kv, revision }] of events.entries()) {
      // A summary may have advanced the revision past changes that cancel each other.
      if (revision <= this.revision) continue;
      if (changes.length === 0 && this.stopped.aborted) return;
      const previous = this.pairs.get(kv.keyBytes);
      if (type === 'delete') this.pairs.delete(kv.keyBytes);
      const current = type === 'put' ? this.pairs.set(kv) : undefined;
      // The bytes of `kv` would retain its entire response.
      changes.push({ keyBytes: (current ?? previous ?? kv).keyBytes, current, previous });
      if (events[at + 1]?.revision === revision) continue;
      this.revision = revision;
      this.#listener.onChanges(changes);
      changes = [];
    }
    if (isProgress) this.revision = Math.max(this.revision, progressRevision);
    if (isProgress && this.#feed !== undefined && this.#feed.answered < this.#feed.requested) this.#feed.answered += 1;
    this.#noteActivity();
  }

  /** Renews `confirmedAtMs`. That also keeps the revision of a quiet range ahead of compactions. */
  async #checkRegularly(): Promise<void> {
    const limits = { signal: this.stopped, timeoutMs: CHECK_INTERVAL_MS, isInternal: true };
    while (!this.stopped.aborted) {
      try {
        await sleep(this.#clock, CHECK_INTERVAL_MS, { signal: this.stopped, ref: false });
        await this.#waitUntil(() => this.#feed !== undefined, limits);
        await this.#catchUp(limits);
      } catch {
        this.#hasCheckFailed = true;
      }
    }
  }

  /** Waits until the map is current. It replaces `earlierFeed` if that is on another connection than the read. */
  async #catchUp(limits: CatchUpLimits, earlierFeed?: Feed): Promise<void> {
    for (;;) {
      const feed = this.#feed;
      const known = this.revision;
      const readAtMs = this.#clock.wallMs();
      const { clusterId, revision } = await this.#reads.readState(limits);
      this.#hasCheckFailed = false;
      if (feed !== undefined && feed === this.#feed) {
        if (clusterId !== this.#clusterId || revision < known) this.#clusterId = undefined;
        const isConnected = feed === earlierFeed ? feed.watch.isCurrent : feed.watch.isConnected;
        if (this.#clusterId !== undefined && isConnected) await this.#reach(revision, feed, limits);
        else this.#dropFeed();
        if (feed === this.#feed && this.revision >= revision) return this.#confirm(readAtMs);
        if (feed === this.#feed && limits.isInternal === true) return;
      }
      await this.#waitUntil(() => this.#feed !== undefined, limits);
    }
  }

  /** Waits until the map has `revision`, or `feed` has ended. Returns earlier if the summary is unwanted or compacted. */
  async #reach(revision: number, feed: Feed, limits: CatchUpLimits): Promise<void> {
    const isOver = (): boolean => this.revision >= revision || feed !== this.#feed;
    if (isOver()) return;
    feed.hasExactProgress ??= await this.#reads.hasExactProgress(limits);
    if (feed.hasExactProgress && !isOver()) {
      // Concurrent calls that have read the same revision share a request.
      if (revision > feed.requestedRevision) {
        feed.requestedRevision = revision;
        feed.requested += 1;
        feed.watch.requestProgress();
      }
      const request = feed.requested;
      await this.#waitUntil(() => isOver() || feed.answered >= request, limits);
    }
    // `etcd grpc-proxy` reports no progress beyond the last event.
    if (isOver() || (limits.isInternal === true && !this.isConfirmationUsed)) return;
    const summary = await this.#reads
      .readSummary(revision, this.revision + 1, limits)
      .catch(error => (isHistoryLost(error) ? undefined : Promise.reject(error)));
    if (summary === undefined) return;
    const isEqual = (): boolean =>
      this.revision >= (summary.kvs[0]?.modRevision ?? 0) && this.pairs.size === summary.count;
    await this.#waitUntil(() => isOver() || isEqual(), limits);
    if (!isOver()) this.revision = revision;
  }

  /**
   * Waits for a condition of the map or the feed. If nothing arrives within the timeout, it gives up the stalled feed and
   * rejects. A background check has no timeout, because a new watch on a slow link would never catch up either.
   */
  async #waitUntil(isMet: () => boolean, { signal, timeoutMs, isInternal }: CatchUpLimits): Promise<void> {
    while (!isMet()) {
      const wait = new Scope(this.#clock, isInternal === true ? { signal } : { signal, timeoutMs });
      this.#activity ??= createDeferred();
      try {
        await orAborted(this.#activity.promise, wait.signal);
      } catch (error) {
        if (!signal.aborted) this.#dropFeed(true);
        throw error;
      } finally {
        wait.end();
      }
    }
  }

  /** Ends the watch, after which `#follow` starts the next one. */
  #dropFeed(isStalled = false): void {
    if (isStalled) this.#feed?.watch.retireStream();
    this.#feed?.watch.cancel();
    this.#feed = undefined;
    this.#noteActivity();
  }

  #confirm(readAtMs: number): void {
    this.confirmedAtMs = Math.max(this.confirmedAtMs, readAtMs);
  }

  #noteActivity(): void {
    this.#activity?.resolve();
    this.#activity = undefined;
  }
}

/** Returns true if the revision of a read or watch is compacted, or belongs to a store that was restored or replaced. */
function isHistoryLost(error: unknown): boolean {
  return error instanceof ClusterChangedError || (error instanceof EtcdError && error.code === GrpcCode.OutOfRange);
}

function listChanges(before: KeyMap, after: KeyMap): KeyChange[] {
  const changes: KeyChange[] = [];
  for (const previous of before.sorted()) {
    const { keyBytes } = previous;
    if (after.get(keyBytes) === undefined) changes.push({ keyBytes, current: undefined, previous });
  }
  for (const current of after.sorted()) {
    const previous = before.get(current.keyBytes);
    if (!isSameWrite(current, previous)) changes.push({ keyBytes: current.keyBytes, current, previous });
  }
  return changes;
}
