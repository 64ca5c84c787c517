/** Finds the path at which the API server serves a kind. */
import { type ApiClient, ApiError } from '../api-client.js';

/** A kind in one version. */
export interface Resource {
  readonly apiVersion: string;
  readonly plural: string;
  readonly namespaced: boolean;
}

interface ResourceList {
  readonly resources: readonly { readonly name: string; readonly kind: string; readonly namespaced: boolean }[];
}

const pathOfVersion = (apiVersion: string): string =>
  `/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion.split('/').map(encodeURIComponent).join('/')}`;

/** Returns the path of an object, or of its collection if there is no name. */
export function formatPath(
  { apiVersion, plural, namespaced }: Resource,
  { namespace = 'default', name }: { readonly namespace?: string | undefined; readonly name?: string | undefined },
): string {
  const segments = [...(namespaced ? ['namespaces', namespace] : []), plural, ...(name === undefined ? [] : [name])];
  return `${pathOfVersion(apiVersion)}/${segments.map(encodeURIComponent).join('/')}`;
}

/** A cache of the API server's discovery documents. A kind that is missing is looked up again each time. */
export class Discovery {
  readonly #api: ApiClient;
  readonly #resources = new Map<string, Resource>();

  constructor(api: ApiClient) {
    this.#api = api;
  }

  /** Resolves with undefined if the kind is not served in this version. */
  async find(apiVersion: string, kind: string, signal: AbortSignal): Promise<Resource | undefined> {
    const key = `${apiVersion} ${kind}`;
    if (!this.#resources.has(key)) {
      const list = await this.#get<ResourceList>(pathOfVersion(apiVersion), signal);
      for (const { name, kind, namespaced } of list?.resources ?? []) {
        const isSubresource = name.includes('/');
        if (!isSubresource) this.#resources.set(`${apiVersion} ${kind}`, { apiVersion, plural: name, namespaced });
      }
    }
    return this.#resources.get(key);
  }

  /** Finds the kind in any version of a named group. The version in etcd is not always one that is served. */
  async findInGroup(group: string, kind: string, signal: AbortSignal): Promise<Resource | undefined> {
    for (const apiVersion of await this.#listVersions(group, signal)) {
      const resource = await this.find(apiVersion, kind, signal);
      if (resource !== undefined) return resource;
    }
    return undefined;
  }

  /** Resolves with the resources of all versions of a named group, in the form `plural.group`. */
  async listGroup(group: string): Promise<string[]> {
    const versions = await this.#listVersions(group);
    const lists = await Promise.all(versions.map(apiVersion => this.#get<ResourceList>(pathOfVersion(apiVersion))));
    return lists.flatMap(list => list?.resources?.map(({ name }) => `${name}.${group}`) ?? []);
  }

  async #listVersions(group: string, signal?: AbortSignal): Promise<string[]> {
    type Group = { readonly versions: readonly { readonly groupVersion: string }[] };
    const { versions = [] } = (await this.#get<Group>(`/apis/${encodeURIComponent(group)}`, signal)) ?? {};
    return versions.map(({ groupVersion }) => groupVersion);
  }

  async #get<Body>(path: string, signal?: AbortSignal): Promise<Body | undefined> {
    const response = await this.#api.send<Body>('GET', path, { signal });
    if (response.status === 404) return undefined;
    if (response.status !== 200) throw new ApiError(response);
    return response.body;
  }
}
