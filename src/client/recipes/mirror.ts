/**
 * A local copy of a range.
 *
 *   choose a revision -> watch from the next one -> load the range at it -> apply the events until the watch ends
 *
 * The watch never reconnects, because a replaced cluster can have the same id and revision but other keys. The mirror
 * starts again at its own revision instead, so that it skips no event. After a compaction, a restore or a stalled watch
 * it starts at the store's revision.
 *
 * Invariant: between two turns of the event loop, and in every listener, the map equals the range at `revision`. A
 * revision is applied as a whole, and a load replaces the map only when it is complete.
 */

import { equalBytes } from '../../base/bytes.js';
import type { Clock } from '../../runtime/clock.js';
import { BYTES, mustBe } from '../../runtime/value-rules.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { CALL_OPTIONS, checkArgument, checkOptions, invalidArgument } from '../arguments.js';
import { withCallerStack } from '../call.js';
import { type CallOptions, EtcdError } from '../channel.js';
import { withText } from '../display.js';
import { ClusterChangedError } from '../errors.js';
import { type Bytes, copyRange, type Range } from '../kv/ranges.js';
import type { RangeOptions } from '../kv/requests.js';
import type { KeyValue, RangeResult } from '../kv/results.js';
import { type RetryPolicy, retryLimits, retryTransient } from '../retry/steps.js';
import { orAborted, Scope } from '../scope.js';
import { defineText } from '../text.js';
import type { Watch, WatchBatch, WatchOptions } from '../watch/watch.js';
import { KeyMap } from './key-map.js';

/** The change of one key in a {@link Mirror}. */
export interface MirrorChange {
  /**
   * The key, as text.
   *
   * @throws {@link KvorumError} with the code `KVORUM_INVALID_UTF8` if the key is not UTF-8. Use `keyBytes` then.
   */
  readonly key: string;
  /** The key, as bytes. */
  readonly keyBytes: Uint8Array;
  /** The new key-value pair, or undefined if the key was deleted. */
  readonly current: KeyValue | undefined;
  /** The pair that the mirror had before, or undefined if the key is new. */
  readonly previous: KeyValue | undefined;
}

/** The part of EtcdClient that a mirror needs. */
interface MirrorClient {
  getAll(range: Range, options: RangeOptions): Promise<RangeResult>;
  streamWithRetries(range: Range, policy: RetryPolicy, revision: number): AsyncIterable<KeyValue>;
  watch(range: Range, options: WatchOptions): Watch;
}

/** How long `sync` waits for a watch that delivers nothing, before it loads the range from a server that responds. */
const STALL_TIMEOUT_MS = 5_000;

/**
 * A read-only local map of a range, which follows the store. It always equals the range at {@link Mirror.revision},
 * and loads the range again after a reconnect, compaction or restore. It keeps the process alive until it is closed.
 *
 * @example
 * using services = await client.mirror({ prefix: 'services/' });
 * services.onChange(changes => console.log(changes.map(({ key }) => key)));
 * await client.put('services/a', 'up');
 * await services.sync();
 * console.log(services.get('services/a')?.value); // up
 */
export class Mirror implements Iterable<[string, KeyValue]>, Disposable {
  readonly #client: MirrorClient;
  readonly #clock: Clock;
  readonly #range: Range;
  readonly #listeners = new Set<{ readonly listener: (changes: readonly MirrorChange[]) => void }>();
  /** Aborted when the mirror is closed or has failed. */
  readonly #stop = new AbortController();
  readonly #lost = new AbortController();
  #pairs = new KeyMap();
  #revision = 0;
  /** The watch that follows the last load. Undefined during a load. */
  #watch: Watch | undefined;
  /** Whether the next load is at `#revision`, rather than at the store's revision. */
  #canResume = false;
  /** Wake the calls of `sync` after the next batch or load. */
  readonly #waiters = new Set<() => void>();

  private constructor(client: MirrorClient, clock: Clock, range: Range) {
    this.#client = client;
    this.#clock = clock;
    this.#range = copyRange(range);
  }

