/**
 * etcd's strict reconfiguration checks. They reject a membership change that would leave the cluster without a quorum,
 * or needlessly bring it one failure away from that.
 *
 *                     started voters (have a name)             connected voters (for `HEALTH_INTERVAL_MS` or longer)
 *   add a voter       quorum of the enlarged cluster           the same quorum, with the new voter counted as down
 *   add a learner     not checked                              same as for adding a voter
 *   remove a voter    quorum of the remaining voters           the same quorum, with one connection subtracted
 *   promote           quorum of the enlarged cluster, with it  not checked: the learner is in sync
 *
 * Exceptions: a second voter may always be added to a single started one, and a learner may always be removed. The
 * connection check is skipped when removing a voter that is down. The caller provides the connection state.
 */
import { EtcdErrorCode } from '../../wire/errors.js';
import type { MemberId } from '../raft/types.js';
import type { MemberRecord } from './member-record.js';

/** How long a member must have been connected to count as healthy (etcd: HealthInterval). */
const HEALTH_INTERVAL_MS = 5_000;

/** The cluster as seen by the member that received the request. */
export interface ClusterView {
  readonly self: MemberId;
  readonly members: readonly MemberRecord[];
  /**
   * Returns how long a member has been continuously connected, in milliseconds, or undefined if it is not connected.
   * Never called for `self`.
   */
  readonly connectedForMs: (id: MemberId) => number | undefined;
}

export function checkAddition(view: ClusterView, asLearner: boolean): EtcdErrorCode | undefined {
  const voters = votersOf(view);
  if (!asLearner && !hasEnoughStartedToAdd(voters)) return EtcdErrorCode.MemberNotEnoughStarted;
  if (voters.length > 1 && connectedCount(view, voters) < quorum(voters.length + 1)) return EtcdErrorCode.Unhealthy;
  return undefined;
}

export function checkRemoval(view: ClusterView, id: MemberId): EtcdErrorCode | undefined {
  if (view.members.some(member => member.id === id && member.isLearner)) return undefined;
  const voters = votersOf(view);
  const rest = voters.filter(voter => voter.id !== id);
  if (startedCount(rest) < quorum(rest.length)) return EtcdErrorCode.MemberNotEnoughStarted;
  if (id !== view.self && view.connectedForMs(id) === undefined) return undefined;
  const remaining = connectedCount(view, voters) - 1;
  return remaining < 1 + Math.floor((voters.length - 1) / 2) ? EtcdErrorCode.Unhealthy : undefined;
}

/** Checks a promotion, except whether the learner is in sync, which only the leader knows. */
export function checkPromotion(view: ClusterView): EtcdErrorCode | undefined {
  const voters = votersOf(view);
  return startedCount(voters) + 1 < quorum(voters.length + 1) ? EtcdErrorCode.MemberNotEnoughStarted : undefined;
}

function hasEnoughStartedToAdd(voters: readonly MemberRecord[]): boolean {
  const started = startedCount(voters);
  return (started === 1 && voters.length === 1) || started >= quorum(voters.length + 1);
}

function votersOf({ members }: ClusterView): MemberRecord[] {
  return members.filter(member => !member.isLearner);
}

function startedCount(members: readonly MemberRecord[]): number {
  return members.filter(member => member.name !== '').length;
}

function connectedCount({ self, connectedForMs }: ClusterView, voters: readonly MemberRecord[]): number {
  return voters.filter(({ id }) => id === self || (connectedForMs(id) ?? -1) >= HEALTH_INTERVAL_MS).length;
}

function quorum(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
