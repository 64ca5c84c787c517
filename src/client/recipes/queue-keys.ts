/**
 * Removes the keys of locks and elections that are attached to a caller's lease. That lease may live forever, and so
 * would a key that a failed call has left in a queue.
 *
 * Calls with the same name and lease share a key, so a client tracks each key once:
 *
 *   - A key is removed when its last call has ended. The removal is retried in the background.
 *   - A new call first completes a removal that has begun. It then creates the key again, at a revision that a delayed
 *     delete request does not match.
 *   - A request to create the key that had no response may still arrive, even after the removal, and no comparison can
 *     reject it. The key is then watched, and removed again if it appears.
 */
import { bytesToHex } from '../../base/bytes.js';
import { type Channel, clockOf } from '../channel.js';
import { Scope } from '../scope.js';
import { leave, type QueueStore, readFirst, retryingStore, waitForEvent } from './queue.js';

/** How long a request without a response may be in flight. Linux retransmits TCP data for about as long. */
const LATE_REQUEST_MS_MAX = 15 * 60_000;

/** The keys that a client's calls use, or that it still has to remove. */
export class QueueKeys {
  readonly #channel: Channel;
  readonly #keys = new Map<string, TrackedKey>();

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Registers a call that uses `key`. The call must end with `TrackedKey.close`. */
  open(key: Uint8Array): TrackedKey {
    const name = bytesToHex(key);
    const tracked = this.#keys.get(name) ?? new TrackedKey(this.#channel, key, () => this.#keys.delete(name));
    this.#keys.set(name, tracked);
    tracked.open();
    return tracked;
  }
}

export class TrackedKey {
  readonly #channel: Channel;
  readonly #key: Uint8Array;
  readonly #forget: () => void;
  #calls = 0;
  /** The create revision of the key, if a call has seen it. */
  #revision: number | undefined;
  /** The create revisions whose removal has begun and is not confirmed. */
  readonly #removing = new Set<number>();
  /** Set if a request to create the key had an unknown outcome. */
  #mayAppearUntilMs: number | undefined;
  #cleanup: Scope | undefined;

  constructor(channel: Channel, key: Uint8Array, forget: () => void) {
    this.#channel = channel;
    this.#key = key;
    this.#forget = forget;
  }

  open(): void {
    this.#calls += 1;
    this.#cleanup?.abort(new Error('another call uses the key'));
  }

  /** Records that the key exists with the create revision `revision`. */
  noteCreated(revision: number): void {
    this.#revision = Math.max(this.#revision ?? 0, revision);
  }

  /** Records that a request to create the key has an unknown outcome. */
  noteUnknownOutcome(): void {
    this.#mayAppearUntilMs = clockOf(this.#channel).nowMs() + LATE_REQUEST_MS_MAX;
  }

  /** Removes the key if it has the create revision `revision`, and completes the removals that have begun earlier. */
  async remove(store: QueueStore, revision?: number): Promise<void> {
    if (revision !== undefined) this.#removing.add(revision);
    if (revision === this.#revision) this.#revision = undefined;
    for (const removed of this.#removing) {
      await leave(store, { key: this.#key, revision: removed });
      this.#removing.delete(removed);
    }
  }

  /**
   * Ends a call. After the last one, resolves when the key is gone or cannot be removed. The background work ends with
   * `leaseLost`, because the key is then deleted with its lease.
   */
  close(leaseLost: AbortSignal | undefined): Promise<void> {
    this.#calls -= 1;
    if (this.#calls > 0) return Promise.resolve();
    const cleanup = new Scope(clockOf(this.#channel), undefined, leaseLost);
    this.#cleanup = cleanup;
    return new Promise(resolve => {
      void this.#cleanUp(cleanup.signal, resolve)
        // The client is closed, the lease is lost, a call uses the key again, or the user lacks the permission.
        .catch(() => {})
        .then(() => {
          cleanup.end();
          if (this.#cleanup === cleanup && this.#calls === 0) this.#forget();
          resolve();
        });
    });
  }

  async #cleanUp(signal: AbortSignal, onAbsent: () => void): Promise<void> {
    const clock = clockOf(this.#channel);
    const store = retryingStore(this.#channel, { signal, inBackground: true });
    await this.remove(store, this.#revision);
    // The last read follows `#mayAppearUntilMs`, so an outage of any length leaves no key.
    while (this.#mayAppearUntilMs !== undefined) {
      const leftMs = this.#mayAppearUntilMs - clock.nowMs();
      const { header, kv } = await readFirst(store, { key: this.#key });
      signal.throwIfAborted();
      if (kv !== undefined) {
        await this.remove(store, Number(kv.create_revision));
        continue;
      }
      onAbsent();
      if (leftMs <= 0) return;
      const wait = new Scope(clock, { signal, timeoutMs: leftMs }).unref();
      await waitForEvent({ ...store, signal: wait.signal }, this.#key, 'put', Number(header.revision))
        .catch(error => wait.signal.aborted || Promise.reject(error))
        .finally(() => wait.end());
    }
  }
}
