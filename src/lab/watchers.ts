/** Lists the watchers of the applications with their lag. */
import type { KeyRanges } from '../base/key-ranges.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { formatPeerAddress } from '../host/grpc/call.js';
import type { WatcherList, WatcherQuery, WatcherView } from '../transport/control.js';
import { encodeRange } from './encoding.js';
import { clampLimit, PageBudget } from './page-budget.js';
import type { QueryParams } from './queries.js';
import type { Watcher, WatcherPage } from './responses.js';
import { queryMember } from './state.js';

const NO_WATCHERS: WatcherList = { lags: new Float64Array(), views: [] };

/**
 * Returns a page of the watchers within `readable` on all responding members, ordered by decreasing lag behind the
 * cluster's `revision`.
 */
export async function listWatchers(
  members: readonly MemberSupervisor[],
  readable: KeyRanges,
  revision: number,
  params: QueryParams<'watchers'>,
): Promise<WatcherPage> {
  const { from = 0 } = params;
  const limit = clampLimit(params.limit);
  const list = async (member: MemberSupervisor, page: Pick<WatcherQuery, 'from' | 'limit'>): Promise<WatcherList> => {
    const query = { ...page, revision, readable: readable.spans, streams: member.handle.port.watchStreams() };
    return (await queryMember(member, control => control.watchers(query))) ?? NO_WATCHERS;
  };
  // The lags alone tell where the page begins at each member, so no member describes the watchers of earlier pages.
  const lags = from === 0 ? [] : await Promise.all(members.map(member => list(member, { from: 0, limit: 0 })));
  const starts = countPreceding(lags, from);
  const perMember = await Promise.all(members.map((member, at) => list(member, { from: starts[at] ?? 0, limit })));
  const all = members
    .flatMap((member, at) => (perMember[at] as WatcherList).views.map(view => ({ member, view })))
    .sort((left, right) => right.view.behind - left.view.behind);
  const budget = new PageBudget();
  const watchers: Watcher[] = [];
  for (const { member, view } of all.slice(0, limit)) {
    const watcher = describeWatcher(member, view);
    if (!budget.take(watcher)) break;
    watchers.push(watcher);
  }
  const next = from + watchers.length;
  const count = perMember.reduce((sum, each) => sum + each.lags.length, 0);
  return { watchers, ...(next < count ? { count, next } : {}) };
}

/** Returns how many watchers of each list are among the first `count` of all. With equal lags, an earlier list is first. */
function countPreceding(lists: readonly WatcherList[], count: number): number[] {
  const counts = lists.map(() => 0);
  const nextLag = (at: number): number => lists[at]?.lags[counts[at] as number] ?? -1;
  for (let taken = 0; taken < count; taken += 1) {
    let first = 0;
    for (let at = 1; at < lists.length; at += 1) if (nextLag(at) > nextLag(first)) first = at;
    if (nextLag(first) === -1) break;
    counts[first] = (counts[first] as number) + 1;
  }
  return counts;
}

function describeWatcher({ name, handle }: MemberSupervisor, view: WatcherView): Watcher {
  const { streamId, startRevision, revision, behind } = view;
  const { peer, clientName } = handle.port.clientOf(streamId);
  const client = peer === undefined || peer.local !== undefined ? 'this process' : formatPeerAddress(peer);
  return {
    client,
    clientName,
    proxy: peer?.proxy?.name,
    member: name,
    ...encodeRange(view),
    startRevision,
    revision,
    behind,
  };
}
