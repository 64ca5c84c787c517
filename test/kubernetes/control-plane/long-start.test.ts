/** Starts of a real API server: from the bootstrap cache, on existing data, with auth, and from the installed package. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Kubernetes, type KubernetesOptions, startKubernetes } from 'kvorum/kubernetes';
import { BootstrapCache } from '../../../src/kubernetes/bootstrap-cache.js';
import { DEFAULT_FLAGS } from '../../../src/kubernetes/flags.js';
import { startTestCluster } from '../../support/cluster.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { installPackage } from '../../support/installed-package.js';
import { hasRelease, KUBERNETES_BINARIES, KUBERNETES_OPTIONS, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { temporaryDirectoryVariables } from '../../support/platform.js';
import { POD_SPEC } from '../controllers/objects.js';
import { CONFIG_MAPS, create, createFixtures, findStaleViews, openViews, runDirtyTest } from './dirty-test.js';
import { createFakeApiServer } from './fake-api-server.js';

const API_SERVER = join(KUBERNETES_BINARIES ?? '', 'kube-apiserver');

const start = (options: KubernetesOptions) =>
  startKubernetes({ ...KUBERNETES_OPTIONS, cluster: { logLevel: 'silent' }, ...options });

/** The uid differs between starts unless the namespace comes from the cache. */
async function readSystemUid({ api }: Kubernetes): Promise<string> {
  return (await api.request<{ metadata: { uid: string } }>('GET', '/api/v1/namespaces/kube-system')).metadata.uid;
}

test('the bootstrap cache of real starts', NEEDS_KUBERNETES, async t => {
  const cacheDir = temporaryDirectory(t);
  const cache = new BootstrapCache(cacheDir, API_SERVER, { ...DEFAULT_FLAGS, 'watch-cache': false });
  const startAndClose = async (options: KubernetesOptions = {}) => {
    await using k8s = await start({ cacheDir, ...options });
    const { kvs } = await k8s.cluster.client().getAll({ prefix: '/registry/' }, { keysOnly: true });
    const keys = kvs.map(({ key }) => key).filter(key => !/^\/registry\/(leases|peerserverleases|events)\//.test(key));
    return { uid: await readSystemUid(k8s), token: k8s.token, keys };
  };
  const firsts = await Promise.all([startAndClose(), startAndClose()]);
  const uids = firsts.map(({ uid }) => uid);

  await t.test('is filled by concurrent first starts, and gives the same objects with another token', async () => {
    assert.equal(readdirSync(cacheDir).length, 1);
    const { uid, token, keys } = await startAndClose();
    assert.ok(uids.includes(uid));
    assert.deepEqual(keys, firsts[0].keys);
    assert.ok(firsts.every(first => first.token !== token));
  });

  await t.test('is replaced if the same file now runs another version', async () => {
    const data = cache.read() ?? assert.fail('the cache is empty');
    cache.write({ ...data, version: 'v1.0.0' });
    assert.ok(!uids.includes((await startAndClose()).uid));
    assert.equal(cache.read()?.version, data.version);
  });

  await t.test('neither changes nor takes the objects of a data directory', async () => {
    const cluster = { dataDir: join(temporaryDirectory(t), 'data'), logLevel: 'silent' } as const;
    const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/cluster-admin';
    const cached = cache.read();
    {
      await using k8s = await start({ cacheDir, cluster });
      await create(k8s.api, CONFIG_MAPS, { metadata: { name: 'kept' } });
      await k8s.api.request('PATCH', role, { body: { metadata: { labels: { kept: 'yes' } } } });
    }
    await using k8s = await start({ cacheDir, cluster });
    await k8s.reset();
    await k8s.api.request('GET', `${CONFIG_MAPS}/kept`);
    assert.equal(
      (await k8s.api.request<{ metadata: { labels: { kept: string } } }>('GET', role)).metadata.labels.kept,
      'yes',
    );
    assert.deepEqual(cache.read(), cached);
    assert.equal(k8s.cluster.members.length, 1);
  });
});

test('Kubernetes with the watch cache runs on a cluster with auth, by its certificate', NEEDS_KUBERNETES, async t => {
  const cluster = await startTestCluster(t, { members: 1, tls: { autoTls: true, clientCertAuth: true } });
  const { user, auth } = cluster.client();
  for (const name of ['root', 'kvorum-client']) await user.add(name, undefined);
  await user.grantRole('root', 'root');
  await auth.enable();
  await assert.rejects(start({ cluster }), { code: 'KVORUM_INVALID_OPTION', message: /kvorum-client/ });

  await user.grantRole('kvorum-client', 'root');
  await using k8s = await start({ cluster, watchCache: true });
  await createFixtures(k8s.api);
  await k8s.checkpoint();
  const views = await openViews(k8s.api);
  for (let round = 0; round < 5; round += 1) {
    await runDirtyTest(k8s.api, round);
    await k8s.reset();
    assert.deepEqual(await findStaleViews(views), []);
  }
  await k8s.close();
  assert.equal(cluster.closed, false);
});

test('Kubernetes does not close a cluster with reuse, which other callers share', NEEDS_KUBERNETES, async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1, reuse: true, logLevel: 'silent' } as const;
  const cluster = await startTestCluster(t, options);
  const k8s = await start({ cluster: options });
  await k8s.close();
  assert.deepEqual([k8s.cluster === cluster, cluster.closed], [true, false]);
});

