/** The worker data of a guard and of its guarded thread. */
import type { MessagePort } from 'node:worker_threads';

export interface GuardedOptions {
  /** The name of the guarded thread in debuggers. */
  readonly name: string;
  /** The path of the module that the guarded thread loads. */
  readonly entry: string;
  /** An export of that module to call. The thread posts a {@link JobMessage}. */
  readonly job?: { readonly name: string; readonly task: unknown };
  /** The ports in the job's task. */
  readonly transferList?: MessagePort[];
}

/** The name distinguishes it from the messages that Node itself posts to a worker's parent, as under `--watch`. */
export interface JobMessage {
  readonly kvorumJobResult: unknown;
}

export interface GuardBoot extends GuardedOptions {
  /** The memory of the loading lock that the thread's parent grants. */
  readonly loadingMemory: SharedArrayBuffer;
}

export interface GuardedBoot extends GuardBoot {
  /** The memory of the termination lock. */
  readonly lockMemory: SharedArrayBuffer;
}
