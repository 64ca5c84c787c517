/** Paginated key listings, searches and key history. The work for a page has a bound, whatever the number of keys. */
import { compareBytes, isOpenEnded, successorKey } from '../base/bytes.js';
import type { BoundedRange, KeyRanges } from '../base/key-ranges.js';
import { formatLeaseId } from '../base/lease-id.js';
import type { EtcdClient, KeyValue } from '../client/client.js';
import { parseRange } from '../client/kv/ranges.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { createEtcdError } from '../host/member/call.js';
import type { KeyRevision } from '../transport/control.js';
import { EtcdErrorCode, etcdError } from '../wire/errors.js';
import { decodeField, encodeField } from './encoding.js';
import { LabError } from './error.js';
import { clampLimit, PageBudget } from './page-budget.js';
import { createPreview, findText } from './preview.js';
import type { QueryParams } from './queries.js';
import type { Folder, HistoryPage, KeyItem, KeyPage, Revision } from './responses.js';
import { requireResponse } from './state.js';

/** A longer key is shortened for `next`, so that it fits in a URL. */
const NEXT_BYTES_MAX = 1_000;
const BATCH_KEYS_MAX = 64;
/** A page of a search ends after reading this much, even if it has no item. */
const SEARCH_KEYS_MAX = 100_000;
const SEARCH_BYTES_MAX = 32 << 20;

/** The keys from which a page is taken. */
interface Scope {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array;
  readonly revision: number;
  readonly readable: KeyRanges;
}

type PageContents = Pick<KeyPage, 'items' | 'searched'> & { readonly next: Uint8Array | undefined };

/** Returns a page of the readable keys with a prefix: those of its folder, or those that match a search. */
export async function listKeys(
  client: EtcdClient,
  readable: KeyRanges,
  params: QueryParams<'keys'>,
  signal: AbortSignal,
): Promise<KeyPage> {
  const prefix = decodeField('prefix', params.prefix, params.prefix64) ?? Buffer.alloc(0);
  const from = decodeField('from', params.from, params.from64) ?? prefix;
  const { count, revision } = await countKeys(client, splitPrefix(prefix, readable));
  const scope = { prefix, start: compareBytes(from, prefix) < 0 ? prefix : from, revision, readable };
  const { next, ...contents } =
    params.search === undefined
      ? await listFolder(client, scope, params)
      : await searchKeys(client, scope, params.search, params, signal);
  return { ...encodeField('prefix', prefix), count, revision, ...contents, ...(next && encodeField('next', next)) };
}

/** Keys that share a folder, up to the next delimiter, become one item with a count. */
async function listFolder(
  client: EtcdClient,
  { prefix, start, revision, readable }: Scope,
  params: QueryParams<'keys'>,
): Promise<PageContents> {
  const delimiter = Buffer.from(params.delimiter ?? '/');
  const limit = clampLimit(params.limit);
  const readOptions = { revision, serializable: true };
  const end = prefixEnd(prefix);
  const items: (KeyItem | Folder)[] = [];
  // Values are read one at a time, because a batch of them could be as large as 64 requests. A read with
  // `keysOnly` does not return the lease.
  const readItem = async (listed: KeyValue): Promise<KeyItem> => {
    const kv = (await client.get(listed.keyBytes, readOptions)) ?? listed;
    return { ...describeKey(kv), ...(params.previews === true && createPreview(kv.valueBytes)) };
  };
  let from: Uint8Array | undefined = start;
  const budget = new PageBudget(encodeField('prefix', prefix));
  let previous: Uint8Array = from;
  let next: Uint8Array | undefined;
  // Key sizes are not known in advance, so the batches start small.
  for (let batch = 1; from !== undefined && next === undefined; ) {
    const [range]: Iterable<BoundedRange> = readable.within(from, end);
    if (range === undefined) break;
    const options = { ...readOptions, keysOnly: true, limit: Math.min(batch, limit + 1 - items.length) };
    const { kvs, more } = await client.getAll(range, options);
    const last = kvs.at(-1);
    from = more && last !== undefined ? successorKey(last.keyBytes) : range.to;
    batch = Math.min(2 * batch, BATCH_KEYS_MAX);
    for (const kv of kvs) {
      const key = Buffer.from(kv.keyBytes);
      const cut = key.indexOf(delimiter, prefix.length);
      const folder = cut === -1 ? undefined : key.subarray(0, cut + delimiter.length);
      const item =
        folder === undefined
          ? await readItem(kv)
          : {
              ...encodeField('prefix', folder),
              count: (await countKeys(client, splitPrefix(folder, readable), revision)).count,
            };
      if (items.length === limit || !budget.take(item)) {
        next = cursorBetween(previous, key);
        break;
      }
      items.push(item);
      previous = key;
      if (folder === undefined) continue;
      // The rest of this batch may be in the same folder, so continue after the folder.
      from = prefixEnd(folder);
      break;
    }
  }
  return { items, next };
}

