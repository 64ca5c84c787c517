/** The state in which the first test finds a real API server, whose manifests have a webhook that rejects every write. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startKubernetes } from 'kvorum/kubernetes';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { hasRelease, KUBERNETES_OPTIONS, NEEDS_KUBERNETES, needsRelease } from '../../support/kubernetes.js';
import { CONFIG_MAPS, create, DEFINITIONS, defineVersions } from './dirty-test.js';

/** Longer than the API server's delay for a new CRD, which the start also waits for. */
const INFORMER_DELAY_MS = 2_500;
const ADMISSION_VERSION = 'admissionregistration.k8s.io/v1';
const VALIDATING_WEBHOOKS = `/apis/${ADMISSION_VERSION}/validatingwebhookconfigurations`;
const MUTATING_WEBHOOKS = `/apis/${ADMISSION_VERSION}/mutatingwebhookconfigurations`;
const RBAC_VERSION = 'rbac.authorization.k8s.io/v1';
const ANY = { operations: ['*'], apiGroups: ['*'], apiVersions: ['*'] };

const manifest = (apiVersion: string, kind: string, name: string, rest: object) => ({
  apiVersion,
  kind,
  metadata: { name },
  ...rest,
});

/** Its service does not exist, so it rejects like a webhook whose server is stopped. */
function describeWebhook(type: 'Mutating' | 'Validating', resource: string) {
  const webhook = {
    name: 'stopped.example.test',
    clientConfig: { service: { namespace: 'default', name: 'missing' } },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    rules: [{ ...ANY, resources: [resource] }],
  };
  return manifest(ADMISSION_VERSION, `${type}WebhookConfiguration`, '0', { webhooks: [webhook] });
}

const MANIFESTS = [
  manifest('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'gadgets.example.test', {
    spec: {
      group: 'example.test',
      scope: 'Namespaced',
      names: { plural: 'gadgets', kind: 'Gadget' },
      versions: defineVersions('size'),
    },
  }),
  manifest('v1', 'Namespace', 'team', {}),
  manifest('scheduling.k8s.io/v1', 'PriorityClass', 'high', { value: 7 }),
  manifest(RBAC_VERSION, 'RoleBinding', 'alice', {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'User', name: 'alice' }],
  }),
  manifest(ADMISSION_VERSION, 'ValidatingAdmissionPolicy', 'deny', {
    spec: {
      matchConstraints: { resourceRules: [{ ...ANY, resources: ['validatingwebhookconfigurations', 'podtemplates'] }] },
      validations: [{ expression: 'false' }],
    },
  }),
  describeWebhook('Validating', 'secrets'),
  manifest(ADMISSION_VERSION, 'ValidatingAdmissionPolicyBinding', 'deny', {
    spec: { policyName: 'deny', validationActions: ['Deny'] },
  }),
  describeWebhook('Mutating', '*/*'),
];

test('Kubernetes with roles, policies and stopped webhooks in its manifests', NEEDS_KUBERNETES, async t => {
  const file = join(temporaryDirectory(t), 'manifests.json');
  const hasPolicies = hasRelease(30);
  const items = MANIFESTS.filter(({ kind }) => hasPolicies || !kind.includes('Policy'));
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const cluster = await startTestCluster(t, { members: 1 });
  const delay = (resource: string, delayMs: number) =>
    cluster.inject({ method: 'Watch', prefix: `/registry/${resource}/`, delayMs, times: Number.POSITIVE_INFINITY });
  for (const resource of ['rolebindings', 'mutatingwebhookconfigurations', 'validatingadmissionpolicybindings']) {
    delay(resource, INFORMER_DELAY_MS);
  }
  await using k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, cluster, manifests: [file] });
  cluster.heal();
  const { api } = k8s;
  const tryCreate = async (path: string): Promise<string> => {
    const body = { metadata: { name: 'new' } };
    return (await api.send<{ message?: string }>('POST', `${path}?dryRun=All`, { body })).body.message ?? 'created';
  };

  await t.test('applies them when the start resolves', async () => {
    const [read, webhook, policy] = await Promise.all([
      api.send('GET', CONFIG_MAPS, { headers: { 'impersonate-user': 'alice' } }),
      tryCreate(CONFIG_MAPS),
      tryCreate(VALIDATING_WEBHOOKS),
    ]);
    assert.equal(read.status, 200);
    assert.match(webhook, /stopped.example.test/);
    if (hasPolicies) assert.match(policy, /ValidatingAdmissionPolicy 'deny'/);
  });

  await t.test('resets to a checkpoint that differs in every kind that the API server caches', async () => {
    const store = cluster.client();
    const readAll = async () => (await store.getAll({ prefix: '/registry/' }, { keysOnly: true })).kvs;
    const keys = (await readAll()).map(({ key }) => key);
    // The webhook rejects every other way to delete them.
    for (const key of keys.filter(key => /\/(0|team|high|alice|deny)$/.test(key))) await store.delete(key);
    await k8s.reset();
    assert.deepEqual(
      (await readAll()).map(({ key }) => key),
      keys,
    );
    if (hasPolicies) assert.match(await tryCreate(VALIDATING_WEBHOOKS), /ValidatingAdmissionPolicy 'deny'/);
  });

  await t.test('no longer applies a deleted webhook when a checkpoint resolves', async () => {
    delay('mutatingwebhookconfigurations', 300);
    await api.request('DELETE', `${MUTATING_WEBHOOKS}/0`);
    await k8s.checkpoint();
    cluster.heal();
    assert.equal(await tryCreate(CONFIG_MAPS), 'created');
  });

  await t.test(
    'resets validating webhooks although a policy rejects the request that probes them',
    needsRelease(30),
    async () => {
      await cluster.client().delete('/registry/validatingwebhookconfigurations/0');
      await k8s.reset();
      assert.equal((await api.send('GET', `${VALIDATING_WEBHOOKS}/0`)).status, 200);
    },
  );

  await t.test("leaves a new CRD as it is, and takes a checkpoint after the API server's delay for it", async () => {
    const names = { plural: 'widgets', kind: 'Widget' };
    const spec = { group: 'example.test', scope: 'Namespaced', names, versions: defineVersions('size') };
    await create(api, DEFINITIONS, { metadata: { name: 'widgets.example.test' }, spec });
    await k8s.checkpoint();
    type Definition = {
      metadata: { creationTimestamp: string };
      status: { conditions: { type: string; lastTransitionTime: string }[] };
    };
    const { metadata, status } = await api.request<Definition>('GET', `${DEFINITIONS}/widgets.example.test`);
    const established = String(status.conditions.find(({ type }) => type === 'Established')?.lastTransitionTime);
    assert.ok(established >= metadata.creationTimestamp, `${established} is before the creation`);
    assert.ok(Date.now() >= Date.parse(established) + 2_000, 'the API server still delays creations');
  });
});
