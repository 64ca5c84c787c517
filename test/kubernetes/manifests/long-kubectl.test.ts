/** Applies the same files with kubectl and with kvorum, and compares the stored objects. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startKubernetes } from 'kvorum/kubernetes';
import { stringify } from 'yaml';
import { Prng } from '../../../src/base/prng.js';
import { ApiClient } from '../../../src/kubernetes/api-client.js';
import type { ControlPlaneContext } from '../../../src/kubernetes/context.js';
import { applyManifests } from '../../../src/kubernetes/manifests/apply.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { KUBERNETES_BINARIES, KUBERNETES_OPTIONS, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { seeds } from '../../support/seeds.js';
import { describeCrd } from '../controllers/crd.js';
import { type Files, load, writeFiles } from './files.js';
import { ManifestGenerator } from './generate.js';

const CORE = '/api/v1/namespaces/default';
const WIDGETS = '/apis/example.com/v1/namespaces/default/widgets';
const COLLECTIONS = [
  WIDGETS,
  ...['configmaps', 'serviceaccounts', 'services', 'secrets'].map(plural => `${CORE}/${plural}`),
  '/apis/apps/v1/namespaces/default/deployments',
  '/api/v1/namespaces',
];
const VOLATILE_FIELDS = ['uid', 'resourceVersion', 'creationTimestamp', 'managedFields'];

const head = (apiVersion: string, kind: string, metadata = ''): string =>
  `---\napiVersion: ${apiVersion}\nkind: ${kind}\nmetadata:\n  name: a\n${metadata}`;
const deployment = (container: string, spec = ''): string => `${head('apps/v1', 'Deployment')}spec:
  ${spec}
  selector: { matchLabels: &labels { app: a } }
  template:
    metadata: { labels: *labels, creationTimestamp: null }
    spec:
      containers:
      - { name: a, image: a, resources: { limits: { cpu: 0.5 } }, ${container} }
`;
const SERVICE = `${head('v1', 'Service')}spec: { clusterIP: 10.0.0.9, ports: [{ port: 80 }] }\n`;
const LONG_INTEGER = `${head('example.com/v1', 'Widget')}spec: { id: 1234567890123456789 }\n`;
const REPEATED_ENV = deployment('env: [{ name: A, value: "1" }, { name: B, value: "" }, { name: A, value: "2" }]');

/** The files of each case are applied one after the other. */
const CASES: Readonly<Record<string, readonly string[]>> = {
  'a repeated label or env name': [head('v1', 'ServiceAccount', '  labels:\n    a: b\n    a: b\n') + REPEATED_ENV],
  'an empty spec, and a namespace on a cluster-scoped object': [
    `${head('example.com/v1', 'Widget')}spec:\n${head('v1', 'Namespace', '  namespace: b\n')}spec:\n`,
  ],
  'many aliases': [`${head('example.com/v1', 'Widget')}spec: { a: &a { b: 1 }, c: [${'*a, '.repeat(500)}] }`],
  'the same objects again': Array(2).fill(
    `${deployment('args: [a]')}${SERVICE}${head('v1', 'Secret')}stringData: { a: b }`,
  ),
  'objects that lose fields and list items': [
    `${deployment('env: [{ name: A }, { name: B }], args: [a]', 'replicas: 3')}${head('v1', 'ConfigMap')}data: { a: b, c: d }`,
    `${deployment('env: [{ name: B }]')}${head('v1', 'ConfigMap')}data: { c: e }`,
  ],
  'objects that the control plane has created': [
    'apiVersion: v1\nkind: Namespace\nmetadata: { name: default, labels: { a: b } }\n---\n' +
      'apiVersion: v1\nkind: Service\nmetadata: { name: kubernetes }\nspec: { ports: [{ name: a, port: 81 }] }',
  ],
};

