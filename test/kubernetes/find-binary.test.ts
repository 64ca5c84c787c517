/** The order in which the programs of Kubernetes are searched, and the errors when they are missing. */
import assert from 'node:assert/strict';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type BinarySearch, findBinary } from '../../src/kubernetes/binaries/find.js';
import { findStore, releaseDirectory } from '../../src/kubernetes/binaries/store.js';
import { platform } from '../../src/runtime/platform.js';
import { temporaryDirectory } from '../support/directory.js';
import { imitatePlatform } from '../support/platform.js';

const MISSING = { code: 'KVORUM_UNSUPPORTED_ENVIRONMENT', message: /kvorum kubernetes install/ };

async function setUp(t: TestContext) {
  const root = temporaryDirectory(t);
  imitatePlatform(t, { userDataConvention: 'xdg' });
  const environment = { XDG_DATA_HOME: root, PATH: join(root, 'path') };
  const create = (directory: string, name = 'kube-apiserver'): string => {
    const path = join(directory, name + platform.executableSuffix);
    mkdirSync(directory, { recursive: true });
    writeFileSync(path, '', { mode: 0o755 });
    return path;
  };
  const createRelease = (version: string): string => create(releaseDirectory(findStore(environment), version));
  return { root, environment, create, createRelease };
}

test("findBinary prefers the option, envtest's variables, the PATH and the newest release, in that order", async t => {
  const { root, environment, create, createRelease } = await setUp(t);
  const [option, file, assets, onPath] = ['option', 'file', 'assets', 'path'].map(name => create(join(root, name)));
  const [, newest] = ['1.34.2', '1.34.10', '1.35.0-alpha.1'].map(createRelease);
  const withAssets = { ...environment, KUBEBUILDER_ASSETS: join(root, 'assets') };
  const withFile = { ...withAssets, TEST_ASSET_KUBE_APISERVER: file };
  const find = (search: BinarySearch): string => findBinary('kube-apiserver', search);
  assert.equal(find({ directory: join(root, 'option'), environment: withFile }), option);
  assert.equal(find({ environment: withFile }), file);
  assert.equal(find({ environment: withAssets }), assets);
  assert.equal(find({ environment }), onPath);
  rmSync(onPath as string);
  assert.equal(find({ environment }), newest);
});

test('a version selects a release for the API server, but not for the programs that releases lack', async t => {
  const { environment, create, createRelease } = await setUp(t);
  create(environment.PATH);
  const scheduler = create(environment.PATH, 'kube-scheduler');
  const [older] = ['1.33.1', '1.34.1'].map(createRelease);
  for (const version of ['1.33', 'v1.33.1', '1.33.x'])
    assert.equal(findBinary('kube-apiserver', { version, environment }), older);
  assert.equal(findBinary('kube-scheduler', { version: '1.33', environment }), scheduler);
  assert.throws(() => findBinary('kube-apiserver', { version: '1.3', environment }), MISSING);
  assert.throws(() => findBinary('kube-apiserver', { version: 'new', environment }), { code: 'KVORUM_INVALID_OPTION' });
});

test("findBinary prefers kubebuilder's bin/k8s to the PATH and the installed releases, but not to a variable", async t => {
  const { root: project, environment, create, createRelease } = await setUp(t);
  const onPath = create(environment.PATH);
  const installed = createRelease('1.35.0');
  const [older, newer] = ['1.33.1', '1.34.1'].map(version =>
    create(releaseDirectory(join(project, 'bin', 'k8s'), version)),
  );
  const find = (search: BinarySearch): string => findBinary('kube-apiserver', { project, environment, ...search });
  assert.deepEqual([find({}), find({ version: '1.33' }), find({ version: '1.35' })], [newer, older, installed]);
  assert.equal(find({ environment: { ...environment, KUBEBUILDER_ASSETS: environment.PATH } }), onPath);
});

test('findBinary does not fall back to another API server if the selected one is missing', async t => {
  const { root, environment, create } = await setUp(t);
  create(environment.PATH);
  const searches: BinarySearch[] = [
    { directory: root, environment },
    { environment: { ...environment, KUBEBUILDER_ASSETS: root } },
    { environment: { ...environment, TEST_ASSET_KUBE_APISERVER: root } },
  ];
  for (const search of searches) assert.throws(() => findBinary('kube-apiserver', search), MISSING);
});

test("findStore returns setup-envtest's directory on each system", t => {
  const endings = {
    xdg: join('data', 'kubebuilder-envtest', 'k8s'),
    library: join('Library', 'Application Support', 'io.kubebuilder.envtest', 'k8s'),
    'local-app-data': join('local', 'kubebuilder-envtest', 'k8s'),
  } as const;
  imitatePlatform(t, {});
  for (const [userDataConvention, ending] of Object.entries(endings)) {
    Object.assign(platform, { userDataConvention });
    assert.ok(findStore({ XDG_DATA_HOME: 'data', LOCALAPPDATA: 'local' }).endsWith(ending), userDataConvention);
  }
});
