/** Creates, changes and awaits the objects of one namespace through the API server. */
import assert from 'node:assert/strict';
import type { Kubernetes } from 'kvorum/kubernetes';
import type { Condition, OwnerReference, StoredObject } from '../../../src/kubernetes/controllers/objects.js';
import { eventually } from '../../support/wait.js';

export const FINALIZER = 'example.com/hold';
export const POD_SPEC = { containers: [{ name: 'web', image: 'nginx' }] };

export interface Status {
  readonly phase?: string;
  readonly podIP?: string;
  readonly readyReplicas?: number;
  readonly conditions?: readonly Condition[];
  readonly initContainerStatuses?: readonly { readonly state: object }[];
}

/** An object with the path at which it was created. */
export type Created = StoredObject<{ readonly nodeName?: string }, Status> & { readonly path: string };

interface ListedEvent {
  readonly type: string;
  readonly reason: string;
  readonly message: string;
  readonly reportingComponent: string;
  readonly involvedObject: { readonly fieldPath?: string };
}

/** The API version, the plural, and whether the kind is namespaced. */
const KINDS = {
  Namespace: ['v1', 'namespaces', false],
  ConfigMap: ['v1', 'configmaps', true],
  Pod: ['v1', 'pods', true],
  PersistentVolumeClaim: ['v1', 'persistentvolumeclaims', true],
  PersistentVolume: ['v1', 'persistentvolumes', false],
  Service: ['v1', 'services', true],
  VolumeAttributesClass: ['storage.k8s.io/v1', 'volumeattributesclasses', false],
  ResourceClaim: ['resource.k8s.io/v1', 'resourceclaims', true],
  ServiceCIDR: ['networking.k8s.io/v1', 'servicecidrs', false],
  ClusterRole: ['rbac.authorization.k8s.io/v1', 'clusterroles', false],
  Deployment: ['apps/v1', 'deployments', true],
  Job: ['batch/v1', 'jobs', true],
  Widget: ['example.com/v1', 'widgets', true],
  Gadget: ['example.com/v1', 'gadgets', true],
} as const;

export class Objects {
  readonly namespace: string;
  readonly #api: Kubernetes['api'];

  constructor({ api }: Kubernetes, namespace: string) {
    this.#api = api;
    this.namespace = namespace;
  }

  /** The name of a cluster-scoped object other than a namespace gets the namespace as a prefix. */
  async create(
    kind: keyof typeof KINDS,
    shortName: string,
    metadata: object = {},
    fields: object = {},
  ): Promise<Created> {
    const [apiVersion, plural, isNamespaced] = KINDS[kind];
    const name = isNamespaced || kind === 'Namespace' ? shortName : `${this.namespace}-${shortName}`;
    const { namespace = this.namespace } = metadata as { namespace?: string };
    const base = `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}`;
    const collection = `${base}${isNamespaced ? `/namespaces/${namespace}` : ''}/${plural}`;
    const body = { apiVersion, kind, metadata: { name, ...metadata }, ...fields };
    return { ...(await this.#api.request<Created>('POST', collection, { body })), path: `${collection}/${name}` };
  }

  createPod(name: string, metadata: object = {}, spec: object = {}): Promise<Created> {
    return this.create('Pod', name, metadata, { spec: { ...POD_SPEC, ...spec } });
  }

  async read({ path }: Pick<Created, 'path'>): Promise<Created | undefined> {
    const { status, body } = await this.#api.send<Created>('GET', path);
    assert.ok(status === 200 || status === 404, JSON.stringify(body));
    return status === 200 ? { ...body, path } : undefined;
  }

  async delete({ path }: Pick<Created, 'path'>, propagationPolicy?: string): Promise<void> {
    await this.#api.request('DELETE', path, { body: { propagationPolicy } });
  }

  async patch({ path }: Pick<Created, 'path'>, body: object, subresource = ''): Promise<void> {
    const headers = subresource === '' ? {} : { 'content-type': 'application/strategic-merge-patch+json' };
    await this.#api.request('PATCH', `${path}${subresource}`, { body, headers });
  }

  /** Resolves with the events of `object`, by their names, once one of them has `reason`. */
  waitForEvent({ metadata }: Created, reason: string): Promise<ListedEvent[]> {
    const path = `/api/v1/namespaces/${metadata.namespace}/events?fieldSelector=involvedObject.uid=${metadata.uid}`;
    const list = async () => (await this.#api.request<{ items: ListedEvent[] }>('GET', path)).items;
    return eventually(list, events => events.some(event => event.reason === reason));
  }

  async removeFinalizers(object: Created): Promise<void> {
    await this.patch(object, { metadata: { finalizers: null } });
  }

  /** Resolves with the object once `isWanted` accepts it. */
  async waitFor(object: Pick<Created, 'path'>, isWanted: (current: Created) => unknown): Promise<Created> {
    return (await this.#poll(object, current => current !== undefined && isWanted(current))) as Created;
  }

  async waitUntilGone(...objects: readonly Pick<Created, 'path'>[]): Promise<void> {
    for (const object of objects) await this.#poll(object, current => current === undefined);
  }

  waitUntilTerminating(object: Created): Promise<Created> {
    return this.waitFor(object, ({ metadata }) => metadata.deletionTimestamp);
  }

  waitForCondition(object: Created, type: string, status = 'True'): Promise<Created> {
    return this.waitFor(object, current =>
      current.status?.conditions?.some(c => c.type === type && c.status === status),
    );
  }

  async #poll(object: Pick<Created, 'path'>, isWanted: (current?: Created) => unknown): Promise<Created | undefined> {
    // A read can fail during an election.
    const read = async () => ({ path: object.path, current: await this.read(object).catch((error: Error) => error) });
    const { current } = await eventually(
      read,
      ({ current }) => !(current instanceof Error) && Boolean(isWanted(current)),
    );
    return current as Created | undefined;
  }
}

export function referTo(
  { apiVersion, kind, metadata: { name, uid } }: Created,
  blockOwnerDeletion = true,
): OwnerReference {
  return { apiVersion, kind, name, uid, blockOwnerDeletion };
}

/** Returns the metadata of an object that blocks the foreground deletion of its owners. */
export function ownedBy(...owners: readonly Created[]): { ownerReferences: OwnerReference[] } {
  return { ownerReferences: owners.map(owner => referTo(owner)) };
}
