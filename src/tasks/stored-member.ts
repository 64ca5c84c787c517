/** Opens the files of a member that is not running. */

import { MEMBER_DEFAULTS } from '../host/config/defaults.js';
import { RaftLog } from '../member/log/raft-log.js';
import { findCurrentDirectory } from '../member/migration.js';
import { type OpenMember, openMember } from '../member/open.js';
import { lmdbDisk } from '../member/store/lmdb-disk.js';
import { checkOwner, FORMAT_VERSION, inspectStamp } from '../member/store/stamp.js';
import { type MemberBoot, StatusCells } from '../transport/control.js';
import { DiskFaultCells } from '../transport/disk-faults.js';
import { createDoorbell } from '../transport/doorbell.js';
import { createLink, RING_BYTES_MIN } from '../transport/layout.js';
import { MetricCells } from '../transport/metric-cells.js';
import type { LogEnd, StoredMember } from '../transport/tasks.js';

/** Opens a member as a start would, and closes it without committing its state. */
export async function withMember<Result>(member: StoredMember, use: (open: OpenMember) => Result): Promise<Result> {
  const open = openMember(bootOf(member), lmdbDisk);
  try {
    return use(open);
  } finally {
    await open.state.store.close();
    await open.log.close();
  }
}

/**
 * Opens only the log, which may be intact although the state is not. It is not migrated, because that needs the state.
 * Resolves with undefined if there is no log.
 */
export async function withLog<Result>(
  { clusterId, id, directory: root }: StoredMember,
  use: (log: RaftLog) => Result | Promise<Result>,
): Promise<Result | undefined> {
  const directory = findCurrentDirectory(lmdbDisk.files, root);
  const stamp = inspectStamp(lmdbDisk.files, directory);
  // Without a stamp, the open would create a log.
  if (stamp === undefined) return undefined;
  checkOwner({ clusterId, memberId: id, formatVersion: FORMAT_VERSION }, stamp, directory);
  const log = RaftLog.open({ disk: lmdbDisk, directory, stamp, isReadOnly: stamp.formatVersion < FORMAT_VERSION });
  try {
    return await use(log);
  } finally {
    await log.abandon();
  }
}

export function describeLog(log: RaftLog): LogEnd {
  const { term, commit } = log.initialState().hardState;
  const lastIndex = log.lastIndex();
  return { term, lastIndex, lastTerm: log.term(lastIndex) ?? 0, commitIndex: commit, uncertainTerm: log.uncertainTerm };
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
    requestIdSeed: 0n,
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
