/**
 * The reads with which a mirror compares itself to the store, without downloading its range.
 *
 * A summary is the range's number of keys and its last put. A map that has that put has all keys of the range with their
 * values. If it also has no more keys, it equals the range.
 */

import { Method } from '../../wire/methods.js';
import { decodeStatus } from '../admin/members.js';
import { encodeEmpty } from '../call.js';
import { type Channel, EtcdError } from '../channel.js';
import { readInternally, readRange } from '../kv/internal-read.js';
import type { Namespace } from '../kv/namespace.js';
import { copyRange, parseWatchRange, type Range } from '../kv/ranges.js';
import type { RangeResult } from '../kv/results.js';
import { isSameWrite } from '../kv/same-write.js';
import type { RequestOptions } from '../retry/attempts.js';
import { isTransient } from '../retry/failure.js';
import type { KeyMap } from './key-map.js';

/** Up to this size, comparing every pair costs no more than comparing one. */
const COMPARED_BYTES_MAX = 8 * 1024;
/** The releases of etcd that respond to a progress request while events are pending: before 3.4.25 and 3.5.8. */
const EARLY_PROGRESS_VERSIONS = /^3\.([0-3]\.\d+|4\.(1?\d|2[0-4])|5\.[0-7])\b/;

/** The cluster that has responded to a read, and a revision that includes every write acknowledged before it. */
export interface StoreState {
  readonly clusterId: bigint;
  readonly revision: number;
}

export class MirrorReads {
  readonly channel: Channel;
  readonly namespace: Namespace;
  readonly range: Range;
  /** A key of the store that the client may read if it may read the range. */
  readonly #firstKey: Uint8Array;

  /** Throws a TypeError for an invalid range. */
  constructor(channel: Channel, namespace: Namespace, range: Range) {
    this.channel = channel;
    this.namespace = namespace;
    this.range = copyRange(range);
    this.#firstKey = namespace.toStoreKey(parseWatchRange(this.range).key);
  }

  /** Counts one key, for the header of the response. */
  async readState(options: RequestOptions): Promise<StoreState> {
    const limits = { isInternal: false, ...options };
    const { header } = await readInternally(this.channel, this.#firstKey, { countOnly: true }, limits);
    return { clusterId: header?.cluster_id ?? 0n, revision: Number(header?.revision ?? 0) };
  }

  /**
   * Returns the summary at `revision`. It has the last put only if that is not older than `minModRevision`. The server
   * scans the range.
   */
  readSummary(revision: number, minModRevision: number, options: RequestOptions): Promise<RangeResult> {
    const lastPut = { minModRevision, sortBy: 'modRevision', descending: true, limit: 1, keysOnly: true } as const;
    return readRange(this, this.range, { ...lastPut, revision }, options);
  }

  /** Returns false if the range at `revision` differs from `pairs`, because the store was restored or replaced. */
  async matches(pairs: KeyMap, revision: number, options: RequestOptions): Promise<boolean> {
    let bytes = 0;
    let lastPutRevision = 0;
    for (const { keyBytes, valueBytes, modRevision } of pairs.values()) {
      bytes += keyBytes.length + valueBytes.length;
      lastPutRevision = Math.max(lastPutRevision, modRevision);
    }
    const { count, kvs: lastPuts } = await this.readSummary(revision, lastPutRevision, options);
    const [lastPut] = lastPuts;
    if (count !== pairs.size || (lastPut?.modRevision ?? 0) !== lastPutRevision) return false;
    if (lastPut === undefined) return true;
    const { kvs } = await readRange(
      this,
      bytes > COMPARED_BYTES_MAX ? lastPut.keyBytes : this.range,
      { revision },
      options,
    );
    return kvs.every(kv => isSameWrite(kv, pairs.get(kv.keyBytes)));
  }

  /** Returns true if the server responds to a progress request only after the watch has caught up. */
  async hasExactProgress(options: RequestOptions): Promise<boolean> {
    if (this.channel.isRemote !== true) return true;
    const internal: RequestOptions = { ...options, isInternal: true };
    try {
      const { version } = decodeStatus(await this.channel.unary(Method.Status, encodeEmpty(), internal));
      return !EARLY_PROGRESS_VERSIONS.test(version);
    } catch (error) {
      if (isTransient(error) || options.signal?.aborted === true) throw error;
      // Only later releases of etcd check the permission for the status.
      return error instanceof EtcdError && error.message.endsWith('permission denied');
    }
  }
}
