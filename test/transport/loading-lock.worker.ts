/** A parent that grants a loading lock, and its child, which loads the addons once the test has terminated the parent. */
import { Worker, workerData } from 'node:worker_threads';
import loadLmdbAddon from '../../src/loader/lmdb-addon.js';
import { loadMutexCalls } from '../../src/runtime/system-calls.js';
import { LoadingLock } from '../../src/transport/loading-lock.js';

/** Each is one cell in shared memory that changes from 0 to 1. */
export type Progress = Record<'locked' | 'terminated' | 'loaded', Int32Array>;

const { progress, memory } = workerData as { progress: Progress; memory?: SharedArrayBuffer };
const lock = new LoadingLock(memory);
if (memory === undefined) {
  new Worker(import.meta.filename, { workerData: { progress, memory: lock.memory } });
  await lock.grantOnRequest();
} else {
  lock.holdWhileLoading(() => {
    loadLmdbAddon();
    Atomics.store(progress.locked, 0, 1);
    Atomics.wait(progress.terminated, 0, 0);
    loadMutexCalls();
    Atomics.store(progress.loaded, 0, 1);
  });
}
