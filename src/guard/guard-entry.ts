/**
 * The entry of a guard (transport/termination-lock.ts). It starts the guarded thread and forwards its messages, its
 * error and its exit, so the host uses the guard as if it were that thread.
 */
import { join } from 'node:path';
import { setImmediate as nextRound } from 'node:timers/promises';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { TerminationLock } from '../transport/termination-lock.js';
import type { GuardedBoot, GuardedOptions } from './boot.js';

/** A longer grant saves wakeups, but delays the forwarded messages. */
const GRANT_MS = 2;
/** The first grant covers the loading of the addons, after which the guarded thread ends it. */
const FIRST_GRANT_MS = 2_000;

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

async function runGuard(options: GuardedOptions): Promise<void> {
  const lock = TerminationLock.create();
  startGuardedThread({ ...options, lockMemory: lock?.memory });
  if (lock === undefined) return;
  lock.grant(FIRST_GRANT_MS);
  for (;;) {
    await nextRound();
    await lock.waitForRequest();
    lock.grant(GRANT_MS);
  }
}

void runGuard(workerData);
