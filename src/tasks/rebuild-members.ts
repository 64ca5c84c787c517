/**
 * Rebuilds members of a stopped cluster from the member with the most recent log.
 *
 * No leader or candidate is running. If the members that open are a majority, the most recent of their logs has every
 * committed entry and the highest of their terms covers every election, so the copies lose nothing.
 */

import { EMPTY_BYTES } from '../base/bytes.js';
import { forceCommit, readConfChanges } from '../member/log/forced-entries.js';
import { encodeMemberRecord, encodePromotion } from '../member/membership/member-record.js';
import { forkMember, type OpenMember } from '../member/open.js';
import { encodeConfChange } from '../member/raft/conf-change-codec.js';
import { ConfChangeType, type Entry, EntryType } from '../member/raft/types.js';
import { classifyMemberError, classifyOpenError } from '../member/store/damage.js';
import { isFileFailure } from '../transport/failure.js';
import type {
  InspectedMember,
  IntactMember,
  MembershipChange,
  RebuildTask,
  StoredMember,
  TaskOutcome,
} from '../transport/tasks.js';
import { describeLog, withLog, withMember } from './stored-member.js';

const NO_LEARNER_LIMIT = Number.MAX_SAFE_INTEGER;

/** Opens a member as a start would, and describes its log or its damage. */
export async function inspectMember(member: StoredMember): Promise<TaskOutcome<InspectedMember>> {
  try {
    return { value: await withMember(member, describeMember) };
  } catch (error) {
    const failure = classifyOpenError(error);
    if (!isFileFailure(failure)) return { failure };
    return { value: { damage: failure, log: await withLog(member, describeLog).catch(() => undefined) } };
  }
}

/** Creates the files of `targets` from the state and the log of `source`. They are on disk when it resolves. */
export function rebuildMembers({ source, targets, changes, term }: RebuildTask): Promise<TaskOutcome<undefined>> {
  return withMember(source, open => {
    forceCommit(open.log, changes.map(encodeChange), term);
    forkMember(open, targets, undefined, term);
  }).then(
    () => ({ value: undefined }),
    error => ({ failure: classifyMemberError(error) }),
  );
}

function describeMember({ log, state: { store, members } }: OpenMember): IntactMember {
  const { appliedIndex } = store;
  // This changes only the store's buffer, which is never committed.
  for (const { data } of readConfChanges(log, appliedIndex)) members.applyConfChange(data);
  return {
    ...describeLog(log),
    appliedIndex,
    voterIds: log.metadataAt(appliedIndex).confState.voters,
    members: members.list(),
    removedIds: members.removedIds(),
  };
}

function encodeChange({ kind, member }: MembershipChange): Pick<Entry, 'type' | 'data'> {
  const learner = { ...member, clientUrls: [], isLearner: true };
  const change = {
    promote: { type: ConfChangeType.AddNode, context: encodePromotion(member.id) },
    remove: { type: ConfChangeType.RemoveNode, context: EMPTY_BYTES },
    addLearner: { type: ConfChangeType.AddLearnerNode, context: encodeMemberRecord(learner, NO_LEARNER_LIMIT) },
  }[kind];
  return { type: EntryType.ConfChange, data: encodeConfChange({ id: 0n, nodeId: member.id, ...change }) };
}
