/** The public side of a mirror: its reads and listeners. The follower keeps its map up to date. */

import { BYTES, mustBe } from '../../runtime/value-rules.js';
import { GrpcCode } from '../../wire/errors.js';
import { CALL_OPTIONS, checkArgument, checkOptions, invalidArgument } from '../arguments.js';
import { runCall } from '../call.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from '../channel.js';
import { withText } from '../display.js';
import type { Namespace } from '../kv/namespace.js';
import type { Bytes, Range } from '../kv/ranges.js';
import type { KeyValue } from '../kv/results.js';
import { readLimits } from '../retry/steps.js';
import { Scope } from '../scope.js';
import { defineText } from '../text.js';
import type { KeyMap } from './key-map.js';
import { type KeyChange, MirrorFollower } from './mirror-follower.js';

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

/**
 * A read-only local map of a range, which follows the store. It always equals the range at {@link Mirror.revision},
 * and resumes there after a reconnect. It loads the range again only after a compaction or restore. It keeps the process
 * alive until it is closed.
 *
 * @example
 * using services = await client.mirror({ prefix: 'services/' });
 * services.onChange(changes => console.log(changes.map(({ key }) => key)));
 * await client.put('services/a', 'up');
 * await services.sync();
 * console.log(services.get('services/a')?.value); // up
 */
export class Mirror implements Iterable<[string, KeyValue]>, Disposable {
  readonly #channel: Channel;
  readonly #follower: MirrorFollower;
  readonly #listeners = new Set<{ readonly listener: (changes: readonly MirrorChange[]) => void }>();
  readonly #lost = new AbortController();

  private constructor(channel: Channel, namespace: Namespace, range: Range) {
    this.#channel = channel;
    this.#follower = new MirrorFollower(channel, namespace, range, {
      onChanges: changes => this.#notify(changes),
      onFailure: error => this.#lost.abort(error),
    });
  }

  /**
   * Loads a range and starts to follow it. Applications call `client.mirror()` instead.
   *
   * @internal
   */
  static async open(channel: Channel, namespace: Namespace, range: Range, options?: CallOptions): Promise<Mirror> {
    checkOptions(options, CALL_OPTIONS);
    const mirror = new Mirror(channel, namespace, range);
    const scope = new Scope(clockOf(channel), options);
    try {
      await mirror.#follower.start({ signal: scope.signal, ...readLimits(channel, options) });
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
    return this.#follower.revision;
  }

  /** Whether the mirror has a watch, and its last check has reached a quorum. False during an outage and after the end. */
  get isConnected(): boolean {
    return this.#follower.isConnected;
  }

  /**
   * The last time at which the mirror was known to be current, as `Date.now()` gives it: the map has every write that was
   * acknowledged before then. The mirror checks that every 5 s, and {@link Mirror.sync} does too.
   *
   * @example
   * const isReady = Date.now() - mirror.confirmedAt < 15_000;
   */
  get confirmedAt(): number {
    this.#follower.isConfirmationUsed = true;
    return this.#follower.confirmedAtMs;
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
   * Waits until the mirror has every write that any client had acknowledged before this call. It reads one key, and
   * not the range, except from `etcd grpc-proxy` and from etcd before 3.4.25 and 3.5.8.
   *
   * @param options - Abort signal and timeout. Without them, the client's `timeoutMs` applies to each request and wait.
   * @throws {@link EtcdError} if the mirror is closed or lost, or the timeout elapses.
   */
  sync(options?: CallOptions): Promise<void> {
    return runCall(this.#channel, options, () => this.#sync(options));
  }

  /** Stops following the store. The map keeps its last state. */
  close(): void {
    this.#follower.stop(new EtcdError(GrpcCode.Canceled, 'the mirror is closed'));
  }

  /** Closes the mirror at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  #readPairs(): KeyMap {
    this.lost.throwIfAborted();
    return this.#follower.pairs;
  }

  #notify(keyChanges: readonly KeyChange[]): void {
    if (keyChanges.length === 0 || this.#listeners.size === 0) return;
    const changes = keyChanges.map(toMirrorChange);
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
    const scope = new Scope(clockOf(this.#channel), options, this.#follower.stopped);
    try {
      await this.#follower.sync({ signal: scope.signal, ...readLimits(this.#channel, options) });
    } finally {
      scope.end();
    }
  }
}

function toMirrorChange(change: KeyChange): MirrorChange {
  defineText(change, 'key', change.keyBytes);
  return withText(change as MirrorChange);
}
