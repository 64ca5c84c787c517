/**
 * Bundles the library, the client, the commands, the threads, the simulator, Kubernetes and the fixtures.
 *
 * A thread that loads one file starts in half the time of one that loads two hundred. The format is CommonJS, so that
 * `import`, `require` and CommonJS-only test runners share one copy of every class.
 *
 * A dependency with a version range is loaded from node_modules. Every other package is bundled: the devDependencies,
 * and the dependencies that are pinned to one version.
 */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { build } from 'esbuild';
import { writeLicenses } from './licenses.js';
import {
  builtInsWithoutRequire,
  externalDecoder,
  externalKubernetesCommands,
  externalLibrary,
  externalYamlReader,
  hostFromCommand,
  hostFromLibrary,
  lmdbAddon,
  moduleUrls,
  simulatorImports,
  unusedPackages,
} from './plugins.js';
import { isPinned, LIB, MANIFEST, ROOT, WITH_SOURCE_MAPS } from './project.js';
import { createSharingPlugin, generateClientEntry, SHARED_TABLE_BANNER } from './shared-client.js';

/** @import { BuildOptions, Plugin } from 'esbuild' */

const EXTERNAL_PACKAGES = [
  ...Object.entries(MANIFEST.dependencies).flatMap(([name, range]) => (isPinned(range) ? [] : name)),
  ...Object.keys(MANIFEST.peerDependencies),
];
const FIXTURES = [
  'index',
  'playwright',
  'jest-environment',
  'jest-preset',
  'jest-setup',
  'jest-worker',
  'jest-globals',
];
/** src/entry.ts loads it. */
const LIBRARY_BUNDLE = 'src/kvorum-library.bundle';
const YAML_READER_BUNDLE = 'src/key-file/yaml-reader.bundle';
/** For code that runs in the user's thread. */
const BUNDLE_GLOBALS = ['src/runtime/bundle-globals.ts'];

/** @returns {Promise<string[]>} the files that went into the bundles */
export async function bundleAll() {
  const inputs = await Promise.all([
    bundleLibraryAndClient(),
    bundleModule('src/cli/entry', { output: 'src/cli/main' }),
    bundleModule('src/cli/main', {
      output: 'src/cli/main.bundle',
      plugins: [externalDecoder('../kubernetes/decoder.bundle.js'), externalKubernetesCommands],
    }),
    bundleModule('src/kubernetes/values/decoder', { output: 'src/kubernetes/decoder.bundle' }),
    bundleModule('src/key-file/format/yaml-reader', { output: YAML_READER_BUNDLE, inject: BUNDLE_GLOBALS }),
    bundleModule('src/cli/kubernetes/index', { output: 'src/cli/kubernetes.bundle', plugins: [hostFromCommand] }),
    bundleModule('src/cli/kvorum-etcd'),
    bundleModule('src/loader/member-entry', { output: 'workers/member' }),
    bundleModule('workers/member', {
      output: 'workers/member.bundle',
      // These globals are getters. Fake timers cannot replace them in a member's thread.
      banner: 'const { Buffer, performance } = globalThis;',
    }),
    bundleModule('src/loader/task-entry', { output: 'workers/task' }),
    bundleModule('workers/task', { output: 'workers/task.bundle' }),
    bundleModule('src/guard/guard-entry', { output: 'workers/guard' }),
    bundleModule('src/guard/guarded-entry', { output: 'workers/guarded' }),
    bundleModule('src/simulator/index', {
      // jsdom lacks them.
      banner: "const { TextDecoder, TextEncoder } = require('node:util');",
      plugins: [simulatorImports],
    }),
    bundleModule('src/kubernetes/index', { plugins: [hostFromLibrary], inject: BUNDLE_GLOBALS }),
    ...FIXTURES.map(name => bundleModule(`src/testing/${name}`)),
    bundleVitestFixtures(),
  ]);
  writeLicenses(LIB, inputs.flat());
  return inputs.flat();
}

/**
 * @param {string} output - The path in dist/lib.
 * @param {BuildOptions} options
 * @returns {Promise<string[]>} the files that went into the bundle
 */
