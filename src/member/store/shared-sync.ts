/** Runs the steps of a sync that shares its flush (transport/shared-flush.ts) on the real disk. */
import { fstatSync } from 'node:fs';
import { syncData } from '../../runtime/file-sync.js';
import type { SharedFlush, SyncGroup } from '../../transport/shared-flush.js';

/** Makes the content of an open file durable. */
export function syncShared(flush: SharedFlush, group: SyncGroup, descriptor: number): void {
  const steps = flush.sync(group, fstatSync(descriptor, { bigint: true }).dev, () => performance.now());
  for (let step = steps.next(); !step.done; step = steps.next()) {
    try {
      if (typeof step.value === 'object') flush.block(step.value);
      else syncData(descriptor, step.value === 'fsync' ? 'batched' : 'full');
    } catch (error) {
      steps.throw(error);
    }
  }
}
