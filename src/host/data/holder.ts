/** Describes the holder of a data directory's lock, with the advice that fits it. */
import { threadId } from 'node:worker_threads';
import { StartError } from '../../base/start-error.js';
import { attempt } from '../../runtime/file-errors.js';
import { nameOf } from '../config/option-names.js';
import type { LockHolder } from './lock.js';
import { type RunningRecord, readRunningRecord } from './running-record.js';

/** Whether a cluster of this thread holds the lock. False before its members start, and once it is closing. */
export function isHeldByThisThread(dataDir: string, holder: LockHolder): boolean {
  return holder.pid === process.pid && readRecordOf(dataDir, holder)?.threadId === threadId;
}

/** Returns the error for a start on a directory that `holder` has locked. */
export function createInUseError(dataDir: string, holder: LockHolder): StartError {
  const cause = `data directory ${dataDir} is in use by ${holder.description}`;
  const advice = describeHolder(holder, readRecordOf(dataDir, holder));
  return new StartError('KVORUM_DATA_DIR_IN_USE', `${cause}; ${advice} or choose another with ${nameOf('dataDir')}`);
}

function describeHolder({ pid }: LockHolder, record: RunningRecord | undefined): string {
  const { threadId: holdingThread = threadId, startedBy } = record ?? {};
  const share = 'connect to the endpoints of its cluster,';
  if (pid === process.pid) {
    if (holdingThread === threadId) return 'that is this process, so close its first cluster';
    const thread = holdingThread === 0 ? 'the main thread' : `worker thread ${holdingThread}`;
    return `that is ${thread} of this process, so close the cluster in that thread, ${share}`;
  }
  if (startedBy === 'application') return `that program has embedded the cluster, so stop it, ${share}`;
  return startedBy === undefined ? 'stop that kvorum' : `that is ${startedBy}, so stop it, ${share}`;
}

function readRecordOf(dataDir: string, { pid }: LockHolder): RunningRecord | undefined {
  const record = attempt(() => readRunningRecord(dataDir));
  return record?.pid === pid ? record : undefined;
}
