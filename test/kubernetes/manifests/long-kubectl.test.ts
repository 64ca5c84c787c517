/** Applies the same files with kubectl, and with kvorum both with and without kubectl, and compares the stored objects. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startKubernetes } from 'kvorum/kubernetes';
import { stringify } from 'yaml';
import { Prng } from '../../../src/base/prng.js';
import { ApiClient } from '../../../src/kubernetes/api-client.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import {
  hasRelease,
  KUBERNETES_BINARIES,
  KUBERNETES_OPTIONS,
  NEEDS_KUBERNETES,
  needsRelease,
} from '../../support/kubernetes.js';
import { seeds } from '../../support/seeds.js';
import { describeCrd } from '../controllers/crd.js';
import { apply, type Files, load, writeFiles } from './files.js';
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

const ENV = 'env: [{ name: A, value: a }, { name: B }]';
const SET_ENV = ['set', 'env', 'deployment/a', 'A=changed', 'C=added'];
const service = (ports: string): string => `${head('v1', 'Service')}spec: { clusterIP: 10.0.0.9, ports: [${ports}] }`;
const DNS_PORTS = '{ name: tcp, port: 53 }, { name: udp, port: 53, protocol: UDP }';

/** A file or files to apply, or the arguments with which another writer runs kubectl. */
type Step = string | Files | string[];

