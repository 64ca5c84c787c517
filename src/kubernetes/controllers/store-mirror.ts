/** Keeps an object graph up to date with one watch on etcd, across leader changes and compactions. */
import type { KeyValue } from '../../client/kv/results.js';
import type { Watch } from '../../client/watch/watch.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import type { ControlPlaneContext } from '../context.js';
import { isRegistryKey, REGISTRY } from '../registry.js';
import { type DataObject, toPlainJson } from '../values/data.js';
import { decodeObject } from '../values/decoder.js';
import { waitFor } from '../wait.js';
import { ObjectGraph } from './object-graph.js';
import { isKnownKind, type StoredObject } from './objects.js';

const RELIST_DELAY_MS = 200;
/** The API server begins a CBOR value with the self-describing tag. */
const CBOR_FIRST_BYTE = 0xd9;

/** Receives the old and the new state of each changed object, when the graph has all of these changes. */
type ChangeListener = (changed: readonly StoredObject[]) => void;

export class StoreMirror {
  readonly graph = new ObjectGraph();
  readonly #context: ControlPlaneContext;
  readonly #onChange: ChangeListener;
  readonly #stopped = new AbortController();
  #watch: Watch | undefined;
  /** The graph has all changes up to this revision. */
  #revision = 0;
  #hasWarned = false;

  constructor(context: ControlPlaneContext, onChange: ChangeListener) {
    this.#context = context;
    this.#onChange = onChange;
    void this.#run();
  }

  /** Resolves when the graph has every write that was acknowledged before the call. */
  async sync(signal: AbortSignal): Promise<void> {
    let target: number | undefined;
    const hasCaughtUp = async (): Promise<boolean> => {
      target ??= await readRevision(this.#context, signal);
      if (this.#revision >= target) return true;
      // The last writes may be outside the prefix.
      this.#watch?.requestProgress();
      return false;
    };
    await waitFor('the built-in controllers to read etcd', hasCaughtUp, { signal });
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    const follow = async (): Promise<boolean> => {
      try {
        await this.#listAndWatch(signal);
      } catch (error) {
        if (!signal.aborted) this.#context.logger.debug({ err: error }, 'the watch of the built-in controllers failed');
      }
      return signal.aborted;
    };
    await poll(realClock, follow, { delayMs: RELIST_DELAY_MS, signal, ref: false }).catch(() => {});
  }

  async #listAndWatch(signal: AbortSignal): Promise<void> {
    const { store } = this.#context;
    const { kvs, revision } = await store.getAll({ prefix: REGISTRY }, { signal });
    const listed = new Map<string, KeyValue | undefined>(this.graph.keys().map(key => [key, undefined]));
    for (const kv of kvs.filter(isRegistryKey)) listed.set(kv.key, kv);
    this.#apply([...listed], revision);
    this.#watch = store.watch({ prefix: REGISTRY }, { startRevision: revision + 1, signal }).unref();
    for await (const { events, revision } of this.#watch.batches()) {
      const changes = events
        .filter(({ kv }) => isRegistryKey(kv))
        .map(({ type, kv }) => [kv.key, type === 'put' ? kv : undefined] as const);
      this.#apply(changes, events.at(-1)?.revision ?? revision);
    }
  }

  #apply(changes: readonly (readonly [string, KeyValue | undefined])[], revision: number): void {
    const changed: StoredObject[] = [];
    for (const [key, kv] of changes) {
      const object = kv && this.#decode(kv);
      const previous = this.graph.update(key, object);
      if (previous !== undefined) changed.push(previous);
      if (object !== undefined) changed.push(object);
    }
    this.#revision = revision;
    this.#onChange(changed);
  }

  /** Returns undefined for a value that is not an object, such as the bitmap of an allocator. */
  #decode({ key, valueBytes, modRevision }: KeyValue): StoredObject | undefined {
    const decoded = decodeObject(valueBytes, { revision: modRevision });
    if (decoded?.has('(encrypted)') || valueBytes[0] === CBOR_FIRST_BYTE) this.#warnOfUnreadable(key);
    if (decoded === undefined) return undefined;
    const object = toStoredObject(decoded);
    if (object === undefined || !isKnownKind(object)) return object;
    return { ...object, ...pick(decoded, 'spec', 'status', 'rules', 'aggregationRule') };
  }

  #warnOfUnreadable(key: string): void {
    const { logger, options } = this.#context;
    if (this.#hasWarned || options.controllers) return;
    this.#hasWarned = true;
    logger.warn(
      { key },
      'the built-in controllers ignore objects that are encrypted or in CBOR; use controllers: true',
    );
  }
}

/** Returns the type and the metadata of a decoded value; undefined if it is not a well-formed object. */
export function toStoredObject(decoded: DataObject): StoredObject | undefined {
  const object = pick(decoded, 'apiVersion', 'kind', 'metadata') as StoredObject;
  return isWellFormed(object) ? object : undefined;
}

function pick(decoded: DataObject, ...names: string[]): object {
  return toPlainJson(new Map([...decoded].filter(([name]) => names.includes(name)))) as object;
}

/** Checks what the graph relies on, because any client can write to etcd directly. */
function isWellFormed({ apiVersion, metadata }: StoredObject): boolean {
  const { uid, ownerReferences = [] } = metadata ?? {};
  const hasReferences = Array.isArray(ownerReferences) && ownerReferences.every(Boolean);
  return typeof apiVersion === 'string' && typeof uid === 'string' && hasReferences;
}

/** Returns the current revision of etcd, from a linearizable read. */
export async function readRevision({ store }: ControlPlaneContext, signal: AbortSignal): Promise<number> {
  return (await store.getAll({ prefix: `${REGISTRY}namespaces/default` }, { keysOnly: true, signal })).revision;
}
