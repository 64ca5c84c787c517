/** Provokes the protocol events at which faults are triggered. */
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import type { FaultContext } from './fault-context.js';
import type { Trigger } from './plan.js';

/** A run whose log retains more entries than this is not made to send a snapshot. */
const RETAINED_ENTRIES_MAX = 150;
const TIMEOUT_MS = 3_000;

/** The action that makes each event likely. */
export const PROVOCATIONS: Readonly<Record<Trigger, (context: FaultContext) => void>> = {
  'the last chunk of a snapshot': provokeSnapshot,
  'a membership change': updateMember,
  'an election': context => context.moveLeader(context.pickFollower()),
  // The clients' writes cause commits.
  'a commit of the store': () => {},
};

/**
 * Isolates a follower, and calls `done` when the leader has probably compacted entries that the follower lacks. Returns
 * that follower, or undefined if the cluster or its settings do not allow that.
 */
export function leaveFollowerBehind(context: FaultContext, done: () => void): SimulatedMember | undefined {
  const { cluster, caller } = context;
  const { leader, present, settings } = cluster;
  const follower = context.pickFollower();
  const retained = settings.snapshotCount + settings.snapshotCatchUpEntries;
  if (leader === undefined || follower === undefined || present.length < 3 || retained > RETAINED_ENTRIES_MAX)
    return undefined;
  context.isolate(follower);
  let left = retained + 2;
  const onResponse = (): void => {
    left -= 1;
    // Status commits the state, after which the log is compacted.
    if (left === 0) caller.send(leader, Method.Status, new Uint8Array(), { onResponse: done, onError: done });
  };
  // Listing the alarms goes through the log, but adds nothing to the history that the checkers search.
  const options = { onResponse, onError: onResponse, timeoutMs: TIMEOUT_MS };
  for (let count = left; count > 0; count -= 1) caller.send(leader, Method.Alarm, new Uint8Array(), options);
  return follower;
}

function provokeSnapshot(context: FaultContext): void {
  leaveFollowerBehind(context, () => context.later(10, () => context.cluster.setLinkFaults(() => ({}))));
}

/** Gives a member a second peer URL. */
export function updateMember(context: FaultContext): void {
  const { caller, prng, events } = context;
  const called = context.pickMember();
  const updated = context.pickMember();
  if (called === undefined || updated === undefined) return;
  const { id, name, peerUrls } = updated.identity;
  const peerURLs = [...peerUrls, `http://${name}:${3_000 + prng.nextBelow(1_000)}`];
  const request = encodeMessage('MemberUpdateRequest', { ID: id, peerURLs });
  caller.send(called, Method.MemberUpdate, request, {
    onResponse: () => events.count('members updated'),
    timeoutMs: TIMEOUT_MS,
  });
}

/**
 * A follower hangs just before the last chunk of its snapshot. It resumes to find that chunk together with the entries
 * and the commit index of a new leader, which needs the follower for its quorum.
 */
export function changeLeaderAfterSnapshot(context: FaultContext): void {
  const { cluster, prng } = context;
  context.on('the last chunk of a snapshot', follower => {
    const { leader, up } = cluster;
    const next = up.find(member => member !== leader && member !== follower);
    if (leader === undefined || next === undefined) return;
    const hangMs = prng.nextBelow(2) === 0 ? 5_000 : 400;
    cluster.hang(follower, hangMs);
    context.moveLeader(next);
    const pair = [leader.position, next.position];
    context.later(300, () => context.links(hangMs, (from, to) => ({ cut: pair.includes(from) && pair.includes(to) })));
  });
  provokeSnapshot(context);
}
