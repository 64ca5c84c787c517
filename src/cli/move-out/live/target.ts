/**
 * The cluster that is kept up to date, written to by one mirror and nobody else.
 *
 * Every transaction puts the bookmark: which source, up to which revision, and a mark of its own. It asks for two things
 * first: that the bookmark is still the last one, and that no key in it is newer than what was seen here. So two mirrors
 * cannot write at once, and no write of a client that has moved already is undone.
 *
 *     put a, put b, delete c ... 127 changes, 1 MiB at most     + bookmark
 *
 * Each transaction raises the revision by one. Where it rose further, others wrote: deletions are leases that ended, a
 * put is a client's, and ends the mirror.
 */
import { randomBytes } from 'node:crypto';
import {
  CompactedError,
  type EtcdClient,
  EtcdError,
  GrpcCode,
  type KeyValue,
  type Operation,
} from '../../../client/client.js';
import { StartError } from '../../../host/start-error.js';
import type { Change } from './comparison.js';
import { patiently } from './passing.js';

export const bookmarkKey = 'kvorum.move-out/bookmark';
const bookmarkBytes = Buffer.from(bookmarkKey);
export const everything = { prefix: '' } as const;

/** etcd takes 128 operations; one is the bookmark. */
const changesMax = 127;
const bytesMax = 1024 * 1024;

/** The hint of every refusal. */
const wayOut = '--overwrite makes it the same as the source nevertheless';

export class Target {
  readonly client: EtcdClient;
  readonly #sourceId: string;
  readonly #tell: (what: string) => void;
  #mayOverwrite: boolean;
  /** Revision of the bookmark; 0: there is none. */
  #bookmark = 0;
  /** No key is newer than this, but those of others. */
  #seen = 0;
  /** Of the source: everything up to here is written. */
  #position = 0;

  constructor(client: EtcdClient, sourceId: bigint, mayOverwrite: boolean, tell: (what: string) => void) {
    this.client = client;
    this.#sourceId = sourceId.toString(16);
    this.#mayOverwrite = mayOverwrite;
    this.#tell = tell;
  }

  /** Begins to write: resolves with the revision of what is there. Rejects with StartError when that is somebody else's. */
  async claim(source: EtcdClient): Promise<number> {
    const bookmark = await this.client.get(bookmarkKey);
    const { revision } = await this.client.getAll(bookmarkKey, { countOnly: true });
    if (!this.#mayOverwrite) {
      const newest = await this.#newest(revision);
      if (bookmark !== undefined) this.#checkBookmark(bookmark, newest);
      else if (newest !== undefined) await this.#checkOrigin(source, newest);
    }
    this.#bookmark = bookmark?.modRevision ?? 0;
    this.#seen = revision;
    this.#position = 0;
    await this.#commit([]);
    this.#mayOverwrite = false;
    return revision;
  }

  /** Writes changes of different keys, after which the source's revision `position` is reached. */
  async write(changes: readonly Change[], position: number): Promise<void> {
    let part: Change[] = [];
    let bytes = 0;
    for (const change of changes) {
      const size = sizeOf(change);
      if (part.length === changesMax || (part.length > 0 && bytes + size > bytesMax)) {
        await this.#commit(part);
        part = [];
        bytes = 0;
      }
      part.push(change);
      bytes += size;
    }
    this.#position = position;
    await this.#commit(part);
  }