/** Lists the keys whose name or value contains `text`, in upper or lower case. */
async function searchKeys(
  client: EtcdClient,
  { prefix, start, revision, readable }: Scope,
  text: string,
  params: QueryParams<'keys'>,
  signal: AbortSignal,
): Promise<PageContents> {
  const limit = clampLimit(params.limit);
  const budget = new PageBudget(encodeField('prefix', prefix));
  const items: KeyItem[] = [];
  let [previous, searched, bytes] = [start, 0, 0];
  const options = { revision, serializable: true, limit: SEARCH_KEYS_MAX + 1, signal };
  async function* readKeys(): AsyncGenerator<KeyValue> {
    for (const range of readable.within(start, prefixEnd(prefix))) yield* client.stream(range, options);
  }
  for await (const kv of readKeys()) {
    const { keyBytes: key, valueBytes: value } = kv;
    const offset = findText(key, text) === undefined ? findText(value, text) : 0;
    const item = offset !== undefined && { ...describeKey(kv), ...(params.previews && createPreview(value, offset)) };
    const isSpent = searched === SEARCH_KEYS_MAX || bytes >= SEARCH_BYTES_MAX;
    if (isSpent || (item && (items.length === limit || !budget.take(item)))) {
      return { items, searched, next: cursorBetween(previous, key) };
    }
    if (item) items.push(item);
    previous = key;
    searched += 1;
    bytes += key.length + value.length;
  }
  return { items, searched, next: undefined };
}

function describeKey({ keyBytes, version, modRevision, lease }: KeyValue): KeyItem {
  return {
    ...encodeField('key', keyBytes),
    version,
    modRevision,
    ...(lease !== 0n && { lease: formatLeaseId(lease) }),
  };
}

/** Returns the parts of a prefix that lie within `readable`. Throws EtcdError if there is none. */
export function splitPrefix(prefix: Uint8Array, readable: KeyRanges): BoundedRange[] {
  const parts = [...readable.within(prefix, prefixEnd(prefix))];
  if (parts.length === 0) throw createEtcdError(EtcdErrorCode.PermissionDenied);
  return parts;
}

/** Counts the keys in all `ranges` at one revision, by default the current one. */
async function countKeys(
  client: EtcdClient,
  ranges: readonly BoundedRange[],
  revision = 0,
): Promise<{ count: number; revision: number }> {
  const total = { count: 0, revision };
  for (const range of ranges) {
    const page = await client.getAll(range, { revision: total.revision, serializable: true, countOnly: true });
    total.count += page.count;
    total.revision ||= page.revision;
  }
  return total;
}

/** Returns `key`, or for a long key a prefix of it that still sorts after `previous`. */
function cursorBetween(previous: Uint8Array, key: Uint8Array): Uint8Array {
  if (key.length <= NEXT_BYTES_MAX) return key;
  const length = key.findIndex((byte, at) => byte !== previous[at]) + 1;
  return key.subarray(0, length);
}

/** Returns a page of a key's revisions since the last compaction, deletions too, newest first. */
export async function readHistory(
  client: EtcdClient,
  member: MemberSupervisor,
  compactRevision: number,
  params: QueryParams<'history'>,
): Promise<HistoryPage> {
  const key = decodeField('key', params.key, params.key64);
  if (key === undefined || key.length === 0) throw new LabError(400, 'key', 'missing key; use /lab/history?key=NAME');
  // This read also checks that the user has permission to read the key.
  const { revision: current } = await client.getAll(key, { serializable: true, countOnly: true });
  const before = params.before ?? Number.MAX_SAFE_INTEGER;
  const limit = clampLimit(params.limit);
  const revisions = await requireResponse(member, control => control.revisions(key, before, limit + 1));
  const page = { ...encodeField('key', key), compactRevision, revisions: [] as Revision[] };
  const budget = new PageBudget(page);
  for (const each of revisions) {
    // Read one value at a time, so that at most one is discarded when the page is full.
    const lastValid = Math.min(current, (page.revisions.at(-1)?.revision ?? before) - 1);
    const item = await readRevision(client, key, each, Math.max(each.revision, lastValid, compactRevision));
    if (item === undefined) break;
    if (page.revisions.length === limit || !budget.take(item))
      return { ...page, next: page.revisions.at(-1)?.revision };
    page.revisions.push(item);
  }
  return page;
}

/**
 * Returns undefined if a compaction has removed the revision. `readAt` is the last revision at which the value was
 * current: a value can survive a compaction although its own revision is no longer readable.
 */
async function readRevision(
  client: EtcdClient,
  key: Uint8Array,
  { revision, isDeletion }: KeyRevision,
  readAt: number,
): Promise<Revision | undefined> {
  if (isDeletion) return { type: 'delete', revision, version: 0 };
  const kv = await client.get(key, { revision: readAt, serializable: true }).catch((error: Error) => {
    if (error.message !== etcdError(EtcdErrorCode.Compacted).message) throw error;
  });
  if (kv?.modRevision !== revision) return undefined;
  return { type: 'put', revision, version: kv.version, value: Buffer.from(kv.valueBytes).toString('base64') };
}

/** Returns the first key after all keys with `prefix`, or undefined if there is none. */
function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  const { rangeEnd } = parseRange({ prefix });
  return isOpenEnded(rangeEnd) ? undefined : rangeEnd;
}
