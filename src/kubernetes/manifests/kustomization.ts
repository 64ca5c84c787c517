/** What kvorum can do without `kubectl kustomize`: follow a kustomization that only lists local resources. */
import { dirname, isAbsolute, join } from 'node:path';
import { parse } from 'yaml';
import { CONFIG_FILE } from '../../runtime/input-limits.js';
import { groupOf } from '../controllers/objects.js';
import { isJsonObject } from './json.js';
import { GET_KUBECTL, invalidManifest, type Manifest } from './manifest.js';

/** The fields of a kustomization that change no object. `configurations` only configures the fields that do. */
const PLAIN_FIELDS = ['apiVersion', 'kind', 'metadata', 'resources', 'configurations'];
const REMOTE_RESOURCE = /^([\w:]+:\/\/|[\w-]+@|github\.com[/:])/;
/** kustomize puts these kinds first, and sorts the others by group, version and kind, with the core group last. */
const FIRST_KINDS = `Namespace ResourceQuota StorageClass CustomResourceDefinition ServiceAccount PodSecurityPolicy Role
  ClusterRole RoleBinding ClusterRoleBinding ConfigMap Secret Endpoints Service LimitRange PriorityClass PersistentVolume
  PersistentVolumeClaim Deployment StatefulSet CronJob PodDisruptionBudget`.split(/\s+/);
const LOCAL_CONFIG = 'config.kubernetes.io/local-config';

/** Returns the paths of the resources, or else what needs kubectl, such as `the field patches`. */
export function listResources(file: string, text: string): string[] | { readonly needsKubectl: string } {
  const fields = parseFields(text);
  if (!isJsonObject(fields)) return { needsKubectl: 'its YAML' };
  const isEmpty = (value: unknown): boolean => value === null || (Array.isArray(value) && value.length === 0);
  const field = Object.keys(fields).find(name => !isEmpty(fields[name]) && !PLAIN_FIELDS.includes(name));
  if (field !== undefined) return { needsKubectl: `the field ${field}` };
  const resources = [fields.resources ?? []].flat();
  if (!resources.every(isLocalPath)) return { needsKubectl: 'a resource that is not a local path' };
  return resources.map(resource => (isAbsolute(resource) ? resource : join(dirname(file), resource)));
}

/** Returns the objects that kustomize would print, in its order. */
export function arrangeResources(manifests: readonly Manifest[]): Manifest[] {
  const rank = ({ object: { apiVersion, kind } }: Manifest): string => {
    const first = FIRST_KINDS.indexOf(kind);
    const type = `${groupOf(apiVersion) ? '' : '~/'}${apiVersion}/${kind}`.replaceAll('/', '_');
    return first < 0 ? type : ` ${String(first).padStart(2)}`;
  };
  return manifests
    .filter(({ object }) => String(object.metadata.annotations?.[LOCAL_CONFIG] ?? false) === 'false')
    .sort((a, b) => Number(rank(a) > rank(b)) - Number(rank(a) < rank(b)));
}

/** kustomize turns the text of any annotation into a string, and that text is gone by now. Throws StartError. */
export function checkAnnotations({ source, object }: Manifest): void {
  const [name] = Object.entries(object.metadata.annotations ?? {}).find(([, value]) => typeof value !== 'string') ?? [];
  if (name === undefined) return;
  throw invalidManifest(source, `cannot convert the annotation ${name} without kubectl; add quotes, or ${GET_KUBECTL}`);
}

function parseFields(text: string): unknown {
  // The library parses the text in one piece.
  if (text.length > CONFIG_FILE.bytesMax) return undefined;
  try {
    return parse(text, { logLevel: 'error' }) ?? {};
  } catch {
    return undefined;
  }
}

function isLocalPath(resource: unknown): resource is string {
  return typeof resource === 'string' && !REMOTE_RESOURCE.test(resource);
}