const CASES: Readonly<Record<string, readonly Step[]>> = {
  'a repeated label or env name': [head('v1', 'ServiceAccount', '  labels:\n    a: b\n    a: b\n') + REPEATED_ENV],
  'an empty spec, and a namespace on a cluster-scoped object': [
    `${head('v1', 'Namespace', '  namespace: b\n')}spec:\n`,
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
  'the same list, which another writer has changed': [deployment(ENV), SET_ENV, deployment(ENV)],
  'a changed list, to which another writer has added': [
    deployment(ENV),
    SET_ENV,
    deployment('env: [{ name: D }, { name: B }, { name: A, value: b }], image: "a:2"'),
  ],
  'a changed list with a repeated key': [
    service(DNS_PORTS),
    service(DNS_PORTS).replace('name: a', '$&\n  labels: { a: b }'),
  ],
};

/** For each update that needs kubectl: the steps, and what the error names without it. */
const KUBECTL_CASES: Readonly<Record<string, readonly [readonly Step[], RegExp]>> = {
  'a changed strategy': [[deployment(''), deployment('', 'strategy: { type: Recreate }')], /rollingUpdate/],
  'a shortened list, to which another writer has added': [
    [deployment(ENV), SET_ENV, deployment('env: [{ name: B }]')],
    /\.containers\[name="a"\]\.env\[name="C"\]/,
  ],
  'a shortened list with a default that kubectl keeps': [
    [deployment(ENV), deployment('image: "a:2"')],
    /\.imagePullPolicy/,
  ],
};

/** Denies every write, as a webhook does whose server is not running yet. */
const STOPPED_WEBHOOK = `${head('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration')}webhooks:
- name: stopped.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: { service: { namespace: default, name: stopped } }
  rules: [{ operations: ['*'], apiGroups: ['', apps], apiVersions: [v1], resources: ['*'] }]
`;

test('manifests are stored as kubectl apply stores them', NEEDS_KUBERNETES, async t => {
  const crd = writeFiles(t, { 'crd.yaml': stringify(describeCrd('Widget')) });
  await using k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, manifests: [crd] });
  const api = new ApiClient(k8s);
  t.after(() => api.close());
  const initial = await k8s.checkpoint();
  const valid = head('v1', 'ConfigMap');
  const access = ['--kubeconfig', k8s.kubeconfig, '--cache-dir', temporaryDirectory(t)];
  const kubectl = (...args: string[]) => readOutput(join(KUBERNETES_BINARIES ?? '', 'kubectl'), [...access, ...args]);
  const applyPath = async (t: TestContext, path: string, binaries?: string): Promise<void> =>
    apply(t, k8s, await load(t, [path], binaries), binaries);

  /** `JSON.parse` rounds long integers, so they are also compared as text. */
  const readStored = async (path: string) => {
    const { body, text } = await api.send<{ items: { metadata: Record<string, unknown> }[] }>('GET', path);
    for (const { metadata } of body.items) for (const field of VOLATILE_FIELDS) delete metadata[field];
    return { items: body.items, integers: text.match(/\d{16,}/g) };
  };
  const readAll = () => Promise.all(COLLECTIONS.map(readStored));
  /** `error` is the expected message without kubectl. */
  const compare = async (t: TestContext, steps: readonly Step[], flag = '--filename', error?: RegExp) => {
    const inputs = steps.map(step =>
      Array.isArray(step) ? step : writeFiles(t, typeof step === 'string' ? { 'a.yaml': step } : step),
    );
    const record = async (run: (path: string) => Promise<unknown>) => {
      await k8s.reset();
      const states = [await readAll()];
      for (const input of inputs) {
        await (Array.isArray(input) ? kubectl(...input) : run(input));
        states.push(await readAll());
      }
      assert.notDeepEqual(states[1], states[0]);
      // kubectl rounds long integers when it updates a custom resource.
      return [states[1], states.slice(2).map(state => state.map(({ items }) => items))];
    };
    // kubectl's own validation, of lists or before Kubernetes 1.25, rejects a null that the API server accepts.
    const expected = await record(path => kubectl('apply', '--validate=false', flag, path));
    const canUseKubectl = steps.length > 1 || flag === '--kustomize';
    if (canUseKubectl) assert.deepEqual(await record(path => applyPath(t, path, KUBERNETES_BINARIES)), expected);
    const alone = record(path => applyPath(t, path));
    if (error === undefined) assert.deepEqual(await alone, expected);
    else await assert.rejects(alone, { code: 'KVORUM_INVALID_MANIFEST', message: error });
  };

  for (const [subject, steps] of Object.entries(CASES)) {
    await t.test(`apply equals kubectl for ${subject}`, t => compare(t, steps));
  }

  for (const [subject, [steps, { source }]] of Object.entries(KUBECTL_CASES)) {
    const error = new RegExp(`a\\.yaml:2: cannot update Deployment a without kubectl: .*${source}.*PATH`);
    await t.test(`apply equals kubectl for ${subject}, and fails without it`, t => compare(t, steps, undefined, error));
  }

  await t.test('apply equals kubectl for the output of kubectl get, and accepts it again', async t => {
    await k8s.reset();
    await kubectl('apply', '--filename', writeFiles(t, { 'a.yaml': REPEATED_ENV + SERVICE }));
    const files = {
      'a.yaml': await kubectl(
        'get',
        'deployments',
        '--output=yaml',
        ...(hasRelease(21) ? ['--show-managed-fields'] : []),
      ),
      'b.json': await kubectl('get', 'service', 'a', '--output=json'),
    };
    await compare(t, [files]);
    await applyPath(t, writeFiles(t, files));
    const changed = { ...files, 'a.yaml': files['a.yaml'].replace('replicas: 1', 'replicas: 2') };
    await applyPath(t, writeFiles(t, changed), KUBERNETES_BINARIES);
    assert.equal(await kubectl('get', 'deployment/a', '--output=jsonpath={.spec.replicas}'), '2');
  });

  await t.test('apply equals kubectl for a kustomization with patches', needsRelease(21), async t => {
    const files = {
      'kustomization.yaml': 'namePrefix: x-\nresources: [base]\npatches: [{ path: patch.yaml }]',
      'patch.yaml': `${head('apps/v1', 'Deployment')}spec: { replicas: 2 }`,
      'base/kustomization.yaml': 'resources: [a.yaml]',
      'base/a.yaml': deployment('') + LONG_INTEGER,
    };
    await compare(t, [files], '--kustomize', /namePrefix without kubectl/);
  });

  await t.test('apply equals kubectl for a kustomization with only resources', needsRelease(21), async t => {
    const local = '  annotations: { config.kubernetes.io/local-config: "true" }\n';
    const files = {
      'kustomization.yaml': 'resources: [a.yaml]',
      'a.yaml': `${head('v1', 'Pod')}spec: { runtimeClassName: a, priorityClassName: a, containers: [{ name: a, image: a }] }
${head('v1', 'LimitRange')}spec: { limits: [{ type: Container, default: { memory: 64Mi } }] }
${head('scheduling.k8s.io/v1', 'PriorityClass')}value: 1
${head('node.k8s.io/v1', 'RuntimeClass')}handler: a
${head('v1', 'ConfigMap')}data: { appendonly: yes, y: off, <<: { y: merged } }
${head('example.com/v1', 'Settings', local)}`,
    };
    const order = async (binaries?: string) =>
      (await load(t, [writeFiles(t, files)], binaries)).map(each => each.object);
    assert.deepEqual(await order(), await order(KUBERNETES_BINARIES));
    await k8s.reset();
    await applyPath(t, writeFiles(t, files), KUBERNETES_BINARIES);
    assert.match((await api.send('GET', `${CORE}/pods/a`)).text, /"limits":\{"memory":"64Mi"/);
  });

  await t.test('a list of resources that kustomize rejects is followed, and each file counts once', async t => {
    const root = writeFiles(t, {
      'a/kustomization.yaml': 'resources: [../b/b.yaml, ../c]',
      'b/kustomization.yaml': 'resources: [b.yaml]',
      'b/b.yaml': head('v1', 'ConfigMap'),
      'c/c.yaml': head('v1', 'Secret'),
    });
    const kinds = (await load(t, [root], KUBERNETES_BINARIES)).map(({ object }) => object.kind);
    assert.deepEqual(kinds, ['ConfigMap', 'Secret']);
  });

  // An older kubectl keeps the nulls of a new custom resource.
  const prunesNulls = needsRelease(31);
  await t.test('apply equals kubectl for a null', prunesNulls, t =>
    compare(t, [`${head('example.com/v1', 'Widget')}spec:`]),
  );

  for (const seed of seeds(1, 2)) {
    await t.test(
      `apply equals kubectl for generated files, and for their changes (SEEDS=${seed})`,
      prunesNulls,
      async t => {
        const generator = new ManifestGenerator(new Prng(seed));
        const createFiles = () => ({ 'a.yaml': generator.createYaml('y', 25), 'b.json': generator.createJson('j', 5) });
        await compare(t, [createFiles(), createFiles()]);
      },
    );
  }

  await t.test('apply changes neither a repeated env name nor a long integer when it is repeated', async t => {
    await k8s.reset();
    const path = writeFiles(t, { 'a.yaml': REPEATED_ENV + LONG_INTEGER });
    await applyPath(t, path, KUBERNETES_BINARIES);
    const before = await readAll();
    await applyPath(t, path, KUBERNETES_BINARIES);
    assert.deepEqual(await readAll(), before);
  });

  await t.test('apply accepts unchanged objects that a webhook would deny, and reports a changed one', async t => {
    await k8s.reset();
    const write = (value: string) => writeFiles(t, { 'a.yaml': `${valid}data: { a: ${value} }\n${STOPPED_WEBHOOK}` });
    await applyPath(t, write('b'));
    await k8s.checkpoint();
    t.after(() => initial.restore());
    await applyPath(t, write('b'));
    await assert.rejects(applyPath(t, write('c'), KUBERNETES_BINARIES), {
      code: 'KVORUM_INVALID_MANIFEST',
      message: /a\.yaml:2: cannot update ConfigMap a: kubectl apply exited with code 1: [^{]*stopped\.example\.com/,
    });
  });

  await t.test('apply stores objects that are too large for the annotation', async t => {
    await k8s.reset();
    const text = 'x'.repeat(300_000);
    const item = (name: string): string =>
      `- metadata: { name: ${name} }\n  data:\n    a: ${text}\n    b: |\n      - b\n`;
    await applyPath(
      t,
      writeFiles(t, { 'a.yaml': `apiVersion: v1\nitems:\n${item('a')}${item('b')}kind: ConfigMapList` }),
    );
    const { items } = await readStored(`${CORE}/configmaps`);
    const expected = (name: string) => ({ metadata: { name, namespace: 'default' }, data: { a: text, b: '- b\n' } });
    assert.deepEqual(items, ['a', 'b'].map(expected));
  });

  const rejected: Readonly<Record<string, readonly [Files, RegExp]>> = {
    'a number that overflows': [
      { 'a.json': '{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"a"},"spec":1e999}' },
      /a\.json:1: .*Widget a/,
    ],
    'a value that exceeds one request': [{ 'a.yaml': `${valid}a: ${'x'.repeat(4e6)}` }, /a\.yaml:6: .*3 MiB/],
    'an annotation that is a number': [{ 'a.yaml': `${valid}  annotations: { a: 1 }` }, /a\.yaml:2: .*annotations/],
    'a kustomization that kubectl rejects': [
      { 'kustomization.yaml': 'bases: [missing]' },
      /kustomization\.yaml: kubectl kustomize exited with code 1: error: /i,
    ],
  };
  for (const [problem, [files, message]] of Object.entries(rejected)) {
    await t.test(`apply rejects ${problem}, and names the place`, async t => {
      await assert.rejects(applyPath(t, writeFiles(t, files), KUBERNETES_BINARIES), {
        code: 'KVORUM_INVALID_MANIFEST',
        message,
      });
    });
  }
});
