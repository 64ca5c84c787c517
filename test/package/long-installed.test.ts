/**
 * Tests the installed package in user projects: ES modules, CommonJS, strict TypeScript without skipLibCheck, and jest.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { chmod, readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, normalize } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { installPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { requirePackage } from '../support/peers.js';
import { createTempDirectory } from '../support/server-process.js';

const run = promisify(execFile);

const PROGRAM = `
  const cluster = await startCluster({ members: 1 });
  const client = connect({ endpoints: cluster.endpoints });
  await client.put('greeting', 'hello');
  console.log((await client.get('greeting')).value, (await cluster.client().get('greeting')).value);
  client.close();
  await cluster.close();`;

test('import and require load the same library from a read-only installation', async () => {
  const { path: directory } = await createTempDirectory('kvorum-installed-');
  await installPackage(directory, 'module');
  await setWritable(directory, false);
  try {
    const imported = `import { connect, startCluster } from 'kvorum';${PROGRAM}`;
    const required = `const { connect, startCluster } = require('kvorum'); (async () => {${PROGRAM}})();`;
    const same = `import { StartError } from 'kvorum'; import { createRequire } from 'node:module';
      console.log(StartError === createRequire(import.meta.url)('kvorum').StartError);`;
    const printed = await Promise.all([
      run(process.execPath, ['--input-type=module', '--eval', imported], { cwd: directory }),
      run(process.execPath, ['--input-type=commonjs', '--eval', required], { cwd: directory }),
      run(process.execPath, ['--input-type=module', '--eval', same], { cwd: directory }),
    ]);
    assert.deepEqual(
      printed.map(({ stdout }) => stdout.trim()),
      ['hello hello', 'hello hello', 'true'],
    );
  } finally {
    await setWritable(directory, true);
  }
});

test('a strict TypeScript project compiles against the declarations without skipLibCheck', async () => {
  const { path: directory } = await createTempDirectory('kvorum-typescript-');
  await installPackage(directory, 'module', ['@types/node']);
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    module: 'nodenext',
    target: 'es2022',
    lib: ['es2022'],
    types: ['node'],
    noEmit: true,
    skipLibCheck: false,
  };
  await writeFile(join(directory, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const body = `
    const options: ClusterOptions = { members: 1 };
    export async function main(): Promise<string | undefined> {
      await using cluster = await startCluster(options);
      const found: KeyValue | undefined = await cluster.client().get('greeting');
      return found?.value;
    }`;
  const names = "{ type ClusterOptions, type KeyValue, startCluster } from 'kvorum'";
  await writeFile(join(directory, 'module.mts'), `import ${names};${body}`);
  await writeFile(join(directory, 'common.cts'), `import ${names};${body}`);
  const compiler = join(packageRoot, 'node_modules', 'typescript', 'bin', 'tsc');
  const { stdout } = await run(process.execPath, [compiler, '-p', directory]).catch(error => error);
  assert.equal(stdout, '');
});

test('jest runs a cluster in a CommonJS project', async t => {
  const jest = await requirePackage(t, 'jest', 'bin/jest.js');
  if (jest === undefined) return;
  const { path: directory } = await createTempDirectory('kvorum-jest-');
  await installPackage(directory, 'commonjs');
  await writeFile(
    join(directory, 'greeting.test.js'),
    `const { connect, startCluster, EtcdError } = require('kvorum');
    test('greets', async () => {
      const cluster = await startCluster({ members: 1 });
      const client = connect({ endpoints: cluster.endpoints });
      await client.put('greeting', 'hello');
      expect((await client.get('greeting')).value).toBe('hello');
      await expect(client.put('', 'x')).rejects.toThrow(EtcdError);
      client.close();
      await cluster.close();
    }, 120_000);`,
  );
  const { stderr } = await run(process.execPath, [jest, '--ci'], { cwd: directory }).catch(error => error);
  assert.match(stderr, /Tests: +1 passed, 1 total/);
});

/** A declaration file: the names that it declares, and the origin of the names that it imports. */
interface Declarations {
  readonly own: ReadonlyMap<string, string>;
  readonly imported: ReadonlyMap<string, readonly [module: string, name: string]>;
}

test('the package exports every type that a public signature refers to', async () => {
  const modules = new Map<string, Declarations>();
  const read = async (path: string): Promise<Declarations> => {
    const known = modules.get(path);
    if (known !== undefined) return known;
    const text = await readFile(join(packageRoot, 'dist', 'types', path), 'utf8');
    const declarations = parseDeclarations(path, text.replace(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, ''));
    modules.set(path, declarations);
    return declarations;
  };
  const find = async (path: string, name: string): Promise<string | undefined> => {
    const { own, imported } = await read(path);
    if (own.has(name)) return `${path} ${name}`;
    const from = imported.get(name);
    return from === undefined ? undefined : await find(...from);
  };
  const index = await read('index.d.ts');
  const names = [...index.imported.keys(), ...index.own.keys()];
  const exported = new Set(await Promise.all(names.map(name => find('index.d.ts', name))));
  assert.ok(exported.size > 40, 'too few declarations were parsed');
  const missing: string[] = [];
  for (const place of exported) {
    const [path, name] = (place as string).split(' ') as [string, string];
    const text = (await read(path)).own.get(name) as string;
    // An exported alias also exposes its target, which this loop visits later.
    const original = /^export type \w+ = (\w+);/.exec(text)?.[1];
    if (original !== undefined) exported.add(await find(path, original));
    const signatures = text.replace(/^.*\n/, '').replace(/^\s*(#|private |protected |static |constructor).*$/gm, '');
    // The symbol in a computed method name is a value, not a type.
    for (const word of new Set(signatures.replace(/\[\w+\]\(/g, '(').match(/\b[A-Z]\w+\b/g))) {
      const target = await find(path, word);
      if (target !== undefined && !exported.has(target)) missing.push(`${word}, used by ${name}`);
    }
  }
  assert.deepEqual(missing, []);
});

function parseDeclarations(path: string, text: string): Declarations {
  const imported = new Map<string, readonly [string, string]>();
  for (const [, list, from] of text.matchAll(/(?:import|export)\s+(?:type\s+)?\{([^}]*)\}\s*from\s*'(\.[^']+)'/g)) {
    const module = normalize(join(dirname(path), from as string)).replace(/\.js$/, '.d.ts');
    for (const part of (list as string).split(',').filter(item => item.trim() !== '')) {
      const [name, alias] = part
        .trim()
        .replace(/^type\s+/, '')
        .split(/\s+as\s+/) as [string, string?];
      imported.set(alias ?? name, [module, name]);
    }
  }
  const starts = [
    ...text.matchAll(/^(?:export )?(?:declare )?(?:abstract )?(?:interface|type|class|const|function) (\w+)/gm),
  ];
  const own = starts.map((start, at) => [start[1] as string, text.slice(start.index, starts[at + 1]?.index)] as const);
  return { own: new Map(own), imported };
}

/** Sets the write permission of all directories below `directory`. */
async function setWritable(directory: string, writable: boolean): Promise<void> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  for (const entry of entries.filter(each => each.isDirectory())) {
    await chmod(join(entry.parentPath, entry.name), writable ? 0o755 : 0o555);
  }
}
