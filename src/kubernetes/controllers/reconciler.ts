/**
 * A built-in controller is a pure function from an object and the graph to requests for the API server. It sends none
 * itself, so finalizers, validation and webhooks apply as they do to the real controller.
 *
 * A request for an existing object has its uid or resource version as a precondition: a decision that was based on an
 * outdated graph fails with a conflict, and never affects a later object of the same name.
 */
import type { ObjectGraph } from './object-graph.js';
import type { OwnerReference, StoredObject, TypeMeta } from './objects.js';

/** A write to the API server. */
export interface Action {
  readonly method: 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** The object to write. It has no name if the request creates it. */
  readonly target: TypeMeta & { readonly metadata: { readonly name?: string; readonly namespace?: string } };
  readonly subresource?: string;
  readonly body: object;
  /** Events about the target, which are created after the request has succeeded. */
  readonly events?: readonly object[];
  /** The request is sent only if the API server serves the kind of each of these owners, in the version that it names. */
  readonly servedOwners?: readonly OwnerReference[];
  /** Owners that are not in the graph. The request is sent only if the API server confirms that they do not exist. */
  readonly absentOwners?: readonly OwnerReference[];
}

export interface Reconciler {
  /** Returns the next requests for `object`. `now` is the current time in Kubernetes' format. */
  reconcile(object: StoredObject, graph: ObjectGraph, now: string): readonly Action[];
  /** Returns the other objects to reconcile when `changed`, which is the old or the new state, has been written. */
  listAffected(changed: StoredObject, graph: ObjectGraph): readonly (StoredObject | undefined)[];
}

/** Returns a request that deletes `object` unless it has changed. */
export function deleteObject(object: StoredObject, options: object): Action {
  const { uid, resourceVersion } = object.metadata;
  return { method: 'DELETE', target: object, body: { ...options, preconditions: { uid, resourceVersion } } };
}

/** Returns a request that replaces fields in the metadata of `object` unless it has changed. */
export function patchMetadata(object: StoredObject, fields: object): Action {
  const { resourceVersion } = object.metadata;
  return { method: 'PATCH', target: object, body: { metadata: { ...fields, resourceVersion } } };
}

/** Returns a request that replaces fields in the status of `object` unless it has changed. */
export function patchStatus(object: StoredObject, status: object): Action {
  const { resourceVersion } = object.metadata;
  return { method: 'PATCH', target: object, subresource: 'status', body: { metadata: { resourceVersion }, status } };
}

/** Returns a request that removes `finalizer` from `object` unless it has changed. */
export function removeFinalizer(object: StoredObject, finalizer: string): Action {
  return patchMetadata(object, { finalizers: object.metadata.finalizers?.filter(other => other !== finalizer) });
}
