/**
 * Writes to the target cluster, and detects writes of other clients there.
 *
 * Every transaction puts the bookmark, which names the source and is unique. It requires that the bookmark is still the
 * previous one, and that none of its keys is newer than the last own write. Two migrations therefore cannot write at
 * once, and no write of a client that has already moved is undone.
 *
 * Each write raises the revision by one. If it has risen further, the history in between is checked: a deletion may be
 * an expired lease, but a put is a client's, and stops the migration.
 *
 * Transactions shrink until the target's limits accept them. A change that does not fit into one, next to the bookmark,
 * is announced in the bookmark and then sent as a plain request, which is no larger than the one that the source took.
 */

import { createHash, randomBytes } from 'node:crypto';
import { quoteKey } from '../../../base/escape.js';
import { clockOf } from '../../../client/channel.js';
import { CompactedError, type EtcdClient, type KeyValue } from '../../../client/client.js';
import { hasEtcdMessage } from '../../../client/errors.js';
import { isTransient } from '../../../client/retry/failure.js';
import { retryTransient } from '../../../client/retry/steps.js';
import { isTooLarge } from '../../../key-file/batches.js';
import { EtcdErrorCode } from '../../../wire/errors.js';
import { Method } from '../../../wire/methods.js';
import { DEFAULT_LIMITS, keyOf, nextBatch, sizeOf, toOperations } from './batch.js';
import { ALL_KEYS, BOOKMARK_KEY, type Change, type Content, currentRevision, isBookmark } from './comparison.js';
import { foreignWriteError, migrationError, overwriteError } from './errors.js';
import { checkOrigin, type Origin } from './origin.js';

/** Receives one line of progress. */
export type Log = (line: string) => void;

interface Bookmark {
  /** The id of the source cluster, in hex. */
  readonly cluster: string;
  /** The source's revision up to which everything is written. */
  readonly revision: number;
  /** The target's revision up to which no other client has put a key. Older releases did not record it. */
  readonly checked?: number;
  /** Random, so that a transaction whose response was lost can be recognized. */
  readonly mark: string;
  /** The digest of a plain put that follows this bookmark. */
  readonly pending?: string | undefined;
}

export class Target {
  readonly #client: EtcdClient;
  readonly #sourceId: string;
  readonly #log: Log;
  #mayOverwrite: boolean;
  /** The mod revision of the bookmark; 0 if there is none. */
  #bookmarkRevision = 0;
  /** The revision of the last own write. A newer key belongs to another client. */
  #ownRevision = 0;
  #position = 0;
  /** The `pending` of the current bookmark. */
  #pending: string | undefined;
  #limits = DEFAULT_LIMITS;

  constructor(client: EtcdClient, sourceId: bigint, mayOverwrite: boolean, log: Log) {
    this.#client = client;
    this.#sourceId = sourceId.toString(16);
    this.#mayOverwrite = mayOverwrite;
    this.#log = log;
  }

