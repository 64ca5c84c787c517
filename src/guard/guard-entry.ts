/**
 * The entry of a guard (transport/termination-lock.ts). It starts the guarded thread and forwards its messages, its
 * error and its exit, so the host uses the guard as if it were that thread.
 */
import { join } from 'node:path';
import { setImmediate as nextRound } from 'node:timers/promises';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import loadLmdbAddon from '../loader/lmdb-addon.js';
import { LoadingLock } from '../transport/loading-lock.js';
import { TerminationLock } from '../transport/termination-lock.js';
import type { GuardBoot, GuardedBoot } from './boot.js';

/** A longer grant saves wakeups, but delays the forwarded messages. */
const GRANT_MS = 2;

function startGuardedThread(boot: GuardedBoot): void {
  const { name, transferList } = boot;
  const worker = new Worker(join(__dirname, 'guarded.js'), { name, workerData: boot, transferList });
  parentPort?.on('message', message => worker.postMessage(message));
  worker.on('message', message => parentPort?.postMessage(message));
  let failure: unknown;
  worker.on('error', error => {
    failure = error;
  });
  // The last messages may arrive after the error, but not after the exit.
  worker.on('exit', code => {
    if (failure !== undefined) throw failure;
    process.exit(code);
  });
}

async function runGuard(boot: GuardBoot): Promise<void> {
  const loading = new LoadingLock();
  const lockMemory = TerminationLock.allocate();
  startGuardedThread({ ...boot, loadingMemory: loading.memory, lockMemory });
  const lock = new LoadingLock(boot.loadingMemory).holdWhileLoading(() => {
    const created = TerminationLock.create(lockMemory);
    // The addon must stay loaded until the last finalizer of the guarded thread has run.
    loadLmdbAddon();
    return created;
  });
  await loading.grantOnRequest();
  if (lock === undefined) return;
  for (;;) {
    await nextRound();
    await lock.waitForRequest();
    lock.grant(GRANT_MS);
  }
}

void runGuard(workerData);
