/** Lists the watchers of the applications with their lag. */
import type { KeyRanges } from '../base/key-ranges.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { formatPeerAddress } from '../host/grpc/call.js';
import type { WatcherView } from '../transport/control.js';
import { encodeRange } from './encoding.js';
import { clampLimit, PageBudget } from './page-budget.js';
import type { QueryParams } from './queries.js';
import type { Watcher, WatcherPage } from './responses.js';
import { queryMember } from './state.js';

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
  const end = from + clampLimit(params.limit);
  const perMember = await Promise.all(
    members.map(async member => {
      const query = { limit: end, revision, readable: readable.spans, streams: member.handle.port.watchStreams() };
      const { count = 0, views = [] } = (await queryMember(member, control => control.watchers(query))) ?? {};
      return { count, found: views.map(view => ({ member, view })) };
    }),
  );
  const all = perMember.flatMap(({ found }) => found).sort((left, right) => right.view.behind - left.view.behind);
  const budget = new PageBudget();
  const watchers: Watcher[] = [];
  for (const { member, view } of all.slice(from, end)) {
    const watcher = describeWatcher(member, view);
    if (!budget.take(watcher)) break;
    watchers.push(watcher);
  }
  const next = from + watchers.length;
  const count = perMember.reduce((sum, each) => sum + each.count, 0);
  return { watchers, ...(next < count ? { count, next } : {}) };
}

function describeWatcher({ name, handle }: MemberSupervisor, view: WatcherView): Watcher {
  const { streamId, startRevision, revision, behind } = view;
  const peer = handle.port.peerOf(streamId);
  const client = peer === undefined || peer.local !== undefined ? 'this process' : formatPeerAddress(peer);
  return { client, proxy: peer?.proxy?.name, member: name, ...encodeRange(view), startRevision, revision, behind };
}
