/**
 * Who watches what on each member, and how far behind; and the leases with what hangs on them.
 */
import { equalBytes, isOpenEnded } from '../base/bytes.js';
import type { EtcdClient } from '../client/client.js';
import { parseRange } from '../client/ranges.js';
import type { Supervised } from '../host/cluster/supervised.js';
import type { WatcherView } from '../transport/control.js';
import { limitOf } from './keys.js';
import type { Asked } from './queries.js';
import { answerOf } from './state.js';
import { named } from './texts.js';

/** Of all members that answer, those that are furthest behind first. */
export async function listWatchers(seats: readonly Supervised[], asked: Asked<'watchers'>): Promise<object> {
  const limit = limitOf(asked.limit);
  const answers = await Promise.all(
    seats.map(async seat => {
      const views = (await answerOf(seat, control => control.watchers(limit))) ?? [];
      return views.map(view => ({ seat, view }));
    }),
  );
  const watchers = answers
    .flat()
    .sort((left, right) => right.view.behind - left.view.behind)
    .slice(0, limit);
  return { watchers: watchers.map(({ seat, view }) => watcherOf(seat, view)) };
}

function watcherOf({ name, handle }: Supervised, view: WatcherView): object {
  const { streamId, startRevision, revision, behind } = view;
  const peer = handle.port.peerOf(streamId);
  const client = peer === undefined ? 'this process' : `${peer.address}:${peer.port}`;
  return { client, member: name, ...rangeOf(view), startRevision, revision, behind };
}

/** A key, a prefix, or from where to where. */
function rangeOf({ key, rangeEnd }: WatcherView): object {
  if (rangeEnd.length === 0) return named('key', key);
  // An empty prefix is watched from the first possible key on.
  const prefix = key.length === 1 && key[0] === 0 ? key.subarray(1) : key;
  if (equalBytes(parseRange({ prefix }).rangeEnd, rangeEnd)) return named('prefix', prefix);
  return { ...named('from', key), ...(isOpenEnded(rangeEnd) ? {} : named('to', rangeEnd)) };
}

/** Leases by id. */
export async function listLeases(client: EtcdClient, asked: Asked<'leases'>): Promise<object> {
  const from = asked.from === undefined ? 0n : BigInt(`0x${asked.from}`);
  const ids = (await client.leases()).filter(id => id >= from).sort((a, b) => (a < b ? -1 : 1));
  const limit = limitOf(asked.limit);
  const found = await Promise.all(
    ids.slice(0, limit).map(async id => {
      const lease = await client.leaseTimeToLive(id, { keys: true });
      if (lease === undefined) return [];
      const { ttlSeconds: ttl, grantedTtlSeconds: grantedTtl, keys } = lease;
      return [{ id: id.toString(16), ttl, grantedTtl, keys }];
    }),
  );
  const next = ids[limit];
  return { leases: found.flat(), ...(next === undefined ? {} : { next: next.toString(16) }) };
}