test('a request above the limit of the API server gets status 413, and later ones work', NEEDS_KUBERNETES, async () => {
  await using k8s = await start({});
  const statuses: number[] = [];
  for (const length of [4e6, 4e6, 4e6, 20e6, 1]) {
    const body = { metadata: { name: 'a' }, data: { a: 'x'.repeat(length) } };
    statuses.push((await k8s.api.send('POST', CONFIG_MAPS, { body })).status);
  }
  assert.deepEqual(statuses, [413, 413, 413, 413, 201]);
});

test('flags replace the defaults that conflict with them', NEEDS_KUBERNETES, async t => {
  const [config, key] = ['authorization.yaml', 'key.pem'].map(name => join(temporaryDirectory(t), name)) as [
    string,
    string,
  ];
  const type = { apiVersion: 'apiserver.config.k8s.io/v1beta1', kind: 'AuthorizationConfiguration' };
  writeFileSync(config, JSON.stringify({ ...type, authorizers: [{ type: 'RBAC', name: 'rbac' }] }));
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(key, privateKey.export({ type: 'sec1', format: 'pem' }));
  const apiServerFlags = {
    'enable-admission-plugins': 'ServiceAccount',
    ...(hasRelease(30) && { 'authorization-config': config }),
    'service-account-signing-key-file': key,
  };
  await using k8s = await start({ apiServerFlags, cacheDir: false });
  const core = '/api/v1/namespaces/default';
  const pod = await k8s.api.request<{ spec: { serviceAccountName: string } }>('POST', `${core}/pods`, {
    // Before Kubernetes 1.21, a mounted token would need the real controllers.
    body: { metadata: { name: 'a' }, spec: { ...POD_SPEC, automountServiceAccountToken: false } },
  });
  assert.equal(pod.spec.serviceAccountName, 'default');
  const tokenPath = `${core}/serviceaccounts/default/token`;
  const { status } = await k8s.api.request<{ status: { token: string } }>('POST', tokenPath, { body: {} });
  // The token is valid, and has no permissions.
  const headers = { authorization: `Bearer ${status.token}` };
  assert.equal((await k8s.api.send('GET', CONFIG_MAPS, { headers })).status, 403);
});

test('a flag that kube-apiserver rejects is reported with its error', NEEDS_KUBERNETES, async () => {
  await assert.rejects(start({ apiServerFlags: { 'no-such-flag': 1 } }), {
    code: 'KVORUM_KUBERNETES_EXITED',
    message: /unknown flag: --no-such-flag$/,
  });
});

test('a reset that waits for the cluster fails when the API server exits', NEEDS_KUBERNETES, async t => {
  const binaries = createFakeApiServer(t, `echo $$ > "$0.pid"; exec '${API_SERVER}' "$@"`);
  await using k8s = await start({ binaries, cacheDir: false });
  await k8s.cluster.member('m1').stop();
  const rejected = assert.rejects(k8s.reset(), { code: 'KVORUM_KUBERNETES_EXITED', message: /SIGKILL/ });
  process.kill(Number(readFileSync(join(binaries, 'kube-apiserver.pid'), 'utf8')), 'SIGKILL');
  await rejected;
  assert.match((await k8s.failed).message, /SIGKILL/);
  await assert.rejects(k8s.checkpoint(), { code: 'KVORUM_KUBERNETES_EXITED' });
});

test(
  'the installed package works under fake timers, and an open Kubernetes lets the process exit',
  NEEDS_KUBERNETES,
  async t => {
    const directory = temporaryDirectory(t);
    await installPackage(directory, 'module');
    const body = `
    const k8s = await startKubernetes(${JSON.stringify(KUBERNETES_OPTIONS)});
    const kubectl = (...args) => promisify(execFile)(${JSON.stringify(join(KUBERNETES_BINARIES ?? '', 'kubectl'))},
      ['--kubeconfig', k8s.kubeconfig, '--cache-dir', 'kubectl-cache', ...args]);
    await kubectl('create', 'clusterrole', 'left', '--verb=get', '--resource=pods');
    await k8s.reset();
    const { stdout } = await kubectl('get', 'clusterrole', 'left', '--ignore-not-found');
    const error = await k8s.reset(1).catch(error => error);
    console.log(JSON.stringify([stdout, error instanceof StartError]));`;
    const programs = {
      'import.mjs': `import { execFile } from 'node:child_process'; import { promisify } from 'node:util';
      import { mock } from 'node:test'; import { StartError } from 'kvorum';
      import { startKubernetes } from 'kvorum/kubernetes';
      mock.timers.enable(); ${body}`,
      'require.cjs': `require('node:test').mock.timers.enable();
      const { execFile } = require('node:child_process'), { promisify } = require('node:util');
      const { startKubernetes } = require('kvorum/kubernetes'), { StartError } = require('kvorum');
      (async () => { ${body} })();`,
    };
    for (const [name, text] of Object.entries(programs)) {
      writeFileSync(join(directory, name), text);
      const temporary = temporaryDirectory(t);
      const env = temporaryDirectoryVariables(temporary);
      const stdout = await readOutput(process.execPath, [name], { cwd: directory, env });
      assert.equal(stdout.trim(), '["",true]', name);
      assert.deepEqual(
        readdirSync(temporary).filter(entry => /^kvorum-(kubernetes-)?\d/.test(entry)),
        [],
        name,
      );
    }
  },
);
