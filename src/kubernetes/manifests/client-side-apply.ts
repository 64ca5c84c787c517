/**
 * Creates or updates one object as `kubectl apply` does. Server-side apply would reject what that accepts: a uid, a
 * repeated name in a list, and null for an object.
 *
 * kubectl merges a changed manifest of a built-in kind, because that takes the kind's schema. Any other update is one
 * patch, which is faster and rounds no integer. Each of the two stands in if the other fails.
 *
 * A patch cannot switch between alternatives such as the values of a deployment's `strategy.type`. It removes an item
 * from a list only by replacing the object's lists, and only if that loses nothing that another writer has added.
 */
import { isDeepStrictEqual } from 'node:util';
import { ApiError, type ApiResponse, type HttpMethod } from '../api-client.js';
import type { ControlPlaneContext } from '../context.js';
import { groupOf } from '../controllers/objects.js';
import { formatPath, type Resource } from '../controllers/resources.js';
import { DEFINITIONS } from '../definitions.js';
import { formatJson, isJsonObject, type JsonObject, parseJson } from './json.js';
import { findKubectl } from './kubectl.js';
import { contains, findLostField, needsReplacement, type Versions } from './lists.js';
import { GET_KUBECTL, invalidManifest, type Manifest, REQUEST_BYTES_MAX } from './manifest.js';

type Write = (method: HttpMethod, body: unknown, type: string, query?: string) => Promise<ApiResponse<unknown>>;

/** Strict validation rejects a misspelled field, which the API server would otherwise drop. */
const QUERY = '?fieldManager=kvorum&fieldValidation=Strict';
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
/** The API server's limit for all annotations of an object. */
const ANNOTATION_BYTES_MAX = 256 * 1024;
/** In an exported object, these describe the cluster that it came from. */
const SYSTEM_FIELDS = ['uid', 'resourceVersion', 'generation', 'creationTimestamp', 'managedFields', 'selfLink'];
/** The error for an unknown field repeats the whole patch before it names the field. */
const QUOTED_PATCH = /patch: Invalid value: ".*": (?=strict)/;
const MERGE_PATCH = 'application/merge-patch+json';
const STRATEGIC_PATCH = 'application/strategic-merge-patch+json';

/** Rejects with {@link ApiError} or StartError, if the connection fails, or with the signal's reason. */
export async function applyObject(
  { source, object }: Manifest,
  resource: Resource,
  context: ControlPlaneContext,
  signal: AbortSignal,
): Promise<void> {
  const { api, store } = context;
  const namespace = resource.namespaced ? object.metadata.namespace || 'default' : undefined;
  const { name } = object.metadata;
  const path = formatPath(resource, { namespace, name });
  const placed = withMetadata(object, { namespace });
  const annotated = annotate(placed);
  if (Buffer.byteLength(formatJson(annotated)) > REQUEST_BYTES_MAX) {
    throw invalidManifest(source, `the ${object.kind} exceeds the API server's limit of 3 MiB; make it smaller`);
  }
  const write: Write = (method, body, type, query = '') =>
    api.send(method, (method === 'POST' ? formatPath(resource, { namespace }) : path) + QUERY + query, {
      body: Buffer.from(formatJson(body)),
      headers: { 'content-type': type },
      signal,
    });
  const read = () => api.send('GET', path, { signal });

  // A creation of an existing service would fail on its addresses, not on its name.
  let current = name ? await read() : undefined;
  if (current === undefined || current.status === 404) {
    const body = pruneNulls(withMetadata(annotated, { resourceVersion: undefined }));
    const created = await write('POST', body, 'application/json');
    if (created.status !== 409 || !name) return checkStatus(created);
    // A controller has been faster, as with the default service account of a new namespace.
    current = await read();
  }
  checkStatus(current);

  const stored = parseJson(current.text);
  const original = readLastApplied(stored);
  const modified = withoutSystemFields(annotated);
  const isChanged = original !== undefined && !isDeepStrictEqual(original, readLastApplied(annotated));
  const isCustom = (await store.get(`${DEFINITIONS}${resource.plural}.${groupOf(object.apiVersion)}`)) !== undefined;
  const kubectl = isCustom ? undefined : findKubectl(context, signal);
  const runKubectl = () => kubectl?.apply(withoutSystemFields(placed), context.files.kubeconfig);

  const first = isChanged ? await runKubectl() : undefined;
  if (first?.isDone) return;
  const problem = await patch({ stored, original, modified }, isCustom, write);
  if (problem === undefined) return;
  // kubectl sends nothing for an object that is up to date, so no webhook or policy can reject it.
  if (original !== undefined && !isChanged && contains(stored, modified)) return;
  const outcome = first ?? (await runKubectl());
  if (outcome?.isDone) return;
  const subject = `cannot update ${object.kind} ${name}`;
  const reason = (outcome?.failure ?? problem).replace(QUOTED_PATCH, '');
  if (outcome !== undefined || isCustom) throw invalidManifest(source, `${subject}: ${reason}`);
  const remedy = `correct the manifest, or ${GET_KUBECTL}, which can merge more changes`;
  throw invalidManifest(source, `${subject} without kubectl: ${reason}; ${remedy}`);
}

