/**
 * Publishes a member's status in shared memory, where the host can read it at any time (transport/control.ts, Cell).
 */
import { alarmBit, Cell, type StatusCells } from '../../transport/control.js';
import type { LogSummary, Run } from '../../transport/log-summary.js';
import { AlarmType } from '../apply/alarms.js';
import { HELD_COMPACTION_ADVICE } from '../checkpoints.js';
import type { OpenMember } from '../open.js';
import type { PeerLinks } from '../peer-links.js';
import type { LogStorage } from '../raft/types.js';
import type { Services } from './services.js';

/** Called at the end of every turn. */
export function publishRaft(cells: StatusCells, { raft }: OpenMember, peers: PeerLinks): void {
  cells.set(Cell.role, raft.role);
  cells.set(Cell.term, raft.term);
  cells.set(Cell.leaderPosition, peers.positionOf(raft.leader));
  cells.set(Cell.votePosition, peers.positionOf(raft.vote));
}

/** Publishes what only changes with certain requests, or when the state is replaced. */
export function publishApplied({ status: cells, open, host, barrier }: Services): void {
  const { state, cells: metrics } = open;
  const { applier, members, checkpoints } = state;
  host.restores(checkpoints.restores);
  const [major = 0, minor = 0] = (members.clusterVersion ?? '').split('.').map(Number);
  cells.set(Cell.clusterVersion, major * 1000 + minor);
  // The cell outlives a restart, and the lab shows keys without a login while it is 0.
  if (applier.auth.enabled || barrier.mayAuthorize) cells.set(Cell.authEnabled, applier.auth.enabled ? 1 : 0);
  metrics.setAlarms(applier.alarms());
  const types = applier.alarmTypes();
  const alarms = types.reduce((mask, type) => mask | alarmBit(type), 0);
  if (alarms === cells.get(Cell.alarms)) return;
  cells.set(Cell.alarms, alarms);
  const isCausedByCheckpoint = types.includes(AlarmType.NoSpace) && Number.isFinite(checkpoints.holdsAbove);
  const cause = isCausedByCheckpoint ? { cause: HELD_COMPACTION_ADVICE } : {};
  const names = types.map(type => (type === AlarmType.NoSpace ? 'NOSPACE' : 'CORRUPT'));
  host.log('warn', alarms === 0 ? 'alarms disarmed' : 'alarms raised', { types: names.join(','), ...cause });
}

/** Number of entries of a newly opened log that the log summary covers. */
const SUMMARY_ENTRIES_MAX = 1_000;

/** Publishes the end of a log that was opened. */
export function publishLog(summary: LogSummary, log: LogStorage): void {
  const lastIndex = log.lastIndex();
  const runs: Run[] = [];
  const from = Math.max(log.firstIndex(), lastIndex - SUMMARY_ENTRIES_MAX);
  for (let end = lastIndex; end >= from; ) {
    const term = log.term(end) as number;
    // Terms never decrease along a log, so a binary search finds where the last one begins.
    let [low, high] = [from, end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (log.term(middle) === term) high = middle;
      else low = middle + 1;
    }
    runs.unshift({ firstIndex: low, term });
    end = low - 1;
  }
  summary.begin(runs, lastIndex);
}
