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
type AnyCheckpoint = Omit<Checkpoint, 'release'> & Partial<Checkpoint>;

/** The Kubernetes that runs on the cluster. Its checkpoints replace the cluster's, which would break its API server. */
export interface LabKubernetes {
  /** The state after the start. */
  readonly initial: AnyCheckpoint;
  checkpoint(): Promise<AnyCheckpoint>;
}

export class Checkpoints {
  readonly #source: Pick<LabKubernetes, 'checkpoint'>;
  readonly #initial: AnyCheckpoint | undefined;
  readonly #byName = new Map<string, AnyCheckpoint>();
  #taken = 0;

  constructor(cluster: Pick<Cluster, 'checkpoint'>, kubernetes?: LabKubernetes) {
    this.#source = kubernetes ?? cluster;
    this.#initial = kubernetes?.initial;
  }

  /** Name of the latest checkpoint, or null if there is none. */
  get last(): string | null {
    return [...this.#byName.keys()].at(-1) ?? null;
  }

  get state(): CheckpointState[] {
    const retainsHistory = this.#initial === undefined;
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
    await checkpoint.restore();
    const names = [...this.#byName.keys()];
    for (const later of names.slice(names.indexOf(name) + 1)) await this.release(later);
    return { checkpoint: name, revision: checkpoint.revision };
  }

  /** Resets Kubernetes to the last checkpoint, or to its state after the start if there is none. */
  async reset(): Promise<{ readonly checkpoint?: string }> {
    if (this.#initial === undefined) {
      const remedy = 'start it with --kubernetes, or use checkpoint and restore for etcd data';
      throw new LabError(409, 'kubernetes', `cannot reset Kubernetes: the cluster runs without it; ${remedy}`);
    }
    if (this.last !== null) return { checkpoint: (await this.restore()).checkpoint };
    await this.#initial.restore();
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
