/** Describes the holder of a data directory's lock, with the advice that fits it. */
import { resolve } from 'node:path';
import { threadId } from 'node:worker_threads';
import { StartError } from '../../base/start-error.js';
import { attempt } from '../../runtime/file-errors.js';
import { nameOf } from '../config/option-names.js';
import { shellQuote } from './files.js';
import type { LockHolder } from './lock.js';
import { listServingUrls, type RunningRecord, readRunningRecord } from './running-record.js';

/** Whether a cluster of this thread holds the lock. False before its members start, and once it is closing. */
export function isHeldByThisThread(dataDir: string, holder: LockHolder): boolean {
  return holder.pid === process.pid && readRecordOf(dataDir, holder)?.threadId === threadId;
}

/** Returns the error for a start on a directory that `holder` has locked. */
export function createInUseError(dataDir: string, holder: LockHolder): StartError {
  const cause = `data directory ${dataDir} is in use by ${holder.description}`;
  const record = readRecordOf(dataDir, holder);
  const advice = `${describeHolder(holder, record)} or choose another with ${nameOf('dataDir')}`;
  return new StartError('KVORUM_DATA_DIR_IN_USE', `${cause}; ${advice}${describeSharing(dataDir, record)}`);
}

function describeHolder({ pid }: LockHolder, record: RunningRecord | undefined): string {
  const { threadId: holdingThread = threadId, startedBy } = record ?? {};
  if (pid === process.pid) {
    if (holdingThread === threadId) return 'that is this process, so close its first cluster';
    const thread = holdingThread === 0 ? 'the main thread' : `worker thread ${holdingThread}`;
    return `that is ${thread} of this process, so close the cluster in that thread`;
  }
  if (startedBy === 'application') return 'that program has embedded the cluster, so stop it';
  return startedBy === undefined ? 'stop that kvorum' : `that is ${startedBy}, so stop it`;
}

/** Returns a clause with the ways to use the holder's cluster. It is empty if that cluster has recorded no addresses. */
function describeSharing(dataDir: string, record: RunningRecord | undefined): string {
  const endpoints = record === undefined ? [] : listServingUrls(record);
  if (endpoints.length === 0) return '';
  const command = `kvorum exec --running --data-dir ${shellQuote(resolve(dataDir))} -- COMMAND`;
  return `; to share the running cluster, connect to ${endpoints.join(',')} or run: ${command}`;
}

function readRecordOf(dataDir: string, { pid }: LockHolder): RunningRecord | undefined {
  const record = attempt(() => readRunningRecord(dataDir));
  return record?.pid === pid ? record : undefined;
}
