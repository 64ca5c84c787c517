/** The lab's checkpoints, by their generated names: c1, c2, … */

import type { Cluster } from '../host/cluster/cluster.js';
import type { DependentCheckpoints } from '../host/cluster/dependents.js';
import { toUnknownOutcome } from '../host/cluster/unknown-outcome.js';
import { type AnyCheckpoint, CheckpointStack } from '../runtime/checkpoint-stack.js';
import { realClock } from '../runtime/real-clock.js';
import { CHECKPOINTS_MAX } from './actions.js';
import { LabError } from './error.js';
import type { CheckpointState } from './responses.js';

interface NamedCheckpoint {
  readonly checkpoint: string;
  readonly revision: number;
}

interface Entry {
  readonly name: string;
  readonly checkpoint: AnyCheckpoint;
  readonly createdAt: number;
}

export class Checkpoints {
  readonly #cluster: Cluster;
  readonly #initial: AnyCheckpoint | undefined;
  readonly #stack: CheckpointStack<Entry>;
  #taken = 0;

  /** `initial` is the state to which `reset` returns while there is no checkpoint; by default, that of Kubernetes. */
  constructor(cluster: Cluster, initial?: AnyCheckpoint) {
    this.#cluster = cluster;
    this.#stack = new CheckpointStack(checkpoint => cluster.host.checkpoints.has(checkpoint));
    this.#initial = initial;
  }

  /** The checkpoints of the Kubernetes that runs on the cluster. The cluster's own would break its API server. */
  get #kubernetes(): DependentCheckpoints | undefined {
    const [dependent] = this.#cluster.host.dependents;
    return dependent?.findCheckpoints();
  }

  /** Name of the latest checkpoint, or null if there is none. */
  get last(): string | null {
    return this.#stack.entries.at(-1)?.name ?? null;
  }

  get state(): CheckpointState[] {
    const retainsHistory = this.#kubernetes === undefined;
    return this.#stack.entries.map(({ name, checkpoint, createdAt }) => ({
      name,
      revision: checkpoint.revision,
      createdAt,
      retainsHistory,
      ...this.#cluster.host.checkpoints.describeMembers(checkpoint),
    }));
  }

  async take(): Promise<NamedCheckpoint> {
    const checkpoint = await (this.#kubernetes ?? this.#cluster).checkpoint();
    this.#taken += 1;
    const name = `c${this.#taken}`;
    this.#stack.push({ name, checkpoint, createdAt: realClock.wallMs() });
    // The new checkpoint exists even if a release fails, and the next one tries that release again.
    const excess = this.#stack.entries.slice(0, -CHECKPOINTS_MAX);
    await Promise.allSettled(excess.map(oldest => this.#stack.release(oldest)));
    return { checkpoint: name, revision: checkpoint.revision };
  }

  /** Restores the checkpoint of this name, or the last one, and releases those that were taken after it. */
  async restore(wanted?: string): Promise<NamedCheckpoint> {
    const { name, checkpoint } = this.#find(wanted);
    await this.restoreWith(name, () => checkpoint.restore());
    return { checkpoint: name, revision: checkpoint.revision };
  }

  /** Like {@link restore}, for a caller that restores the checkpoint as part of another operation. */
  async restoreWith<Result>(name: string, restore: (checkpoint: AnyCheckpoint) => Promise<Result>): Promise<Result> {
    const entry = this.#find(name);
    const result = await restore(entry.checkpoint);
    await this.#stack.releaseAfter(entry).catch(error => {
      throw toUnknownOutcome(error, `${name} is restored, but later checkpoints remain`, 'repeat the restore');
    });
    return result;
  }

  /**
   * Restores the last checkpoint, or the state after the start if there is none. Without Kubernetes, whose reset leaves
   * the cluster alone, `recover` first clears the faults.
   */
  async reset(recover: () => Promise<unknown>): Promise<{ readonly checkpoint?: string }> {
    const initial = this.#initial ?? this.#kubernetes?.initial;
    if (this.last === null && initial === undefined) {
      const remedy = 'create one with kvorum lab checkpoint, or use kvorum exec, which saves the state at the start';
      throw new LabError(409, 'kubernetes', `cannot reset: the cluster has no checkpoint and no Kubernetes; ${remedy}`);
    }
    if (this.#kubernetes === undefined) await recover();
    if (this.last !== null) return { checkpoint: (await this.restore()).checkpoint };
    await initial?.restore();
    return {};
  }

  /** Releases the checkpoint of this name, or the last one. */
  async release(wanted?: string): Promise<NamedCheckpoint> {
    const entry = this.#find(wanted);
    await this.#stack.release(entry);
    return { checkpoint: entry.name, revision: entry.checkpoint.revision };
  }

  #find(wanted: string | undefined): Entry {
    const { entries } = this.#stack;
    const name = wanted ?? this.last;
    const found = entries.find(entry => entry.name === name);
    if (found !== undefined) return found;
    const names = entries.map(entry => entry.name).join(', ');
    const hint = names === '' ? 'create one with POST /lab/checkpoint' : `available checkpoints: ${names}`;
    if (name === null) throw new LabError(409, 'checkpoint', `no checkpoint exists; ${hint}`);
    throw new LabError(404, 'checkpoint', `unknown checkpoint ${name}; ${hint}`);
  }
}
