/** Exposes a member's internals to the lab, in pages of bounded size, as plain values. */
import { toByteString } from '../../base/byte-string.js';
import { EMPTY_BYTES } from '../../base/bytes.js';
import { ALL_KEYS, KeyRanges, type KeySpan } from '../../base/key-ranges.js';
import type {
  KeyRevision,
  LogEntry,
  UserPermissions,
  WatcherList,
  WatcherQuery,
  WatcherView,
} from '../../transport/control.js';
import { decodePrincipal } from '../../transport/principal.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { Applier } from '../apply/applier.js';
import type { Principals } from '../calls/principals.js';
import type { KeyIndex } from '../mvcc/key-index.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { rangeEndOf } from '../mvcc/range.js';
import type { LogStorage } from '../raft/types.js';
import { type Watcher, WatcherState } from '../watch/watcher.js';

/** Maximum number of data bytes shown per entry: enough to recognize it. */
const DATA_BYTES_MAX = 4_096;
/** Maximum number of bytes read for one page, because entries may be large. */
const PAGE_BYTES_MAX = 8 * 1024 * 1024;
/** Maximum number of keys and revisions that one count of lags visits. The member serves no request meanwhile. */
const COUNT_WORK_MAX = 200_000;

/** The entries [from, to), newest first. Fewer if they are large. */
export function lastEntries(log: LogStorage, from: number, to: number): LogEntry[] {
  const found: LogEntry[] = [];
  let bytes = 0;
  const first = Math.max(from, log.firstIndex());
  for (let index = Math.min(to - 1, log.lastIndex()); index >= first && bytes < PAGE_BYTES_MAX; index -= 1) {
    const [entry] = log.entries(index, index + 1, 0, 1);
    if (entry === undefined) break;
    bytes += entry.data.length;
    found.push({ index, term: entry.term, type: entry.type, data: entry.data.slice(0, DATA_BYTES_MAX) });
  }
  return found;
}

/** The revisions of a key below `before` that compaction has not removed, newest first. */
export function lastRevisions(index: KeyIndex, key: Uint8Array, before: number, limit: number): KeyRevision[] {
  const { table } = index;
  const slot = index.find(key);
  if (slot === -1) return [];
  const found: KeyRevision[] = [];
  for (let at = table.positionAt(slot, before - 1); at >= 0 && found.length < limit; at -= 1) {
    found.push({ revision: table.mainAt(slot, at), isDeletion: table.tombstoneAt(slot, at) });
  }
  return found;
}

/** Returns the watchers that `query` asks for. `revision` is the member's own. */
export function listWatchers(watchers: Iterable<Watcher>, revision: number, query: WatcherQuery): WatcherList {
  const readable = new KeyRanges(query.readable);
  const { coversAll } = readable;
  const found: { watcher: Watcher; delivered: number; behind: number }[] = [];
  for (const watcher of watchers) {
    const { stream, id, group, start, next, state } = watcher;
    const undelivered = query.streams.get(stream.id);
    if (undelivered === undefined) continue;
    if (!coversAll) {
      const { key, rangeEnd } = group.toRequestRange();
      if (!readable.covers(key, rangeEnd)) continue;
    }
    const delivered = (undelivered.get(id) ?? (state === WatcherState.Synced ? revision + 1 : next)) - 1;
    const behind = Math.max(0, Math.max(revision, query.revision) - Math.max(delivered, start - 1));
    found.push({ watcher, delivered, behind });
  }
  found.sort((left, right) => right.behind - left.behind);
  const views = found.slice(query.from, query.from + query.limit).map(({ watcher, delivered, behind }): WatcherView => {
    const { stream, group, start } = watcher;
    const { noPut, noDelete } = group;
    const range = group.toRequestRange();
    return { streamId: stream.id, ...range, startRevision: start, revision: delivered, behind, noPut, noDelete };
  });
  return { lags: new Float64Array(found.map(({ behind }) => behind)), views };
}

/**
 * Returns how many of the revisions that each watcher is behind have an event for it. A count is undefined if this member
 * lacks one of those revisions, or if the earlier counts have used up the work of one call.
 */
export function countMissedRevisions(mvcc: Mvcc, watchers: readonly WatcherView[]): (number | undefined)[] {
  const { table } = mvcc.index;
  let workLeft = COUNT_WORK_MAX;
  const count = ({ key, rangeEnd, startRevision, revision, behind, noPut, noDelete }: WatcherView) => {
    const after = Math.max(revision, startRevision - 1);
    if (after + 1 < mvcc.compactRevision || after + behind > mvcc.currentRevision) return undefined;
    const missed = new Set<number>();
    mvcc.index.visitRange(key, rangeEndOf(rangeEnd), slot => {
      for (let at = table.positionAt(slot, after + behind); at >= 0 && table.mainAt(slot, at) > after; at -= 1) {
        if (--workLeft < 0) return false;
        if (!(table.tombstoneAt(slot, at) ? noDelete : noPut)) missed.add(table.mainAt(slot, at));
      }
      return --workLeft >= 0;
    });
    return workLeft < 0 ? undefined : missed.size;
  };
  // Many clients often watch the same range.
  const counts = new Map<string, number | undefined>();
  return watchers.map(watcher => {
    const { streamId, key, rangeEnd, ...position } = watcher;
    const id = JSON.stringify([toByteString(key), toByteString(rangeEnd), position]);
    if (!counts.has(id)) counts.set(id, count(watcher));
    return counts.get(id);
  });
}

/** Returns the ids of the leases whose keys all lie within `spans`. */
export function listLeases({ lessor, mvcc }: Pick<Applier, 'lessor' | 'mvcc'>, spans: readonly KeySpan[]): bigint[] {
  const readable = new KeyRanges(spans);
  const isReadable = (slot: number): boolean => readable.covers(mvcc.index.table.key(slot), EMPTY_BYTES);
  return readable.coversAll ? lessor.list() : lessor.list().filter(id => lessor.slotsOf(id).every(isReadable));
}

/** Returns the keys that an encoded principal may read and write, or the error that rejects it. */
export function readPermissions(
  principals: Principals,
  principal: Uint8Array | undefined,
): UserPermissions | EtcdErrorCode {
  let permissions: UserPermissions = { user: undefined, readable: [ALL_KEYS], writable: [ALL_KEYS], isOutdated: false };
  const error = principals.authorize(principal && decodePrincipal(principal), (auth, _, identity) => {
    const { username: user } = identity;
    if (user === '') return EtcdErrorCode.UserEmpty;
    const isOutdated = auth.checkAuthRevision(identity) !== undefined;
    permissions = { user, readable: auth.listKeys(user, 'read'), writable: auth.listKeys(user, 'write'), isOutdated };
    return undefined;
  });
  return error ?? permissions;
}
