/** The fields of Kubernetes objects that the built-in controllers read. */

export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly blockOwnerDeletion?: boolean;
}

interface ObjectMeta {
  readonly name: string;
  readonly namespace?: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation?: number;
  readonly labels?: Readonly<Record<string, string>>;
  readonly ownerReferences?: readonly OwnerReference[];
  readonly finalizers?: readonly string[];
  readonly deletionTimestamp?: string;
  readonly deletionGracePeriodSeconds?: number;
}

/** An object in etcd. */
export interface StoredObject<Spec = unknown, Status = unknown> {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: ObjectMeta;
  readonly spec?: Spec;
  readonly status?: Status;
}

export interface Condition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
  readonly lastTransitionTime?: string;
}

interface Conditions {
  readonly conditions?: readonly Condition[];
}

export interface Container {
  readonly name: string;
  readonly image?: string;
  readonly imagePullPolicy?: string;
  readonly restartPolicy?: string;
}

export interface SelectorRequirement {
  readonly key: string;
  readonly operator: string;
  readonly values?: readonly string[];
}

export interface LabelSelector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly SelectorRequirement[];
}

interface NodeSelectorTerm {
  readonly matchExpressions?: readonly SelectorRequirement[];
  readonly matchFields?: readonly SelectorRequirement[];
}

export interface Taint {
  readonly key: string;
  readonly value?: string;
  readonly effect: string;
}

interface PodSpec {
  readonly containers: readonly Container[];
  readonly initContainers?: readonly Container[];
  readonly nodeName?: string;
  readonly schedulerName?: string;
  readonly schedulingGates?: readonly unknown[];
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly affinity?: {
    readonly nodeAffinity?: {
      readonly requiredDuringSchedulingIgnoredDuringExecution?: {
        readonly nodeSelectorTerms: readonly NodeSelectorTerm[];
      };
    };
  };
  readonly tolerations?: readonly (Partial<Taint> & { readonly operator?: string })[];
  readonly readinessGates?: readonly { readonly conditionType: string }[];
  readonly volumes?: readonly { readonly persistentVolumeClaim?: { readonly claimName: string } }[];
}

interface DefinitionSpec {
  readonly group: string;
  readonly scope: string;
  readonly names: { readonly kind: string; readonly plural: string };
  readonly versions: readonly { readonly name: string; readonly served: boolean; readonly storage: boolean }[];
}

interface VolumeSpec {
  readonly volumeAttributesClassName?: string;
  readonly claimRef?: Partial<ObjectMeta>;
}

interface ClaimStatus {
  readonly currentVolumeAttributesClassName?: string;
  readonly modifyVolumeStatus?: { readonly targetVolumeAttributesClassName?: string };
}

interface ResourceClaimStatus {
  readonly reservedFor?: readonly { readonly apiGroup?: string; readonly resource: string; readonly uid: string }[];
}

export interface ClusterRole extends StoredObject {
  readonly rules?: readonly object[];
  readonly aggregationRule?: { readonly clusterRoleSelectors?: readonly LabelSelector[] };
}

export type PersistentVolumeClaim = StoredObject<{ readonly volumeAttributesClassName?: string }, ClaimStatus>;
export type Pod = StoredObject<PodSpec, Conditions & { phase?: string; containerStatuses?: readonly unknown[] }>;
export type Node = StoredObject<{ readonly unschedulable?: boolean; readonly taints?: readonly Taint[] }>;
export type Namespace = StoredObject<{ readonly finalizers?: readonly string[] }, Conditions>;
export type CustomResourceDefinition = StoredObject<DefinitionSpec, Conditions>;

/** The built-in kinds whose fields the controllers read, by the result of {@link groupKindOf}. */
export interface KnownKinds {
  readonly Pod: Pod;
  readonly Node: Node;
  readonly Namespace: Namespace;
  readonly ServiceAccount: StoredObject;
  readonly PersistentVolume: StoredObject<VolumeSpec, { readonly phase?: string }>;
  readonly PersistentVolumeClaim: PersistentVolumeClaim;
  readonly 'VolumeAttributesClass.storage.k8s.io': StoredObject;
  readonly 'ResourceClaim.resource.k8s.io': StoredObject<unknown, ResourceClaimStatus>;
  readonly 'ServiceCIDR.networking.k8s.io': StoredObject<{ readonly cidrs?: readonly string[] }>;
  readonly 'IPAddress.networking.k8s.io': StoredObject;
  readonly 'ClusterRole.rbac.authorization.k8s.io': ClusterRole;
  readonly 'CustomResourceDefinition.apiextensions.k8s.io': CustomResourceDefinition;
}

export const CRD_KIND = 'CustomResourceDefinition.apiextensions.k8s.io';
export const CLUSTER_ROLE_KIND = 'ClusterRole.rbac.authorization.k8s.io';

const KNOWN_KINDS: Readonly<Record<keyof KnownKinds, true>> = {
  Pod: true,
  Node: true,
  Namespace: true,
  ServiceAccount: true,
  PersistentVolume: true,
  PersistentVolumeClaim: true,
  'VolumeAttributesClass.storage.k8s.io': true,
  'ResourceClaim.resource.k8s.io': true,
  'ServiceCIDR.networking.k8s.io': true,
  'IPAddress.networking.k8s.io': true,
  [CLUSTER_ROLE_KIND]: true,
  [CRD_KIND]: true,
};

/** The type of an object, or of the target of a reference. */
export type TypeMeta = Pick<StoredObject, 'apiVersion' | 'kind'>;

/** Returns the API group of `apiVersion`, which is empty for the core group. */
export function groupOf(apiVersion: string): string {
  return apiVersion.slice(0, Math.max(apiVersion.indexOf('/'), 0));
}

/** Returns `Pod` or `Deployment.apps`: the name of a type regardless of its version. */
export function groupKindOf({ apiVersion, kind }: TypeMeta): string {
  const group = groupOf(apiVersion);
  return group === '' ? kind : `${kind}.${group}`;
}

/** Returns whether `object` is of a built-in kind. A custom kind of the same name does not match. */
export function isKind<Kind extends keyof KnownKinds>(object: TypeMeta, kind: Kind): object is KnownKinds[Kind] {
  return groupKindOf(object) === kind;
}

/** Returns whether the controllers read more than the metadata of `object`. */
export function isKnownKind(object: TypeMeta): boolean {
  return Object.hasOwn(KNOWN_KINDS, groupKindOf(object));
}

/** Returns whether the deletion of `object` has been requested. */
export function isTerminating(object: StoredObject): boolean {
  return object.metadata.deletionTimestamp !== undefined;
}

/** Returns whether the deletion of `object` has been requested and waits for `finalizer`. */
export function awaitsFinalizer(object: StoredObject, finalizer: string): boolean {
  return isTerminating(object) && (object.metadata.finalizers ?? []).includes(finalizer);
}

/** Returns the condition of `type` in the status of `object`. */
export function findCondition(object: { readonly status?: Conditions }, type: string): Condition | undefined {
  return object.status?.conditions?.find(condition => condition.type === type);
}
