/** Resets of a real API server, on three members with TLS. bench/kubernetes-tests.ts runs a thousand dirty tests. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, beforeEach, describe, test } from 'node:test';
import { inspect } from 'node:util';
import { type Kubernetes, type KubernetesCheckpoint, startKubernetes } from 'kvorum/kubernetes';
import { requestLab } from '../../lab/lab-request.js';
import { KUBERNETES_OPTIONS, NEEDS_KUBERNETES, needsRelease } from '../../support/kubernetes.js';
import { eventually } from '../../support/wait.js';
import {
  admitsConfigMap,
  CONFIG_MAPS,
  create,
  createFixtures,
  createRejectingWebhook,
  DEFINITIONS,
  defineVersions,
  findStaleViews,
  GADGETS,
  openViews,
  POD_SPEC,
  runDirtyTest,
  startInformers,
  type Views,
} from './dirty-test.js';

const DIRTY_TESTS = 30;
/** Far longer than a reset that would not wait for the informer. */
const INFORMER_DELAY_MS = 300;
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';

describe('a reset of Kubernetes', NEEDS_KUBERNETES, () => {
  let k8s: Kubernetes;
  let api: Kubernetes['api'];
  let fixtures: KubernetesCheckpoint;
  let views: Views;
  const exists = async (path: string): Promise<boolean> => (await api.send('GET', path)).status === 200;

  /** Resets while the API server's informer of `resource` lags, as on a busy machine. */
  async function resetWithSlowInformer(resource: string): Promise<void> {
    const match = { method: 'Watch', prefix: `/registry/${resource}/` } as const;
    const rule = k8s.cluster.inject({ ...match, delayMs: INFORMER_DELAY_MS, times: Number.POSITIVE_INFINITY });
    await k8s.reset();
    assert.ok(rule.count > 0, `no event of ${resource} was delayed`);
  }

  before(async () => {
    // A leader change on a starved machine would fail the requests of the tests.
    const cluster = { members: 3, tls: true, lab: true, logLevel: 'silent', electionTimeoutMs: 5_000 } as const;
    k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, cluster });
    api = k8s.api;
    await createFixtures(api);
    fixtures = await k8s.checkpoint();
    views = await openViews(api);
  });
  beforeEach(async () => {
    k8s.cluster.heal();
    await fixtures.restore();
  });
  after(() => k8s?.close());

  test('and the built-in controllers ignore a key in the registry that is not UTF-8', async t => {
    const store = k8s.cluster.client();
    const key = Buffer.from('/registry/configmaps/default/\xff', 'latin1');
    await store.put(key, 'x');
    t.after(() => store.delete(key));
    await create(api, '/api/v1/namespaces', { metadata: { name: 'after-binary' } });
    await eventually(() => exists('/api/v1/namespaces/after-binary/serviceaccounts/default'));
    await k8s.reset();
    assert.equal(await exists('/api/v1/namespaces/after-binary'), false);
    await k8s.checkpoint();
  });

  test('leaves no stale read after a dirty test, and informers continue without a new list', async t => {
    const areInformersClean = await startInformers(api, t.signal);
    for (let round = 0; round < DIRTY_TESTS; round += 1) {
      await runDirtyTest(api, round);
      if (round === 0) assert.deepEqual(await findStaleViews(views), Object.keys(views));
      await k8s.reset();
      assert.deepEqual(await findStaleViews(views), [], `round ${round}`);
      await eventually(areInformersClean);
    }
  });

  test('writes each object in its own revision, and nothing if nothing has changed', async () => {
    for (const name of ['a', 'b', 'c']) await create(api, CONFIG_MAPS, { metadata: { name } });
    const store = k8s.cluster.client();
    const prefix = '/registry/configmaps/default/';
    await store.put('outside', 'stays');
    const watch = store.watch({ prefix });
    await watch.created;
    await k8s.reset();
    await k8s.reset();
    await create(api, CONFIG_MAPS, { metadata: { name: 'last' } });
    const events = new Map<number, string>();
    for await (const { type, kv } of watch) {
      events.set(kv.modRevision, `${type} ${kv.key.slice(prefix.length)}`);
      if (type === 'put') break;
    }
    assert.deepEqual([...events.values()], ['delete a', 'delete b', 'delete c', 'put last']);
    assert.equal((await store.get('outside'))?.value, 'stays');
  });

  for (const resource of ['roles', 'clusterroles', 'validatingwebhookconfigurations', 'apiextensions.k8s.io']) {
    test(`waits for the informer of ${resource}`, async () => {
      await runDirtyTest(api, 0);
      // The informers of the bindings would otherwise suffice to deny the request.
      if (resource.endsWith('roles')) {
        k8s.cluster.inject({
          method: 'Watch',
          prefix: `/registry/${resource.slice(0, -1)}bindings/`,
          delayMs: INFORMER_DELAY_MS,
          times: Number.POSITIVE_INFINITY,
        });
      }
      await resetWithSlowInformer(resource);
      assert.deepEqual(await findStaleViews(views), []);
    });
  }

  test('waits for the informer of mutating webhooks', async () => {
    await createRejectingWebhook(api, 'mutating');
    await eventually(async () => !(await admitsConfigMap(api)));
    await resetWithSlowInformer('mutatingwebhookconfigurations');
    assert.ok(await admitsConfigMap(api));
  });

  test('waits until an admission policy no longer applies', needsRelease(30), async () => {
    const resourceRules = [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] }];
    const metadata = { name: 'reject' };
    const spec = { matchConstraints: { resourceRules }, validations: [{ expression: 'false' }] };
    await create(api, `${ADMISSION}/validatingadmissionpolicies`, { metadata, spec });
    const binding = { policyName: 'reject', validationActions: ['Deny'] };
    await create(api, `${ADMISSION}/validatingadmissionpolicybindings`, { metadata, spec: binding });
    await eventually(async () => !(await admitsConfigMap(api)));
    await k8s.reset();
    assert.ok(await admitsConfigMap(api));
  });

  test('waits for the informer of namespaces, and leaves no trace on kube-public', async () => {
    const readLabels = async () =>
      (await api.request<{ metadata: { labels: object } }>('GET', '/api/v1/namespaces/kube-public')).metadata.labels;
    const original = await readLabels();
    const labels = { closed: 'true' };
    await createRejectingWebhook(api, 'validating', { matchLabels: labels });
    await k8s.checkpoint();
    await api.request('PATCH', '/api/v1/namespaces/default', { body: { metadata: { labels } } });
    await eventually(async () => !(await admitsConfigMap(api)));
    await resetWithSlowInformer('namespaces');
    assert.ok(await admitsConfigMap(api));
    assert.deepEqual(await readLabels(), original);
  });

  test('waits for the informer of priority classes', async () => {
    const readPriority = async (): Promise<number> => {
      const pod = { metadata: { name: 'p' }, spec: POD_SPEC };
      return ((await create(api, '/api/v1/namespaces/default/pods?dryRun=All', pod)).spec as { priority: number })
        .priority;
    };
    const priorityClass = { metadata: { name: 'high' }, value: 7, globalDefault: true };
    await create(api, '/apis/scheduling.k8s.io/v1/priorityclasses', priorityClass);
    await eventually(readPriority, value => value === 7);
    await resetWithSlowInformer('priorityclasses');
    assert.equal(await readPriority(), 0);
  });

  test('restores a definition that a test has changed or deleted, with its objects', async () => {
    const definition = `${DEFINITIONS}/gadgets.example.test`;
    const readSize = async () => (await api.send<{ size?: number }>('GET', `${GADGETS}/fixture`)).body.size;
    await api.request('PATCH', definition, { body: { spec: { versions: defineVersions('other') } } });
    await eventually(readSize, value => value === undefined);
    await resetWithSlowInformer('apiextensions.k8s.io');
    assert.equal(await readSize(), 1);
    k8s.cluster.heal();

    await api.request('DELETE', definition);
    await eventually(async () => !(await exists(GADGETS)));
    await resetWithSlowInformer('apiextensions.k8s.io');
    assert.equal(await readSize(), 1);
    assert.equal((await api.request<{ items: object[] }>('GET', DEFINITIONS)).items.length, 1);
  });

  test('finishes the deletion of a definition, so that the next test can delete it', async () => {
    const definition = `${DEFINITIONS}/gadgets.example.test`;
    const metadata = { name: 'held', finalizers: ['example.test/never'] };
    await create(api, GADGETS, { apiVersion: 'example.test/v1', kind: 'Gadget', metadata });
    await api.request('DELETE', definition);
    await eventually(async () => !(await exists(`${GADGETS}/fixture`)));
    const watch = k8s.cluster.client().watch({ prefix: '/registry/apiextensions.k8s.io/customresourcedefinitions/g' });
    await watch.created;
    await k8s.reset();
    assert.deepEqual(await findStaleViews(views), []);
    // Only the end of the API server's cleanup deletes the key, and frees its worker for the next deletion.
    for await (const { type } of watch) {
      assert.equal(type, 'delete');
      break;
    }
    await api.request('DELETE', definition);
    await eventually(async () => !(await exists(definition)));
  });

  test('deletes an object that has replaced another before it restores that one', async t => {
    type ConfigMap = { metadata: { uid: string; resourceVersion: string } };
    const path = `${CONFIG_MAPS}/fixture`;
    const original = (await api.request<ConfigMap>('GET', path)).metadata.uid;
    const twin = await k8s.checkpoint();
    await api.request('DELETE', path);
    const { metadata } = (await create(api, CONFIG_MAPS, { metadata: { name: 'fixture' } })) as ConfigMap;
    const events: string[] = [];
    const url = `${CONFIG_MAPS}?resourceVersion=${metadata.resourceVersion}`;
    api
      .watch<ConfigMap>(url, ({ type, object }) => events.push(`${type} ${object.metadata.uid}`), t.signal)
      .catch(() => {});
    await fixtures.restore();
    // The key is newer than this checkpoint, but the object is the same.
    await twin.restore();
    const last = (await create(api, CONFIG_MAPS, { metadata: { name: 'last' } })) as ConfigMap;
    await eventually(() => events.includes(`ADDED ${last.metadata.uid}`));
    const changes = events.slice(0, -1).filter(event => event !== `MODIFIED ${original}`);
    assert.deepEqual(changes, [`DELETED ${metadata.uid}`, `ADDED ${original}`]);
  });

  test('keeps an API service that the API server has created again for a definition', async () => {
    const path = '/apis/apiregistration.k8s.io/v1/apiservices/v1.example.test';
    const readUid = async () => (await api.send<{ metadata: { uid?: string } }>('GET', path)).body.metadata.uid;
    const original = await readUid();
    await api.request('DELETE', path);
    const derived = await eventually(readUid, uid => uid !== undefined && uid !== original);
    await k8s.reset();
    assert.equal(await readUid(), derived);
  });

  test('fails with the name of a member that stays paused, and succeeds after it resumes', async () => {
    await runDirtyTest(api, 0);
    const leader = await k8s.cluster.waitForLeader();
    const follower = k8s.cluster.members.find(member => member !== leader) as typeof leader;
    // The API server chooses the member of each watch, so the rule stands for one on that follower.
    k8s.cluster.inject({ method: 'Watch', prefix: '/registry/roles/', hold: true, times: Number.POSITIVE_INFINITY });
    await follower.pause();
    await assert.rejects(k8s.reset(), { code: 'KVORUM_MEMBER_UNRESPONSIVE', message: new RegExp(follower.name) });
    follower.resume();
    k8s.cluster.heal();
    await k8s.reset();
    assert.deepEqual(await findStaleViews(views), []);
  });

  test('returns to the checkpoint that was taken or restored last, in the order of the calls', async () => {
    const path = `${CONFIG_MAPS}/inner`;
    await create(api, CONFIG_MAPS, { metadata: { name: 'inner' } });
    const [inner] = await Promise.all([k8s.checkpoint(), k8s.reset()]);
    assert.ok(inner.revision > fixtures.revision && (await exists(path)));
    await Promise.all([fixtures.restore(), k8s.reset()]);
    assert.equal(await exists(path), false);
    await inner.restore();
    assert.equal(await exists(path), true);
  });

  test('fails while a client keeps writing, and succeeds afterwards', async () => {
    const store = k8s.cluster.client();
    const role = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name: 'busy' } };
    const write = () => store.put('/registry/clusterroles/busy', JSON.stringify(role));
    await write();
    // Each pass waits for its marker, which this rule holds until the role is back.
    const rule = k8s.cluster.inject({
      method: 'Watch',
      prefix: '/registry/clusterrolebindings/',
      hold: true,
      times: Number.POSITIVE_INFINITY,
    });
    const writing = (async () => {
      for (;;) {
        const held = await rule.next();
        await write();
        held.release();
      }
    })().catch(() => {});
    await assert.rejects(k8s.reset(), { code: 'KVORUM_KUBERNETES_BUSY', message: /clusterroles\/busy/ });
    k8s.cluster.heal();
    await writing;
    await k8s.reset();
    assert.equal(await store.get('/registry/clusterroles/busy'), undefined);
  });

  test("replaces the restore of a cluster's checkpoint, which is rejected and changes nothing", async () => {
    const checkpoint = await k8s.cluster.checkpoint();
    await create(api, CONFIG_MAPS, { metadata: { name: 'kept' } });
    await assert.rejects(checkpoint.restore(), { code: 'KVORUM_KUBERNETES_RUNNING' });
    await checkpoint.release();
    assert.ok(await exists(`${CONFIG_MAPS}/kept`));
  });

  test("is the reset of the cluster's lab, which also takes the checkpoints of Kubernetes", async () => {
    const { host, hash } = new URL(k8s.cluster.consoleUrl ?? '');
    const post = async (action: string) =>
      assert.equal(
        (await requestLab(`http://lab:${hash.slice(1)}@${host}`, `/lab/${action}`, { post: {} })).status,
        200,
      );
    await create(api, CONFIG_MAPS, { metadata: { name: 'saved' } });
    await post('checkpoint');
    await create(api, CONFIG_MAPS, { metadata: { name: 'later' } });
    await post('reset');
    assert.deepEqual([await exists(`${CONFIG_MAPS}/saved`), await exists(`${CONFIG_MAPS}/later`)], [true, false]);
  });

  test('completes if the leader is killed meanwhile', async () => {
    await runDirtyTest(api, 0);
    const leader = await k8s.cluster.waitForLeader();
    await Promise.all([k8s.reset(), leader.kill()]);
    assert.deepEqual(await findStaleViews(views), []);
    await leader.start();
  });

  test('is rejected with an argument, and after close', async () => {
    await assert.rejects((k8s.reset as (checkpoint: unknown) => Promise<void>)(fixtures), {
      code: 'KVORUM_INVALID_ARGUMENT',
    });
    assert.ok(!inspect(k8s).includes(k8s.token));
    const pending = assert.rejects(k8s.reset(), { code: 'KVORUM_CLUSTER_CLOSED' });
    await Promise.all([k8s.close(), k8s.close(), pending]);
    await assert.rejects(k8s.checkpoint(), { code: 'KVORUM_CLUSTER_CLOSED' });
    assert.deepEqual(
      [k8s.cluster.closed, existsSync(k8s.kubeconfig), existsSync(k8s.cluster.dataDir)],
      [true, false, false],
    );
  });
});
