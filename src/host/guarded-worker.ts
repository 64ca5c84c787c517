/** Starts the threads that open stores when the host is itself a worker, which its parent may terminate at any time. */
import { Worker } from 'node:worker_threads';
import type { GuardBoot, GuardedOptions } from '../guard/boot.js';
import { inheritedOptions } from '../runtime/exec-argv.js';
import { LoadingLock } from '../transport/loading-lock.js';
import { bundledPath } from './bundled.js';
import { prepareStoreThreads } from './process.js';

/** For a thread that compiles little code. The default range would count against `ulimit -v`. */
export const SMALL_THREAD_LIMITS = { codeRangeSizeMb: 16 };

/** A worker whose termination waits until it is outside lmdb's addon (transport/termination-lock.ts). */
export class GuardedWorker extends Worker {
  readonly #loading: LoadingLock;

  constructor(options: GuardedOptions) {
    prepareStoreThreads();
    const loading = new LoadingLock();
    super(bundledPath('workers/guard.js'), {
      name: `${options.name}-guard`,
      workerData: { ...options, loadingMemory: loading.memory } satisfies GuardBoot,
      transferList: options.transferList,
      resourceLimits: SMALL_THREAD_LIMITS,
      ...inheritedOptions(),
    });
    this.#loading = loading;
    void loading.grantOnRequest();
  }

  override terminate(): Promise<number> {
    this.#loading.close();
    return super.terminate();
  }
}
