/** Compares `kvorum get -w yaml` with `kubectl get -o yaml` for everything that a real API server has stored. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startKubernetes } from 'kvorum/kubernetes';
import { parse, parseAllDocuments } from 'yaml';
import { generateRows } from '../../../scripts/kubernetes-schema/table.js';
import { controlCommand } from '../../../src/cli/control/subcommands.js';
import { SCHEMA_ROWS, SCHEMA_VERSION } from '../../../src/kubernetes/values/schema-table.js';
import { formatYaml } from '../../../src/kubernetes/values/yaml.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { KUBERNETES_BINARIES, KUBERNETES_OPTIONS, NEEDS_KUBERNETES, needsRelease } from '../../support/kubernetes.js';
import { packageRoot } from '../../support/package-root.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';
import { AMBIGUOUS_TEXTS } from './texts.js';

interface Item {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly uid?: string; readonly resourceVersion: string };
}

const OBJECTS = join(packageRoot, 'test', 'kubernetes', 'values', 'objects.yaml');
/** These are stored in another version or group than kubectl requests. */
const CONVERTED_KINDS = ['apiextensions.k8s.io/v1 CustomResourceDefinition', 'events.k8s.io/v1 Event'];

const describeKind = ({ apiVersion, kind }: Item): string => `${apiVersion} ${kind}`;
const parseItems = (yaml: string): Item[] => parseAllDocuments(yaml).map(document => document.toJS());

function writeEncryptionConfig(directory: string): string {
  const path = join(directory, 'encryption.json');
  const providers = [{ aescbc: { keys: [{ name: 'key1', secret: randomBytes(32).toString('base64') }] } }];
  const resources = [{ resources: ['csistoragecapacities.storage.k8s.io'], providers }];
  const type = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };
  writeFileSync(path, JSON.stringify({ ...type, resources }));
  return path;
}

test('the decoder agrees with a real API server', NEEDS_KUBERNETES, async t => {
  const directory = temporaryDirectory(t);
  const apiServerFlags = {
    'encryption-provider-config': writeEncryptionConfig(directory),
    'enable-priority-and-fairness': true,
  };
  await using k8s = await startKubernetes({
    ...KUBERNETES_OPTIONS,
    cacheDir: false,
    apiServerFlags,
    cluster: { logLevel: 'silent' },
  });
  const binary = (name: string): string => join(KUBERNETES_BINARIES as string, name);
  const kubectl = async (...args: string[]): Promise<string> => {
    const flags = ['--kubeconfig', k8s.kubeconfig, '--cache-dir', join(directory, 'cache')];
    return await readOutput(binary('kubectl'), [...flags, ...args]);
  };
  const create = (text: string): Promise<string> => {
    writeFileSync(join(directory, 'object.yaml'), text);
    return kubectl('create', '--validate=false', '-f', join(directory, 'object.yaml'));
  };
  const get = async (...args: string[]): Promise<string> => {
    const target = ['--endpoints', k8s.cluster.endpoints.join(), '--dial-timeout=10m', '--command-timeout=10m'];
    const { code, out, error } = await runSubcommand(controlCommand('get'), '-w', 'yaml', ...target, ...args);
    assert.equal(code, 0, error);
    return out;
  };
  const isTableVersion = k8s.version.includes(`${SCHEMA_VERSION}.`);
  const sameVersion = { skip: !isTableVersion && `the table is from ${SCHEMA_VERSION}, not ${k8s.version}` };

  await t.test('the committed table is what the script generates', sameVersion, () => {
    assert.deepEqual(generateRows(readFileSync(binary('kube-apiserver'))), SCHEMA_ROWS);
  });

  await t.test('every stored object equals the one that kubectl shows', sameVersion, async t => {
    const manifests = readFileSync(OBJECTS, 'utf8');
    await create(manifests);
    await eventually(
      () => k8s.api.send('GET', '/apis/example.test/v1/widgets'),
      ({ status }) => status === 200,
    );
    await create('{apiVersion: example.test/v1, kind: Widget, metadata: {name: one}, size: 9223372036854775807}');
    const resources = (await kubectl('api-resources', '--verbs=watch', '-o', 'name')).trim().split('\n');
    const shown = await kubectl('get', resources.join(), '--all-namespaces', '--show-managed-fields', '-o', 'json');
    const text = await get('--prefix', '/registry/', '--show-managed-fields');
    assert.doesNotMatch(text, /\((unknown|damaged)/);
    assert.match(text, /^revision: 9223372036854775807$/m);
    assert.match(text, /^size: 9223372036854775807$/m);
    const decoded = new Map(
      parseItems(text).map(item => [`${item.metadata.uid} ${item.metadata.resourceVersion}`, item]),
    );

    const kinds = new Set<string>();
    let count = 0;
    for (const expected of JSON.parse(shown).items as Item[]) {
      if (CONVERTED_KINDS.includes(describeKind(expected))) continue;
      const revision = expected.metadata.resourceVersion;
      // An object such as the API server's lease may have changed between the two reads.
      const past = ['--prefix', '/registry/', '--show-managed-fields', '--rev', revision, '--min-mod-rev', revision];
      const actual = decoded.get(`${expected.metadata.uid} ${revision}`) ?? (parseItems(await get(...past))[0] as Item);
      // The API server does not store this default, but adds it when it reads.
      const defaults = actual.kind === 'PersistentVolumeClaim' && { status: { phase: 'Pending' } };
      // These two versions have the same fields.
      const apiVersion = actual.apiVersion.replace('resource.k8s.io/v1beta2', 'resource.k8s.io/v1');
      assert.deepEqual({ ...actual, ...defaults, apiVersion }, expected);
      kinds.add(describeKind(expected));
      count += 1;
    }
    t.diagnostic(`${count} objects of ${kinds.size} kinds are equal`);
    const created = (parse(manifests).items as Item[]).map(describeKind);
    assert.deepEqual(created.filter(kind => !kinds.has(kind)).sort(), CONVERTED_KINDS);
  });

  await t.test("the text of a deployment is kubectl's, after the comment with the key", sameVersion, async () => {
    const key = '/registry/deployments/default/one';
    assert.equal(await get(key), `# ${key}\n${await kubectl('get', 'deployment', 'one', '-o', 'yaml')}`);
  });

  await t.test('kubectl reads ambiguous texts as they were written', async () => {
    const data = new Map(AMBIGUOUS_TEXTS.map((text, at) => [`k${at}`, text]));
    await create(`apiVersion: v1\nkind: ConfigMap\nmetadata: {name: texts}\n${formatYaml(new Map([['data', data]]))}`);
    const path = '/api/v1/namespaces/default/configmaps/texts';
    assert.deepEqual((await k8s.api.request<{ data: object }>('GET', path)).data, Object.fromEntries(data));
  });

  await t.test('an object that is encrypted at rest is shown as such', needsRelease(24), async () => {
    await create('apiVersion: storage.k8s.io/v1\nkind: CSIStorageCapacity\nmetadata: {name: a}\nstorageClassName: a');
    const { provider, name } = parse(await get('/registry/csistoragecapacities/default/a'))['(encrypted)'];
    assert.deepEqual([provider, name], ['aescbc', 'key1']);
  });
});
