/**
 * The actions that bring a generated test's cluster to a recorded state. They reproduce whatever the recording lacks:
 * faults that are older than it, changes during a gap, and changes that did not go through the lab.
 */
import type { ClusterState, LinkState, MemberState } from '../../../lab/responses.js';
import type { ClusterModel, LinkFaults, ModelMember } from './model.js';
import { type ActionStep, actionStep } from './step.js';

/** The actions from one state of a member to another. */
const TRANSITIONS = {
  running: { running: [], paused: ['pause'], down: ['kill'] },
  paused: { running: ['resume'], paused: [], down: ['kill'] },
  down: { running: ['start'], paused: ['start', 'pause'], down: [] },
} as const;

/** Returns the removals and additions of members. The lab cannot promote a learner, so a voter replaces it. */
export function listMembershipChanges(model: ClusterModel, { members }: ClusterState): ActionStep[] {
  const lacks = (list: readonly (ModelMember | MemberState)[], { name, isLearner }: ModelMember | MemberState) =>
    !list.some(other => other.name === name && other.isLearner === isLearner);
  const removed = model.members.filter(member => lacks(members, member));
  const added = members.filter(member => lacks(model.members, member));
  const remove = ({ name }: ModelMember): ActionStep => actionStep('remove', { member: name });
  // A voter must remain at all times, so a removal comes first only if it frees a name or the learner's place.
  const replaced = removed.filter(({ name, isLearner }) => isLearner || added.some(other => other.name === name));
  return [
    ...replaced.map(remove),
    ...added.map(({ name, isLearner }) => ({ ...actionStep('add', isLearner ? { learner: true } : {}), added: name })),
    ...removed.filter(member => !replaced.includes(member)).map(remove),
  ];
}

/** Returns the changes of members' states, disks and links. The model must have the members of the state. */
export function listFaultChanges(model: ClusterModel, { members, links }: ClusterState): ActionStep[] {
  return [
    ...members.flatMap(member => listMemberChanges(model.findMember(member.name) as ModelMember, member)),
    ...links.flatMap(link => listLinkChanges(model, link)),
  ];
}

/** Returns the action that gives a member these disk faults. */
export function diskStep(member: string, faults: Partial<MemberState['disk']>): ActionStep {
  return actionStep('disk', { member, ...Object.fromEntries(Object.entries(faults).filter(([, value]) => value)) });
}

function listMemberChanges(from: ModelMember, { name, state, disk: { delayMs, full } }: MemberState): ActionStep[] {
  // A member with a full disk may not start.
  const needsSpace = from.disk.full && from.state === 'down' && state !== 'down';
  const isDiskEqual = !needsSpace && from.disk.delayMs === delayMs && from.disk.full === full;
  return [
    ...(needsSpace ? [diskStep(name, {})] : []),
    ...TRANSITIONS[from.state][state].map(action => actionStep(action, { member: name })),
    ...(isDiskEqual ? [] : [diskStep(name, { delayMs, full })]),
  ];
}

function listLinkChanges(model: ClusterModel, { from, to, ...faults }: LinkState): ActionStep[] {
  const [sender, receiver] = [from, to].map(name => model.findMember(name)) as [ModelMember, ModelMember];
  const wanted = linkStep(from, to, faults);
  const present = linkStep(from, to, model.readLink(sender, receiver));
  return JSON.stringify(wanted) === JSON.stringify(present) ? [] : [wanted];
}

/** Returns the action that gives one direction of a link the most severe of these faults. */
function linkStep(from: string, to: string, { cut, dropRate, delayMs }: LinkFaults): ActionStep {
  const link = { from, to, oneWay: true };
  if (cut) return actionStep('cut', link);
  if (dropRate > 0) return actionStep('drop', { ...link, dropRate });
  return delayMs > 0 ? actionStep('delay', { ...link, ms: delayMs }) : actionStep('reconnect', link);
}