  /**
   * Loads a range and starts to follow it. Applications call `client.mirror()` instead.
   *
   * @internal
   */
  static async open(client: MirrorClient, clock: Clock, range: Range, options?: CallOptions): Promise<Mirror> {
    checkOptions(options, CALL_OPTIONS);
    const mirror = new Mirror(client, clock, range);
    const scope = new Scope(clock, options);
    try {
      void mirror.#follow(await mirror.#load({ signal: scope.signal, ...retryLimits(options) }));
      return mirror;
    } catch (error) {
      mirror.close();
      throw error;
    } finally {
      scope.end();
    }
  }

  /**
   * The number of keys.
   *
   * @throws The reason of {@link Mirror.lost}, if the mirror is lost.
   */
  get size(): number {
    return this.#readPairs().size;
  }

  /** The revision at which the store's range equals this map. It decreases only after the store was restored. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * A signal that is aborted when the mirror can no longer follow the store, for example because the client was closed
   * or a permission was revoked. Every read then throws its reason. {@link Mirror.close} does not abort it.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Looks up a key without a request.
   *
   * @param key - The entire key, including the prefix of the range.
   * @returns The key-value pair, or undefined if the mirror does not have the key.
   * @throws The reason of {@link Mirror.lost}, if the mirror is lost.
   */
  get(key: Bytes): KeyValue | undefined {
    return this.#readPairs().get(checkArgument(key, 'key', BYTES));
  }

  /**
   * Checks for a key without a request.
   *
   * @param key - The entire key, including the prefix of the range.
   * @returns True if the mirror has the key.
   * @throws The reason of {@link Mirror.lost}, if the mirror is lost.
   */
  has(key: Bytes): boolean {
    return this.get(key) !== undefined;
  }

  /**
   * Iterates over the key-value pairs as they are now. Later changes do not affect the iteration.
   *
   * @returns The pairs in ascending key order.
   * @throws The reason of {@link Mirror.lost}, if the mirror is lost.
   */
  values(): IterableIterator<KeyValue> {
    return this.#readPairs().sorted().values();
  }

  /**
   * Iterates over the keys as they are now.
   *
   * @returns The keys in ascending order.
   * @throws The reason of {@link Mirror.lost}, if the mirror is lost.
   * @throws {@link KvorumError} with the code `KVORUM_INVALID_UTF8` if a key is not UTF-8. Use `values()` then.
   */
  keys(): IterableIterator<string> {
    return Array.from(this.values(), kv => kv.key).values();
  }

  /**
   * Iterates over the entries as they are now.
   *
   * @returns `[key, pair]` for each key, in ascending key order.
   * @throws The reason of {@link Mirror.lost}, if the mirror is lost.
   * @throws {@link KvorumError} with the code `KVORUM_INVALID_UTF8` if a key is not UTF-8. Use `values()` then.
   */
  entries(): IterableIterator<[string, KeyValue]> {
    return Array.from(this.values(), (kv): [string, KeyValue] => [kv.key, kv]).values();
  }

  /** Iterates like {@link Mirror.entries}. */
  [Symbol.iterator](): IterableIterator<[string, KeyValue]> {
    return this.entries();
  }

  /**
   * Calls a listener after each change of the map, with all changes of one revision or of one reload. A listener that
   * throws causes an unhandled rejection, and does not affect the mirror.
   *
   * @param listener - Receives the changes. The map already contains them.
   * @returns A function that removes the listener.
   */
  onChange(listener: (changes: readonly MirrorChange[]) => void): () => void {
    if (typeof listener !== 'function') throw invalidArgument(`listener ${mustBe('a function', listener)}`);
    const registration = { listener };
    this.#listeners.add(registration);
    return () => void this.#listeners.delete(registration);
  }

