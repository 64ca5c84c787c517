/** The entry of a guarded thread (transport/termination-lock.ts). It locks lmdb's addon, then loads the actual entry. */
import { parentPort, workerData } from 'node:worker_threads';
import loadLmdbAddon from '../loader/lmdb-addon.js';
import { TerminationLock } from '../transport/termination-lock.js';
import type { GuardedBoot } from './boot.js';
import { type LmdbAddon, lockAddon } from './locked-addon.js';

async function runGuarded({ entry, job, lockMemory }: GuardedBoot): Promise<void> {
  if (lockMemory !== undefined) {
    const lock = new TerminationLock(lockMemory);
    lockAddon(lock.hold(loadLmdbAddon) as LmdbAddon, lock);
    lock.endGrant();
  }
  const jobs = require(entry);
  if (job !== undefined) parentPort?.postMessage(await jobs[job.name](job.task));
}

void runGuarded(workerData);