test('manifests are stored as kubectl apply stores them', NEEDS_KUBERNETES, async t => {
  const crd = writeFiles(t, { 'crd.yaml': stringify(describeCrd('Widget')) });
  await using k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, manifests: [crd] });
  const api = new ApiClient(k8s);
  t.after(() => api.close());
  const access = ['--kubeconfig', k8s.kubeconfig, '--cache-dir', temporaryDirectory(t)];
  const kubectl = (...args: string[]) => readOutput(join(KUBERNETES_BINARIES ?? '', 'kubectl'), [...access, ...args]);
  const apply = async (t: TestContext, path: string): Promise<void> => {
    const manifests = await load(t, [path], { api, binaries: KUBERNETES_BINARIES });
    await applyManifests(manifests, { api, store: k8s.cluster.client() } as ControlPlaneContext, t.signal);
  };

  /** `JSON.parse` rounds long integers, so they are also compared as text. */
  const readStored = async (path: string) => {
    const { body, text } = await api.send<{ items: { metadata: Record<string, unknown> }[] }>('GET', path);
    for (const { metadata } of body.items) for (const field of VOLATILE_FIELDS) delete metadata[field];
    return { items: body.items, integers: text.match(/\d{16,}/g) };
  };
  const readAll = () => Promise.all(COLLECTIONS.map(readStored));
  const compare = async (t: TestContext, steps: readonly Files[], flags = ['--filename']): Promise<void> => {
    const paths = steps.map(files => writeFiles(t, files));
    const record = async (run: (path: string) => Promise<unknown>) => {
      await k8s.reset();
      const states = [await readAll()];
      for (const path of paths) {
        await run(path);
        states.push(await readAll());
      }
      assert.notDeepEqual(states[1], states[0]);
      // kubectl rounds long integers when it updates a custom resource.
      return [states[1], states.slice(2).map(state => state.map(({ items }) => items))];
    };
    assert.deepEqual(await record(path => apply(t, path)), await record(path => kubectl('apply', ...flags, path)));
  };

  for (const [subject, texts] of Object.entries(CASES)) {
    await t.test(`apply equals kubectl for ${subject}`, t =>
      compare(
        t,
        texts.map(text => ({ 'a.yaml': text })),
      ),
    );
  }

  await t.test('apply equals kubectl for the output of kubectl get, and accepts it again', async t => {
    await k8s.reset();
    await kubectl('apply', '--filename', writeFiles(t, { 'a.yaml': REPEATED_ENV + SERVICE }));
    const files = {
      'a.yaml': await kubectl('get', 'deployments', '--output=yaml', '--show-managed-fields'),
      'b.json': await kubectl('get', 'service', 'a', '--output=json'),
    };
    await compare(t, [files]);
    await apply(t, writeFiles(t, files));
  });

  await t.test('apply equals kubectl for a kustomization with patches', async t => {
    const files = {
      'kustomization.yaml': 'namePrefix: x-\nresources: [base]\npatches: [{ path: patch.yaml }]',
      'patch.yaml': `${head('apps/v1', 'Deployment')}spec: { replicas: 2 }`,
      'base/kustomization.yaml': 'resources: [a.yaml]',
      'base/a.yaml': deployment('') + LONG_INTEGER,
    };
    await compare(t, [files], ['--kustomize']);
  });

  for (const seed of seeds(1, 2)) {
    await t.test(`apply equals kubectl for generated files, and for their changes (SEEDS=${seed})`, async t => {
      const generator = new ManifestGenerator(new Prng(seed));
      const createFiles = () => ({ 'a.yaml': generator.createYaml('y', 25), 'b.json': generator.createJson('j', 5) });
      // kubectl validates a list by itself, and then rejects a null that it accepts in a single object.
      await compare(t, [createFiles(), createFiles()], ['--validate=false', '--filename']);
    });
  }

  await t.test('apply changes neither a repeated env name nor a long integer when it is repeated', async t => {
    await k8s.reset();
    const path = writeFiles(t, { 'a.yaml': REPEATED_ENV + LONG_INTEGER });
    await apply(t, path);
    const before = await readAll();
    await apply(t, path);
    assert.deepEqual(await readAll(), before);
  });

  await t.test('apply reverts a change to a listed item, and keeps the items of other writers', async t => {
    await k8s.reset();
    const path = writeFiles(t, { 'a.yaml': deployment('env: [{ name: A, value: a }]') });
    await apply(t, path);
    await kubectl('set', 'env', 'deployment/a', 'A=changed', 'B=added');
    await apply(t, path);
    assert.match(await kubectl('set', 'env', 'deployment/a', '--list'), /\nA=a\nB=added\n$/);
  });

  await t.test('apply stores a list that exceeds one request, and objects too large for the annotation', async t => {
    await k8s.reset();
    const text = 'x'.repeat(300_000);
    const comments = `    # ${text}\n`.repeat(6);
    const item = (name: string): string =>
      `- metadata: { name: ${name} }\n  data:\n    a: ${text}\n${comments}    b: |\n      - b\n${comments}`;
    await apply(t, writeFiles(t, { 'a.yaml': `apiVersion: v1\nitems:\n${item('a')}${item('b')}kind: ConfigMapList` }));
    const { items } = await readStored(`${CORE}/configmaps`);
    const expected = (name: string) => ({ metadata: { name, namespace: 'default' }, data: { a: text, b: '- b\n' } });
    assert.deepEqual(items, ['a', 'b'].map(expected));
  });

  const valid = head('v1', 'ConfigMap');
  const rejected: Readonly<Record<string, readonly [Files, RegExp]>> = {
    'a syntax error': [{ 'a.yaml': `${valid}---\na: 1\n b: 2\n` }, /a\.yaml:8: invalid YAML.* context$/],
    'an unknown alias': [{ 'a.yaml': `${valid}data: *missing\n` }, /a\.yaml:2: .*'missing'/],
    'an alias that contains itself': [{ 'a.yaml': `${valid}data: &self { a: *self }\n` }, /a\.yaml:2: .*'self'/],
    'JSON that ends early': [{ 'a.json': '{"a": 1}\n{"b":' }, /a\.json:\d: invalid YAML or JSON/],
    'a number that JSON lacks': [{ 'a.yaml': `${valid}data: { a: .inf }\n` }, /a\.yaml:2: .*Inf/],
    'a number that overflows': [
      { 'a.json': '{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"a"},"spec":1e999}' },
      /a\.json:1: .*Widget a/,
    ],
    'a value that exceeds one request': [{ 'a.yaml': `${valid}a: ${'x'.repeat(4e6)}` }, /a\.yaml:6: .*3 MiB/],
    'an annotation that is a number': [{ 'a.yaml': `${valid}  annotations: { a: 1 }` }, /a\.yaml:2: .*annotations/],
    'a kustomization that kubectl rejects': [
      { 'kustomization.yaml': 'bases: [missing]' },
      /kustomization\.yaml: kubectl kustomize exited with code 1: error: .*missing/,
    ],
  };
  for (const [problem, [files, message]] of Object.entries(rejected)) {
    await t.test(`apply rejects ${problem}, and names the place`, async t => {
      await assert.rejects(apply(t, writeFiles(t, files)), { code: 'KVORUM_INVALID_MANIFEST', message });
    });
  }
});
