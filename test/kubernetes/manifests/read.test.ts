import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parseManifests } from '../../../src/kubernetes/manifests/parse.js';
import { readManifests } from '../../../src/kubernetes/manifests/read.js';
import { temporaryDirectory } from '../../support/directory.js';

const object = (name: string): object => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } });
const yaml = (name: string): string => `apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: ${name}\n`;

function writeFiles(t: TestContext, files: Readonly<Record<string, string | Buffer>>): string {
  const root = temporaryDirectory(t);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  return root;
}

/** Returns `file:line name` for each object in `paths`, which are relative to `root`. */
function read(root: string, ...paths: readonly string[]): string[] {
  return readManifests(paths.map(path => join(root, path))).map(
    ({ source, object }) => `${relative(root, source).replaceAll(sep, '/')} ${object.metadata.name}`,
  );
}

test('readManifests reads directories recursively in name order, and each file once', t => {
  const root = writeFiles(t, {
    'b.yaml': `# comment\n---\n${yaml('b1')}---\n---\n${yaml('b2')}`,
    'a/deep/c.yml': yaml('c'),
    'd.json': JSON.stringify(object('d'), null, '\t'),
    'README.md': '# not: [a manifest',
    '.hidden/e.yaml': yaml('e'),
    'explicit.txt': yaml('f'),
  });
  symlinkSync(root, join(root, 'a', 'loop'), 'junction');
  const expected = ['d.json:1 d', 'a/deep/c.yml:1 c', 'b.yaml:3 b1', 'b.yaml:9 b2', 'explicit.txt:1 f'];
  assert.deepEqual(read(root, 'd.json', '.', 'explicit.txt'), expected);
});

test('readManifests reads lists, JSON streams, and files with a byte order mark', t => {
  const root = writeFiles(t, {
    '1.json': JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [object('a'), object('b')] }),
    '2.json': `${JSON.stringify(object('c'))}\r\n${JSON.stringify(object('d'), null, 2)}\n${JSON.stringify(object('e'))}`,
    '3.json': `\uFEFF${JSON.stringify([object('f')])}`,
    '4.yaml': Buffer.from(`\uFEFF${yaml('g')}`, 'utf16le'),
  });
  assert.deepEqual(read(root, '.'), [
    '1.json:1, item 1 a',
    '1.json:1, item 2 b',
    '2.json:1 c',
    '2.json:2 d',
    '2.json:9 e',
    '3.json:1, item 1 f',
    '4.yaml:1 g',
  ]);
});

test("readManifests follows the resources of kubebuilder's config/crd, and skips its patches", t => {
  const root = writeFiles(t, {
    'crd/kustomization.yaml':
      'resources:\n- bases/a.yaml\npatches:\n# - path: x\nconfigurations:\n- kustomizeconfig.yaml\n',
    'crd/kustomizeconfig.yaml': 'nameReference: []',
    'crd/bases/a.yaml': yaml('a'),
    'crd/patches/a.yaml': yaml('a'),
  });
  assert.deepEqual(read(root, 'crd'), ['crd/bases/a.yaml:1 a']);
});

test('parseManifests reads scalars and merge keys as kubectl does', () => {
  const data = `{ mode: 0644, a: yes, b: Off, c: "no", date: 2024-01-02, time: 12:30, e: e5, dot: ., <<: { merged: 1 } }`;
  assert.deepEqual(parseManifests('a.yaml', `${yaml('a')}data: ${data}`)[0]?.object, {
    ...object('a'),
    data: { mode: 420, a: true, b: false, c: 'no', date: '2024-01-02', time: '12:30', e: 'e5', dot: '.', merged: 1 },
  });
});

const INVALID: Readonly<Record<string, readonly [Record<string, string>, RegExp]>> = {
  'a syntax error': [{ 'a.yaml': `${yaml('a')}---\na: 1\n b: 2\n` }, /a\.yaml:6: /],
  'a duplicate key': [{ 'a.yaml': `${yaml('a')}kind: Pod\n` }, /a\.yaml:5: /],
  'an unknown alias': [{ 'a.yaml': `${yaml('a')}data: *missing\n` }, /a\.yaml:\d+: .*missing/],
  'an alias that contains itself': [{ 'a.yaml': `${yaml('a')}data: &self { a: *self }\n` }, /a\.yaml:1: /],
  'a file that is not an object': [{ 'values.yaml': 'replicas: 3' }, /values\.yaml:1: .*apiVersion/],
  'a null item': [{ 'a.json': '[null]' }, /a\.json:1, item 1: /],
  'a name that is a number': [{ 'a.yaml': yaml('1') }, /a\.yaml:1: metadata\.name .* got 1$/],
  'an object that is defined twice': [{ 'a.yaml': yaml('a'), 'b.yaml': yaml('a') }, /b\.yaml:1: .*a\.yaml:1/],
  'a directory without objects': [{ 'a.yaml': '# nothing', 'b.txt': yaml('b') }, /no Kubernetes objects/],
  'a kustomization that changes objects': [{ 'kustomization.yaml': 'namePrefix: x-' }, /namePrefix.*kubectl kustomize/],
  'a remote resource': [{ 'kustomization.yaml': 'resources: [https://example.invalid/a]' }, /local path/],
};

for (const [problem, [files, message]] of Object.entries(INVALID)) {
  test(`readManifests rejects ${problem}, and names the place`, t => {
    assert.throws(() => read(writeFiles(t, files), '.'), { code: 'KVORUM_INVALID_MANIFEST', message });
  });
}

test('readManifests rejects a path that does not exist', t => {
  assert.throws(() => read(writeFiles(t, {}), 'missing'), { code: 'KVORUM_FILE_ACCESS', message: /missing/ });
});
