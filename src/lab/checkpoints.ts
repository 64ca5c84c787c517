/**
 * States of the cluster that were kept, by the names that the lab gave them: c1, c2, …
 */

import type { Checkpoint } from '../host/cluster/checkpoints.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { LabError } from './error.js';

/** While one is kept, compactions remove nothing: of more, the oldest is forgotten. */
const keptMax = 10;

interface NamedCheckpoint {
  readonly checkpoint: string;
  readonly revision: number;
}

export class Checkpoints {
  readonly #cluster: Pick<Cluster, 'checkpoint'>;
  readonly #kept = new Map<string, Checkpoint>();
  #taken = 0;

  constructor(cluster: Pick<Cluster, 'checkpoint'>) {
    this.#cluster = cluster;
  }

  /** The last one; null: there is none. */
  get last(): string | null {
    return [...this.#kept.keys()].at(-1) ?? null;
  }

  async take(): Promise<NamedCheckpoint> {
    const kept = await this.#cluster.checkpoint();
    this.#taken += 1;
    const name = `c${this.#taken}`;
    this.#kept.set(name, kept);
    const [oldest] = this.#kept.keys();
    if (this.#kept.size > keptMax) await this.release(oldest);
    return { checkpoint: name, revision: kept.revision };
  }

  /** Restores the checkpoint of this name, or the last one, and releases those that were taken after it. */
  async restore(wanted?: string): Promise<NamedCheckpoint> {
    const [name, kept] = this.#find(wanted);
    await kept.restore();
    const names = [...this.#kept.keys()];
    for (const later of names.slice(names.indexOf(name) + 1)) await this.release(later);
    return { checkpoint: name, revision: kept.revision };
  }

  /** Releases the checkpoint of this name, or the last one. */
  async release(wanted?: string): Promise<NamedCheckpoint> {
    const [name, kept] = this.#find(wanted);
    await kept.release();
    this.#kept.delete(name);
    return { checkpoint: name, revision: kept.revision };
  }

  #find(wanted: string | undefined): [name: string, checkpoint: Checkpoint] {
    const name = wanted ?? this.last;
    const kept = name === null ? undefined : this.#kept.get(name);
    if (name !== null && kept !== undefined) return [name, kept];
    const names = [...this.#kept.keys()].join(', ');
    const hint = names === '' ? 'make one first: POST /lab/checkpoint' : `there are ${names}`;
    if (name === null) throw new LabError(409, 'checkpoint', `no checkpoint; ${hint}`);
    throw new LabError(404, 'checkpoint', `no checkpoint ${name}; ${hint}`);
  }
}
