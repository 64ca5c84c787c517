/** The lab's checkpoints, by their generated names: c1, c2, … */

import type { Checkpoint } from '../host/cluster/checkpoints.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { LabError } from './error.js';
import type { CheckpointState } from './responses.js';

/** Compactions free no space while a checkpoint exists, so the oldest one is released beyond this number. */
const CHECKPOINTS_MAX = 10;

interface NamedCheckpoint {
  readonly checkpoint: string;
  readonly revision: number;
}

/** A checkpoint of Kubernetes needs no release. */
export type AnyCheckpoint = Omit<Checkpoint, 'release'> & Partial<Checkpoint>;

/** The Kubernetes that runs on the cluster. Its checkpoints replace the cluster's, which would break its API server. */
export interface LabKubernetes {
  /** The state after the start. */
  readonly initial: AnyCheckpoint;
  checkpoint(): Promise<AnyCheckpoint>;
}

export class Checkpoints {
  readonly #source: Pick<LabKubernetes, 'checkpoint'>;
  readonly #initial: AnyCheckpoint | undefined;
  readonly #hasKubernetes: boolean;
  readonly #byName = new Map<string, AnyCheckpoint>();
  #taken = 0;

  /** `initial` is the state to which `reset` returns while there is no checkpoint. */
  constructor(cluster: Pick<Cluster, 'checkpoint'>, kubernetes?: LabKubernetes, initial?: AnyCheckpoint) {
    this.#source = kubernetes ?? cluster;
    this.#initial = kubernetes?.initial ?? initial;
    this.#hasKubernetes = kubernetes !== undefined;
  }

  /** Name of the latest checkpoint, or null if there is none. */
  get last(): string | null {
    return [...this.#byName.keys()].at(-1) ?? null;
  }

  get state(): CheckpointState[] {
    const retainsHistory = !this.#hasKubernetes;
    return [...this.#byName].map(([name, { revision }]) => ({ name, revision, retainsHistory }));
  }

  async take(): Promise<NamedCheckpoint> {
    const checkpoint = await this.#source.checkpoint();
    this.#taken += 1;
    const name = `c${this.#taken}`;
    this.#byName.set(name, checkpoint);
    const [oldest] = this.#byName.keys();
    if (this.#byName.size > CHECKPOINTS_MAX) await this.release(oldest);
    return { checkpoint: name, revision: checkpoint.revision };
  }

  /** Restores the checkpoint of this name, or the last one, and releases those that were taken after it. */
  async restore(wanted?: string): Promise<NamedCheckpoint> {
    const [name, checkpoint] = this.#find(wanted);
    await this.restoreWith(name, () => checkpoint.restore());
    return { checkpoint: name, revision: checkpoint.revision };
  }

  /** Like {@link restore}, for a caller that restores the checkpoint as part of another operation. */
  async restoreWith<Result>(name: string, restore: (checkpoint: AnyCheckpoint) => Promise<Result>): Promise<Result> {
    const result = await restore(this.#find(name)[1]);
    const names = [...this.#byName.keys()];
    for (const later of names.slice(names.indexOf(name) + 1)) await this.release(later);
    return result;
  }

  /**
   * Restores the last checkpoint, or the state after the start if there is none. Without Kubernetes, whose reset leaves
   * the cluster alone, `recover` first clears the faults.
   */
  async reset(recover: () => Promise<unknown>): Promise<{ readonly checkpoint?: string }> {
    if (this.last === null && this.#initial === undefined) {
      const remedy = 'create one with kvorum lab checkpoint, or use kvorum exec, which saves the state at the start';
      throw new LabError(409, 'kubernetes', `cannot reset: the cluster has no checkpoint and no Kubernetes; ${remedy}`);
    }
    if (!this.#hasKubernetes) await recover();
    if (this.last !== null) return { checkpoint: (await this.restore()).checkpoint };
    await this.#initial?.restore();
    return {};
  }

  /** Releases the checkpoint of this name, or the last one. */
  async release(wanted?: string): Promise<NamedCheckpoint> {
    const [name, checkpoint] = this.#find(wanted);
    await checkpoint.release?.();
    this.#byName.delete(name);
    return { checkpoint: name, revision: checkpoint.revision };
  }

  #find(wanted: string | undefined): [name: string, checkpoint: AnyCheckpoint] {
    const name = wanted ?? this.last;
    const checkpoint = name === null ? undefined : this.#byName.get(name);
    if (name !== null && checkpoint !== undefined) return [name, checkpoint];
    const names = [...this.#byName.keys()].join(', ');
    const hint = names === '' ? 'create one with POST /lab/checkpoint' : `available checkpoints: ${names}`;
    if (name === null) throw new LabError(409, 'checkpoint', `no checkpoint exists; ${hint}`);
    throw new LabError(404, 'checkpoint', `unknown checkpoint ${name}; ${hint}`);
  }
}
