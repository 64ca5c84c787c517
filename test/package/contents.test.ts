/** Checks the output of the build: what is bundled, and what each entry point loads. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { listFiles, read } from './files.js';

const manifest: Record<'dependencies' | 'devDependencies' | 'peerDependencies', Record<string, string>> = JSON.parse(
  read('package.json'),
);
const bundles = listFiles('dist/lib', /^(src|workers)\b.*\.m?js$/);

test('a bundled package is not installed with kvorum, or is pinned to the bundled version', () => {
  const { packages }: { packages: Record<string, { dev?: true }> } = JSON.parse(read('package-lock.json'));
  const isInstalled = (name: string): boolean =>
    Object.entries(packages).some(([path, { dev }]) => path.endsWith(`node_modules/${name}`) && !dev);
  const licenses = read('dist/lib/licences.txt') + read('dist/lib/console/licences.txt');
  const bundled = [...licenses.matchAll(/^(\S+)@(\d+\.\d+\.\d+\S*)$/gm)];
  assert.ok(bundled.some(([, name]) => name === 'lmdb'));
  const unpinned = bundled.filter(
    ([, name = '', version]) => isInstalled(name) && manifest.dependencies[name] !== version,
  );
  assert.deepEqual(
    unpinned.map(([heading]) => heading),
    [],
    'an update would change a copy that does not run; pin these in dependencies',
  );
});

test('each dependency in the table of private interfaces is pinned to one version', () => {
  const guide = read('docs/how-to.md');
  const relied = Object.entries({ ...manifest.dependencies, ...manifest.devDependencies }).filter(([name]) =>
    guide.includes(`| ${name}: `),
  );
  assert.ok(relied.some(([name]) => name === 'koffi'));
  for (const [name, range] of relied) assert.match(range, /^\d+\.\d+\.\d+$/, name);
});

test('the bundles load only declared packages, and contain no path of the machine that built them', () => {
  const declared = Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies });
  for (const path of bundles) {
    const code = read(path);
    const loaded = [...code.matchAll(/^[^'`*\n]*\brequire\("([^."][^"]*)"\)/gm)].map(([, name]) => name as string);
    assert.deepEqual(
      loaded.filter(name => !isBuiltin(name) && !declared.includes(name)),
      [],
      path,
    );
    assert.ok(!code.includes(join(packageRoot, 'src')) && !code.includes(join(packageRoot, 'dist')), path);
  }
});

/** Runs a CommonJS program, and returns the files that it has loaded when it exits. */
async function listLoadedFiles(program: string): Promise<string[]> {
  const report = "process.on('exit', () => console.log(JSON.stringify(Object.keys(require.cache))));";
  const args = ['--input-type=commonjs', '--eval', `${report} ${program}`];
  return JSON.parse(await readOutput(process.execPath, args, { cwd: packageRoot }));
}

/** Returns the source files in the bundles, from the comment that precedes each. */
function listSources(paths: readonly string[]): string[] {
  return paths.flatMap(path => readFileSync(path, 'utf8').match(/(?<=^\/\/ )src\/\S+/gm) ?? []);
}

function listSourceFolders(paths: readonly string[]): string[] {
  return [...new Set(listSources(paths).map(source => source.split('/')[1] as string))].sort();
}

test('kvorum/client loads no server code, no package and no addon', async () => {
  const loaded = await listLoadedFiles(`process.dlopen = () => process.exit(9);
    require('kvorum/client').connect({ endpoints: '127.0.0.1:1' }).close();`);
  assert.deepEqual(
    loaded.filter(path => !path.startsWith(join(packageRoot, 'dist/lib'))),
    [],
  );
  assert.deepEqual(listSourceFolders(loaded), ['base', 'client', 'http2', 'runtime', 'snapshot', 'wire']);
});

test('a cluster and its fixtures do not load the code of Kubernetes, the simulator or unused options', async () => {
  const loaded = await listLoadedFiles(`require('kvorum/testing');
    require('kvorum').startCluster({ members: 1, logLevel: 'silent' }).then(cluster => cluster.close());`);
  const folders = listSourceFolders(loaded);
  assert.ok(folders.includes('host'));
  assert.deepEqual(
    folders.filter(name => ['kubernetes', 'simulator', 'member', 'cli', 'lab'].includes(name)),
    [],
  );
  assert.doesNotMatch(listSources(loaded).join(), /host\/(metrics\/families|application-log)/);
});

test('the library, the simulator and Kubernetes share one copy of each module', async () => {
  const loaded = await listLoadedFiles(`require('kvorum/simulator'); require('kvorum/kubernetes');
    require('kvorum').startCluster({ members: 1, logLevel: 'silent' }).then(cluster => cluster.close());`);
  const folders = listSourceFolders(loaded);
  for (const name of ['client', 'host', 'kubernetes', 'simulator']) assert.ok(folders.includes(name), name);
  assert.deepEqual(
    listSources(loaded).filter((source, at, all) => all.indexOf(source) !== at),
    [],
  );
});

test("TypeBox is only in the chunk of the lab's OpenAPI document, and not in the console", () => {
  const withTypeBox = listFiles('dist/lib', /\.m?js$/).filter(path => read(path).includes('~kind'));
  assert.match(withTypeBox.join(), /^dist\/lib\/src\/chunks\/openapi-[\w-]+\.js$/);
});

test('the entry shim of kvorum exports the values of src/index.ts', async () => {
  const exported = Object.keys(createRequire(import.meta.url)('kvorum'));
  assert.deepEqual(exported.sort(), Object.keys(await import('../../src/index.js')));
});

test('kvorum and kvorum/client export the same values, through import and require', async () => {
  const require = createRequire(import.meta.url);
  // The compiler would resolve literal names to the sources.
  const [library, client] = await Promise.all(['kvorum', 'kvorum/client'].map(name => import(name)));
  assert.deepEqual(Object.keys(client), Object.keys(require('kvorum/client')).sort());
  assert.ok('connect' in client && 'EtcdError' in client);
  for (const other of [library, require('kvorum'), require('kvorum/client')]) {
    for (const name of Object.keys(client)) assert.equal(other[name], client[name], name);
  }
  await using cluster = await library.startCluster({ members: 1, logLevel: 'silent' });
  await assert.rejects(cluster.client().put('', 'x'), client.EtcdError);
  await assert.rejects(library.startCluster({ members: 0 }), client.KvorumError);
});
