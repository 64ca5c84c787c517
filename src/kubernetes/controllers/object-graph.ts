/**
 * A copy of the objects in etcd, indexed by owner, namespace and kind.
 *
 * One watch delivers all kinds in the order of their revisions, so the graph is always a past state of the whole store.
 * Unlike with one informer per kind, a dependent never appears before its owner.
 */
import {
  CRD_KIND,
  type CustomResourceDefinition,
  groupKindOf,
  groupOf,
  type KnownKinds,
  type StoredObject,
  type TypeMeta,
} from './objects.js';

/** Sets of objects by a name. */
class Index {
  readonly #sets = new Map<string, Set<StoredObject>>();

  add(name: string, object: StoredObject): void {
    this.#sets.set(name, (this.#sets.get(name) ?? new Set()).add(object));
  }

  delete(name: string, object: StoredObject): void {
    const set = this.#sets.get(name);
    if (set?.delete(object) && set.size === 0) this.#sets.delete(name);
  }

  has(name: string): boolean {
    return this.#sets.has(name);
  }

  get(name: string): StoredObject[] {
    return [...(this.#sets.get(name) ?? [])];
  }
}

const identify = (groupKind: string, namespace: string | undefined, name: string): string =>
  `${groupKind}/${namespace ?? ''}/${name}`;

export class ObjectGraph {
  readonly #byKey = new Map<string, StoredObject>();
  readonly #byUid = new Map<string, StoredObject>();
  readonly #byName = new Map<string, StoredObject>();
  readonly #byOwner = new Index();
  readonly #byNamespace = new Index();
  readonly #byKind = new Index();
  /** Deleted objects that still have dependents, by uid. Their kind may have been deleted with them. */
  readonly #deletedOwners = new Map<string, StoredObject>();

  /** Sets the object at an etcd key, or deletes it. Returns the previous one. */
  update(key: string, object: StoredObject | undefined): StoredObject | undefined {
    const previous = this.#byKey.get(key);
    if (previous !== undefined) {
      this.#byKey.delete(key);
      this.#index(previous, 'delete');
      if (this.#byOwner.has(previous.metadata.uid)) this.#deletedOwners.set(previous.metadata.uid, previous);
    }
    if (object !== undefined) {
      this.#byKey.set(key, object);
      this.#index(object, 'add');
      this.#deletedOwners.delete(object.metadata.uid);
    }
    for (const { uid } of previous?.metadata.ownerReferences ?? []) {
      if (!this.#byOwner.has(uid)) this.#deletedOwners.delete(uid);
    }
    return previous;
  }

  /** Returns the etcd keys of all objects. */
  keys(): string[] {
    return [...this.#byKey.keys()];
  }

  get(uid: string): StoredObject | undefined {
    return this.#byUid.get(uid);
  }

  /** Returns the last state of a deleted object that still has dependents. */
  getDeletedOwner(uid: string): StoredObject | undefined {
    return this.#deletedOwners.get(uid);
  }

  find<Kind extends keyof KnownKinds>(kind: Kind, name: string, namespace?: string): KnownKinds[Kind] | undefined {
    return this.#byName.get(identify(kind, namespace, name)) as KnownKinds[Kind] | undefined;
  }

  list<Kind extends keyof KnownKinds>(kind: Kind): KnownKinds[Kind][] {
    return this.#byKind.get(kind) as KnownKinds[Kind][];
  }

  /** Returns the definition of a custom kind, in whichever versions it has. */
  findDefinition({ apiVersion, kind }: TypeMeta): CustomResourceDefinition | undefined {
    return this.list(CRD_KIND).find(({ spec }) => spec?.group === groupOf(apiVersion) && spec.names.kind === kind);
  }

  listNamespace(namespace: string): StoredObject[] {
    return this.#byNamespace.get(namespace);
  }

  /** Returns the objects with an owner reference to `owner`. */
  listDependents(owner: StoredObject): StoredObject[] {
    return this.#byOwner.get(owner.metadata.uid);
  }

  #index(object: StoredObject, operation: 'add' | 'delete'): void {
    const { uid, name, namespace, ownerReferences = [] } = object.metadata;
    const groupKind = groupKindOf(object);
    const identity = identify(groupKind, namespace, name);
    if (operation === 'add') {
      this.#byUid.set(uid, object);
      this.#byName.set(identity, object);
    } else {
      this.#byUid.delete(uid);
      this.#byName.delete(identity);
    }
    this.#byKind[operation](groupKind, object);
    if (namespace !== undefined) this.#byNamespace[operation](namespace, object);
    for (const reference of ownerReferences) this.#byOwner[operation](reference.uid, object);
  }
}
