/**
 * Rebuilds members of a stopped cluster from the member with the most recent log.
 *
 * No leader or candidate is running. If the members that open are a majority, the most recent of their logs has every
 * committed entry and the highest of their terms covers every election, so the copies lose nothing.
 */

import { EMPTY_BYTES } from '../base/bytes.js';
import { MEMBER_DEFAULTS } from '../host/config/defaults.js';
import { forceCommit, readConfChanges } from '../member/log/forced-entries.js';
import { RaftLog } from '../member/log/raft-log.js';
import { encodeMemberRecord, encodePromotion } from '../member/membership/member-record.js';
import { migrateDirectory } from '../member/migration.js';
import { forkMember, type OpenMember, openMember } from '../member/open.js';
import { encodeConfChange } from '../member/raft/conf-change-codec.js';
import { ConfChangeType, type Entry, EntryType } from '../member/raft/types.js';
import { classifyOpenFailure } from '../member/store/damage.js';
import { lmdbDisk } from '../member/store/lmdb-disk.js';
import { FORMAT_VERSION, inspectStamp } from '../member/store/stamp.js';
import { type MemberBoot, StatusCells } from '../transport/control.js';
import { isDamagedFilesError } from '../transport/damaged-files.js';
import { DiskFaultCells } from '../transport/disk-faults.js';
import { createDoorbell } from '../transport/doorbell.js';
import { createLink, RING_BYTES_MIN } from '../transport/layout.js';
import { MetricCells } from '../transport/metric-cells.js';
import type {
  InspectedMember,
  IntactMember,
  LogEnd,
  MembershipChange,
  RebuildTask,
  StoredMember,
  TaskOutcome,
} from '../transport/tasks.js';

const NO_LEARNER_LIMIT = Number.MAX_SAFE_INTEGER;

/** Opens a member as a start would, and describes its log or its damage. */
export async function inspectMember(member: StoredMember): Promise<TaskOutcome<InspectedMember>> {
  try {
    return { value: await withMember(member, describeMember) };
  } catch (error) {
    const { message } = error as Error;
    if (!isDamagedFilesError(classifyOpenFailure(error))) return { problem: message };
    return { value: { damage: message, log: await inspectLog(member).catch(() => undefined) } };
  }
}

/** Creates the files of `targets` from the state and the log of `source`. They are on disk when it resolves. */
export function rebuildMembers({ source, targets, changes, term }: RebuildTask): Promise<TaskOutcome<undefined>> {
  return withMember(source, open => {
    forceCommit(open.log, changes.map(encodeChange), term);
    forkMember(open, targets, undefined, term);
  }).then(
    () => ({ value: undefined }),
    (error: Error) => ({ problem: error.message }),
  );
}

function describeMember({ log, state: { store, members } }: OpenMember): IntactMember {
  const { appliedIndex } = store;
  // This changes only the store's buffer, which is never committed.
  for (const { data } of readConfChanges(log, appliedIndex)) members.applyConfChange(data);
  return {
    ...describeLog(log),
    appliedIndex,
    uncertainTerm: log.uncertainTerm,
    voterIds: log.metadataAt(appliedIndex).confState.voters,
    members: members.list(),
    removedIds: members.removedIds(),
  };
}

function describeLog(log: RaftLog): LogEnd {
  const { term, commit } = log.initialState().hardState;
  const lastIndex = log.lastIndex();
  return { term, lastIndex, lastTerm: log.term(lastIndex) ?? 0, commitIndex: commit };
}

/** Opens only the log, which may be intact although the state is not. */
async function inspectLog({ clusterId, id, directory: root }: StoredMember): Promise<LogEnd | undefined> {
  const stamp = { clusterId, memberId: id, formatVersion: FORMAT_VERSION };
  const directory = migrateDirectory(lmdbDisk, root, stamp);
  // Without a stamp, the open would create a log.
  if (inspectStamp(lmdbDisk.files, directory) === undefined) return undefined;
  const log = RaftLog.open({ disk: lmdbDisk, directory, stamp });
  try {
    return describeLog(log);
  } finally {
    await log.abandon();
  }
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

async function withMember<Result>(member: StoredMember, use: (open: OpenMember) => Result): Promise<Result> {
  const open = openMember(bootOf(member), lmdbDisk);
  try {
    return use(open);
  } finally {
    await open.state.store.close();
    await open.log.close();
  }
}

/** The boot message of a member that is opened but never runs. */
function bootOf({ clusterId, id, name, directory }: StoredMember): MemberBoot {
  return {
    position: 0,
    clusterId,
    identity: { id, name, peerUrls: [], clientUrls: [] },
    initialMembers: [],
    directory,
    mayBootstrap: false,
    settings: MEMBER_DEFAULTS,
    session: 0n,
    incarnation: 1,
    startTimeMs: 0,
    seed: 0,
    doorbell: createDoorbell(),
    hostDoorbell: createDoorbell(),
    cells: new StatusCells().buffer,
    diskFaults: new DiskFaultCells().buffer,
    metrics: new MetricCells().buffer,
    fromHost: createLink(RING_BYTES_MIN),
    toHost: createLink(RING_BYTES_MIN),
    peers: [],
  };
}
