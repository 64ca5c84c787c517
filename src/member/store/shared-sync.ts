/** Runs the steps of a sync that shares its flush (transport/shared-flush.ts) on the real disk. */
import { fstatSync } from 'node:fs';
import { type BackgroundSync, beginSync } from '../../runtime/background-sync.js';
import { syncData } from '../../runtime/file-sync.js';
import type { SharedFlush } from '../../transport/shared-flush.js';

const MODES = { fsync: 'batched', flush: 'full' } as const;

const nowMs = (): number => performance.now();

/** Makes the content of an open file durable. */
export function syncShared(flush: SharedFlush, descriptor: number): void {
  const steps = flush.sync(readDevice(descriptor), nowMs);
  for (let step = steps.next(); !step.done; step = steps.next()) {
    try {
      if (typeof step.value === 'object') flush.block(step.value);
      else syncData(descriptor, MODES[step.value]);
    } catch (error) {
      steps.throw(error);
    }
  }
}

/** Like {@link syncShared}, but does not block. Each poll makes at most one step. */
export function beginSharedSync(flush: SharedFlush, descriptor: number): BackgroundSync {
  const steps = flush.syncInBackground(readDevice(descriptor), nowMs);
  let hasStepEnded: BackgroundSync = () => true;
  const poll = (): boolean => {
    try {
      if (!hasStepEnded()) return false;
    } catch (error) {
      steps.throw(error);
    }
    const step = steps.next();
    if (typeof step.value === 'string') hasStepEnded = beginSync(descriptor, MODES[step.value]);
    return step.done === true;
  };
  poll();
  return poll;
}

function readDevice(descriptor: number): bigint {
  return fstatSync(descriptor, { bigint: true }).dev;
}
