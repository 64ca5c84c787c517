/** The lab's checkpoints, by their generated names: c1, c2, … */

import type { Checkpoint } from '../host/cluster/checkpoints.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { LabError } from './error.js';

/** Compactions free no space while a checkpoint exists, so the oldest one is released beyond this number. */
const CHECKPOINTS_MAX = 10;

interface NamedCheckpoint {
  readonly checkpoint: string;
  readonly revision: number;
}

export class Checkpoints {
  readonly #cluster: Pick<Cluster, 'checkpoint'>;
  readonly #byName = new Map<string, Checkpoint>();
  #taken = 0;

  constructor(cluster: Pick<Cluster, 'checkpoint'>) {
    this.#cluster = cluster;
  }

  /** Name of the latest checkpoint, or null if there is none. */
  get last(): string | null {
    return [...this.#byName.keys()].at(-1) ?? null;
  }

  async take(): Promise<NamedCheckpoint> {
    const checkpoint = await this.#cluster.checkpoint();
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

  /** Releases the checkpoint of this name, or the last one. */
  async release(wanted?: string): Promise<NamedCheckpoint> {
    const [name, checkpoint] = this.#find(wanted);
    await checkpoint.release();
    this.#byName.delete(name);
    return { checkpoint: name, revision: checkpoint.revision };
  }

  #find(wanted: string | undefined): [name: string, checkpoint: Checkpoint] {
    const name = wanted ?? this.last;
    const checkpoint = name === null ? undefined : this.#byName.get(name);
    if (name !== null && checkpoint !== undefined) return [name, checkpoint];
    const names = [...this.#byName.keys()].join(', ');
    const hint = names === '' ? 'create one with POST /lab/checkpoint' : `available checkpoints: ${names}`;
    if (name === null) throw new LabError(409, 'checkpoint', `no checkpoint exists; ${hint}`);
    throw new LabError(404, 'checkpoint', `unknown checkpoint ${name}; ${hint}`);
  }
}