async function bundle(output, options) {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    outfile: join(LIB, output),
    bundle: true,
    platform: 'node',
    target: 'node20.19',
    format: 'cjs',
    // import() of CommonJS code fails in test runners with a module system of their own.
    supported: { 'dynamic-import': false },
    external: [...EXTERNAL_PACKAGES, './main.js', '*.bundle.js'],
    sourcemap: WITH_SOURCE_MAPS,
    sourcesContent: false,
    legalComments: 'eof',
    logLevel: 'warning',
    // The entry shims set `module.exports`. A bundle without `moduleUrls` has no `import.meta`.
    logOverride: { 'commonjs-variable-in-esm': 'silent', 'empty-import-meta': 'error' },
    ...options,
    metafile: true,
  });
  return Object.keys(metafile.inputs);
}

/**
 * Bundles a module that runs from the installed package.
 * @param {string} entry - The source file, without its extension.
 * @param {{ output?: string, banner?: string, plugins?: Plugin[], inject?: string[] }} options
 */
function bundleModule(entry, { output = entry, banner = '', plugins = [], inject = [] } = {}) {
  const up = posix.relative(posix.dirname(output), '.');
  const moduleUrl = `const moduleUrl = path => require('node:url').pathToFileURL(require('node:path').join(__dirname, '${up}', path)).href;`;
  return bundle(`${output}.js`, {
    entryPoints: [`${entry}.ts`],
    inject,
    plugins: [
      ...plugins,
      moduleUrls,
      externalLibrary,
      externalYamlReader(`${up}/${YAML_READER_BUNDLE}.js`),
      lmdbAddon,
      unusedPackages,
    ],
    banner: { js: `'use strict'; ${banner} ${moduleUrl}` },
  });
}

/** A user's bundler may take in the client and the library's entry shim, so those two refer to no path. */
async function bundleLibraryAndClient() {
  const sharing = await createSharingPlugin();
  const banner = SHARED_TABLE_BANNER;
  const inputs = await Promise.all([
    bundleModule('src/index', { output: LIBRARY_BUNDLE, banner, plugins: [sharing], inject: BUNDLE_GLOBALS }),
    bundle('src/index.js', {
      entryPoints: ['src/entry.ts'],
      banner: { js: `'use strict'; ${banner}` },
      plugins: [sharing],
      external: ['./client/index.js'],
    }),
  ]);
  const library = readOutput(`${LIBRARY_BUNDLE}.js`);
  const clientInputs = await bundle('src/client/index.js', {
    stdin: { contents: generateClientEntry(library + readOutput('src/index.js')), resolveDir: ROOT },
    inject: BUNDLE_GLOBALS,
    plugins: [builtInsWithoutRequire],
    banner: { js: "'use strict';" },
  });
  // On `import`, Node scans a CommonJS file for its exports, and the shim's own code does not show them.
  appendFileSync(join(LIB, 'src/index.js'), `0 && (module.exports = { ${listExports(library)} });\n`);
  const clientExports = listExports(readOutput('src/client/index.js'));
  writeFileSync(join(LIB, 'src/client/index.mjs'), `export { ${clientExports} } from './interop.js';\n`);
  // vitest evaluates each imported file of a linked package itself. Only `require` reaches the copy that the library has.
  writeFileSync(join(LIB, 'src/client/interop.js'), "module.exports = require('./index.js');\n");
  return [...inputs.flat(), ...clientInputs];
}

/** vitest cannot be required, so its fixtures are an ES module. */
async function bundleVitestFixtures() {
  const options = { entryPoints: ['src/testing/vitest.mts'], plugins: [externalLibrary] };
  const inputs = await bundle('src/testing/vitest.mjs', { ...options, format: 'esm', supported: {} });
  writeFileSync(join(LIB, 'src/testing/vitest.js'), "module.exports = require('./vitest.mjs');\n");
  return inputs;
}

/** @param {string} output */
function readOutput(output) {
  return readFileSync(join(LIB, output), 'utf8');
}

/**
 * Returns the exports of a CommonJS bundle, separated by commas, from the annotation that esbuild adds for Node.
 * @param {string} code
 */
function listExports(code) {
  const names = /^0 && \(module\.exports = \{([^}]*)\}/m.exec(code)?.[1];
  if (names === undefined) throw new Error("cannot find esbuild's list of exports in a bundle");
  return names.trim().replace(/\s+/g, ' ');
}
