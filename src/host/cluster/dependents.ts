/** The programs that are attached to a running cluster. They import the host, so the host knows only these types. */
import type { AnyCheckpoint } from '../../runtime/checkpoint-stack.js';

/** The checkpoints of a dependent, which replace those of its cluster. */
export interface DependentCheckpoints {
  /** The state after the dependent's start. */
  readonly initial: AnyCheckpoint;
  checkpoint(): Promise<AnyCheckpoint>;
}

/** A program that keeps its state in the cluster, and that a restored checkpoint would leave with stale caches. */
export interface Dependent {
  /** Returns the error with which the restore of a checkpoint fails. */
  createRestoreError(): Error;
  /** Returns undefined while the program starts. */
  findCheckpoints(): DependentCheckpoints | undefined;
  /** Called when the cluster is closed, while its members still serve. */
  stop(): Promise<void>;
}

/** The lab of a cluster, which the caller that starts the cluster opens. */
export interface OwnedLab {
  /** The URL of the console. */
  readonly url: string;
  /** Stops the lab's load, and forgets its checkpoints and rules. The address and the connections stay. */
  clear(): Promise<void>;
  close(): Promise<void>;
}
