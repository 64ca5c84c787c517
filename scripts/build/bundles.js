/**
 * Bundles the library, the commands, the fixtures and the threads with Rolldown.
 *
 * The format is CommonJS, so that `import`, `require` and CommonJS-only test runners share one copy of every class.
 * A dependency with a version range is loaded from node_modules. Every other package is bundled: the devDependencies,
 * and the dependencies that are pinned to one version, except for koffi.
 */
import { writeFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { build } from 'rolldown';
import { writeLicenses } from './licenses.js';
import {
  builtInsWithoutRequire,
  emptyPackages,
  realEtcdFromLibrary,
  realRandomInComlink,
  yamlWithoutDebugOutput,
} from './plugins.js';
import { isPinned, LIB, MANIFEST, ROOT, toProjectPath, WITH_SOURCE_MAPS } from './project.js';

/** @import { BuildOptions, OutputChunk } from 'rolldown' */

const EXTERNAL_PACKAGES = [
  ...Object.entries(MANIFEST.dependencies).flatMap(([name, range]) => (isPinned(range) ? [] : name)),
  // It finds its addon among its own dependencies.
  'koffi',
  ...Object.keys(MANIFEST.peerDependencies),
];

/** In Node.js 20, the contexts of vitest's vm pools lack these symbols. The compiled `using` has the same fallbacks. */
const DISPOSE_SYMBOLS = Object.fromEntries(
  ['Symbol.dispose', 'Symbol.asyncDispose'].map(name => [name, `${name} ?? Symbol.for('${name}')`]),
);

/**
 * The entries that may run in one thread. They share chunks, so the thread has one copy of each class and of all module
 * state. A key is a path in dist/lib.
 * @type {BuildOptions}
 */
const LIBRARY = {
  input: {
    'src/index': 'src/entry.ts',
    'src/kvorum-library.bundle': 'src/index.ts',
    'src/client/index': 'src/client/index.ts',
    'src/simulator/index': 'src/simulator/index.ts',
    'src/kubernetes/index': 'src/kubernetes/index.ts',
    'src/real-etcd/index': 'src/real-etcd/index.ts',
    'src/cli/main.bundle': 'src/cli/main.ts',
  },
  transform: {
    // jsdom lacks them, and pure code cannot import them.
    inject: { TextDecoder: ['node:util', 'TextDecoder'], TextEncoder: ['node:util', 'TextEncoder'] },
  },
  // Only the simulator imports the members' code here, and its disks are in memory.
  plugins: [emptyPackages('lmdb'), builtInsWithoutRequire, realRandomInComlink],
  output: {
    // jest-setup.ts loads src/chunks outside of jest's sandbox, but Kubernetes must read the sandbox's `process.env`.
    chunkFileNames: ({ moduleIds }) =>
      `src/${moduleIds.some(isKubernetesModule) ? 'kubernetes' : 'chunks'}/[name]-[hash].js`,
    // The client and its imports form one chunk, which a user's bundler may take in.
    codeSplitting: { groups: [{ name: 'client', test: id => toProjectPath(id) === 'src/client/index.ts' }] },
  },
};

/** @param {string} id */
function isKubernetesModule(id) {
  return toProjectPath(id).startsWith('src/kubernetes/');
}

/** @type {BuildOptions} */
const FIXTURES = {
  input: Object.fromEntries(
    ['index', 'playwright', 'jest-environment', 'jest-preset', 'jest-setup', 'jest-worker', 'jest-globals'].map(
      name => [`src/testing/${name}`, `src/testing/${name}.ts`],
    ),
  ),
  plugins: [realEtcdFromLibrary],
  output: { chunkFileNames: 'src/testing/[name]-[hash].js' },
};

/**
 * Returns the options for a bundle that shares no chunk. A thread starts fastest from one file.
 * @param {string} path - The path in dist/lib, without the extension.
 * @param {string} source
 * @param {BuildOptions['output']} [output]
 * @returns {BuildOptions}
 */
function singleFile(path, source, output) {
  return { input: { [path]: source }, output: { codeSplitting: false, ...output } };
}

const BUNDLES = [
  LIBRARY,
  FIXTURES,
  // vitest cannot be required.
  {
    ...singleFile('src/testing/vitest', 'src/testing/vitest.mts', { format: 'esm', entryFileNames: '[name].mjs' }),
    plugins: [realEtcdFromLibrary],
  },
  singleFile('src/cli/main', 'src/cli/entry.ts'),
  singleFile('src/cli/kvorum-etcd', 'src/cli/entry.ts'),
  singleFile('src/cli/worker.bundle', 'src/host/member/worker.ts'),
  singleFile('src/pino-pretty.bundle', 'pino-pretty'),
  singleFile('workers/member', 'src/loader/member-entry.ts'),
  // These globals are getters. Fake timers cannot replace them in a member's thread.
  singleFile('workers/member.bundle', 'workers/member.ts', { intro: 'const { Buffer, performance } = globalThis;' }),
  singleFile('workers/task', 'src/loader/task-entry.ts'),
  singleFile('workers/task.bundle', 'workers/task.ts'),
  singleFile('workers/file-lock', 'workers/file-lock.ts'),
  // It imports the user's module, which may be an ES module with a top-level await.
  singleFile('workers/script', 'workers/script.ts', { dynamicImportInCjs: true }),
  singleFile('workers/guard', 'src/guard/guard-entry.ts'),
  singleFile('workers/guarded', 'src/guard/guarded-entry.ts'),
];

/** @returns {Promise<string[]>} the files that went into the bundles */
export async function bundleAll() {
  const chunks = (await Promise.all(BUNDLES.map(bundle))).flat();
  // These entries have a file for `import` and one for `require`.
  const clientExports = chunks.find(({ name }) => name === 'src/client/index')?.exports;
  writeFileSync(join(LIB, 'src/client/index.mjs'), `export { ${clientExports?.join(', ')} } from './index.js';\n`);
  writeFileSync(join(LIB, 'src/testing/vitest.js'), "module.exports = require('./vitest.mjs');\n");
  const inputs = chunks.flatMap(({ moduleIds }) => moduleIds.filter(isAbsolute).map(toProjectPath));
  writeLicenses(LIB, inputs);
  return inputs;
}

/**
 * Writes one bundle, with the options that all have in common.
 * @param {BuildOptions} options
 * @returns {Promise<OutputChunk[]>}
 */
async function bundle({ plugins, transform, output, ...options }) {
  const result = await build({
    cwd: ROOT,
    platform: 'node',
    external: [...EXTERNAL_PACKAGES, 'kvorum', 'kvorum/kubernetes', /^\.\/\w+\.bundle\.js$/],
    makeAbsoluteExternalsRelative: false,
    resolve: { alias: { 'node-gyp-build-optional-packages': join(ROOT, 'src/loader/lmdb-addon.ts') } },
    transform: { target: 'node20.19', define: DISPOSE_SYMBOLS, ...transform },
    plugins: [
      plugins,
      yamlWithoutDebugOutput,
      // Code that never runs: lmdb's encoder, since the stores hold raw bytes, and the streams of pino-pretty.
      emptyPackages('msgpackr', 'pino-abstract-transport', 'sonic-boom', 'on-exit-leak-free', 'pump'),
    ],
    // ordered-binary, which lmdb imports, generates a function with `eval`.
    checks: { eval: false, bundlerTimings: false, pluginTimings: false },
    onLog: (level, log, handle) => handle(level === 'warn' ? 'error' : level, log),
    ...options,
    output: {
      dir: LIB,
      format: 'cjs',
      strict: true,
      esModule: true,
      exports: 'named',
      paths: { kvorum: '../index.js', 'kvorum/kubernetes': '../kubernetes/index.js' },
      // import() of CommonJS code fails in test runners with a module system of their own.
      dynamicImportInCjs: false,
      // V8 checks at each use that a top-level `const` or class is initialized.
      topLevelVar: true,
      comments: { legal: true, annotation: true, jsdoc: false },
      sourcemap: WITH_SOURCE_MAPS,
      sourcemapExcludeSources: true,
      ...output,
    },
  });
  return result.output.filter(file => file.type === 'chunk');
}