  /** The mirror ends: what is there is the clients' from now on. */
  async release(): Promise<void> {
    await this.client.txn({
      compare: [{ key: bookmarkKey, modRevision: this.#bookmark }],
      success: [{ delete: bookmarkKey }],
    });
  }

  async #commit(changes: readonly Change[]): Promise<void> {
    const mark = randomBytes(8).toString('hex');
    const bookmark = JSON.stringify({ cluster: this.#sourceId, revision: this.#position, mark });
    const keys = changes.map(change => ('put' in change ? change.put.keyBytes : change.delete));
    const transaction = {
      compare: [
        { key: bookmarkKey, modRevision: this.#bookmark },
        ...keys.map(key => ({ key, is: '<' as const, modRevision: this.#seen + 1 })),
      ],
      success: [...changes.map(operationOf), { put: bookmarkKey, value: bookmark }],
    };
    await patiently(async () => {
      const { succeeded, revision } = await this.client.txn(transaction);
      if (succeeded) return await this.#written(revision);
      const found = await this.client.get(bookmarkKey);
      // It was done, and the answer was lost.
      if (found?.value === bookmark) return await this.#written(found.modRevision);
      if ((found?.modRevision ?? 0) !== this.#bookmark)
        throw new StartError('KVORUM_COMMAND_FAILED', 'another move-out --live writes to --to');
      throw othersWrote();
    }, this.#tell);
  }

  async #written(revision: number): Promise<void> {
    if (revision !== this.#seen + 1) await this.#checkBetween(this.#seen + 1, revision);
    this.#bookmark = revision;
    this.#seen = revision;
  }

  /** Rejects with StartError when somebody has put a key since; `own`: a revision of this mirror, which ends the search. */
  async #checkBetween(from: number, own: number): Promise<void> {
    const watch = this.client.watch(everything, { startRevision: from, filter: 'noDelete', fragment: true });
    try {
      for await (const { revision } of watch) {
        if (revision < own) throw othersWrote();
        return;
      }
    } catch (error) {
      // What was compacted that soon was not written by clients that come one by one.
      if (!(error instanceof CompactedError)) throw error;
    } finally {
      watch.cancel();
    }
  }

  /** The key that was put last, besides the bookmark. */
  async #newest(revision: number): Promise<KeyValue | undefined> {
    let newest: KeyValue | undefined;
    for await (const kv of this.client.stream(everything, { keysOnly: true, revision })) {
      if (kv.modRevision <= (newest?.modRevision ?? 0) || Buffer.compare(kv.keyBytes, bookmarkBytes) === 0) continue;
      newest = kv;
    }
    return newest;
  }

  #checkBookmark(bookmark: KeyValue, newest: KeyValue | undefined): void {
    const { cluster } = JSON.parse(bookmark.value) as { cluster: string };
    if (cluster !== this.#sourceId) {
      throw new StartError(
        'KVORUM_COMMAND_FAILED',
        `--to is kept up to date from another cluster, ${cluster}; ${wayOut}`,
      );
    }
    if (newest !== undefined && newest.modRevision > bookmark.modRevision) throw othersWrote();
  }

  /** A restored snapshot has the source's own revisions. */
  async #checkOrigin(source: EtcdClient, { keyBytes, modRevision }: KeyValue): Promise<void> {
    const there = await this.client.get(keyBytes);
    const here = await atRevision(source, keyBytes, modRevision);
    const isSame =
      here !== undefined &&
      there !== undefined &&
      here.modRevision === there.modRevision &&
      here.version === there.version &&
      Buffer.compare(here.valueBytes, there.valueBytes) === 0;
    if (!isSame)
      throw new StartError('KVORUM_COMMAND_FAILED', `--to has data that do not come from this cluster; ${wayOut}`);
  }
}

/** A key as it was; where that is forgotten, as it is. */
async function atRevision(source: EtcdClient, key: Uint8Array, revision: number): Promise<KeyValue | undefined> {
  try {
    return await source.get(key, { revision });
  } catch (error) {
    // Compacted, or still to come.
    if (!(error instanceof EtcdError && error.code === GrpcCode.OutOfRange)) throw error;
    return await source.get(key);
  }
}

function othersWrote(): StartError {
  return new StartError(
    'KVORUM_COMMAND_FAILED',
    `somebody else writes to --to: clients have moved, and nothing of theirs is undone; ${wayOut}`,
  );
}

function operationOf(change: Change): Operation {
  if ('delete' in change) return { delete: change.delete };
  const { keyBytes, valueBytes, lease } = change.put;
  return { put: keyBytes, value: valueBytes, lease };
}

function sizeOf(change: Change): number {
  return 'put' in change ? change.put.keyBytes.length * 2 + change.put.valueBytes.length : change.delete.length * 2;
}
