/**
 * Locks a file from any host thread. That needs koffi, which a worker cannot load safely, because its parent may
 * terminate it at any time (transport/loading-lock.ts). A worker therefore has a child thread make the call. The lock
 * belongs to the open file, not to that thread. On macOS, syncs need koffi too, and take the same way.
 */
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { inheritedOptions } from '../../runtime/exec-argv.js';
import { delegateMacosSyncs, type SyncMode } from '../../runtime/file-sync.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { realClock } from '../../runtime/real-clock.js';
import { type CallResult, type LockResult, lockOpenFile } from '../../runtime/system-calls.js';
import { LoadingLock } from '../../transport/loading-lock.js';
import { bundledPath } from '../bundled.js';
import { SMALL_THREAD_LIMITS } from '../guarded-worker.js';
import { NEEDS_GUARDS } from '../process.js';

/** The host is blocked while it waits, so it cannot see that the thread has failed to start. */
const START_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 10_000;

let thread: LockThread | undefined;

if (NEEDS_GUARDS) delegateMacosSyncs((descriptor, mode) => getThread().call<CallResult>(mode, descriptor));

/** Locks an open file exclusively, without waiting for another owner. Closing the file releases the lock. */
export function lockFile(descriptor: number): LockResult {
  return (NEEDS_GUARDS ? getThread().call<LockResult>('lock', descriptor) : undefined) ?? lockOpenFile(descriptor);
}

function getThread(): LockThread {
  thread ??= new LockThread();
  return thread;
}

class LockThread {
  readonly #loading = new LoadingLock();
  readonly #channel = new MessageChannel();
  readonly #worker = this.#start();
  readonly #idleTimer = realClock.setTimeout(() => this.#stop(), IDLE_TIMEOUT_MS);

  /** Returns undefined if the thread does not respond. Without a grant, it never uses the descriptor. */
  call<Result>(name: 'lock' | SyncMode, descriptor: number): Result | undefined {
    this.#channel.port1.postMessage([name, descriptor]);
    this.#loading.grantOnRequestSync(START_TIMEOUT_MS);
    const response = receiveMessageOnPort(this.#channel.port1);
    if (response === undefined) this.#stop();
    else this.#idleTimer.refresh().unref();
    return response?.message;
  }

  #start(): Worker {
    keepNodeTicksRunning();
    const port = this.#channel.port2;
    const worker = new Worker(bundledPath('workers/file-lock.js'), {
      name: 'kvorum-file-lock',
      workerData: { port, loadingMemory: this.#loading.memory },
      transferList: [port],
      resourceLimits: SMALL_THREAD_LIMITS,
      ...inheritedOptions(),
    });
    // By the time of this event, the host has locked the file itself.
    worker.on('error', () => {}).unref();
    return worker;
  }

  #stop(): void {
    thread = undefined;
    this.#idleTimer.close();
    void this.#worker.terminate();
  }
}
