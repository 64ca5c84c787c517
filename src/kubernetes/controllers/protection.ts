/**
 * Removes the finalizers with which Kubernetes protects an object while it is in use. Without that, neither the object
 * nor its owners and namespace would finish deleting.
 *
 * The API server adds those of volumes, volume claims and volume attributes classes. Those of resource claims, service
 * CIDRs and the pods of jobs come with objects from a real cluster.
 */
import { loadBuiltIn } from '../../runtime/built-in.js';
import type { ObjectGraph } from './object-graph.js';
import {
  awaitsFinalizer,
  groupKindOf,
  isKind,
  isTerminating,
  type KnownKinds,
  type PersistentVolumeClaim,
  type Pod,
  type StoredObject,
} from './objects.js';
import { type Reconciler, removeFinalizer } from './reconciler.js';

type Kind = keyof KnownKinds;

interface Protection<Protected extends Kind = Kind> {
  readonly kind: Protected;
  readonly finalizer: string;
  /** The kinds whose changes can end the use. */
  readonly userKinds: readonly Kind[];
  isInUse(object: KnownKinds[Protected], graph: ObjectGraph): boolean;
}

const define = <Protected extends Kind>(protection: Protection<Protected>): Protection => protection;

const PROTECTIONS = [
  define({
    kind: 'PersistentVolumeClaim',
    finalizer: 'kubernetes.io/pvc-protection',
    userKinds: ['Pod'],
    isInUse: (claim, graph) => graph.list('Pod').some(pod => mounts(pod, claim)),
  }),
  define({
    kind: 'PersistentVolume',
    finalizer: 'kubernetes.io/pv-protection',
    userKinds: ['PersistentVolumeClaim'],
    // No controller changes the phase to Released when the claim is gone.
    isInUse: ({ spec, status }, graph) => status?.phase === 'Bound' && hasClaim(spec?.claimRef, graph),
  }),
  define({
    kind: 'VolumeAttributesClass.storage.k8s.io',
    finalizer: 'kubernetes.io/vac-protection',
    userKinds: ['PersistentVolume', 'PersistentVolumeClaim'],
    isInUse: ({ metadata: { name } }, graph) =>
      graph.list('PersistentVolume').some(({ spec }) => spec?.volumeAttributesClassName === name) ||
      graph.list('PersistentVolumeClaim').some(claim => listAttributesClasses(claim).includes(name)),
  }),
  define({
    kind: 'ResourceClaim.resource.k8s.io',
    finalizer: 'resource.kubernetes.io/delete-protection',
    userKinds: ['Pod'],
    isInUse: ({ status }, graph) =>
      (status?.reservedFor ?? []).some(
        ({ apiGroup, resource, uid }) => Boolean(apiGroup) || resource !== 'pods' || mayRun(graph.get(uid)),
      ),
  }),
  define({
    kind: 'ServiceCIDR.networking.k8s.io',
    finalizer: 'networking.k8s.io/service-cidr-finalizer',
    userKinds: ['IPAddress.networking.k8s.io', 'ServiceCIDR.networking.k8s.io'],
    isInUse: isOnlyRangeOfAnAddress,
  }),
  // It lets the job controller count a pod before the pod disappears, and no job controller runs.
  define({ kind: 'Pod', finalizer: 'batch.kubernetes.io/job-tracking', userKinds: [], isInUse: () => false }),
];

export const protection: Reconciler = {
  reconcile: (object, graph) =>
    PROTECTIONS.filter(
      ({ kind, finalizer, isInUse }) =>
        awaitsFinalizer(object, finalizer) && isKind(object, kind) && !isInUse(object, graph),
    ).map(({ finalizer }) => removeFinalizer(object, finalizer)),

  listAffected(changed, graph) {
    const changedKind = groupKindOf(changed);
    return PROTECTIONS.filter(({ userKinds }) => userKinds.some(kind => kind === changedKind)).flatMap(({ kind }) =>
      graph.list(kind).filter(isTerminating),
    );
  },
};

/** Returns whether `pod` is on a node and has `claim` as a volume. */
function mounts({ metadata, spec }: Pod, { metadata: claim }: StoredObject): boolean {
  if (metadata.namespace !== claim.namespace || !spec?.nodeName) return false;
  return (spec.volumes ?? []).some(volume => volume.persistentVolumeClaim?.claimName === claim.name);
}

function hasClaim(reference: Partial<StoredObject['metadata']> | undefined, graph: ObjectGraph): boolean {
  const claim = graph.find('PersistentVolumeClaim', reference?.name ?? '', reference?.namespace);
  return claim !== undefined && (!reference?.uid || reference.uid === claim.metadata.uid);
}

function listAttributesClasses({ spec, status }: PersistentVolumeClaim): (string | undefined)[] {
  return [
    spec?.volumeAttributesClassName,
    status?.currentVolumeAttributesClassName,
    status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
  ];
}

function mayRun(pod: StoredObject | undefined): boolean {
  if (pod === undefined || !isKind(pod, 'Pod')) return false;
  const hasEnded = pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';
  return !hasEnded && !(isTerminating(pod) && !pod.spec?.nodeName);
}

/** Returns whether the address of a service is in `range` and in no other one. */
function isOnlyRangeOfAnAddress(range: KnownKinds['ServiceCIDR.networking.k8s.io'], graph: ObjectGraph): boolean {
  const others = graph.list('ServiceCIDR.networking.k8s.io').filter(other => other !== range);
  const isInRange = createAddressMatcher(range.spec?.cidrs ?? []);
  const isInOthers = createAddressMatcher(others.flatMap(({ spec }) => spec?.cidrs ?? []));
  return graph
    .list('IPAddress.networking.k8s.io')
    .filter(({ metadata }) => metadata.labels?.['ipaddress.kubernetes.io/managed-by'] === 'ipallocator.k8s.io')
    .some(({ metadata: { name } }) => isInRange(name) && !isInOthers(name));
}

function createAddressMatcher(cidrs: readonly string[]): (address: string) => boolean {
  const familyOf = (address: string): 'ipv4' | 'ipv6' => (address.includes(':') ? 'ipv6' : 'ipv4');
  const subnets = new (loadBuiltIn<typeof import('node:net')>('node:net').BlockList)();
  for (const [address = '', length] of cidrs.map(cidr => cidr.split('/'))) {
    subnets.addSubnet(address, Number(length), familyOf(address));
  }
  return address => subnets.check(address, familyOf(address));
}
