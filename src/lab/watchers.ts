/**
 * Lists the watchers of the applications with their lag.
 *
 * A watcher's member knows only how many revisions of the cluster it is behind, because that member may lack them. The
 * most current member counts those that have an event for the watcher. It does so for one block of the list at a time:
 * the blocks are ordered by the first number, and the watchers of a block by the second.
 */
import type { KeyRanges } from '../base/key-ranges.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { formatPeerAddress } from '../host/grpc/call.js';
import type { WatcherList, WatcherQuery, WatcherView } from '../transport/control.js';
import { encodeRange } from './encoding.js';
import { clampLimit, ITEMS_MAX, PageBudget } from './page-budget.js';
import type { QueryParams } from './queries.js';
import type { Watcher, WatcherPage } from './responses.js';
import { findMostCurrent, queryMember } from './state.js';

const NO_WATCHERS: WatcherList = { lags: new Float64Array(), views: [] };

/** Returns a page of the watchers within `readable` on all responding members. `revision` is that of the cluster. */
export async function listWatchers(
  members: readonly MemberSupervisor[],
  readable: KeyRanges,
  revision: number,
  params: QueryParams<'watchers'>,
): Promise<WatcherPage> {
  const { from = 0 } = params;
  const offset = from % ITEMS_MAX;
  const list = async (member: MemberSupervisor, page: Pick<WatcherQuery, 'from' | 'limit'>): Promise<WatcherList> => {
    const query = { ...page, revision, readable: readable.spans, streams: member.handle.port.watchStreams() };
    return (await queryMember(member, control => control.watchers(query))) ?? NO_WATCHERS;
  };
  // The lags alone tell where the block begins at each member, so no member describes the watchers of earlier blocks.
  const lags = from === offset ? [] : await Promise.all(members.map(member => list(member, { from: 0, limit: 0 })));
  const starts = countPreceding(lags, from - offset);
  const perMember = await Promise.all(
    members.map((member, at) => list(member, { from: starts[at] ?? 0, limit: ITEMS_MAX })),
  );
  const block = members
    .flatMap((member, at) => (perMember[at] as WatcherList).views.map(view => ({ member, view })))
    .sort((left, right) => right.view.behind - left.view.behind)
    .slice(0, ITEMS_MAX);
  const missed = await countMissedRevisions(
    members,
    block.map(({ view }) => view).filter(({ behind }) => behind > 0),
  );
  const described = block
    .map(({ member, view }, at) => describeWatcher(member, view, view.behind === 0 ? 0 : missed[at]))
    .sort((left, right) => right.behind - left.behind);
  const watchers = new PageBudget().takeFrom(described.slice(offset, offset + clampLimit(params.limit)));
  const next = from + watchers.length;
  const count = perMember.reduce((sum, each) => sum + each.lags.length, 0);
  return { watchers, ...(next < count ? { count, next } : {}) };
}

async function countMissedRevisions(
  members: readonly MemberSupervisor[],
  views: readonly WatcherView[],
): Promise<readonly (number | undefined)[]> {
  const member = findMostCurrent(members.filter(({ running, paused }) => running && !paused));
  if (member === undefined || views.length === 0) return [];
  return (await queryMember(member, control => control.countMissedRevisions(views))) ?? [];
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

function describeWatcher({ name, handle }: MemberSupervisor, view: WatcherView, missed: number | undefined): Watcher {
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
    behind: missed ?? behind,
    ...(missed === undefined && { isUpperBound: true }),
  };
}
