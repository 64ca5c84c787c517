/**
 * The objects at a checkpoint, and the writes that return the store to them.
 *
 * A reset goes forward: revisions keep rising, so every cache and informer receives ordinary events. Restoring a
 * checkpoint of the cluster would leave them at revisions in the future, and would revoke the lease of the events.
 * Each key gets its own revision, because Kubernetes takes a revision for one change: a watch that resumes after the
 * first event of a transaction misses the others.
 */
import type { EtcdClient } from '../client/client.js';
import type { KeyValue } from '../client/kv/results.js';
import type { StoredObject } from './controllers/objects.js';
import { isRegistryKey, isServerLease, REGISTRY, readRestorableObjects } from './registry.js';
import { toPlainJson } from './values/data.js';
import { decodeObject } from './values/decoder.js';
import { ENCRYPTED_PREFIX, startsWith } from './values/detect.js';

interface SavedObject {
  readonly value: Uint8Array;
  /** The revision at which the store last had this value. */
  modRevision: number;
  /** The creation of the key that had this value. As long as the key has the same one, it has the same object. */
  createRevision: number;
}

export interface Differences {
  /** The keys to delete, in order. */
  readonly added: readonly string[];
  /** The keys to write back, in order. */
  readonly changed: readonly string[];
  /** Those of the changed keys that hold another object of the same name, which is deleted first. */
  readonly replaced?: readonly string[];
}

export interface Written {
  readonly revision: number;
}

/** An address is older than its service, but is deleted after it. Otherwise the API server would allocate it again. */
const ADDRESSES = `${REGISTRY}ipaddresses/`;
/**
 * Marks the API service that the API server derives from a definition. If the server has created it again, the new one
 * stays: replacing it would remove the group from discovery for a moment.
 */
const DERIVED_LABEL = 'kube-aggregator.kubernetes.io/automanaged';

export class SavedObjects {
  readonly revision: number;
  readonly #store: EtcdClient;
  /** The oldest first. */
  readonly #objects: ReadonlyMap<string, SavedObject>;

  private constructor(store: EtcdClient, objects: ReadonlyMap<string, SavedObject>, revision: number) {
    this.revision = revision;
    this.#store = store;
    this.#objects = objects;
  }

  static async take(store: EtcdClient): Promise<SavedObjects> {
    const { kvs, revision } = await readRestorableObjects(store);
    const objects = new Map(
      kvs.map(({ key, valueBytes: value, modRevision, createRevision }) => [
        key,
        { value, modRevision, createRevision },
      ]),
    );
    return new SavedObjects(store, objects, revision);
  }

  has(key: string): boolean {
    return this.#objects.has(key);
  }

  /** Returns the saved value; undefined if the key did not exist. */
  get(key: string): Uint8Array | undefined {
    return this.#objects.get(key)?.value;
  }

  isEncrypted(key: string): boolean {
    return startsWith(this.get(key) ?? new Uint8Array(), ENCRYPTED_PREFIX);
  }

  async compare(): Promise<Differences> {
    const { kvs } = await this.#store.getAll({ prefix: REGISTRY }, { keysOnly: true });
    const current = new Map(kvs.filter(isRegistryKey).map(kv => [kv.key, kv]));
    const added = [...current]
      .filter(([key]) => !this.#objects.has(key) && !isServerLease(key))
      .sort(([, a], [, b]) => a.createRevision - b.createRevision)
      .map(([key]) => key);
    const written = [...this.#objects]
      .filter(([key, saved]) => current.get(key)?.modRevision !== saved.modRevision)
      .map(([key]) => key);
    const changes = await Promise.all(written.map(key => this.#classify(current.get(key))));
    return {
      added: [...added.filter(key => !key.startsWith(ADDRESSES)), ...added.filter(key => key.startsWith(ADDRESSES))],
      changed: written.filter((_, at) => changes[at] !== 'derived'),
      replaced: written.filter((_, at) => changes[at] === 'replaced'),
    };
  }

  /** Returns the keys that only one of the two sets has, or that were written between them. */
  listChangesSince(previous: SavedObjects): string[] {
    const keys = new Set([...previous.#objects.keys(), ...this.#objects.keys()]);
    return [...keys].filter(key => this.#objects.get(key)?.modRevision !== previous.#objects.get(key)?.modRevision);
  }

  /**
   * Sends the writes without waiting for each, and resolves with the revision of the last one. If one fails, rejects
   * after the others have settled.
   */
  async revert({ added, changed, replaced = [] }: Differences): Promise<Written> {
    // A uid never changes, so a watch must see one object go before the other returns.
    if (replaced.length > 0) await settleAll(replaced.map(key => this.#store.delete(key)));
    return await settleAll([
      ...added.map(key => this.#store.delete(key)),
      ...changed.map(async key => {
        const saved = this.#objects.get(key) as SavedObject;
        const { revision, previous } = await this.#store.put(key, saved.value, { previous: true });
        saved.modRevision = revision;
        saved.createRevision = previous?.createRevision ?? revision;
        return { revision };
      }),
    ]);
  }

  /** `current` is a saved key that has been written since, without its value; undefined if it has been deleted. */
  async #classify(current: KeyValue | undefined): Promise<'changed' | 'replaced' | 'derived'> {
    if (current === undefined) return 'changed';
    const saved = this.#objects.get(current.key) as SavedObject;
    if (current.createRevision === saved.createRevision) return 'changed';
    const [before, now] = [saved.value, (await this.#store.get(current.key))?.valueBytes].map(readMetadata);
    // A reset to another checkpoint may have created the key again, with the same object.
    if (before !== undefined && before.uid === now?.uid) return 'changed';
    return [before, now].every(metadata => metadata?.labels?.[DERIVED_LABEL] === 'true') ? 'derived' : 'replaced';
  }
}

/** Returns undefined for a value that is missing or encrypted. */
function readMetadata(value: Uint8Array | undefined): StoredObject['metadata'] | undefined {
  const metadata = value && decodeObject(value)?.get('metadata');
  return metadata === undefined ? undefined : (toPlainJson(metadata) as StoredObject['metadata']);
}

async function settleAll(writes: readonly Promise<Written>[]): Promise<Written> {
  let revision = 0;
  for (const result of await Promise.allSettled(writes)) {
    if (result.status === 'rejected') throw result.reason;
    revision = Math.max(revision, result.value.revision);
  }
  return { revision };
}
