import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { CoreV1Api, CustomObjectsApi, KubeConfig, PatchStrategy, setHeaderOptions } from '@kubernetes/client-node';
import { useCluster } from 'kvorum/testing';
import { startOperator } from '../src/operator.js';
import { FINALIZER, ignoreNotFound, WEBSITES } from '../src/reconcile.js';

const TIMEOUT_MS = Number(process.env.TEST_TIMEOUT_MS ?? 60_000);

const fixture = useCluster({
  members: 1,
  kubernetes: {
    manifests: [fileURLToPath(new URL('../config/crd', import.meta.url))],
    cluster: { members: 3 },
    timeoutMs: TIMEOUT_MS,
  },
});

// Every test uses the same names, and none cleans up.
const BLOG = { namespace: 'sites', name: 'blog' };
let core;
let custom;
let dns;
let operator;
let errors;

beforeEach(async () => {
  const config = new KubeConfig();
  config.loadFromFile(fixture.kubernetes.kubeconfig);
  core = config.makeApiClient(CoreV1Api);
  custom = config.makeApiClient(CustomObjectsApi);
  dns = new Map();
  errors = [];
  operator = await startOperator(config, dns, error => errors.push(error));
  await core.createNamespace({ body: { metadata: { name: BLOG.namespace } } });
  const spec = { host: 'blog.example.com', html: 'Hello' };
  const body = { apiVersion: 'example.com/v1', kind: 'Website', metadata: BLOG, spec };
  await custom.createNamespacedCustomObject({ ...WEBSITES, ...BLOG, body });
  await eventually(async () => assert.equal((await readWebsite()).status?.ready, true));
});

// An operator that ran through the reset could write what it had decided before.
afterEach(() => operator.stop());

test('a website gets a config map, a running pod and a DNS record', async () => {
  assert.deepEqual((await readConfigMap()).data, { 'index.html': 'Hello' });
  const pod = await readPod();
  assert.equal(pod.status.phase, 'Running');
  assert.deepEqual([...dns], [['blog.example.com', pod.status.podIP]]);
});

test('a deleted pod is replaced, and the DNS record follows it', async () => {
  const previous = await core.deleteNamespacedPod(BLOG);
  await eventually(async () => {
    const pod = await readPod();
    assert.notEqual(pod.metadata.uid, previous.metadata.uid);
    assert.equal(dns.get('blog.example.com'), pod.status.podIP);
  });
});

test('the finalizer keeps a deleted website while DNS fails', async () => {
  dns.delete = () => Promise.reject(new Error('DNS is down'));
  await deleteWebsite();
  await eventually(() => assert.ok(errors.some(({ message }) => message === 'DNS is down')));
  assert.deepEqual((await readWebsite()).metadata.finalizers, [FINALIZER]);
  // The website is still terminating. The next reset removes it anyway.
});

test('deleting a website removes its DNS record and the objects that it owns', async () => {
  await deleteWebsite();
  await eventually(assertAllRemoved);
});

test('deleting the namespace runs the finalizer, and finishes', async () => {
  await core.deleteNamespace({ name: BLOG.namespace });
  await eventually(async () => assert.ok(!(await core.readNamespace({ name: BLOG.namespace }).catch(ignoreNotFound))));
  await assertAllRemoved();
});

test('the operator keeps working when the leader of etcd is killed', async t => {
  const leader = await fixture.kubernetes.cluster.waitForLeader({ timeoutMs: TIMEOUT_MS });
  await leader.kill();
  t.after(() => leader.start());

  // During the election a request can fail, as in production.
  const mergePatch = setHeaderOptions('Content-Type', PatchStrategy.MergePatch);
  const patch = { ...WEBSITES, ...BLOG, body: { spec: { html: 'Still here' } } };
  await eventually(() => custom.patchNamespacedCustomObject(patch, mergePatch));
  await eventually(async () => assert.deepEqual((await readConfigMap()).data, { 'index.html': 'Still here' }));
  await eventually(() => deleteWebsite().catch(ignoreNotFound));
  await eventually(assertAllRemoved);
});

function readWebsite() {
  return custom.getNamespacedCustomObject({ ...WEBSITES, ...BLOG }).catch(ignoreNotFound);
}

function deleteWebsite() {
  return custom.deleteNamespacedCustomObject({ ...WEBSITES, ...BLOG });
}

function readConfigMap() {
  return core.readNamespacedConfigMap(BLOG).catch(ignoreNotFound);
}

function readPod() {
  return core.readNamespacedPod(BLOG).catch(ignoreNotFound);
}

async function assertAllRemoved() {
  assert.deepEqual([await readWebsite(), await readConfigMap(), await readPod()], [undefined, undefined, undefined]);
  assert.equal(dns.size, 0);
}

/** Repeats `check` until it does not throw. */
async function eventually(check) {
  const deadline = Date.now() + TIMEOUT_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(10);
    }
  }
}
