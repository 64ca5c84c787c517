/**
 * Reverts owners before their dependents, so that a reset does not wake an idle operator.
 *
 * An operator watches each kind separately, and nothing orders two watches. If it sees a dependent go while its cache
 * still has the owner, it creates the dependent again. A reset therefore reverts one level of owners at a time, and
 * continues when the API server has sent those events. The operator's own delay cannot be observed.
 */
import type { EtcdClient } from '../client/client.js';
import { realClock } from '../runtime/real-clock.js';
import type { ApiClient } from './api-client.js';
import { groupKindOf, groupOf, type StoredObject } from './controllers/objects.js';
import { Discovery, formatPath } from './controllers/resources.js';
import { toStoredObject } from './controllers/store-mirror.js';
import type { InformerBarrier } from './informer-barrier.js';
import { isRegistryKey, REGISTRY } from './registry.js';
import type { Differences, SavedObjects } from './saved-objects.js';
import { decodeObject } from './values/decoder.js';
import { waitFor } from './wait.js';

/** The order only helps a running operator, so a watch that stalls must not fail the reset. */
const EVENT_WAIT_MS_MAX = 3_000;
/** The key of a custom resource has its group. So have those of CRDs and API services. */
const CUSTOM_RESOURCE_KEY = /^\/registry\/(?!api(extensions|registration)\.k8s\.io\/)[^/]+\.[^/]+\//;

export interface OwnerParts {
  readonly store: EtcdClient;
  readonly api: ApiClient;
  readonly savedObjects: SavedObjects;
  readonly barrier: InformerBarrier;
}

/** Reverts the topmost owners among `differences`. Resolves with false, and writes nothing, if no object must wait. */
export async function revertOwners(
  { store, api, savedObjects, barrier }: OwnerParts,
  { added, changed, replaced = [] }: Differences,
  signal: AbortSignal,
): Promise<boolean> {
  const keys = new Set([...added, ...changed]);
  if (keys.size < 2) return false;
  const read = () => store.getAll({ prefix: REGISTRY }, { minModRevision: savedObjects.revision + 1 });
  const { kvs, revision } = await waitFor('the store', read, { signal });
  const objects = new Map<string, StoredObject>();
  for (const { key, valueBytes, lease } of kvs.filter(isRegistryKey)) {
    // Only events have a lease.
    const decoded = keys.has(key) && lease === 0n ? decodeObject(valueBytes) : undefined;
    const object = decoded && toStoredObject(decoded);
    if (object !== undefined) objects.set(key, object);
  }
  const owners = selectOwners(objects);
  if (owners.size === 0) return false;
  // The object that another has replaced returns later, with its dependents.
  const deleted = new Set([...added, ...replaced].filter(key => owners.has(key)));
  const restored = changed.filter(key => owners.has(key) && !deleted.has(key));
  barrier.add([...owners.keys()]);
  await waitFor('the store', () => savedObjects.revert({ added: [...deleted], changed: restored }), { signal });
  const written = [...deleted, ...restored].map(key => ({
    object: owners.get(key) as StoredObject,
    isDeleted: deleted.has(key),
  }));
  await waitForEvents(api, written, revision, signal);
  return true;
}

/**
 * Returns the owners that have no owner among `objects`; none if that leaves no other object. Every custom resource
 * counts as an owner, because an operator tracks dependents in other namespaces by labels, not by references.
 */
function selectOwners(objects: ReadonlyMap<string, StoredObject>): Map<string, StoredObject> {
  const listOwners = ({ metadata }: StoredObject): string[] => (metadata.ownerReferences ?? []).map(({ uid }) => uid);
  const present = new Set([...objects.values()].map(({ metadata }) => metadata.uid));
  const referenced = new Set([...objects.values()].flatMap(listOwners));
  const owners = [...objects].filter(
    ([key, object]) =>
      (referenced.has(object.metadata.uid) || CUSTOM_RESOURCE_KEY.test(key)) &&
      !listOwners(object).some(uid => present.has(uid)),
  );
  return new Map(owners.length < objects.size ? owners : []);
}

interface WrittenOwner {
  readonly object: StoredObject;
  readonly isDeleted: boolean;
}

/**
 * Watches the last owner of each kind from `revision`, which precedes the writes. The API server serves the watches of
 * one kind from one source, so those that were already open get the event before this one or with it.
 */
async function waitForEvents(
  api: ApiClient,
  written: readonly WrittenOwner[],
  revision: number,
  outer: AbortSignal,
): Promise<void> {
  // The next test may define the same kind differently, so the documents are not kept.
  const discovery = new Discovery(api);
  const waitForEvent = async ({ object, isDeleted }: WrittenOwner): Promise<void> => {
    const { apiVersion, kind, metadata } = object;
    const aborter = new AbortController();
    const { signal } = aborter;
    const stop = (): void => aborter.abort();
    const timer = realClock.setTimeout(stop, EVENT_WAIT_MS_MAX);
    outer.addEventListener('abort', stop);
    try {
      const resource =
        (await discovery.find(apiVersion, kind, signal)) ??
        (await discovery.findInGroup(groupOf(apiVersion), kind, signal));
      if (resource === undefined) return;
      const query = new URLSearchParams({
        fieldSelector: `metadata.name=${metadata.name}`,
        resourceVersion: String(revision),
      });
      const path = `${formatPath(resource, { namespace: metadata.namespace })}?${query}`;
      await api.watch(path, ({ type }) => (type !== 'MODIFIED' || !isDeleted) && stop(), signal);
    } catch {
      // The event has arrived, or the kind cannot be watched.
    } finally {
      timer.close();
      outer.removeEventListener('abort', stop);
    }
  };
  const lastOfKinds = new Map(written.map(owner => [groupKindOf(owner.object), owner]));
  await Promise.all([...lastOfKinds.values()].map(waitForEvent));
  outer.throwIfAborted();
}
