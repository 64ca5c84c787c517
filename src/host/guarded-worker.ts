/** Starts the threads that open stores when the host is itself a worker, which its parent may terminate at any time. */
import { isMainThread, Worker } from 'node:worker_threads';
import type { GuardedOptions } from '../guard/boot.js';
import { inheritedOptions } from '../runtime/exec-argv.js';
import { platform } from '../runtime/platform.js';
import { bundledPath } from './bundled.js';

/** Whether a thread that opens a store must be a {@link GuardedWorker}. */
export const NEEDS_GUARDS = !isMainThread && platform.exportsLibuv;

/** A guard compiles little code, and the default range would count against `ulimit -v`. */
const GUARD_LIMITS = { codeRangeSizeMb: 16 };

/** A worker whose termination waits until it is outside lmdb's addon (transport/termination-lock.ts). */
export class GuardedWorker extends Worker {
  constructor(options: GuardedOptions) {
    super(bundledPath('workers/guard.js'), {
      name: `${options.name}-guard`,
      workerData: options,
      transferList: options.transferList,
      resourceLimits: GUARD_LIMITS,
      ...inheritedOptions(),
    });
  }
}
