/** The entry of a guarded thread (transport/termination-lock.ts). It locks lmdb's addon, then loads the actual entry. */
import { parentPort, workerData } from 'node:worker_threads';
import loadLmdbAddon from '../loader/lmdb-addon.js';
import { LoadingLock } from '../transport/loading-lock.js';
import { TerminationLock } from '../transport/termination-lock.js';
import type { GuardedBoot, JobMessage } from './boot.js';
import { type LmdbAddon, lockAddon, lockDeclarations } from './locked-addon.js';

async function runGuarded({ entry, job, loadingMemory, lockMemory }: GuardedBoot): Promise<void> {
  new LoadingLock(loadingMemory).holdWhileLoading(() => {
    const lock = TerminationLock.open(lockMemory);
    const addon = loadLmdbAddon() as LmdbAddon;
    if (lock === undefined) return;
    lockAddon(addon, lock);
    lockDeclarations(require('koffi'), lock);
  });
  const jobs = require(entry);
  if (job !== undefined)
    parentPort?.postMessage({ kvorumJobResult: await jobs[job.name](job.task) } satisfies JobMessage);
}

void runGuarded(workerData);
