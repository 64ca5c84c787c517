/**
 * Keys as folders in pages, and a key's past. The answer takes as long with a hundred keys as with a million.
 */
import { compareBytes, isOpenEnded, keyBehind } from '../base/bytes.js';
import type { EtcdClient } from '../client/client.js';
import { parseRange } from '../client/ranges.js';
import type { Supervised } from '../host/cluster/supervised.js';
import { LabError } from './error.js';
import type { Asked } from './queries.js';
import { answerOf } from './state.js';
import { bytesOf, named } from './texts.js';

const itemsDefault = 100;
const itemsMax = 1_000;

/** How many items a page may have. */
export function limitOf(limit = itemsDefault): number {
  return Math.min(Math.max(1, limit), itemsMax);
}

/** The keys below a prefix. What lies deeper than the next delimiter is one item with its number of keys. */
export async function listKeys(client: EtcdClient, asked: Asked<'keys'>): Promise<object> {
  const prefix = bytesOf('prefix', asked.prefix, asked.prefix64) ?? Buffer.alloc(0);
  const delimiter = Buffer.from(asked.delimiter ?? '/');
  const limit = limitOf(asked.limit);
  const { count, revision } = await client.getAll({ prefix }, { countOnly: true, serializable: true });
  const then = { revision, serializable: true };
  const end = behind(prefix);
  const items: object[] = [];
  const start = bytesOf('from', asked.from, asked.from64) ?? prefix;
  let from: Uint8Array | undefined = compareBytes(start, prefix) < 0 ? prefix : start;
  let next: Uint8Array | undefined;
  while (from !== undefined && next === undefined) {
    const range: { from: Uint8Array; to?: Uint8Array } = end === undefined ? { from } : { from, to: end };
    const { kvs, more } = await client.getAll(range, { ...then, keysOnly: true, limit: limit + 1 - items.length });
    const last = kvs.at(-1);
    from = more && last !== undefined ? keyBehind(last.keyBytes) : undefined;
    for (const { keyBytes, version, modRevision, lease } of kvs) {
      if (items.length === limit) {
        next = keyBytes;
        break;
      }
      const key = Buffer.from(keyBytes);
      const cut = key.indexOf(delimiter, prefix.length);
      if (cut === -1) {
        items.push({
          ...named('key', key),
          version,
          modRevision,
          ...(lease === 0n ? {} : { lease: lease.toString(16) }),
        });
        continue;
      }
      const folder = key.subarray(0, cut + delimiter.length);
      const inside = await client.getAll({ prefix: folder }, { ...then, countOnly: true });
      items.push({ ...named('prefix', folder), count: inside.count });
      // The rest of this answer may lie in the folder, too.
      from = behind(folder);
      break;
    }
  }
  return { ...named('prefix', prefix), count, revision, items, ...(next === undefined ? {} : named('next', next)) };
}

/** Every revision of a key since the last compaction, deletions too, newest first. */
export async function history(
  client: EtcdClient,
  seat: Supervised,
  compactRevision: number,
  asked: Asked<'history'>,
): Promise<object> {
  const key = bytesOf('key', asked.key, asked.key64);
  if (key === undefined) throw new LabError(400, 'key', 'say which key: /lab/history?key=NAME');
  // Who may not read it is refused here.
  await client.get(key, { serializable: true });
  const before = asked.before ?? Number.MAX_SAFE_INTEGER;
  const known = await answerOf(seat, control => control.revisions(key, before, limitOf(asked.limit)));
  if (known === undefined) throw new LabError(503, 'no-answer', `${seat.name} does not answer; try again`);
  const revisions = await Promise.all(
    known.map(async ({ revision, isDeletion }) => {
      if (isDeletion) return { type: 'delete', revision, version: 0 };
      const kv = await client.get(key, { revision, serializable: true });
      const value = Buffer.from(kv?.valueBytes ?? []).toString('base64');
      return { type: 'put', revision, version: kv?.version ?? 0, value };
    }),
  );
  return { ...named('key', key), compactRevision, revisions };
}

/** The first key behind all that begin with `prefix`; undefined: there is none. */
function behind(prefix: Uint8Array): Uint8Array | undefined {
  const { rangeEnd } = parseRange({ prefix });
  return isOpenEnded(rangeEnd) ? undefined : rangeEnd;
}
