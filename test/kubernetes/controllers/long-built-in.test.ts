/** The built-in controllers under a real API server. long-real.test.ts runs the same scenarios with the real ones. */
import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import { type Kubernetes, startKubernetes } from 'kvorum/kubernetes';
import { hasRelease, KUBERNETES_OPTIONS, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually, eventuallyResolves } from '../../support/wait.js';
import { describeCrd } from './crd.js';
import { type Created, FINALIZER, Objects, ownedBy } from './objects.js';
import { runScenarios } from './run-scenarios.js';
import { summarize } from './scenarios.js';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const NODE = { path: '/api/v1/nodes/kvorum' };

describe('the built-in controllers', NEEDS_KUBERNETES, () => {
  let k8s: Kubernetes;
  let objects: Objects;
  let initial: Awaited<ReturnType<Kubernetes['checkpoint']>>;

  async function define(kind: string): Promise<Pick<Created, 'path'>> {
    const plural = `${kind.toLowerCase()}s`;
    await k8s.api.request('POST', CRDS, { body: describeCrd(kind) });
    await eventually(
      () => k8s.api.send('GET', `/apis/example.com/v1/${plural}`),
      ({ status }) => status === 200,
    );
    return { path: `${CRDS}/${plural}.example.com` };
  }

  before(async () => {
    k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, cluster: { members: 3, tls: true, logLevel: 'silent' } });
    objects = new Objects(k8s, 'default');
    await define('Widget');
    initial = await k8s.checkpoint();
  });
  after(() => k8s.close());

  /** Not a hook, which would also run before each subtest. */
  const testAfterReset = (title: string, body: (t: TestContext) => Promise<void>): void =>
    void test(title, async t => {
      await initial.restore();
      await body(t);
    });

  testAfterReset('reach the end states of the scenarios', t => runScenarios(t, k8s));

  testAfterReset('collect the dependents of a kind that is defined later, and then deleted', async () => {
    const crd = await define('Gadget');
    const gadget = await objects.create('Gadget', 'owner');
    const ownedGadget = await objects.create('Gadget', 'owned', ownedBy(gadget));
    await objects.delete(gadget);
    await objects.waitUntilGone(ownedGadget);
    const dependent = await objects.create('ConfigMap', 'dependent', ownedBy(await objects.create('Gadget', 'next')));
    await objects.delete(crd);
    await objects.waitUntilGone(crd, dependent);
  });

  // Not a scenario, because the real controller waits for 10 s.
  testAfterReset('protect a service CIDR while it alone has the address of a service', async t => {
    if (!hasRelease(33)) return t.skip('ServiceCIDR is served by default only since Kubernetes 1.33');
    const finalizers = ['networking.k8s.io/service-cidr-finalizer'];
    const createRange = (name: string, cidr: string) =>
      objects.create('ServiceCIDR', name, { finalizers }, { spec: { cidrs: [cidr] } });
    const [wide, narrow] = [await createRange('wide', '10.9.0.0/23'), await createRange('narrow', '10.9.0.0/24')];
    const spec = { clusterIP: '10.9.0.7', ports: [{ port: 80 }] };
    // The API server's allocator learns of the ranges from an informer.
    const service = await eventuallyResolves(() => objects.create('Service', 'web', {}, { spec }));
    await objects.delete(narrow);
    await objects.waitUntilGone(narrow);
    await objects.delete(wide);
    await k8s.checkpoint();
    assert.equal(summarize(await objects.read(wide)), `terminating finalizer=${finalizers[0]}`);
    await objects.delete(service);
    await objects.waitUntilGone(wide);
  });

  testAfterReset('protect a resource claim while a pod has reserved it', async t => {
    if (!hasRelease(34)) return t.skip('ResourceClaim is served by default only since Kubernetes 1.34');
    const finalizers = ['resource.kubernetes.io/delete-protection'];
    const claim = await objects.create('ResourceClaim', 'gpu', { finalizers }, { spec: {} });
    const pod = await objects.createPod('web');
    const reservedFor = [{ resource: 'pods', name: 'web', uid: pod.metadata.uid }];
    await objects.patch(claim, { status: { allocation: {}, reservedFor } }, '/status');
    await objects.delete(claim);
    await k8s.checkpoint();
    assert.equal(summarize(await objects.read(claim)), `terminating finalizer=${finalizers[0]}`);
    await objects.delete(pod);
    await objects.waitUntilGone(claim);
  });

  testAfterReset('finish before a checkpoint, so that a reset has nothing to do', async () => {
    const namespace = await objects.create('Namespace', 'shop');
    const pod = await objects.createPod('web', { namespace: 'shop' });
    await k8s.checkpoint();
    const paths = [pod, NODE, { path: `${namespace.path}/serviceaccounts/default` }];
    const saved = await Promise.all(paths.map(path => objects.read(path)));
    assert.equal(saved[0]?.status?.phase, 'Running');
    assert.ok(saved.every(Boolean));
    await k8s.reset();
    assert.deepEqual(await Promise.all(paths.map(path => objects.read(path))), saved);
  });

  testAfterReset('leave the restored objects alone when a reset interrupts a deletion', async () => {
    const namespace = await objects.create('Namespace', 'shop');
    const shop = new Objects(k8s, 'shop');
    // A dependent that is older than its owner is restored before it.
    const older = await shop.create('ConfigMap', 'older');
    const owner = await shop.create('ConfigMap', 'owner');
    await shop.patch(older, { metadata: ownedBy(owner) });
    const pods = await Promise.all(Array.from({ length: 12 }, (_, at) => shop.createPod(`p${at}`, ownedBy(older))));
    await k8s.checkpoint();
    const account = { path: `${namespace.path}/serviceaccounts/default` };
    const observe = async (): Promise<string[]> => {
      const found = await Promise.all([namespace, account, owner, older, ...pods].map(object => shop.read(object)));
      return found.map(object => `${object?.metadata.uid} ${summarize(object)}`);
    };
    const saved = await observe();
    for (let round = 0; round < 12; round += 1) {
      await shop.delete(round % 3 === 0 ? namespace : owner, ['Background', 'Foreground', 'Orphan'][round % 4]);
      if (round % 2 === 0) await shop.read(owner);
      await k8s.reset();
      await k8s.checkpoint();
      assert.deepEqual(await observe(), saved, `round ${round}`);
    }
  });

  testAfterReset('continue when the leader of etcd is killed during a deletion', async t => {
    const namespace = await objects.create('Namespace', 'shop');
    const owner = await objects.create('Widget', 'owner');
    const dependents = await Promise.all(
      Array.from({ length: 20 }, (_, at) => objects.createPod(`p${at}`, ownedBy(owner))),
    );
    const unscheduled = await objects.createPod('late', {}, { nodeSelector: { late: 'true' } });
    const leader = await k8s.cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS });
    await Promise.all([objects.delete(owner, 'Foreground'), objects.delete(namespace)]);
    await leader.kill();
    t.after(() => leader.start());
    await objects.waitUntilGone(owner, namespace, ...dependents);
    await eventually(() =>
      objects.patch(NODE, { metadata: { labels: { late: 'true' } } }).then(
        () => true,
        () => false,
      ),
    );
    await objects.waitForCondition(unscheduled, 'Ready');
  });

  testAfterReset('ignore values in etcd that are not well-formed objects', async () => {
    const client = k8s.cluster.client();
    const metadata = { name: 'x', uid: 'x', deletionTimestamp: 'x' };
    const values = [
      'text',
      { apiVersion: 1, kind: 'Pod', metadata },
      { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, uid: 'y', finalizers: 1 }, spec: { volumes: 1 } },
      { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, uid: 'z', ownerReferences: [null] } },
    ];
    for (const [at, value] of values.entries()) await client.put(`/registry/other/${at}`, JSON.stringify(value));
    await objects.waitForCondition(await objects.createPod('web'), 'Ready');
  });

  testAfterReset('delete the pods of a namespace that are on a node without a kubelet', async () => {
    const namespace = await objects.create('Namespace', 'shop');
    await objects.delete(await objects.createPod('web', { namespace: 'shop' }, { nodeName: 'other' }));
    await objects.delete(namespace);
    await objects.waitUntilGone(namespace);
  });

  testAfterReset('schedule only tolerating pods on a tainted node, and the others once it is not', async () => {
    await objects.patch(NODE, { spec: { taints: [{ key: 'gpu', value: 'yes', effect: 'NoSchedule' }] } });
    const plain = await objects.createPod('plain');
    await objects.waitForCondition(
      await objects.createPod('gpu', {}, { tolerations: [{ key: 'gpu', value: 'yes' }] }),
      'Ready',
    );
    await objects.waitForCondition(plain, 'PodScheduled', 'False');
    await objects.patch(NODE, { spec: { taints: null, unschedulable: true } });
    await k8s.checkpoint();
    assert.equal(summarize(await objects.read(plain)), 'exists Pending');
    await objects.patch(NODE, { spec: { unschedulable: false } });
    await objects.waitForCondition(plain, 'Ready');
  });

  testAfterReset('report init containers, sidecars, readiness gates and distinct addresses', async () => {
    const initContainers = [
      { name: 'init', image: 'busybox' },
      { name: 'sidecar', image: 'envoy', restartPolicy: 'Always' },
    ];
    const readinessGates = [{ conditionType: 'example.com/registered' }];
    const gated = await objects.createPod('gated', {}, { initContainers, readinessGates });
    const { status } = await objects.waitForCondition(gated, 'Ready', 'False');
    assert.deepEqual(
      status?.initContainerStatuses?.flatMap(({ state }) => Object.keys(state)),
      ['terminated', hasRelease(29) ? 'running' : 'terminated'],
    );
    await objects.patch(
      gated,
      { status: { conditions: [{ type: 'example.com/registered', status: 'True' }] } },
      '/status',
    );
    await objects.waitForCondition(gated, 'Ready');
    const other = await objects.waitForCondition(await objects.createPod('other'), 'Ready');
    assert.notEqual(other.status?.podIP, status?.podIP);
  });

  testAfterReset('keep a status that a test has set, and a pod with a finalizer', async () => {
    const pod = await objects.waitForCondition(await objects.createPod('web', { finalizers: [FINALIZER] }), 'Ready');
    await objects.patch(pod, { status: { conditions: [{ type: 'Ready', status: 'False' }] } }, '/status');
    await k8s.checkpoint();
    await objects.delete(pod);
    await k8s.checkpoint();
    const current = await objects.read(pod);
    assert.equal(summarize(current), `terminating Running finalizer=${FINALIZER}`);
    assert.equal(current?.status?.conditions?.find(({ type }) => type === 'Ready')?.status, 'False');
  });
});

