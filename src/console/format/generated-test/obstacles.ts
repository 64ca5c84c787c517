/** Decides whether a step succeeds in every run of a generated test. A success in the recording may have been luck. */
import { ACTIONS, type ActionName } from '../../../lab/actions.js';
import { mapMembers } from '../../../lab/fields.js';
import type { Write } from '../recording.js';
import { type ClusterModel, type ModelMember, TRANSFER_TOLERANCE } from './model.js';
import { type ActionStep, isRestart } from './step.js';

const UNSTABLE = 'with these faults, it can fail';

/** The actions that wait for a leader. */
const NEEDS_QUORUM: readonly ActionName[] = [
  ...(['move-leader', 'add', 'remove', 'incident', 'advance'] as const),
  ...(['checkpoint', 'restore', 'release', 'load'] as const),
];

/** Returns why the test cannot run `step` in the state `model`, or undefined if it can. */
export function findObstacle(model: ClusterModel, step: ActionStep | Write): string | undefined {
  if (step.kind === 'write') return findWriteObstacle(model);
  const { action, body, checkpoint } = step;
  if (action === 'revoke') return 'lease IDs differ between runs';
  if (action === 'release-held') return 'needs the client whose request was held';
  const missing = listNamedMembers(step).find(name => model.findMember(name) === undefined);
  if (missing !== undefined) return `${missing} is not a member at this point`;
  if (model.findMember(step.added) !== undefined) return `${step.added} is a member at this point`;
  if (body.learner === true && model.voters.length < model.members.length) return 'a learner exists at this point';
  const member = model.findMember(body.member) as ModelMember;
  if (action === 'pause' && member.state === 'down') return `${member.name} is down at this point`;
  if (listStarted(model, step).some(({ disk }) => disk.full)) return 'a member with a full disk may not start';
  if (action === 'disk' && body.failNextSync === true) return findFsyncObstacle(model, member, step);
  if (!NEEDS_QUORUM.includes(action)) return undefined;
  if (!model.hasStableQuorum) return UNSTABLE;
  if (action !== 'checkpoint' && checkpoint !== undefined) {
    const saved = model.findCheckpoint(checkpoint)?.members;
    if (saved === undefined) return `${checkpoint} does not exist at this point`;
    if (action === 'release') return undefined;
    if (!saved.every(each => model.members.includes(each))) return `a member was removed after ${checkpoint}`;
    const added = model.members.filter(each => !saved.includes(each));
    if (!canRemove(model, added)) return UNSTABLE;
  }
  return isReliable(model, step, member) ? undefined : UNSTABLE;
}

function listNamedMembers({ action, body }: ActionStep): string[] {
  const names: string[] = [];
  mapMembers(ACTIONS[action].fields, body, name => {
    names.push(name);
    return name;
  });
  return names;
}

function listStarted(model: ClusterModel, step: ActionStep): readonly ModelMember[] {
  if (isRestart(step)) return model.members.filter(({ state }) => state !== 'down');
  return model.members.filter(
    ({ name, state }) => step.action === 'start' && name === step.body.member && state === 'down',
  );
}

function findWriteObstacle(model: ClusterModel): string | undefined {
  // The recording lacks the failed writes that have used up a rule, and the console writes with another method.
  if (model.rules.length > 0) return 'a rule may fail or hold it';
  return model.hasStableQuorum ? undefined : UNSTABLE;
}

/** A fault that the test does not use up at once would hit a later step, and not the same one in every run. */
function findFsyncObstacle(model: ClusterModel, member: ModelMember, { body }: ActionStep): string | undefined {
  const isWritable = findWriteObstacle(model) === undefined && !member.isLearner && body.full !== true;
  const isReached = model.possibleLeaders.every(leader => model.reaches(leader, member));
  return isWritable && isReached ? undefined : `no write through ${member.name} is certain to use up the fault`;
}

/** Returns whether an action succeeds in a cluster with a stable quorum. `member` is the one that it names, if any. */
function isReliable(model: ClusterModel, step: ActionStep, member: ModelMember): boolean {
  const { action, body } = step;
  const { voters, possibleLeaders } = model;
  if (action === 'move-leader') {
    const isReached = possibleLeaders.every(leader => model.reaches(leader, member, TRANSFER_TOLERANCE));
    const canWin = !member.isLearner && model.reachesMajority(member, { tolerance: TRANSFER_TOLERANCE });
    return model.leader === member.name || (isReached && canWin);
  }
  if (action === 'add') {
    // etcd requires that the present voters form a quorum of the larger cluster.
    const size = voters.length === 1 ? 1 : voters.length + 1;
    return possibleLeaders.every(leader => model.reachesMajority(leader, { size }) && !model.isInGroup(leader));
  }
  if (action === 'remove') return canRemove(model, [member]);
  if (action !== 'incident') return true;
  const others = { voters: voters.filter(voter => voter !== member), size: voters.length };
  const hasSpareQuorum = others.voters.some(voter => model.reachesMajority(voter, others));
  if (body.name === 'isolate-member' && !hasSpareQuorum) return false;
  if (body.name === 'lose-quorum' && voters.length === 1) return false;
  // An incident ends with a wait for a leader.
  return model.after(step).hasStableQuorum;
}

/** Returns whether each removal leaves a quorum. */
function canRemove(model: ClusterModel, removed: readonly ModelMember[]): boolean {
  return removed.every((_, at) => {
    const voters = model.voters.filter(voter => !removed.slice(0, at + 1).includes(voter));
    return model.possibleLeaders.every(leader => model.reachesMajority(leader, { voters }));
  });
}
