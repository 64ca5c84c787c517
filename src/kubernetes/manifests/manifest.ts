/** An object of the option `manifests`, and how it is taken from a parsed document. */
import { escapeLine } from '../../base/escape.js';
import { StartError } from '../../base/start-error.js';
import { formatJson, isJsonObject, type JsonObject } from './json.js';

/** An object to create. The API server validates everything but its type and name. */
export interface Manifest {
  /** `file:line`, for messages. */
  readonly source: string;
  /** Whether it is from the output of `kubectl kustomize`. */
  readonly isBuilt?: boolean;
  /** Integers beyond 53 bits are bigints. */
  readonly object: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly metadata: {
      readonly name?: string;
      readonly generateName?: string;
      readonly namespace?: string;
      readonly annotations?: JsonObject;
    };
  };
}

/** The remedy for what only kubectl can do. */
export const GET_KUBECTL = 'put kubectl on the PATH';
/** The API server's limit for a request, and so for one object. */
export const REQUEST_BYTES_MAX = 3 * 1024 * 1024;
/** The problem of a manifest with too many levels. */
export const NESTED_TOO_DEEPLY = 'a value is nested too deeply; flatten it';

/** Returns the error for the manifest at `source`. */
export function invalidManifest(source: string, problem: string, cause?: unknown): StartError {
  return new StartError('KVORUM_INVALID_MANIFEST', escapeLine(`${source}: ${problem}`), cause ? { cause } : {});
}

/** Returns the error for a manifest whose nesting has overflowed the stack, and any other error as it is. */
export function explainOverflow(source: string, error: unknown): unknown {
  return error instanceof RangeError ? invalidManifest(source, NESTED_TOO_DEEPLY, error) : error;
}

/** Returns the object that a document describes, or the items of a list. Throws StartError. */
export function toManifests(source: string, value: unknown): Manifest[] {
  if (Array.isArray(value)) return value.flatMap((item, at) => toManifests(`${source}, item ${at + 1}`, item));
  const { apiVersion, kind, metadata, items } = (value ?? {}) as Record<string, unknown>;
  if (isName(kind) && kind.endsWith('List') && (Array.isArray(items) || items === null)) {
    // The items of a typed list, such as a ConfigMapList, need not repeat their type.
    const type = { apiVersion, kind: kind.slice(0, -'List'.length) };
    const addType = (item: unknown): unknown => (isJsonObject(item) && !item.kind ? { ...type, ...item } : item);
    return toManifests(source, items?.map(addType) ?? []);
  }
  if (!isName(apiVersion) || !isName(kind)) {
    throw invalidManifest(
      source,
      'a Kubernetes object must have an apiVersion and a kind; add them, or leave the file out',
    );
  }
  const { name, generateName, namespace } = (metadata ?? {}) as Record<string, unknown>;
  if (!isName(name || generateName)) {
    throw invalidManifest(source, `metadata.name of the ${kind} must be a string, got ${formatJson(name ?? null)}`);
  }
  if (typeof (namespace ?? '') !== 'string') {
    throw invalidManifest(source, `metadata.namespace must be a string, got ${formatJson(namespace)}`);
  }
  return [{ source, object: value as Manifest['object'] }];
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && value !== '';
}
