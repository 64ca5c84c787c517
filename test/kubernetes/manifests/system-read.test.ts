/** What needs no API server: finding files, splitting them, and parsing. */
import assert from 'node:assert/strict';
import { symlinkSync, truncateSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { type TestContext, test } from 'node:test';
import { formatJson, parseJson } from '../../../src/kubernetes/manifests/json.js';
import { type Files, load, writeFiles } from './files.js';

const object = (name: unknown): object => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } });
const json = (name: unknown): string => `${JSON.stringify(object(name))}\n`;

/** Returns `file:line name` for each object in `paths`, which are relative to `root`. */
async function read(t: TestContext, root: string, ...paths: readonly string[]): Promise<string[]> {
  const manifests = await load(
    t,
    paths.map(path => join(root, path)),
  );
  return manifests.map(
    ({ source, object }) => `${relative(root, source).replaceAll(sep, '/')} ${object.metadata.name}`,
  );
}

test('manifests are read from directories recursively in name order, and each file once', async t => {
  const root = writeFiles(t, {
    'b.yaml': `# comment\n---\n${json('b1')}---\n--- # comment\n${json('b2')}...\n--- ${json('b3')}`,
    'a/deep/c.yml': json('c'),
    'd.json': JSON.stringify(object('d'), null, '\t'),
    'README.md': '# not: [a manifest',
    '.hidden/e.yaml': json('e'),
    'explicit.txt': json('f'),
  });
  symlinkSync(root, join(root, 'a', 'loop'), 'junction');
  const expected = ['d.json:1 d', 'a/deep/c.yml:1 c', 'b.yaml:3 b1', 'b.yaml:6 b2', 'b.yaml:8 b3', 'explicit.txt:1 f'];
  assert.deepEqual(await read(t, root, 'd.json', '.', 'a', 'explicit.txt'), expected);
});

test('manifests need no indentation between quotes or brackets, as in go-yaml', async t => {
  const root = writeFiles(t, {
    'a.yaml': 'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: "not\nindented"\n  finalizers: [a,\nb\n]\n',
  });
  assert.deepEqual(await read(t, root, '.'), ['a.yaml:1 not indented']);
});

test('manifests are read from lists, JSON streams, and files with a byte order mark', async t => {
  const root = writeFiles(t, {
    '1.json': JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [object('a'), object('b')] }),
    '2.json': `${JSON.stringify(object('c'))}\r\n${JSON.stringify(object('d'), null, 2)}\n${JSON.stringify(object('e'))}`,
    '3.json': `\uFEFF${JSON.stringify([object('f')])}`,
    '4.yaml': Buffer.from(`\uFEFF${json('g')}`, 'utf16le'),
    '5.yaml': Buffer.from(`\uFEFF${json('h')}`, 'utf16le').swap16(),
    '6.json': JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMapList', items: [{ metadata: { name: 'i' } }] }),
  });
  assert.deepEqual(await read(t, root, '.'), [
    '1.json:1, item 1 a',
    '1.json:1, item 2 b',
    '2.json:1 c',
    '2.json:2 d',
    '2.json:9 e',
    '3.json:1, item 1 f',
    '4.yaml:1 g',
    '5.yaml:1 h',
    '6.json:1, item 1 i',
  ]);
});

test("manifests are read from the resources of kubebuilder's config/crd, without its patches", async t => {
  const root = writeFiles(t, {
    'crd/kustomization.yaml':
      'resources:\n- bases/a.yaml\npatches:\n# - path: x\nconfigurations:\n- kustomizeconfig.yaml\n',
    'crd/kustomizeconfig.yaml': 'nameReference: []',
    'crd/bases/a.yaml': json('a'),
    'crd/patches/a.yaml': json('a'),
  });
  assert.deepEqual(await read(t, root, 'crd'), ['crd/bases/a.yaml:1 a']);
});

test('parseJson and formatJson keep 64-bit integers, and leave digits in strings alone', () => {
  const text = String.raw`{"a":[9223372036854775807,-9007199254740993,0.12345678901234568],"b":"\"9007199254740993"}`;
  assert.equal(formatJson(parseJson(text)), text);
});

const MAP = 'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n';
const BOMB = Array.from({ length: 12 }, (_, at) => `a${at}: &a${at} [${`*a${at - 1}, `.repeat(at && 9)}]\n`).join('');
const RESOURCES = { 'kustomization.yaml': 'resources: [a.yaml]' };

