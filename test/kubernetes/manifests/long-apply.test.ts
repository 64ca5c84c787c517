import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Kubernetes, startKubernetes } from 'kvorum/kubernetes';
import { stringify } from 'yaml';
import { toManifests } from '../../../src/kubernetes/manifests/manifest.js';
import { temporaryDirectory } from '../../support/directory.js';
import { KUBERNETES_OPTIONS, NEEDS_KUBERNETES, needsRelease } from '../../support/kubernetes.js';
import { describeCrd } from '../controllers/crd.js';
import { type Created, Objects, POD_SPEC } from '../controllers/objects.js';
import { apply } from './files.js';

const toYaml = (objects: readonly object[]): string => objects.map(object => stringify(object)).join('---\n');

async function start(t: TestContext, ...objects: readonly object[]): Promise<Kubernetes> {
  const file = join(temporaryDirectory(t), 'all.yaml');
  writeFileSync(file, toYaml(objects));
  const k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, manifests: [file] });
  t.after(() => k8s.close());
  return k8s;
}

/** Rejects every creation in the core group, as a webhook does whose server is not running. */
const WEBHOOK = {
  apiVersion: 'admissionregistration.k8s.io/v1',
  kind: 'ValidatingWebhookConfiguration',
  metadata: { name: 'not-running' },
  webhooks: [
    {
      name: 'not-running.example.com',
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      // Fails on evaluation, so that the webhook rejects requests without a connection.
      matchConditions: [{ name: 'fails', expression: 'object.missing == 1' }],
      clientConfig: { service: { namespace: 'default', name: 'not-running' } },
      rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['*/*'] }],
    },
  ],
};

/** Returns a cluster-scoped CRD with a default that needs all 64 bits. */
function describeGadgetCrd(): object {
  const crd = describeCrd('Gadget', 'Cluster') as { spec: object };
  const openAPIV3Schema = { type: 'object', properties: { limit: { type: 'integer', default: 2n ** 63n - 1n } } };
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }];
  return { ...crd, spec: { ...crd.spec, versions } };
}

test('manifests are created in the order of their dependencies, and survive a reset', NEEDS_KUBERNETES, async t => {
  const k8s = await start(
    t,
    WEBHOOK,
    { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'w', namespace: 'shop' } },
    { apiVersion: 'example.com/v1', kind: 'Gadget', metadata: { name: 'g' } },
    { apiVersion: 'v1', kind: 'Pod', metadata: { generateName: 'web-' }, spec: POD_SPEC },
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'default', labels: { updated: 'true' } } },
    { apiVersion: 'v1', kind: 'Node', metadata: { name: 'kvorum', labels: { disk: 'ssd' } } },
    {
      ...describeCrd('Widget'),
      status: { acceptedNames: { kind: '', plural: '' }, conditions: [], storedVersions: [] },
    },
    describeGadgetCrd(),
  );
  const objects = new Objects(k8s, 'default');
  const widget = { path: '/apis/example.com/v1/namespaces/shop/widgets/w' };
  await objects.delete(widget);
  await k8s.reset();
  const read = async (path: string): Promise<Created> => (await objects.read({ path })) ?? assert.fail(path);
  await read(widget.path);
  assert.match((await k8s.api.send('GET', '/apis/example.com/v1/gadgets/g')).text, /"limit":9223372036854775807\b/);
  await read('/api/v1/namespaces/shop/serviceaccounts/default');
  assert.equal((await read('/api/v1/namespaces/default')).metadata.labels?.updated, 'true');
  const { labels } = (await read('/api/v1/nodes/kvorum')).metadata;
  assert.deepEqual([labels?.disk, labels?.['kubernetes.io/os']], ['ssd', 'linux']);
  const pods = await k8s.api.request<{ items: Created[] }>('GET', '/api/v1/namespaces/default/pods');
  assert.deepEqual(
    pods.items.map(pod => pod.status?.phase),
    ['Running'],
  );

  const conflicting = describeCrd('Widget', 'Namespaced', 'others');
  const rejected: Readonly<Record<string, readonly [object, RegExp]>> = {
    'an unknown kind': [{ apiVersion: 'example.com/v1', kind: 'Gizmo', metadata: { name: 'g' } }, /Gizmo.*add its CRD/],
    'an unknown version': [{ apiVersion: 'apps/v9', kind: 'Deployment', metadata: { name: 'd' } }, /apps\/v9/],
    'a missing namespace': [
      { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'w', namespace: 'none' } },
      /"none"/,
    ],
    'a CRD whose kind is taken': [conflicting, /others\.example\.com conflict/],
  };
  for (const [problem, [object, message]] of Object.entries(rejected)) {
    await t.test(`applyManifests rejects ${problem}`, async () => {
      const applying = apply(t, k8s, toManifests('a.yaml:1', object));
      await assert.rejects(applying, { code: 'KVORUM_INVALID_MANIFEST', message });
    });
  }
});

test('a misspelled field in a manifest fails the start, with the file and the line', needsRelease(25), async t => {
  const valid = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' } };
  const starting = start(t, valid, { ...valid, metadata: { name: 'b' }, date: { a: 'b' } });
  await assert.rejects(starting, { code: 'KVORUM_INVALID_MANIFEST', message: /all\.yaml:6: .*ConfigMap b.*date/ });
});
