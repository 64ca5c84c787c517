/** Compares the keys of two clusters. Both are read in key order, side by side, in constant memory. */
import { cloneBytes } from '../../../base/bytes.js';
import type { EtcdClient, KeyValue } from '../../../client/client.js';

/** The key in which a running migration records its state at the target. It is never compared or copied. */
// The name must not change: a migration that an earlier release has started resumes from this key.
export const BOOKMARK_KEY = 'kvorum.move-out/bookmark';
export const ALL_KEYS = { prefix: '' } as const;

const BOOKMARK_BYTES = Buffer.from(BOOKMARK_KEY);

/** The part of a key that is copied. */
export type Content = Pick<KeyValue, 'keyBytes' | 'valueBytes' | 'lease'>;

/** A write to the target. `revision` is that of the source's event; a difference has none. */
export type Change = ({ readonly put: Content } | { readonly delete: Uint8Array }) & { readonly revision?: number };

/** A cluster at one revision. */
export interface View {
  readonly client: EtcdClient;
  readonly revision: number;
}

/** One key in both clusters. At least one side has it. */
export interface KeyPair {
  readonly source: KeyValue | undefined;
  readonly target: KeyValue | undefined;
}

export function isBookmark(key: Uint8Array): boolean {
  return BOOKMARK_BYTES.equals(key);
}

/** Returns the current revision of a cluster, by a linearizable read. */
export async function currentRevision(client: EtcdClient): Promise<number> {
  return (await client.getAll(BOOKMARK_KEY, { countOnly: true })).revision;
}

/** Yields the changes that give `target` the keys, values and lease attachments of `source`. */
export async function* differences(source: View, target: View): AsyncGenerator<Change, void> {
  for await (const { source: wanted, target: found } of pairKeys(source, target)) {
    // The bytes are cloned, because a view would retain its whole response until the change is written.
    if (wanted === undefined) yield { delete: cloneBytes((found as KeyValue).keyBytes) };
    else if (found === undefined || !hasSameContent(wanted, found)) {
      const { keyBytes, valueBytes, lease } = wanted;
      yield { put: { keyBytes: cloneBytes(keyBytes), valueBytes: cloneBytes(valueBytes), lease } };
    }
  }
}

/** Yields every key of either cluster, in key order. */
export async function* pairKeys(source: View, target: View): AsyncGenerator<KeyPair, void> {
  const done = new AbortController();
  const open = ({ client, revision }: View) => client.stream(ALL_KEYS, { revision, signal: done.signal });
  const [sourceKeys, targetKeys] = [open(source), open(target)];
  try {
    let [left, right] = await Promise.all([nextKey(sourceKeys), nextKey(targetKeys)]);
    while (left !== undefined || right !== undefined) {
      const order = compareKeys(left, right);
      yield { source: order <= 0 ? left : undefined, target: order >= 0 ? right : undefined };
      [left, right] = await Promise.all([
        order <= 0 ? nextKey(sourceKeys) : left,
        order >= 0 ? nextKey(targetKeys) : right,
      ]);
    }
  } finally {
    done.abort();
  }
}

/** Returns true if two keys have the same value and lease. */
export function hasSameContent(a: KeyValue, b: KeyValue): boolean {
  return a.lease === b.lease && Buffer.compare(a.valueBytes, b.valueBytes) === 0;
}

async function nextKey(keys: AsyncIterator<KeyValue>): Promise<KeyValue | undefined> {
  for (;;) {
    const { done, value } = await keys.next();
    if (done === true) return undefined;
    if (!isBookmark(value.keyBytes)) return value;
  }
}

/** Sorts the end of a range, undefined, last. */
function compareKeys(a: KeyValue | undefined, b: KeyValue | undefined): number {
  if (a === undefined) return 1;
  return b === undefined ? -1 : Buffer.compare(a.keyBytes, b.keyBytes);
}
