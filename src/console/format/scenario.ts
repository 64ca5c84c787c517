/**
 * The guided scenario as a state machine that follows the cluster state. The user's two actions are in parentheses.
 *
 *     writing ─> ready ─(isolate)─> isolating ─> electing ─> diverged ─(heal)─> healing ─> done
 */

import { plural } from '../../base/prose.js';
import { assessHealth, findFollowers } from '../../lab/health.js';
import type { ClusterState, MemberState } from '../../lab/responses.js';
import { listVoters } from './quorum.js';

export interface Scenario {
  readonly step: 'writing' | 'ready' | 'isolating' | 'electing' | 'diverged' | 'healing' | 'done' | 'interrupted';
  /** The leader that is isolated. */
  readonly member: string;
  /** The commit index that ends the steps `writing` and `healing`. */
  readonly index: number;
  /** The number of the isolated member's entries that are not in the new leader's log. */
  readonly divergent: number;
}

const VOTERS_MIN = 3;
/** The first step lasts until this many entries are committed. */
const FIRST_ENTRIES = 10;

const readCommitIndex = ({ members }: ClusterState): number => Math.max(...members.map(each => each.commitIndex));

/** Returns why the leader cannot be isolated now, or undefined if it can. */
export function findObstacle(state: ClusterState): string | undefined {
  const voters = listVoters(state).length;
  if (voters < VOTERS_MIN) {
    return (
      `This cluster has ${plural(voters, 'voting member')}. The scenario needs ${VOTERS_MIN}, so that a majority ` +
      `remains without the leader. Add ${plural(VOTERS_MIN - voters, 'member')} first.`
    );
  }
  return assessHealth(state).level === 'healthy' ? undefined : 'The scenario needs a cluster without faults.';
}

export function beginScenario(state: ClusterState): Scenario {
  return { step: 'writing', member: '', index: readCommitIndex(state) + FIRST_ENTRIES, divergent: 0 };
}

/** Returns the scenario after the cluster has reached `state`, by whichever client's actions. */
export function advanceScenario(scenario: Scenario, state: ClusterState): Scenario {
  const { step, index } = scenario;
  if (step === 'writing') return readCommitIndex(state) >= index ? { ...scenario, step: 'ready' } : scenario;
  if (step === 'ready' || step === 'done' || step === 'interrupted') return scenario;
  const { members, links } = state;
  const member = members.find(({ name }) => name === scenario.member);
  if (member?.state !== 'running') return { ...scenario, step: 'interrupted' };
  const { leader, hasQuorum } = assessHealth(state);
  const leaderState = hasQuorum ? members.find(({ name }) => name === leader) : undefined;
  if (step === 'healing') {
    const follows = leaderState !== undefined && findFollowers(leaderState, members, links).includes(member);
    return follows && member.commitIndex >= index ? { ...scenario, step: 'done' } : scenario;
  }
  const isIsolated = links.every(({ from, to, cut }) => cut || (from !== member.name && to !== member.name));
  if (!isIsolated) {
    if (step === 'isolating') return scenario;
    if (step === 'electing') return { ...scenario, step: 'interrupted' };
    return { ...scenario, step: 'healing', index: readCommitIndex(state) };
  }
  const divergent = leaderState === undefined ? scenario.divergent : countDivergent(member, leaderState);
  // The isolated member accepts entries until it steps down.
  const hasDiverged = step === 'diverged' || (leaderState !== undefined && member.role !== 'leader');
  return { ...scenario, step: hasDiverged ? 'diverged' : 'electing', divergent };
}

/** An uncommitted entry is not divergent if it has reached the new leader before the partition. */
function countDivergent(member: MemberState, leaderState: MemberState): number {
  const lastTerm = member.terms.at(-1)?.[1] ?? 0;
  const [firstReplaced] = leaderState.terms.find(([, term]) => term > lastTerm) ?? [leaderState.lastIndex + 1];
  return Math.max(0, member.lastIndex + 1 - firstReplaced);
}

/** Explains the current step. */
export function describeScenario({ step, member, divergent }: Scenario): string {
  const entries = plural(divergent, 'uncommitted entry', 'uncommitted entries');
  switch (step) {
    case 'writing':
    case 'ready':
      return 'Writes arrive through every member. The leader commits an entry when a majority has it.';
    case 'isolating':
    case 'electing':
      return `${member} still accepts writes, but cannot commit them. The others vote after the election timeout.`;
    case 'diverged':
      return divergent === 0
        ? `${member} has stepped down without divergent entries. Its log falls behind while the others continue.`
        : `The logs have diverged: ${member} has ${entries} that the new leader will replace.`;
    case 'healing':
      return `${member} learns of the new term and receives the leader’s entries.`;
    case 'done':
      return divergent === 0
        ? `${member} has caught up, and the logs agree again.`
        : `The logs agree again: ${member} has discarded ${entries}. No acknowledged write was lost.`;
    case 'interrupted':
      return `Another action has changed ${member} or its links, so the scenario has ended. Its partition is healed.`;
  }
}
