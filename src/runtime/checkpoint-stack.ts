/**
 * The checkpoints that the lab or a fixture owns, in the order of their creation. An owner that returns to one of them
 * has no further use for the later ones, and releases them. Whether the others still exist is the cluster's decision.
 */

/** A checkpoint of a cluster, or one of Kubernetes, which needs no release and stays usable. */
export interface AnyCheckpoint {
  readonly revision: number;
  restore(): Promise<void>;
  release?(): Promise<void>;
}

export class CheckpointStack<Entry extends { readonly checkpoint: AnyCheckpoint }> {
  readonly #exists: (checkpoint: AnyCheckpoint) => boolean;
  #entries: Entry[] = [];

  /** `exists` asks the cluster whether it still has a checkpoint. */
  constructor(exists: (checkpoint: AnyCheckpoint) => boolean) {
    this.#exists = exists;
  }

  /** The entries whose checkpoints exist, oldest first. */
  get entries(): readonly Entry[] {
    return this.#entries.filter(({ checkpoint }) => checkpoint.release === undefined || this.#exists(checkpoint));
  }

  push(entry: Entry): void {
    this.#entries = [...this.entries, entry];
  }

  async release(entry: Entry): Promise<void> {
    await entry.checkpoint.release?.();
    this.#entries = this.entries.filter(other => other !== entry);
  }

  /** Releases the checkpoints that were pushed after `entry`, unless a concurrent call has released that one. */
  async releaseAfter(entry: Entry): Promise<void> {
    const { entries } = this;
    if (entries.includes(entry))
      for (const later of entries.slice(entries.indexOf(entry) + 1)) await this.release(later);
  }
}
