/** Applies the objects of manifests in the order of their dependencies. */
import { type ApiClient, ApiError } from '../api-client.js';
import type { ControlPlaneContext } from '../context.js';
import {
  CRD_KIND,
  type CustomResourceDefinition,
  findCondition,
  groupKindOf,
  groupOf,
} from '../controllers/objects.js';
import { Discovery } from '../controllers/resources.js';
import { settleDefinitions } from '../definitions.js';
import { waitFor } from '../wait.js';
import { applyObject } from './client-side-apply.js';
import { explainOverflow, invalidManifest, type Manifest } from './manifest.js';

const EXTENSION_GROUPS = ['admissionregistration.k8s.io', 'apiregistration.k8s.io'];

/** Manifests in the order of their creation. */
interface ManifestStages {
  /** CRDs precede the controllers, because the real garbage collector looks for new kinds only every 30 seconds. */
  readonly definitions: readonly Manifest[];
  /** Namespaces, and then the other objects in the order of their files. */
  readonly objects: readonly Manifest[];
  /** Webhooks and aggregated APIs come last: their servers are not running yet, so they would fail later requests. */
  readonly extensions: readonly Manifest[];
}

export function groupByStage(manifests: readonly Manifest[]): ManifestStages {
  const select = (stage: string): Manifest[] => manifests.filter(manifest => findStage(manifest) === stage);
  return {
    definitions: select('definitions'),
    objects: [...select('namespaces'), ...select('objects')],
    extensions: select('extensions'),
  };
}

function findStage({ object }: Manifest): keyof ManifestStages | 'namespaces' {
  if (groupKindOf(object) === CRD_KIND) return 'definitions';
  if (groupKindOf(object) === 'Namespace') return 'namespaces';
  return EXTENSION_GROUPS.includes(groupOf(object.apiVersion)) ? 'extensions' : 'objects';
}

/** Creates the objects in order, and waits until the CRDs among them are served. Rejects with StartError. */
export async function applyManifests(
  manifests: readonly Manifest[],
  context: ControlPlaneContext,
  signal: AbortSignal,
): Promise<void> {
  const { api, store } = context;
  const discovery = new Discovery(api);
  for (const manifest of manifests) await apply(manifest, context, discovery, signal);
  const crds = manifests.filter(manifest => findStage(manifest) === 'definitions');
  if (crds.length > 0) await settleDefinitions(store, signal);
  for (const manifest of crds) await waitUntilServed(manifest, api, discovery, signal);
}

async function apply(
  manifest: Manifest,
  context: ControlPlaneContext,
  discovery: Discovery,
  signal: AbortSignal,
): Promise<void> {
  const { source, object } = manifest;
  const { apiVersion, kind, metadata } = object;
  try {
    const resource = await discovery.find(apiVersion, kind, signal);
    if (resource === undefined) {
      throw invalidManifest(
        source,
        `unknown kind ${kind} in ${apiVersion}; correct it, or add its CRD to the manifests`,
      );
    }
    await applyObject(manifest, resource, context, signal);
  } catch (error) {
    if (!(error instanceof ApiError)) throw explainOverflow(source, error);
    const name = metadata.name || metadata.generateName;
    throw invalidManifest(source, `the API server rejected ${kind} ${name}: ${error.message}`, error);
  }
}

/** Waits until clients can discover each version that a CRD serves. Rejects if its names were not accepted. */
async function waitUntilServed(
  { source, object }: Manifest,
  api: ApiClient,
  discovery: Discovery,
  signal: AbortSignal,
): Promise<void> {
  const { name } = object.metadata;
  const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${name}`;
  const read = (): Promise<CustomResourceDefinition> => api.request('GET', path, { signal });
  const crd = await waitFor(`the CRD ${name}`, read, { signal });
  const accepted = findCondition(crd, 'NamesAccepted');
  if (accepted?.status === 'False') {
    throw invalidManifest(source, `the names of the CRD ${name} conflict with another CRD: ${accepted.message}`);
  }
  const { group, names, versions } = crd.spec as NonNullable<typeof crd.spec>;
  for (const version of versions.filter(({ served }) => served)) {
    const apiVersion = `${group}/${version.name}`;
    const isListed = async (): Promise<boolean> =>
      (await listGroupVersions(api, signal)).includes(apiVersion) &&
      (await discovery.find(apiVersion, names.kind, signal)) !== undefined;
    await waitFor(`the discovery of ${names.kind} in ${apiVersion}`, isListed, { signal });
  }
}

async function listGroupVersions(api: ApiClient, signal: AbortSignal): Promise<string[]> {
  type GroupList = { readonly groups: readonly { readonly versions: readonly { readonly groupVersion: string }[] }[] };
  const { groups } = await api.request<GroupList>('GET', '/apis', { signal });
  return groups.flatMap(({ versions }) => versions.map(({ groupVersion }) => groupVersion));
}