for (const enabled of [
  ['garbageCollection', 'serviceAccounts'],
  ['namespaceDeletion', 'node'],
]) {
  test(`only ${enabled.join(' and ')} work if the other controllers are switched off`, NEEDS_KUBERNETES, async t => {
    const names = ['garbageCollection', 'namespaceDeletion', 'serviceAccounts', 'node'];
    const options = Object.fromEntries(names.map(name => [name, enabled.includes(name)]));
    const k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, ...options });
    t.after(() => k8s.close());
    const objects = new Objects(k8s, 'default');
    const [owner, namespace] = [await objects.create('ConfigMap', 'owner'), await objects.create('Namespace', 'shop')];
    const [dependent, pod] = [
      await objects.create('ConfigMap', 'dependent', ownedBy(owner)),
      await objects.createPod('web'),
    ];
    await Promise.all([objects.delete(owner), objects.delete(namespace)]);
    await k8s.checkpoint();
    const observed = {
      garbageCollection: (await objects.read(dependent)) === undefined,
      namespaceDeletion: (await objects.read(namespace)) === undefined,
      serviceAccounts:
        (await objects.read({ path: '/api/v1/namespaces/default/serviceaccounts/default' })) !== undefined,
      node: (await objects.read(pod))?.status?.phase === 'Running',
    };
    assert.deepEqual(observed, options);
    assert.equal((await objects.read(NODE)) !== undefined, options.node);
  });
}