  /**
   * Waits until the mirror has every write that any client had acknowledged before this call. It costs the server about
   * as much as a read of the range.
   *
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the mirror is closed or lost, or the timeout elapses.
   */
  sync(options?: CallOptions): Promise<void> {
    return withCallerStack(this.#sync(options), options);
  }

  /** Stops following the store. The map keeps its last state. */
  close(): void {
    this.#stop.abort(new EtcdError(GrpcCode.Canceled, 'the mirror is closed'));
  }

  /** Closes the mirror at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  #readPairs(): KeyMap {
    this.lost.throwIfAborted();
    return this.#pairs;
  }

  async #follow(first: Watch): Promise<void> {
    const { signal } = this.#stop;
    try {
      for (let watch = first; ; watch = await this.#load({ signal, hasResponded: true })) {
        try {
          for await (const batch of watch.batches()) this.#apply(batch);
        } catch (error) {
          if (!isHistoryLost(error)) throw error;
          this.#canResume = false;
        }
        this.#watch = undefined;
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#stop.abort(error);
      this.#lost.abort(error);
    }
  }

  /** Replaces the map, and returns the watch that continues from there. */
  async #load(policy: RetryPolicy): Promise<Watch> {
    for (; ; this.#canResume = false) {
      let watch: Watch | undefined;
      try {
        watch = await retryTransient(this.#clock, Method.Watch, policy, options => this.#startWatch(options));
        const revision = await watch.created;
        const pairs = new KeyMap();
        for await (const kv of this.#client.streamWithRetries(this.#range, policy, revision)) pairs.set(kv);
        // Only a watch that has lasted through the load shows that all keys come from one store.
        if (!watch.isConnected) continue;
        const changes = this.#listeners.size > 0 ? listChanges(this.#pairs, pairs) : [];
        this.#pairs = pairs;
        this.#revision = revision;
        this.#watch = watch.followFailovers();
        this.#canResume = true;
        this.#notify(changes);
        this.#wakeWaiters();
        return watch;
      } catch (error) {
        policy.signal.throwIfAborted();
        if (!isHistoryLost(error)) throw error;
      } finally {
        if (this.#watch !== watch) watch?.cancel();
      }
    }
  }

  /** Returns a created watch. The read comes first even if the revision is known, because it finds a healthy server. */
  async #startWatch(options: CallOptions): Promise<Watch> {
    const { revision } = await this.#client.getAll(this.#range, { countOnly: true, ...options });
    const startRevision = (this.#canResume ? this.#revision : revision) + 1;
    const watch = this.#client.watch(this.#range, { startRevision, progressNotify: true, signal: this.#stop.signal });
    const scope = new Scope(this.#clock, options);
    try {
      await orAborted(watch.created, scope.signal);
      return watch.endAtReconnect();
    } catch (error) {
      watch.cancel();
      throw error;
    } finally {
      scope.end();
    }
  }

  #apply({ events, isProgress, revision: progressRevision }: WatchBatch): void {
    let changes: MirrorChange[] = [];
    for (const [at, { type, kv, revision }] of events.entries()) {
      // `sync` may have advanced the revision past changes that cancel each other.
      if (revision <= this.#revision) continue;
      if (changes.length === 0 && this.#stop.signal.aborted) return;
      const previous = this.#pairs.get(kv.keyBytes);
      if (type === 'delete') this.#pairs.delete(kv.keyBytes);
      const current = type === 'put' ? this.#pairs.set(kv) : undefined;
      // The bytes of `kv` would retain its entire response.
      changes.push(toChange(current ?? previous ?? kv, current, previous));
      if (events[at + 1]?.revision === revision) continue;
      this.#revision = revision;
      this.#notify(changes);
      changes = [];
    }
    if (isProgress) this.#revision = Math.max(this.#revision, progressRevision);
    this.#wakeWaiters();
  }

  #notify(changes: readonly MirrorChange[]): void {
    if (changes.length === 0) return;
    for (const { listener } of [...this.#listeners]) {
      try {
        listener(changes);
      } catch (error) {
        void Promise.reject(error);
      }
    }
  }

  async #sync(options: CallOptions | undefined): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    const scope = new Scope(this.#clock, options, this.#stop.signal);
    const policy = { signal: scope.signal, ...retryLimits(options) };
    const earlierWatch = this.#watch;
    try {
      while (!(await this.#catchUp(policy, earlierWatch))) {
        if (this.#watch === undefined) await this.#waitForProgress(scope.signal);
      }
    } finally {
      scope.end();
    }
  }

  /**
   * Returns false if the range is being loaded again meanwhile.
   *
   * Old servers answer a progress request too early, and proxies not at all, so a read finds the target instead: the
   * range's last put and its number of keys. A map that has that put has all keys of the target with their values. If
   * it also has no more keys, it equals the target.
   */
  async #catchUp(policy: RetryPolicy, earlierWatch: Watch | undefined): Promise<boolean> {
    const watch = this.#watch;
    const known = this.#revision;
    const { signal } = policy;
    const lastPut = { minModRevision: known + 1, sortBy: 'modRevision', descending: true, limit: 1 } as const;
    const read = (options: CallOptions) => this.#client.getAll(this.#range, { ...lastPut, keysOnly: true, ...options });
    const { revision, count, kvs } = await retryTransient(this.#clock, Method.KvRange, policy, read);
    // The watch may follow another store than the one that has responded. Requiring the current connection of a watch
    // that is newer than the call would let frequent failovers starve it.
    const isOtherStore = revision < known || (watch === earlierWatch ? !watch?.isCurrent : !watch?.isConnected);
    while (watch !== undefined && this.#watch === watch) {
      if (!isOtherStore) {
        const isEqual = this.#revision >= (kvs[0]?.modRevision ?? 0) && this.#pairs.size === count;
        if (isEqual || this.#revision >= revision) {
          this.#revision = Math.max(this.#revision, revision);
          return true;
        }
        if (await this.#waitForProgress(signal)) continue;
        this.#canResume = false;
      }
      // `#follow` loads the range when its watch ends.
      if (this.#watch === watch) this.#watch = undefined;
      watch.cancel();
    }
    return false;
  }

  /** Waits for the next batch or load. Returns false after `STALL_TIMEOUT_MS`. */
  async #waitForProgress(signal: AbortSignal): Promise<boolean> {
    let wake = (): void => {};
    const progress = new Promise<void>(resolve => {
      wake = resolve;
    });
    const wait = new Scope(this.#clock, { signal, timeoutMs: STALL_TIMEOUT_MS });
    this.#waiters.add(wake);
    await orAborted(progress, wait.signal).catch(() => {});
    this.#waiters.delete(wake);
    wait.end();
    signal.throwIfAborted();
    return !wait.signal.aborted;
  }

  #wakeWaiters(): void {
    for (const wake of this.#waiters) wake();
  }
}

/** Returns true if the revision of a read or watch is compacted, or belongs to a store that was restored or replaced. */
function isHistoryLost(error: unknown): boolean {
  return error instanceof ClusterChangedError || (error instanceof EtcdError && error.code === GrpcCode.OutOfRange);
}

function toChange({ keyBytes }: KeyValue, current: KeyValue | undefined, previous: KeyValue | undefined): MirrorChange {
  const change = { keyBytes, current, previous };
  defineText(change, 'key', keyBytes);
  return withText(change as MirrorChange);
}

function listChanges(before: KeyMap, after: KeyMap): MirrorChange[] {
  const changes: MirrorChange[] = [];
  for (const previous of before.sorted()) {
    if (after.get(previous.keyBytes) === undefined) changes.push(toChange(previous, undefined, previous));
  }
  for (const current of after.sorted()) {
    const previous = before.get(current.keyBytes);
    // Revisions repeat after a restore.
    const isSame = previous?.modRevision === current.modRevision && equalBytes(previous.valueBytes, current.valueBytes);
    if (!isSame) changes.push(toChange(current, current, previous));
  }
  return changes;
}