/** Resolves with undefined if a patch has had the result of kubectl's, and else with the reason why not. */
async function patch(versions: Versions, isCustom: boolean, write: Write): Promise<string | undefined> {
  const body = withoutSystemFields(addRemovals(versions.modified, versions.original) as JsonObject);
  const mustReplace = !isCustom && needsReplacement(versions);
  if (mustReplace) {
    const trial = await write('PATCH', body, MERGE_PATCH, '&dryRun=All');
    const lost = trial.status < 300 ? findLostField(versions, parseJson(trial.text)) : undefined;
    if (lost !== undefined) return `replacing its lists would change ${lost}, which the manifest does not set`;
  }
  const response = await write('PATCH', body, isCustom || mustReplace ? MERGE_PATCH : STRATEGIC_PATCH);
  return response.status < 300 ? undefined : new ApiError(response).message;
}

function checkStatus(response: ApiResponse<unknown>): void {
  if (response.status >= 300) throw new ApiError(response);
}

/** Records the object in an annotation, from which a later apply learns what to remove. A large CRD does not fit. */
function annotate(object: JsonObject): JsonObject {
  const given = (object.metadata as JsonObject).annotations ?? {};
  if (!isJsonObject(given)) return object;
  const annotations = mapValues(given, (value, key) => (key === LAST_APPLIED ? undefined : (value ?? '')));
  const all = { ...annotations, [LAST_APPLIED]: `${formatJson(withMetadata(object, { annotations }))}\n` };
  const bytes = Object.entries(all).reduce((sum, [key, value]) => sum + Buffer.byteLength(`${key}${value}`), 0);
  return withMetadata(object, { annotations: bytes > ANNOTATION_BYTES_MAX ? { ...all, [LAST_APPLIED]: null } : all });
}

function readLastApplied(object: unknown): unknown {
  try {
    return parseJson(String(getField(getField(getField(object, 'metadata'), 'annotations'), LAST_APPLIED)));
  } catch {
    return undefined;
  }
}

/** Sets the fields to null that only `original` has, so that a patch removes them. */
function addRemovals(modified: unknown, original: unknown): unknown {
  if (!isJsonObject(modified) || !isJsonObject(original)) return modified;
  return {
    ...mapValues(original, () => null),
    ...mapValues(modified, (value, key) => addRemovals(value, getField(original, key))),
  };
}

/** Null means absent in a patch, so kubectl leaves such fields out of a new object, too. */
function pruneNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(pruneNulls);
  return isJsonObject(value) ? mapValues(value, field => pruneNulls(field) ?? undefined) : value;
}

function withoutSystemFields(object: JsonObject): JsonObject {
  return withMetadata(object, Object.fromEntries(SYSTEM_FIELDS.map(field => [field, undefined])));
}

function withMetadata(object: JsonObject, fields: JsonObject): JsonObject {
  return { ...object, metadata: { ...(object.metadata as JsonObject), ...fields } };
}

function getField(value: unknown, key: string): unknown {
  return isJsonObject(value) && Object.hasOwn(value, key) ? value[key] : undefined;
}

function mapValues(object: JsonObject, map: (value: unknown, key: string) => unknown): JsonObject {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
}