const INVALID: Readonly<Record<string, readonly [Files, RegExp]>> = {
  'a file that is not an object': [{ 'values.json': '{"replicas": 3}' }, /values\.json:1: .*apiVersion/],
  'a syntax error': [{ 'a.yaml': `${MAP}---\na: 1\nb: c: 2\n` }, /a\.yaml:7: invalid YAML/],
  'an unknown alias': [{ 'a.yaml': `${MAP}data: *missing\n` }, /a\.yaml:5: .*'missing'/],
  'an alias that contains itself': [{ 'a.yaml': `${MAP}data: &self { a: *self }\n` }, /a\.yaml:5: .*'self'/],
  'aliases that multiply': [{ 'a.yaml': MAP + BOMB }, /a\.yaml:\d+: .*aliases/],
  'an invisible character': [{ 'a.yaml': `${MAP}data: a\x1b\n` }, /a\.yaml:5: .*u001b/],
  'JSON that ends early': [{ 'a.json': '{"a": 1}\n{"b":' }, /a\.json:\d: invalid YAML or JSON/],
  'a number that JSON lacks': [{ 'a.yaml': `${MAP}data: { a: .inf }\n` }, /a\.yaml:5: .*\.inf/],
  'YAML that is nested too deeply': [{ 'a.yaml': `a: ${'['.repeat(1e4)}${']'.repeat(1e4)}` }, /a\.yaml:1: .*nested/],
  'a time that only kustomize can convert': [
    { ...RESOURCES, 'a.yaml': `${MAP}data: { a: 2024-01-02 }` },
    /a\.yaml:5: .*2024-01-02 without kubectl/,
  ],
  'an annotation that only kustomize can convert': [
    { ...RESOURCES, 'a.yaml': `${MAP}  annotations: { port: 80 }` },
    /a\.yaml:1: .*port without kubectl/,
  ],
  'a null item': [{ 'a.json': '[null]' }, /a\.json:1, item 1: /],
  'a name that is a number': [{ 'a.yaml': json(2 ** 60) }, /a\.yaml:1: metadata\.name .* got 1152921504606847000$/],
  'an object that is defined twice': [{ 'a.yaml': json('a'), 'b.yaml': json('a') }, /b\.yaml:1: .*a\.yaml:1/],
  'a directory without objects': [
    { 'a.yaml': '# nothing', 'a.json': '[]', 'b.txt': json('b') },
    /no Kubernetes objects/,
  ],
  'a value that is nested too deeply': [{ 'a.json': `${'['.repeat(1e5)}${']'.repeat(1e5)}` }, /a\.json:1: .*nested/],
  'too many lines': [{ 'a.yaml': '\n'.repeat(3_000_001) }, /a\.yaml: .*3,000,000 lines/],
  'too many values': [{ 'a.yaml': `a: [${'1,'.repeat(700_000)}]` }, /a\.yaml:1: .*too many values/],
};

for (const [problem, [files, message]] of Object.entries(INVALID)) {
  test(`loading manifests rejects ${problem}, and names the place`, async t => {
    await assert.rejects(read(t, writeFiles(t, files), '.'), { code: 'KVORUM_INVALID_MANIFEST', message });
  });
}

test('without kubectl, a kustomization that needs it is rejected with the reason and the remedy', async t => {
  const reasons = {
    'namePrefix: x-': 'namePrefix',
    'resources: [https://example.invalid/a]': 'local path',
    '[': 'YAML',
  };
  for (const [text, reason] of Object.entries(reasons)) {
    await assert.rejects(read(t, writeFiles(t, { 'kustomization.yaml': text }), '.'), {
      code: 'KVORUM_INVALID_MANIFEST',
      message: new RegExp(`kustomization\\.yaml: .*${reason} without kubectl; .*kubectl kustomize`),
    });
  }
});

test('loading manifests rejects a file above 64 MiB', async t => {
  const root = writeFiles(t, { 'a.yaml': '' });
  truncateSync(join(root, 'a.yaml'), 64 * 2 ** 20 + 1);
  await assert.rejects(read(t, root, '.'), { code: 'KVORUM_INVALID_MANIFEST', message: /a\.yaml: .*64 MiB/ });
});

test('loading manifests rejects a path that does not exist', async t => {
  await assert.rejects(read(t, writeFiles(t, {}), 'missing'), { code: 'KVORUM_FILE_ACCESS', message: /missing/ });
});
