/** Jobs for a guarded thread. Each posts a message once it is inside an addon, and then stays there most of the time. */
import { parentPort } from 'node:worker_threads';
import { open } from 'lmdb';
import { loadMutexCalls } from '../../src/runtime/system-calls.js';

export function write(path: string): never {
  const store = open({ path, noSync: true });
  for (;;) {
    store.transactionSync(() => {
      parentPort?.postMessage('inside');
      for (let key = 0; key < 1_000; key += 1) store.putSync(key, 'value');
    });
  }
}

export function readStatistics(path: string): never {
  const store = open({ path, noSync: true });
  parentPort?.postMessage('inside');
  for (;;) store.getStats();
}

export function declareFunctions(): never {
  loadMutexCalls();
  parentPort?.postMessage('inside');
  for (;;) loadMutexCalls();
}

export function failInTransaction(path: string): void {
  open({ path, noSync: true }).transactionSync(() => {
    throw Object.assign(new Error('the job has failed'), { code: 'JOB_FAILED' });
  });
}