  /** Puts the first bookmark. Rejects with StartError if the target's data come from elsewhere. */
  async claim(origin: Origin): Promise<void> {
    const revision = await currentRevision(this.#client);
    const found = await this.#client.get(BOOKMARK_KEY, { revision });
    if (!this.#mayOverwrite && found !== undefined) await this.#checkBookmark(found, revision);
    else if (!this.#mayOverwrite) {
      let newest = 0;
      for await (const { modRevision } of this.#keys(revision)) newest = Math.max(newest, modRevision);
      if (newest > 0) await checkOrigin(origin, { client: this.#client, revision }, newest);
    }
    this.#bookmarkRevision = found?.modRevision ?? 0;
    this.#ownRevision = revision;
    this.#position = 0;
    await this.#commit([]);
    this.#mayOverwrite = false;
  }

  /** Writes changes in their order, after which the target has the source's revision `position`. */
  async write(changes: readonly Change[], position: number): Promise<void> {
    for (let start = 0; start < changes.length; ) {
      const batch = nextBatch(changes, start, this.#limits);
      const isLast = start + batch.length === changes.length;
      if (batch.length === 0) {
        await this.#writeAlone(changes[start] as Change);
        start += 1;
      } else if (await this.#tryCommit(batch, isLast ? position : this.#position)) start += batch.length;
    }
    this.#position = position;
  }

  /** Puts the bookmark again, and returns its revision. Rejects with StartError if another client has put a key. */
  async fence(): Promise<number> {
    await this.#commit([]);
    return this.#ownRevision;
  }

  /** Deletes the bookmark. From now on the target belongs to its clients. */
  async release(): Promise<void> {
    await this.#retry(async () => {
      const { succeeded } = await this.#client.txn({
        compare: [{ key: BOOKMARK_KEY, modRevision: this.#bookmarkRevision }],
        success: [{ delete: BOOKMARK_KEY }],
      });
      // Without a bookmark, an earlier attempt has succeeded and its response was lost.
      if (!succeeded && (await this.#client.get(BOOKMARK_KEY)) !== undefined) throw concurrentMigrationError();
    });
  }

  /** Retries `step` for as long as an outage lasts, and logs the first failure. */
  #retry<Value>(step: () => Promise<Value>): Promise<Value> {
    let failures = 0;
    const onFailure = (_: unknown, error: unknown): void => {
      if (isTransient(error) && failures++ === 0) this.#log(`waiting: ${(error as Error).message}`);
    };
    const { signal } = new AbortController();
    return retryTransient(clockOf(this.#client.channel), Method.KvTxn, { signal, onFailure }, step);
  }

  /** Returns false, and halves the limit, if the target has rejected the transaction for its size. */
  async #tryCommit(batch: readonly Change[], position: number): Promise<boolean> {
    try {
      await this.#commit(batch, { revision: position });
      return true;
    } catch (error) {
      let { groupSize, bytes } = this.#limits;
      if (hasEtcdMessage(error, EtcdErrorCode.TooManyOps)) groupSize /= 2;
      else if (isTooLarge(error)) bytes = batch.reduce((sum, change) => sum + sizeOf(change), 0) / 2;
      else throw hasEtcdMessage(error, EtcdErrorCode.FutureRev) ? foreignWriteError() : error;
      this.#limits = { groupSize, bytes };
      return false;
    }
  }

  async #writeAlone(change: Change): Promise<void> {
    await this.#commit([], { pending: 'put' in change ? digestOf(change.put) : undefined });
    try {
      await this.#retry(async () => {
        if ('delete' in change) {
          const { deleted, revision } = await this.#client.delete(change.delete);
          if (deleted > 0) await this.#advanceTo(revision);
        } else {
          const { keyBytes, valueBytes, lease } = change.put;
          await this.#advanceTo((await this.#client.put(keyBytes, valueBytes, { lease })).revision);
        }
      });
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      const key = keyOf(change);
      const bytes = key.length + ('put' in change ? change.put.valueBytes.length : 0);
      throw migrationError(
        `--to rejects the key ${quoteKey(key)} (${bytes} bytes with its value) as too ` +
          'large; raise --max-request-bytes of that etcd, and run this command again',
      );
    }
  }

  async #commit(changes: readonly Change[], fields: Partial<Bookmark> = {}): Promise<void> {
    const mark = randomBytes(8).toString('hex');
    const bookmark: Bookmark = {
      cluster: this.#sourceId,
      revision: this.#position,
      checked: this.#ownRevision,
      mark,
      ...fields,
    };
    const value = JSON.stringify(bookmark);
    const transaction = {
      compare: [{ key: BOOKMARK_KEY, modRevision: this.#bookmarkRevision }],
      success: [...toOperations(changes, this.#ownRevision, this.#limits), { put: BOOKMARK_KEY, value }],
    };
    const revision = await this.#retry(async () => {
      const result = await this.#client.txn(transaction);
      if (result.succeeded) return result.revision;
      const found = await this.#client.get(BOOKMARK_KEY);
      // An earlier attempt has succeeded, and its response was lost.
      if (found !== undefined && Buffer.from(value).equals(found.valueBytes)) return found.modRevision;
      throw concurrentMigrationError();
    });
    this.#bookmarkRevision = revision;
    await this.#retry(() => this.#advanceTo(revision));
    this.#pending = bookmark.pending;
  }

  /** Records an own write. Rejects with StartError if another client has put a key since the previous one. */
  async #advanceTo(revision: number): Promise<void> {
    if (revision > this.#ownRevision + 1) await this.#checkHistory(revision);
    this.#ownRevision = revision;
  }

  async #checkHistory(untilRevision: number): Promise<void> {
    const watch = this.#client.watch(ALL_KEYS, { startRevision: this.#ownRevision + 1, fragment: true });
    try {
      for await (const { type, kv, revision } of watch) {
        if (revision >= untilRevision) return;
        // A retried plain put may have been applied twice.
        if (type === 'put' && digestOf(kv) !== this.#pending) throw foreignWriteError();
      }
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      await this.#checkKeys(await currentRevision(this.#client), this.#ownRevision, untilRevision);
    } finally {
      watch.cancel();
    }
  }

  /** Rejects with StartError if another client has put a key since revision `after`, other than at `own`. */
  async #checkKeys(revision: number, after: number, own: number): Promise<void> {
    for await (const { keyBytes, modRevision } of this.#keys(revision)) {
      if (modRevision <= after || modRevision === own) continue;
      const kv = await this.#client.get(keyBytes, { revision });
      if (kv !== undefined && digestOf(kv) !== this.#pending) throw foreignWriteError();
    }
  }

  async #checkBookmark(found: KeyValue, revision: number): Promise<void> {
    const { cluster, pending, checked = found.modRevision } = parseBookmark(found.valueBytes);
    if (cluster === undefined) throw overwriteError(`--to has a key ${BOOKMARK_KEY} that migrate did not write`);
    if (cluster !== this.#sourceId) throw overwriteError(`--to is kept up to date from another cluster, ${cluster}`);
    this.#pending = pending;
    await this.#checkKeys(revision, checked, found.modRevision);
  }

  /** Yields the keys other than the bookmark, without their values. */
  async *#keys(revision: number): AsyncGenerator<KeyValue, void> {
    for await (const kv of this.#client.stream(ALL_KEYS, { keysOnly: true, revision })) {
      if (!isBookmark(kv.keyBytes)) yield kv;
    }
  }
}

function parseBookmark(bytes: Uint8Array): Partial<Bookmark> {
  try {
    return JSON.parse(Buffer.from(bytes).toString()) ?? {};
  } catch {
    return {};
  }
}

function concurrentMigrationError(): Error {
  return migrationError('another migrate --live writes to --to; stop one of the two');
}

function digestOf({ keyBytes, valueBytes, lease }: Content): string {
  return createHash('sha256').update(`${lease} ${keyBytes.length} `).update(keyBytes).update(valueBytes).digest('hex');
}
