/**
 * Programs that must behave alike with the built-in controllers and with the real ones. Each runs in its own
 * namespace, waits for the changes that it expects, and returns the objects that must remain, with their end state.
 */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { ClusterRole } from '../../../src/kubernetes/controllers/objects.js';
import { type Created, FINALIZER, type Objects, ownedBy, referTo } from './objects.js';

/** An object, and the expected result of {@link summarize} for it. */
type Remaining = readonly [Created, string];
type Scenario = (objects: Objects, namespace: Created) => Promise<readonly Remaining[]>;

const HELD = { finalizers: [FINALIZER] };
const CLAIM = { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } } };
const mounting = (claimName: string): object => ({ volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }] });
const CLUSTER_ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
const listRules = (role: ClusterRole): readonly object[] => role.rules ?? [];

/** Returns the state of an object as far as the controllers decide it. */
export function summarize(object: Created | undefined): string {
  if (object === undefined) return 'gone';
  const { deletionTimestamp, ownerReferences = [], finalizers = [] } = object.metadata;
  return [
    deletionTimestamp === undefined ? 'exists' : 'terminating',
    ...(object.kind === 'Pod' ? [object.status?.phase] : []),
    ...ownerReferences.map(({ name }) => `owner=${name}`),
    ...finalizers.map(finalizer => `finalizer=${finalizer}`),
  ].join(' ');
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  async 'background deletion cascades through custom resources, config maps and pods'(objects) {
    const widget = await objects.create('Widget', 'top');
    const map = await objects.create('ConfigMap', 'middle', ownedBy(widget));
    const pod = await objects.waitForCondition(await objects.createPod('bottom', ownedBy(map)), 'Ready');
    const unrelated = await objects.create('ConfigMap', 'unrelated');
    await objects.delete(widget, 'Background');
    await objects.waitUntilGone(widget, map, pod);
    return [[unrelated, 'exists']];
  },

  async 'an owner with a finalizer keeps its dependents during background deletion'(objects) {
    const owner = await objects.create('Widget', 'owner', HELD);
    const dependent = await objects.create('ConfigMap', 'dependent', ownedBy(owner));
    await objects.delete(owner, 'Background');
    return [
      [owner, `terminating finalizer=${FINALIZER}`],
      [dependent, 'exists owner=owner'],
    ];
  },

  async 'foreground deletion waits for a blocking dependent of a dependent'(objects) {
    const top = await objects.create('ConfigMap', 'top');
    const middle = await objects.create('ConfigMap', 'middle', ownedBy(top));
    const bottom = await objects.create('ConfigMap', 'bottom', { ...ownedBy(middle), ...HELD });
    await objects.delete(top, 'Foreground');
    await objects.waitUntilTerminating(bottom);
    return [
      [top, 'terminating finalizer=foregroundDeletion'],
      [middle, 'terminating owner=top finalizer=foregroundDeletion'],
      [bottom, `terminating owner=middle finalizer=${FINALIZER}`],
    ];
  },

  async 'foreground deletion finishes without the dependents that do not block it'(objects) {
    const owner = await objects.create('ConfigMap', 'owner');
    const blocking = await objects.create('ConfigMap', 'blocking', { ...ownedBy(owner), ...HELD });
    const other = await objects.create('ConfigMap', 'other', { ownerReferences: [referTo(owner, false)], ...HELD });
    await objects.delete(owner, 'Foreground');
    await objects.waitUntilTerminating(blocking);
    await objects.removeFinalizers(blocking);
    await objects.waitUntilGone(blocking, owner);
    await objects.waitUntilTerminating(other);
    return [[other, `terminating owner=owner finalizer=${FINALIZER}`]];
  },

  async 'foreground deletion finishes in a cycle of owners'(objects) {
    const first = await objects.create('ConfigMap', 'first');
    const second = await objects.create('ConfigMap', 'second', ownedBy(first));
    await objects.patch(first, { metadata: ownedBy(second) });
    await objects.delete(first, 'Foreground');
    await objects.waitUntilGone(first, second);
    return [];
  },

  async 'orphan deletion keeps the dependents, and removes only the references to the owner'(objects) {
    const [owner, other] = [await objects.create('ConfigMap', 'owner'), await objects.create('ConfigMap', 'other')];
    const single = await objects.create('ConfigMap', 'single', ownedBy(owner));
    const shared = await objects.create('ConfigMap', 'shared', ownedBy(owner, other));
    await objects.delete(owner, 'Orphan');
    await objects.waitUntilGone(owner);
    return [
      [single, 'exists'],
      [shared, 'exists owner=other'],
    ];
  },

  async 'a collected object with the finalizer orphan keeps its dependents'(objects) {
    const top = await objects.create('ConfigMap', 'top');
    const middle = await objects.create('ConfigMap', 'middle', { ...ownedBy(top), finalizers: ['orphan'] });
    const bottom = await objects.create('ConfigMap', 'bottom', ownedBy(middle));
    await objects.delete(top);
    await objects.waitUntilGone(middle);
    return [[bottom, 'exists']];
  },

  async 'an object with several owners is deleted with the last one'(objects) {
    const owners = await Promise.all(['a', 'b', 'c'].map(name => objects.create('ConfigMap', name)));
    const [a, b, c] = owners as [Created, Created, Created];
    const ofAll = await objects.create('ConfigMap', 'of-all', ownedBy(a, b, c));
    const ofTwo = await objects.create('ConfigMap', 'of-two', ownedBy(a, b));
    await objects.delete(a, 'Foreground');
    await objects.waitUntilGone(a);
    await objects.delete(b, 'Background');
    await objects.waitUntilGone(ofTwo);
    await objects.waitFor(ofAll, ({ metadata }) => metadata.ownerReferences?.length === 1);
    return [[ofAll, 'exists owner=c']];
  },

  async 'a cluster-scoped owner takes namespaced and cluster-scoped dependents with it'(objects) {
    const owner = await objects.create('ClusterRole', 'owner');
    const namespaced = await objects.create('ConfigMap', 'dependent', ownedBy(owner));
    const clusterScoped = await objects.create('ClusterRole', 'dependent', ownedBy(owner));
    await objects.delete(owner);
    await objects.waitUntilGone(namespaced, clusterScoped);
    return [];
  },

  async 'an owner in another namespace, or with another uid, counts as absent'(objects) {
    const owner = await objects.create('ConfigMap', 'owner');
    const elsewhere = await objects.create('ConfigMap', objects.namespace, { ...ownedBy(owner), namespace: 'default' });
    const reference = { ...referTo(owner), uid: `${objects.namespace}-other-uid` };
    await objects.waitUntilGone(
      elsewhere,
      await objects.create('ConfigMap', 'stale', { ownerReferences: [reference] }),
    );
    return [[owner, 'exists']];
  },

  async 'an object is kept if its owner has an unknown kind, or is namespaced while it is not'(objects) {
    const owner = await objects.create('ConfigMap', 'owner');
    const clusterScoped = await objects.create('ClusterRole', 'dependent', ownedBy(owner));
    const reference = { apiVersion: 'unknown.example.com/v1', kind: 'Unknown', name: 'unknown', uid: 'unknown' };
    const ofUnknown = await objects.create('ConfigMap', 'of-unknown', { ownerReferences: [reference] });
    const ordinary = await objects.create('ConfigMap', 'ordinary', ownedBy(owner));
    await objects.delete(owner);
    await objects.waitUntilGone(ordinary);
    return [
      [clusterScoped, 'exists owner=owner'],
      [ofUnknown, 'exists owner=unknown'],
    ];
  },

  async 'an object is kept as it is if one of its owners is in a version that is not served'(objects) {
    const [widget, map] = [await objects.create('Widget', 'widget'), await objects.create('ConfigMap', 'map')];
    const ofWidget = { ...referTo(widget), apiVersion: 'example.com/v1alpha1' };
    const create = (name: string, ...ownerReferences: object[]) =>
      objects.create('ConfigMap', name, { ownerReferences });
    const living = { ...referTo(await objects.create('ConfigMap', 'living')), apiVersion: 'v2' };
    const remaining: Remaining[] = [
      [await create('custom', ofWidget), 'exists owner=widget'],
      [await create('built-in', { ...referTo(map), apiVersion: 'v2' }), 'exists owner=map'],
      [await create('never-existed', { ...ofWidget, name: 'absent', uid: 'absent' }), 'exists owner=absent'],
      [await create('both-deleted', referTo(map), ofWidget), 'exists owner=map owner=widget'],
      [await create('one-deleted', referTo(map), living), 'exists owner=map owner=living'],
    ];
    const ordinary = await create('ordinary', referTo(widget), referTo(map));
    for (const owner of [widget, map]) await objects.delete(owner);
    await objects.waitUntilGone(ordinary);
    return remaining;
  },

  async 'admin, edit and view have the rules of the roles with their labels'(objects) {
    const rule = { apiGroups: ['example.com'], resources: ['widgets'], verbs: ['get'] };
    const labels = { 'rbac.authorization.k8s.io/aggregate-to-view': 'true' };
    const source = await objects.create('ClusterRole', 'widgets', { labels }, { rules: [rule] });
    for (const name of ['view', 'edit', 'admin']) {
      const role = await objects.waitFor({ path: `${CLUSTER_ROLES}/${name}` }, current =>
        listRules(current).some(other => isDeepStrictEqual(other, rule)),
      );
      const resources = listRules(role).flatMap(other => (other as typeof rule).resources);
      const allowed = ['pods', 'secrets', 'rolebindings'].map(resource => resources.includes(resource));
      assert.deepEqual(allowed, [true, name !== 'view', name === 'admin']);
    }
    return [[source, 'exists']];
  },

  async 'an aggregated role has the distinct rules of its sources, by selector and name, as they change'(objects) {
    const key = objects.namespace;
    const toRules = (...verbs: string[]) =>
      verbs.map(verb => ({ verbs: [verb], apiGroups: [''], resources: ['pods'] }));
    const create = (name: string, value: string, ...verbs: string[]) =>
      objects.create('ClusterRole', name, { labels: { [key]: value } }, { rules: toRules(...verbs) });
    const [, second, third] = [
      await create('c', 'x', 'get'),
      await create('b', 'y', 'list', 'get'),
      await create('a', 'z', 'watch'),
    ];
    const clusterRoleSelectors = [{ matchLabels: { [key]: 'x' } }, { matchExpressions: [{ key, operator: 'Exists' }] }];
    const fields = { aggregationRule: { clusterRoleSelectors }, rules: toRules('delete') };
    const role = await objects.create('ClusterRole', 'all', { labels: { [key]: 'x' } }, fields);
    const waitForVerbs = (...verbs: string[]) =>
      objects.waitFor(role, current => isDeepStrictEqual(listRules(current), toRules(...verbs)));
    await waitForVerbs('get', 'watch', 'list');
    await objects.patch(third, { metadata: { labels: { [key]: null } } });
    await waitForVerbs('get', 'list');
    await objects.delete(second);
    await waitForVerbs('get');
    return [];
  },

  async 'a pod has the events of the scheduler and of each container, from its start to its deletion'(objects) {
    const initContainers = [{ name: 'init', image: 'busybox:1' }];
    const pod = await objects.waitForCondition(await objects.createPod('web', {}, { initContainers }), 'Ready');
    await objects.delete(pod);
    await objects.waitForEvent(pod, 'Scheduled');
    const lines = (await objects.waitForEvent(pod, 'Killing')).map(
      ({ type, reason, reportingComponent, involvedObject, message }) =>
        `${type} ${reason} ${reportingComponent} ${involvedObject.fieldPath ?? 'pod'}: ${message}`,
    );
    // The real scheduler names its event at about the time at which the node starts the pod.
    assert.deepEqual(
      lines.toSorted((a, b) => Number(b.includes('scheduler')) - Number(a.includes('scheduler'))),
      [
        `Normal Scheduled default-scheduler pod: Successfully assigned ${objects.namespace}/web to kvorum`,
        'Normal Pulled kubelet spec.initContainers{init}: Container image "busybox:1" already present on machine',
        'Normal Created kubelet spec.initContainers{init}: Created container: init',
        'Normal Started kubelet spec.initContainers{init}: Started container init',
        'Normal Pulling kubelet spec.containers{web}: Pulling image "nginx"',
        'Normal Pulled kubelet spec.containers{web}: Successfully pulled image "nginx"',
        'Normal Created kubelet spec.containers{web}: Created container: web',
        'Normal Started kubelet spec.containers{web}: Started container web',
        'Normal Killing kubelet spec.containers{web}: Stopping container web',
      ],
    );
    const pending = await objects.createPod('pending', {}, { nodeSelector: { disk: 'ssd' } });
    assert.equal((await objects.waitForEvent(pending, 'FailedScheduling'))[0]?.type, 'Warning');
    return [[pod, 'gone']];
  },

  async 'a volume attributes class is protected while a claim names it'(objects) {
    const create = async (name: string): Promise<[Created, Created]> => {
      const fields = { driverName: 'example.com', parameters: { iops: '1' } };
      const attributes = await objects.create('VolumeAttributesClass', name, {}, fields);
      const spec = { ...CLAIM.spec, volumeAttributesClassName: attributes.metadata.name };
      const claim = await objects.create('PersistentVolumeClaim', name, {}, { spec });
      return [attributes, claim];
    };
    const [[used], [released, claim]] = [await create('used'), await create('released')];
    for (const object of [used, released, claim]) await objects.delete(object);
    await objects.waitUntilGone(released);
    return [[used, 'terminating finalizer=kubernetes.io/vac-protection']];
  },

  async 'a bound volume is protected while its claim exists'(objects) {
    const create = async (name: string): Promise<[Created, Created]> => {
      const common = { ...CLAIM.spec, storageClassName: objects.namespace };
      const spec = { ...common, volumeName: `${objects.namespace}-${name}` };
      const claim = await objects.create('PersistentVolumeClaim', name, {}, { spec });
      const claimRef = { name, namespace: objects.namespace, uid: claim.metadata.uid };
      const storage = { claimRef, capacity: { storage: '1Gi' }, csi: { driver: 'example.com', volumeHandle: name } };
      const volume = await objects.create('PersistentVolume', name, {}, { spec: { ...common, ...storage } });
      await objects.patch(volume, { status: { phase: 'Bound' } }, '/status');
      return [volume, claim];
    };
    const [[used], [released, claim]] = [await create('used'), await create('released')];
    for (const object of [used, released, claim]) await objects.delete(object);
    await objects.waitUntilGone(released);
    return [[used, 'terminating finalizer=kubernetes.io/pv-protection']];
  },

  async 'a resource claim that is not reserved, and a pod of no job, lose the finalizers of Kubernetes'(objects) {
    const finalizers = ['resource.kubernetes.io/delete-protection'];
    const claim = await objects.create('ResourceClaim', 'gpu', { finalizers }, { spec: {} });
    const pod = await objects.createPod('tracked', { finalizers: ['batch.kubernetes.io/job-tracking'] });
    for (const object of [claim, pod]) await objects.delete(object);
    await objects.waitUntilGone(claim, pod);
    return [];
  },

  async 'a namespace with a running pod, a claim and a custom resource finishes deleting'(objects, namespace) {
    const pod = await objects.waitForCondition(await objects.createPod('web'), 'Ready');
    const contents = [
      await objects.create('PersistentVolumeClaim', 'data', {}, CLAIM),
      await objects.create('Widget', 'w'),
    ];
    await objects.delete(namespace);
    await objects.waitUntilGone(namespace);
    return [pod, ...contents].map(object => [object, 'gone']);
  },

  async 'a namespace waits for the finalizers of its contents, and names them'(objects, namespace) {
    const [held, free] = [await objects.create('Widget', 'held', HELD), await objects.create('ConfigMap', 'free')];
    await objects.delete(namespace);
    const { status } = await objects.waitForCondition(namespace, 'NamespaceFinalizersRemaining');
    assert.equal(
      status?.conditions?.find(({ type }) => type === 'NamespaceFinalizersRemaining')?.message,
      `Some content in the namespace has finalizers remaining: ${FINALIZER} in 1 resource instances`,
    );
    await objects.waitUntilGone(free);
    return [
      [namespace, 'terminating'],
      [held, `terminating finalizer=${FINALIZER}`],
    ];
  },

  async 'a namespace deletes its pods before its other contents'(objects, namespace) {
    const [pod, map] = [await objects.createPod('held', HELD), await objects.create('ConfigMap', 'later')];
    await objects.waitForCondition(pod, 'Ready');
    await objects.delete(namespace);
    await objects.waitUntilTerminating(pod);
    return [[map, 'exists']];
  },

  async 'a claim is protected while a pod on a node uses it'(objects) {
    const create = async (name: string): Promise<[Created, Created]> => [
      await objects.create('PersistentVolumeClaim', name, {}, CLAIM),
      await objects.waitForCondition(
        await objects.createPod(name, {}, { ...mounting(name), nodeName: 'kvorum' }),
        'Ready',
      ),
    ];
    const [[used], [released, pod]] = [await create('used'), await create('released')];
    for (const object of [used, released, pod]) await objects.delete(object);
    await objects.waitUntilGone(released);
    return [[used, 'terminating finalizer=kubernetes.io/pvc-protection']];
  },

  async 'a namespace gets a default service account, also after its deletion'(objects, namespace) {
    const account = { path: `${namespace.path}/serviceaccounts/default` };
    const first = await objects.waitFor(account, () => true);
    await objects.delete(first);
    return [[await objects.waitFor(account, ({ metadata }) => metadata.uid !== first.metadata.uid), 'exists']];
  },

  async 'a pod runs only if it selects the node and has no scheduling gate'(objects) {
    const requiring = (operator: string): object => {
      const nodeSelectorTerms = [{ matchExpressions: [{ key: 'kubernetes.io/os', operator, values: ['linux'] }] }];
      return { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } } };
    };
    const gates = { schedulingGates: [{ name: 'example.com/gate' }] };
    const ungated = await objects.createPod('ungated', {}, gates);
    await objects.patch(ungated, { spec: { schedulingGates: null } });
    const running = [
      ungated,
      await objects.createPod('selector', {}, { nodeSelector: { 'kubernetes.io/os': 'linux' } }),
      await objects.createPod('affinity', {}, requiring('In')),
    ];
    const pending = [
      await objects.createPod('gated', {}, gates),
      await objects.createPod('other-selector', {}, { nodeSelector: { disk: 'ssd' } }),
      await objects.createPod('other-affinity', {}, requiring('NotIn')),
    ];
    const foreign = await objects.createPod('other-scheduler', {}, { schedulerName: 'other' });
    for (const pod of running) await objects.waitForCondition(pod, 'Ready');
    for (const pod of pending) await objects.waitForCondition(pod, 'PodScheduled', 'False');
    return [
      ...running.map((pod): Remaining => [pod, 'exists Running']),
      ...[...pending, foreign].map((pod): Remaining => [pod, 'exists Pending']),
    ];
  },
};

/** The first minor version of Kubernetes with what a scenario needs, if an older one lacks it. */
export const FIRST_RELEASES: Readonly<Record<string, number>> = {
  'a volume attributes class is protected while a claim names it': 34,
  'a resource claim that is not reserved, and a pod of no job, lose the finalizers of Kubernetes': 34,
  'a namespace deletes its pods before its other contents': 33,
  'a pod runs only if it selects the node and has no scheduling gate': 27,
};
