/** Sends the requests of the built-in controllers to the API server. */
import { realClock } from '../../runtime/real-clock.js';
import { type ApiClient, ApiError } from '../api-client.js';
import type { ObjectGraph } from './object-graph.js';
import { groupKindOf, groupOf, type OwnerReference, type StoredObject, type TypeMeta } from './objects.js';
import type { Action } from './reconciler.js';
import { Discovery, formatPath, type Resource } from './resources.js';

/** The manager that `managedFields` shows for the controllers' changes. */
const QUERY = '?fieldManager=kvorum-controllers';
/** Leaves room for the suffix of an event's name. */
const EVENT_PREFIX_LENGTH_MAX = 236;

export class ActionSender {
  readonly #api: ApiClient;
  readonly #graph: ObjectGraph;
  readonly #discovery: Discovery;
  readonly #signal: AbortSignal;
  #lastEventNanoseconds = 0n;

  constructor(api: ApiClient, graph: ObjectGraph, signal: AbortSignal) {
    this.#api = api;
    this.#graph = graph;
    this.#discovery = new Discovery(api);
    this.#signal = signal;
  }

  /** Rejects if the request has had no effect. Its events are left out once `isPaused` returns true. */
  async send(action: Action, isPaused: () => boolean): Promise<void> {
    const { method, target, subresource, body, events = [], servedOwners = [], absentOwners = [] } = action;
    for (const owner of servedOwners) await this.#resolveOwner(owner);
    for (const owner of absentOwners) await this.#confirmAbsence(owner, target.metadata.namespace);
    const path = formatPath(await this.#findResource(target), target.metadata);
    const url = `${path}${subresource === undefined ? '' : `/${subresource}`}${method === 'DELETE' ? '' : QUERY}`;
    await this.#api.request(method, url, { body, signal: this.#signal });
    try {
      // One at a time, so that a reset does not wait for events that it would delete.
      for (const event of events) if (!isPaused()) await this.#createEvent(target.metadata, event);
    } catch {
      // As in Kubernetes, events that are rejected are lost. A terminating namespace rejects all.
    }
  }

  /** The name ends in the time, as Kubernetes' do, so that a list has the events of one second in their order. */
  #createEvent({ name = '', namespace }: Action['target']['metadata'], event: object): Promise<unknown> {
    const now = BigInt(Math.floor(realClock.wallMs())) * 1_000_000n;
    this.#lastEventNanoseconds = now > this.#lastEventNanoseconds ? now : this.#lastEventNanoseconds + 1n;
    const metadata = { name: `${name.slice(0, EVENT_PREFIX_LENGTH_MAX)}.${this.#lastEventNanoseconds.toString(16)}` };
    const path = formatPath({ apiVersion: 'v1', plural: 'events', namespaced: true }, { namespace });
    return this.#api.request('POST', path + QUERY, { body: { ...event, metadata }, signal: this.#signal });
  }

  /** Like Kubernetes, never collects an object whose owner it cannot look up. */
  async #confirmAbsence(owner: OwnerReference, namespace: string | undefined): Promise<void> {
    const resource = await this.#resolveOwner(owner);
    if (resource.namespaced && namespace === undefined) {
      throw new Error(`a cluster-scoped object cannot be owned by the namespaced ${owner.kind} ${owner.name}`);
    }
    const path = formatPath(resource, { namespace, name: owner.name });
    const response = await this.#api.send<StoredObject>('GET', path, { signal: this.#signal });
    if (response.status === 404) return;
    if (response.status !== 200) throw new ApiError(response);
    if (response.body.metadata.uid === owner.uid) throw new Error(`the owner ${owner.kind} ${owner.name} exists`);
  }

  /** Like Kubernetes, looks an owner up only in the version that the reference names. */
  async #resolveOwner(owner: OwnerReference): Promise<Resource> {
    const { apiVersion, kind, name } = owner;
    const resource =
      this.#graph.findDefinition(owner) === undefined
        ? await this.#discovery.find(apiVersion, kind, this.#signal)
        : this.#listCustomResources(owner).find(served => served.apiVersion === apiVersion);
    if (resource !== undefined) return resource;
    throw new Error(`the owner ${kind} ${name} is in ${apiVersion}, which is not served; correct the owner reference`);
  }

  async #findResource({ apiVersion, kind }: TypeMeta): Promise<Resource> {
    const group = groupOf(apiVersion);
    const resource =
      this.#listCustomResources({ apiVersion, kind })[0] ??
      (await this.#discovery.find(apiVersion, kind, this.#signal)) ??
      (group === '' ? undefined : await this.#discovery.findInGroup(group, kind, this.#signal));
    if (resource === undefined) throw new Error(`the API server does not serve ${groupKindOf({ apiVersion, kind })}`);
    return resource;
  }

  /** Custom kinds come from the graph, because discovery lags, and the next test may define the same kind differently. */
  #listCustomResources(type: TypeMeta): Resource[] {
    const { spec } = this.#graph.findDefinition(type) ?? {};
    if (spec === undefined) return [];
    // The storage version comes first, because it needs no conversion webhook.
    const versions = spec.versions.filter(({ served }) => served).sort((a, b) => Number(b.storage) - Number(a.storage));
    return versions.map(({ name }) => ({
      apiVersion: `${spec.group}/${name}`,
      plural: spec.names.plural,
      namespaced: spec.scope === 'Namespaced',
    }));
  }
}
