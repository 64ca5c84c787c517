/**
 * Writes the state and the log of a copy of a member as a snapshot file.
 *
 * The effects of the log stay in the store's buffer, because a commit may be what has stopped the member.
 */
import { closeSync, openSync } from 'node:fs';
import type { RaftLog } from '../member/log/raft-log.js';
import type { OpenMember } from '../member/open.js';
import { NO_MEMBER } from '../member/raft/types.js';
import { isCorruption } from '../member/store/storage-error.js';
import { WEIGHT_PER_TURN } from '../member/turn-limits.js';
import { BUCKET_BY_TABLE, type StateTable } from '../snapshot/buckets.js';
import { SnapshotFileWriter } from '../snapshot/file.js';
import { EtcdExporter } from '../snapshot/to-etcd.js';
import {
  type DamagedMember,
  type ExportedMember,
  type ExportTask,
  STORAGE_VERSION,
  type TaskOutcome,
} from '../transport/tasks.js';
import { verifyWritten } from './encode-snapshot.js';
import { describeProblem, withSubject } from './problems.js';
import { EntryError, replayLog } from './replay-log.js';
import { describeLog, withLog, withMember } from './stored-member.js';

/** The file is unusable if the member turns out to be damaged. */
export async function exportMember(task: ExportTask): Promise<TaskOutcome<ExportedMember | DamagedMember>> {
  const { member, newerLogs, path, partPath } = task;
  const save = (failure?: EntryError) =>
    withMember(member, (open): ExportedMember => {
      // A configuration change would commit.
      open.state.store.commit = () => undefined;
      replayLog(open, failure === undefined ? open.log.lastIndex() : failure.index - 1);
      writeSnapshot(open, partPath);
      return {
        ...describeLog(open.log),
        revision: open.state.applier.currentRevision,
        voterIds: open.raft.confState.voters,
        failure: failure?.message,
      };
    });
  try {
    for (const other of newerLogs) {
      // The caller sees from the result which logs are missing.
      const extended = withLog(other, from => withMember(member, ({ log }) => extendLog(log, from)));
      if (await extended.catch(() => false)) break;
    }
    const value = await save().catch(error => {
      if (!(error instanceof EntryError)) throw error;
      // Opening the member again discards the effects of the entry that has failed halfway.
      return save(error);
    });
    return { value };
  } catch (error) {
    if (isCorruption(error)) return { value: { damage: describeProblem(error) } };
    return { failure: withSubject(`cannot save ${path}`, describeProblem(error)) };
  }
}

/** Makes `log` end like the newer log `from`, as a leader would. Returns false if they have no entry in common. */
function extendLog(log: RaftLog, from: RaftLog): boolean {
  const { term, commit } = log.initialState().hardState;
  let index = log.lastIndex();
  while (index >= commit && log.term(index) !== from.term(index)) index -= 1;
  if (index < commit) return false;
  const hardState = { term: Math.max(term, from.initialState().hardState.term) + 1, vote: NO_MEMBER, commit };
  for (; index < from.lastIndex(); index = log.lastIndex()) {
    log.append(from.entries(index + 1, from.lastIndex() + 1, WEIGHT_PER_TURN), hardState, true);
  }
  return true;
}

function writeSnapshot({ raft, state: { store } }: OpenMember, path: string): void {
  const { appliedIndex, appliedTerm } = store;
  const { voters, learners } = raft.confState;
  const head = { appliedIndex, appliedTerm, voters, learners, storageVersion: STORAGE_VERSION };
  const descriptor = openSync(path, 'w+', 0o600);
  try {
    const output = new SnapshotFileWriter(descriptor);
    const exporter = new EtcdExporter(output.writer, head);
    for (const table of Object.keys(BUCKET_BY_TABLE) as StateTable[]) {
      for (const [key, value] of store.list(table)) exporter.putEntry(table, key, value);
    }
    store.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
      exporter.record(main, sub, tombstone, value);
      return true;
    });
    exporter.finish();
    output.finish();
    output.appendDigest();
    verifyWritten(descriptor, path);
  } finally {
    closeSync(descriptor);
  }
}
