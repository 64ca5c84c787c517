/**
 * Cascading deletion by owner references, with the rules of Kubernetes' garbage collector:
 * https://kubernetes.io/docs/concepts/architecture/garbage-collection/
 */
import type { ObjectGraph } from './object-graph.js';
import { awaitsFinalizer, groupKindOf, isTerminating, type OwnerReference, type StoredObject } from './objects.js';
import { type Action, deleteObject, patchMetadata, type Reconciler, removeFinalizer } from './reconciler.js';

const ORPHAN = 'orphan';
const FOREGROUND = 'foregroundDeletion';

/**
 * - `waiting`: the owner is being deleted in the foreground.
 * - `unknown`: the graph has never had the owner. It may exist in an aggregated API server.
 */
type OwnerState = 'present' | 'waiting' | 'deleted' | 'unknown';

export const garbageCollector: Reconciler = {
  reconcile(object, graph) {
    if (awaitsFinalizer(object, FOREGROUND)) return finishForegroundDeletion(object, graph);
    if (awaitsFinalizer(object, ORPHAN)) return orphanDependents(object, graph);
    return isTerminating(object) ? [] : collect(object, graph);
  },

  listAffected(changed, graph) {
    const owners = (changed.metadata.ownerReferences ?? []).map(({ uid }) => graph.get(uid));
    const current = graph.get(changed.metadata.uid);
    const isGoing = current === undefined || isTerminating(current);
    return [...owners, ...(isGoing ? graph.listDependents(changed) : [])];
  },
};

function finishForegroundDeletion(owner: StoredObject, graph: ObjectGraph): Action[] {
  const blocks = ({ uid, blockOwnerDeletion }: OwnerReference): boolean =>
    uid === owner.metadata.uid && blockOwnerDeletion === true;
  const isBlocked = graph.listDependents(owner).some(({ metadata }) => metadata.ownerReferences?.some(blocks));
  return isBlocked ? [] : [removeFinalizer(owner, FOREGROUND)];
}

function orphanDependents(owner: StoredObject, graph: ObjectGraph): Action[] {
  const dependents = graph.listDependents(owner);
  if (dependents.length === 0) return [removeFinalizer(owner, ORPHAN)];
  return dependents.map(dependent => {
    const ownerReferences = dependent.metadata.ownerReferences?.filter(({ uid }) => uid !== owner.metadata.uid);
    return patchMetadata(dependent, { ownerReferences });
  });
}

/** Deletes `object` if none of its owners remains, and otherwise removes its references to those that are going. */
function collect(object: StoredObject, graph: ObjectGraph): Action[] {
  const references = object.metadata.ownerReferences ?? [];
  const states = references.map(reference => classifyOwner(reference, object, graph));
  const select = (state: OwnerState): OwnerReference[] => references.filter((_, at) => states[at] === state);
  const present = select('present');
  if (present.length === references.length) return [];
  const action =
    present.length > 0
      ? patchMetadata(object, { ownerReferences: present })
      : deleteDependent(object, states.includes('waiting'), graph);
  // One reference that cannot be resolved keeps the object as it is, whatever has become of the other owners.
  const servedOwners = references.filter(reference => !needsNoLookup(reference, graph));
  return [{ ...action, servedOwners, absentOwners: select('unknown') }];
}

/** Returns whether an owner was deleted in the version of `reference`, and its kind is built in or was deleted too. */
function needsNoLookup(reference: OwnerReference, graph: ObjectGraph): boolean {
  const deleted = graph.getDeletedOwner(reference.uid);
  return deleted?.apiVersion === reference.apiVersion && graph.findDefinition(reference) === undefined;
}

function deleteDependent(object: StoredObject, isOwnerWaiting: boolean, graph: ObjectGraph): Action {
  const { finalizers = [], ownerReferences = [] } = object.metadata;
  const dependents = graph.listDependents(object);
  if (isOwnerWaiting && dependents.length > 0) {
    // In a cycle of owners, each would wait for the next forever.
    const mayBeCycle = dependents.some(dependent => awaitsFinalizer(dependent, FOREGROUND));
    if (mayBeCycle && ownerReferences.some(reference => reference.blockOwnerDeletion)) {
      const unblocked = ownerReferences.map(reference => ({ ...reference, blockOwnerDeletion: false }));
      return patchMetadata(object, { ownerReferences: unblocked });
    }
    return deleteObject(object, { propagationPolicy: 'Foreground' });
  }
  if (finalizers.includes(ORPHAN)) return deleteObject(object, { propagationPolicy: 'Orphan' });
  return deleteObject(object, { propagationPolicy: finalizers.includes(FOREGROUND) ? 'Foreground' : 'Background' });
}

function classifyOwner(reference: OwnerReference, dependent: StoredObject, graph: ObjectGraph): OwnerState {
  // An owner is cluster-scoped or in the namespace of its dependent.
  const matches = (owner: StoredObject | undefined): owner is StoredObject =>
    owner?.metadata.name === reference.name &&
    groupKindOf(owner) === groupKindOf(reference) &&
    (owner.metadata.namespace === undefined || owner.metadata.namespace === dependent.metadata.namespace);
  const owner = graph.get(reference.uid);
  if (matches(owner)) return awaitsFinalizer(owner, FOREGROUND) ? 'waiting' : 'present';
  return matches(graph.getDeletedOwner(reference.uid)) ? 'deleted' : 'unknown';
}
