/** `controllers: true`. The scenarios also show that the built-in controllers are tested against real behavior. */
import assert from 'node:assert/strict';
import { existsSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type Kubernetes, startKubernetes } from 'kvorum/kubernetes';
import { temporaryDirectory } from '../../support/directory.js';
import { KUBERNETES_BINARIES, KUBERNETES_OPTIONS, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { ARE_PEERS_REQUIRED, PEERS_HINT } from '../../support/peers.js';
import { describeCrd } from './crd.js';
import { type Created, Objects, POD_SPEC } from './objects.js';
import { runScenarios } from './run-scenarios.js';

const binary = (name: string): string => join(KUBERNETES_BINARIES ?? '', name);
const NEEDS_CONTROLLERS = {
  skip:
    !existsSync(binary('kube-controller-manager')) &&
    !ARE_PEERS_REQUIRED &&
    `kube-controller-manager is not installed; ${PEERS_HINT}`,
};

describe('the real controllers', NEEDS_CONTROLLERS, () => {
  let k8s: Kubernetes;
  let objects: Objects;
  const createDeployment = (name: string, replicas: number): Promise<Created> => {
    const template = { metadata: { labels: { app: name } }, spec: POD_SPEC };
    return objects.create(
      'Deployment',
      name,
      {},
      { spec: { replicas, selector: { matchLabels: { app: name } }, template } },
    );
  };
  const listPods = async (): Promise<string[]> => {
    const { items } = await k8s.api.request<{ items: Created[] }>('GET', '/api/v1/pods');
    return items.map(({ metadata }) => metadata.uid);
  };

  before(async () => {
    const path = temporaryDirectory();
    writeFileSync(join(path, 'widgets.json'), JSON.stringify(describeCrd('Widget')));
    k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, controllers: true, manifests: [path] });
    objects = new Objects(k8s, 'default');
  });
  after(() => k8s.close());

  test('reach the end states of the scenarios', t => runScenarios(t, k8s));

  test('complete a job on the simulated node', async () => {
    await k8s.reset();
    const template = { spec: { ...POD_SPEC, restartPolicy: 'Never' } };
    await objects.waitForCondition(await objects.create('Job', 'job', {}, { spec: { template } }), 'Complete');
  });

  test('keep the pods of a restored deployment, and stop a rollout at a reset', async () => {
    await k8s.reset();
    const web = await objects.waitFor(await createDeployment('web', 3), ({ status }) => status?.readyReplicas === 3);
    await k8s.checkpoint();
    const saved = await listPods();
    await objects.delete(web);
    await objects.waitFor(await createDeployment('large', 50), ({ status }) => status?.readyReplicas);
    await k8s.reset();
    assert.deepEqual(await listPods(), saved);
    await objects.patch(web, { spec: { replicas: 4 } });
    await objects.waitFor(web, ({ status }) => status?.readyReplicas === 4);
    assert.deepEqual(
      (await listPods()).filter(uid => saved.includes(uid)),
      saved,
    );
  });
});

test('controllers: true fails if the controller manager is missing, or exits', NEEDS_KUBERNETES, async t => {
  const binaries = temporaryDirectory(t);
  symlinkSync(binary('kube-apiserver'), join(binaries, 'kube-apiserver'));
  const start = (): Promise<Kubernetes> =>
    startKubernetes({ ...KUBERNETES_OPTIONS, binaries, controllers: true, cluster: { logLevel: 'silent' } });
  await assert.rejects(start, { code: 'KVORUM_UNSUPPORTED_ENVIRONMENT', message: /kube-controller-manager/ });
  writeFileSync(join(binaries, 'kube-controller-manager'), '#!/bin/sh\necho "Error: no luck"; exit 1\n', {
    mode: 0o755,
  });
  writeFileSync(join(binaries, 'kube-scheduler'), '#!/bin/sh\nexec sleep 3600\n', { mode: 0o755 });
  await assert.rejects(start, { code: 'KVORUM_KUBERNETES_EXITED', message: /kube-controller-manager .*no luck/ });
});
