/**
 * Creates or updates one object as `kubectl apply` does. Server-side apply would reject what that accepts: a uid, a
 * repeated name in a list, and null for an object.
 */
import { isDeepStrictEqual } from 'node:util';
import { type ApiClient, ApiError, type ApiResponse, type HttpMethod } from '../api-client.js';
import { formatPath, type Resource } from '../controllers/resources.js';
import { formatJson, isJsonObject, type JsonObject, parseJson } from './json.js';
import type { Manifest } from './manifest.js';

/** Strict validation rejects a misspelled field, which the API server would otherwise drop. */
const QUERY = '?fieldManager=kvorum&fieldValidation=Strict';
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
/** The API server's limit for all annotations of an object. */
const ANNOTATION_BYTES_MAX = 256 * 1024;
/** In an exported object, these describe the cluster that it came from. */
const SYSTEM_FIELDS = ['uid', 'resourceVersion', 'generation', 'creationTimestamp', 'managedFields', 'selfLink'];
/** The fields by which a strategic merge identifies list items, and which the API server allows to repeat. */
const MERGE_KEYS = ['name', 'port', 'containerPort', 'ip', 'topologyKey'];

/** Rejects with {@link ApiError}, if the connection fails, or with the signal's reason. */
export async function applyObject(
  object: Manifest['object'],
  resource: Resource,
  api: ApiClient,
  signal: AbortSignal,
): Promise<void> {
  const namespace = resource.namespaced ? object.metadata.namespace || 'default' : undefined;
  const { name } = object.metadata;
  const path = formatPath(resource, { namespace, name });
  const modified = annotate(withMetadata(object, { namespace }));
  const write = (method: HttpMethod, target: string, body: unknown, type: string) =>
    api.send(method, target + QUERY, {
      body: Buffer.from(formatJson(body)),
      headers: { 'content-type': type },
      signal,
    });
  const read = () => api.send('GET', path, { signal });

  // A creation of an existing service would fail on its addresses, not on its name.
  let current = name ? await read() : undefined;
  if (current === undefined || current.status === 404) {
    const body = pruneNulls(withMetadata(modified, { resourceVersion: undefined }));
    const created = await write('POST', formatPath(resource, { namespace }), body, 'application/json');
    if (created.status !== 409 || !name) return checkStatus(created);
    // A controller has been faster, as with the default service account of a new namespace.
    current = await read();
  }
  checkStatus(current);

  const original = readLastApplied(current.body as JsonObject);
  const withoutSystemFields = Object.fromEntries(SYSTEM_FIELDS.map(field => [field, undefined]));
  const patch = withMetadata(addRemovals(modified, original) as JsonObject, withoutSystemFields);
  // A strategic merge keeps the list items of other writers, but removes no item and combines items with the same
  // key. A merge patch replaces lists.
  if (!hasChangedList(modified, original) && !hasRepeatedMergeKey(modified)) {
    const type = 'application/strategic-merge-patch+json';
    const patched = await write('PATCH', path, patch, type);
    // Custom resources do not support it.
    if (patched.status !== 415) return checkStatus(patched);
  }
  checkStatus(await write('PATCH', path, patch, 'application/merge-patch+json'));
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

function readLastApplied(stored: JsonObject): unknown {
  try {
    return parseJson(String(getField(getField(stored.metadata, 'annotations'), LAST_APPLIED)));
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

function hasChangedList(modified: unknown, original: unknown): boolean {
  if (Array.isArray(modified)) return Array.isArray(original) && !isDeepStrictEqual(modified, original);
  return (
    isJsonObject(modified) &&
    Object.entries(modified).some(([key, value]) => hasChangedList(value, getField(original, key)))
  );
}

function hasRepeatedMergeKey(value: unknown): boolean {
  if (!Array.isArray(value)) return isJsonObject(value) && Object.values(value).some(hasRepeatedMergeKey);
  const keys = value.flatMap(item =>
    MERGE_KEYS.flatMap(key => (getField(item, key) === undefined ? [] : `${key}=${formatJson(getField(item, key))}`)),
  );
  return new Set(keys).size < keys.length || value.some(hasRepeatedMergeKey);
}

/** Null means absent in a patch, so kubectl leaves such fields out of a new object, too. */
function pruneNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(pruneNulls);
  return isJsonObject(value) ? mapValues(value, field => pruneNulls(field) ?? undefined) : value;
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
