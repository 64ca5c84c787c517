/**
 * Rebuilds members of a stopped cluster from the member with the most recent log.
 *
 * No leader or candidate is running. If the members that open are a majority, the most recent of their logs has every
 * committed entry and the highest of their terms covers every election, so the copies lose nothing.
 */

import { MEMBER_DEFAULTS } from '../host/config/defaults.js';
import { forkMember, type OpenMember, openMember } from '../member/open.js';
import { classifyOpenFailure } from '../member/store/damage.js';
import { lmdbDisk } from '../member/store/lmdb-disk.js';
import { type MemberBoot, StatusCells } from '../transport/control.js';
import { isDamagedFilesError } from '../transport/damaged-files.js';
import { DiskFaultCells } from '../transport/disk-faults.js';
import { createDoorbell } from '../transport/doorbell.js';
import { createLink, RING_BYTES_MIN } from '../transport/layout.js';
import { MetricCells } from '../transport/metric-cells.js';
import type { InspectedMember, RebuildTask, StoredMember, TaskOutcome } from '../transport/tasks.js';

/** Opens a member as a start would, and describes its log or its damage. */
export function inspectMember(member: StoredMember): Promise<TaskOutcome<InspectedMember>> {
  return withMember(member, ({ log, state }) => {
    const lastIndex = log.lastIndex();
    return {
      term: log.initialState().hardState.term,
      lastIndex,
      lastTerm: log.term(lastIndex) ?? 0,
      uncertainTerm: log.uncertainTerm,
      voterIds: log.metadataAt(state.store.appliedIndex).confState.voters,
    };
  }).then(
    value => ({ value }),
    (error: Error) =>
      isDamagedFilesError(classifyOpenFailure(error))
        ? { value: { damage: error.message } }
        : { problem: error.message },
  );
}

/** Creates the files of `targets` from the state and the log of `source`. They are on disk when it resolves. */
export function rebuildMembers({ source, targets, term }: RebuildTask): Promise<TaskOutcome<undefined>> {
  return withMember(source, open => forkMember(open, targets, undefined, term)).then(
    () => ({ value: undefined }),
    (error: Error) => ({ problem: error.message }),
  );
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
