/** Bundles programs that use the packed package with esbuild, webpack and Next.js, and runs the bundles. */
import assert from 'node:assert/strict';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, parse } from 'node:path';
import { after, test } from 'node:test';
import { build } from 'esbuild';
import { startCluster } from 'kvorum';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage, link } from '../support/installed-package.js';
import { requirePackage } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

/** What the error of a bundled `startCluster` recommends. The tests apply the same texts. */
const EXTERNAL_SETTINGS = {
  esbuild: '--external:kvorum',
  webpack: "externals: { kvorum: 'commonjs kvorum' }",
  next: "serverExternalPackages: ['kvorum']",
};

/** Uses both entries over TLS, and tries to start a cluster. */
const PROBE = `
  import * as library from 'kvorum';
  import { connect, EtcdError } from 'kvorum/client';
  export async function probe() {
    const options = JSON.parse(process.env.CONNECT_OPTIONS), values = [], codes = [];
    for (const client of [connect(options), library.connect(options)]) {
      await client.put('greeting', 'hello');
      values.push((await client.get('greeting')).value);
      codes.push(await client.put('', 'x').catch(error => [error.name, error.code].join()));
      client.close();
    }
    const start = await library.startCluster({ members: 1, logLevel: 'silent' }).then(
      cluster => cluster.close().then(() => ({ code: 'started' })),
      error => ({ code: error instanceof library.StartError && error.code, message: error.message }),
    );
    return { values, codes, isShared: EtcdError === library.EtcdError, start };
  }`;

const project = temporaryDirectory();
/** A directory from which no package can be resolved. */
const deployment = temporaryDirectory();
const cluster = await startCluster({ members: 1, tls: true, logLevel: 'silent' });
after(() => cluster.close());
await installPackage(project, 'module');
await writeFiles({
  'probe.js': PROBE,
  'main.js': "import { probe } from './probe.js'; probe().then(result => console.log(JSON.stringify(result)));",
  'required.cjs': "console.log(require('kvorum').connect === require('kvorum/client').connect);",
});

const { ca, cert, key } = cluster.tls ?? {};
const env = {
  CONNECT_OPTIONS: JSON.stringify({ endpoints: cluster.endpoints, tls: { ca, cert, key }, connectTimeoutMs: 120_000 }),
  NEXT_TELEMETRY_DISABLED: '1',
};

async function writeFiles(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(project, name)), { recursive: true });
    await writeFile(join(project, name), text);
  }
}

async function runNode(...args: readonly string[]): Promise<string> {
  return await readOutput(process.execPath, args, { cwd: project, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
}

/** Asserts that both clients worked, and returns the rest of the probe's result. */
function parseProbe(json: string): { isShared: boolean; start: { code: string; message?: string } } {
  const { values, codes, ...rest } = JSON.parse(json);
  assert.deepEqual({ values, codes }, { values: ['hello', 'hello'], codes: ['EtcdError,3', 'EtcdError,3'] });
  return rest;
}

function assertBundled(json: string, setting: string): void {
  const { isShared, start } = parseProbe(json);
  assert.ok(isShared, 'both entries must export the same classes');
  assert.equal(start.code, 'KVORUM_UNSUPPORTED_ENVIRONMENT');
  assert.ok(start.message?.includes(setting), start.message);
}

function assertExternal(json: string): void {
  assert.deepEqual(parseProbe(json).start, { code: 'started' });
}

const ESBUILD = { absWorkingDir: project, bundle: true, platform: 'node', logLevel: 'silent' } as const;

for (const format of ['esm', 'cjs'] as const) {
  for (const minify of [false, true]) {
    test(`esbuild, ${format}${minify ? ', minified' : ''}: the client runs, and startCluster fails`, async () => {
      const outfile = join(deployment, `main.${format === 'esm' ? 'mjs' : 'cjs'}`);
      const { warnings } = await build({ ...ESBUILD, entryPoints: ['main.js'], outfile, format, minify });
      assert.deepEqual(warnings, []);
      assertBundled(await runNode(outfile), EXTERNAL_SETTINGS.esbuild);
    });
  }
}

test('esbuild: a program that requires the entries bundles the client and no other package', async () => {
  const outfile = join(deployment, 'required.mjs');
  const { metafile } = await build({
    ...ESBUILD,
    entryPoints: ['required.cjs'],
    outfile,
    format: 'esm',
    metafile: true,
  });
  const files = Object.keys(metafile.inputs).map(path => path.replace(/.*\/kvorum\/dist\/lib\//, ''));
  assert.deepEqual(files.map(path => path.replace(/-[\w-]{8}\.js$/, '')).sort(), [
    'required.cjs',
    'src/chunks/client',
    'src/chunks/rolldown-runtime',
    'src/client/index.js',
    'src/index.js',
  ]);
  assert.equal(await runNode(outfile), 'true\n');
});

test('esbuild: startCluster works when kvorum is external', async () => {
  const outfile = join(project, 'external.mjs');
  const external = [EXTERNAL_SETTINGS.esbuild.replace('--external:', '')];
  await build({ ...ESBUILD, entryPoints: ['main.js'], outfile, format: 'esm', external });
  assertExternal(await runNode(outfile));
});

test('webpack: the client runs in a bundle, and startCluster works with the setting that its error names', async t => {
  const webpack = await requirePackage(t, 'webpack@5.114.3', 'lib/index.js');
  if (webpack === undefined) return;
  const outputs = [
    { path: deployment, filename: 'webpack.cjs' },
    { path: project, filename: 'webpack.cjs' },
  ].map(output => JSON.stringify(output));
  await writeFiles({
    'run-webpack.cjs': `const common = { mode: 'production', target: 'node', entry: './main.js' };
      require(${JSON.stringify(webpack)})([
        { ...common, output: ${outputs[0]} },
        { ...common, output: ${outputs[1]}, optimization: { minimize: false }, ${EXTERNAL_SETTINGS.webpack} },
      ], (error, stats) => {
        if (error || stats.hasErrors() || stats.hasWarnings()) console.log(error ?? stats.toString());
      });`,
  });
  assert.equal(await runNode('run-webpack.cjs'), '');
  assertBundled(await runNode(join(deployment, 'webpack.cjs')), EXTERNAL_SETTINGS.webpack);
  assertExternal(await runNode('webpack.cjs'));
});

test('Next.js: the client runs in a route, and startCluster works with the setting that its error names', async t => {
  const program = 'dist/bin/next';
  const next = await requirePackage(t, 'next@16.5.3', program);
  if (next === undefined) return;
  const modules = next.slice(0, -join('next', program).length);
  for (const name of ['next', 'react', 'react-dom'])
    await link(join(modules, name), join(project, 'node_modules', name));
  /** The build runs a static route and saves its response. */
  const buildRoute = async (setting: string): Promise<string> => {
    await writeFiles({
      'app/probe/route.js': `import { probe } from '../../probe.js';
        export const dynamic = 'force-static';
        export const GET = async () => Response.json(await probe());`,
      // Turbopack follows no link out of its root.
      'next.config.js': `export default {
        turbopack: { root: ${JSON.stringify(parse(project).root)} },
        staticPageGenerationTimeout: 1200,
        experimental: { cpus: 1, turbopackMinify: false },
        ${setting}
      };`,
    });
    await runNode(next, 'build');
    return await readFile(join(project, '.next/server/app/probe.body'), 'utf8');
  };
  assertBundled(await buildRoute(''), EXTERNAL_SETTINGS.next);
  assertExternal(await buildRoute(EXTERNAL_SETTINGS.next));
});
