/** Checks the output of the build: what is bundled, what the client loads, and which types are published. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { join, posix, sep } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';

const read = (...path: string[]): string => readFileSync(join(packageRoot, ...path), 'utf8');
const listFiles = (folder: string, pattern: RegExp): string[] =>
  readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
    .filter(name => pattern.test(name))
    .map(name => `${folder}/${name.replaceAll(sep, '/')}`);

const manifest: Record<'dependencies' | 'peerDependencies', Record<string, string>> = JSON.parse(read('package.json'));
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
  assert.deepEqual(listSourceFolders(loaded), ['base', 'client', 'runtime', 'wire']);
});

test('a cluster and its fixtures do not load the code that runs Kubernetes or the simulator', async () => {
  const loaded = await listLoadedFiles(`require('kvorum/testing');
    require('kvorum').startCluster({ members: 1, logLevel: 'silent' }).then(cluster => cluster.close());`);
  const folders = listSourceFolders(loaded);
  assert.ok(folders.includes('host'));
  assert.deepEqual(
    folders.filter(name => ['kubernetes', 'simulator', 'member', 'cli'].includes(name)),
    [],
  );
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

/** The bundled declarations without comments, by their paths. */
const declarations = new Map(
  listFiles('dist/types', /\.d\.ts$/).map(path => [path, read(path).replace(/\/\*.*?\*\//gs, '')]),
);

/** Parses a list such as `A, type B as C`. */
function parseSpecifiers(list = ''): { name: string; alias: string; isType: boolean }[] {
  const specifiers = [...list.matchAll(/(type )?([\w$]+)(?: as ([\w$]+))?/g)];
  return specifiers.map(([, type, name = '', alias = name]) => ({ name, alias, isType: type !== undefined }));
}

function listExports(path: string) {
  return parseSpecifiers(/^export \{(.*)\};/m.exec(declarations.get(path) as string)?.[1]);
}

/** Follows the imports of `name` in a file to its declaration, and returns `path#name`. */
function findDeclaration(path: string, name: string): string {
  for (const [, list, from = ''] of (declarations.get(path) as string).matchAll(
    /^import \{(.*)\} from "(\..*)\.js"/gm,
  )) {
    const imported = parseSpecifiers(list).find(({ alias }) => alias === name)?.name;
    const chunk = posix.join(path, '..', `${from}.d.ts`);
    const exported = listExports(chunk).find(({ alias }) => alias === imported);
    if (exported !== undefined) return findDeclaration(chunk, exported.name);
  }
  return `${path}#${name}`;
}

/** Returns `path#name` for each declaration that begins with one of the keywords. */
function listDeclared(...keywords: string[]): string[] {
  const pattern = new RegExp(`(?<=^(?:declare )?(?:abstract )?(?:${keywords.join('|')}) )[\\w$]+`, 'gm');
  return [...declarations].flatMap(([path, code]) => (code.match(pattern) ?? []).map(name => `${path}#${name}`));
}

test('every type that a published declaration mentions can be imported from an entry', () => {
  const entries = read('package.json').match(/dist\/types\/[\w/-]+\.d\.ts/g) ?? [];
  const importable = new Set(entries.flatMap(path => listExports(path).map(({ name }) => findDeclaration(path, name))));
  const types = listDeclared('interface', 'type', 'class');
  assert.ok(types.length > 80, 'too few declarations were parsed');
  assert.deepEqual(
    types.filter(name => !importable.has(name)),
    [],
    'export these from an entry, or mark the member that refers to them @internal',
  );
});

test('the declarations export as values exactly what exists at run time', () => {
  const require = createRequire(import.meta.url);
  const declared = listDeclared('class', 'const', 'function');
  const listValues = (path: string): string[] =>
    listExports(path)
      .filter(({ name, isType }) => !isType && declared.includes(findDeclaration(path, name)))
      .map(({ alias }) => alias);
  for (const entry of ['client', 'simulator', 'kubernetes', 'testing']) {
    const values = listValues(`dist/types/${entry}/index.d.ts`);
    assert.deepEqual(values.sort(), Object.keys(require(`kvorum/${entry}`)).sort(), entry);
  }
  const values = ['dist/types/index.d.ts', 'dist/types/client/index.d.ts'].flatMap(listValues);
  assert.deepEqual(values.sort(), Object.keys(require('kvorum')).sort());
});
