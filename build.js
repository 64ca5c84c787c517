/**
 * Builds the files that the package ships: CommonJS bundles of the library, the CLI, the member thread and the task
 * thread in dist/lib, the console in dist/lib/console, and declarations in dist/types. Does nothing if the output is
 * newer than all sources.
 *
 *     node build.js
 *
 * A thread that loads one file starts in half the time of one that loads two hundred. The format is CommonJS, so that
 * `import`, `require` and CommonJS-only test runners share one copy of every class. For unit tests, `tsc` also compiles
 * the sources file by file into dist.
 *
 * A bundled module keeps its path, relative to dist/lib: `import.meta.url` in src/host/x.ts becomes
 * dist/lib/src/host/x.js, so relative URLs resolve to other bundles.
 */
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const root = dirname(fileURLToPath(import.meta.url));
const library = join(root, 'dist', 'lib');
const types = join(root, 'dist', 'types');
/** Marker file whose mtime is set last, so that an interrupted build is detected and repeated. */
const marker = join(library, 'package.json');

const ENTRIES = [
  'src/cli/kvorum-etcd',
  'workers/task',
  ...['index', 'playwright', 'jest-environment', 'jest-preset', 'jest-setup', 'jest-worker', 'jest-globals'].map(
    name => `src/testing/${name}`,
  ),
];
/** The bundles that are loaded through an entry shim. */
const ENTRY_SHIMS = {
  'src/index': 'src/loader/library-entry',
  'src/cli/main': 'src/cli/entry',
  'workers/member': 'src/loader/member-entry',
};
const shimmedEntries = Object.keys(ENTRY_SHIMS);
/**
 * comlink and jose are ESM-only, which some test runners cannot load. lmdb and pino consist of about 30 files that
 * every start would otherwise have to resolve and compile.
 */
const BUNDLED_PACKAGES = ['comlink', 'jose', 'lmdb', 'pino'];

/** Test runners, which the user installs. */
const TEST_RUNNERS = ['vitest', '@playwright/test'];

/** @returns {number} the latest mtime of `path` or any file below it, in ms since 1970 */
function latestMtime(path) {
  const status = statSync(path);
  if (!status.isDirectory()) return status.mtimeMs;
  return Math.max(status.mtimeMs, ...readdirSync(path).map(name => latestMtime(join(path, name))));
}

function isCurrent() {
  const inputs = ['src', 'workers', 'build.js', 'package.json', 'tsconfig.json'];
  const sources = inputs.map(name => latestMtime(join(root, name)));
  const made = statSync(marker, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return Math.max(...sources) < made;
}

/** @type {import('esbuild').Plugin} */
const moduleUrls = {
  name: 'module URLs',
  setup(builder) {
    builder.onLoad({ filter: /\.ts$|[\\/]lmdb[\\/][\w-]+\.js$/ }, ({ path }) => {
      const modulePath = relative(root, path).split(sep).join('/').replace(/\.ts$/, '.js');
      const text = readFileSync(path, 'utf8').replaceAll('import.meta.url', `moduleUrl('${modulePath}')`);
      return { contents: text, loader: 'default' };
    });
  },
};

/**
 * Makes the test runner bundles import the library's bundle, so that there is one copy of each class.
 * @type {import('esbuild').Plugin}
 */
const sharedLibrary = {
  name: 'shared library',
  setup(builder) {
    builder.onResolve({ filter: /^kvorum$/ }, () => ({ path: '../index.js', external: true }));
  },
};

/**
 * The simulator takes src/internal.ts from the library's bundle. It needs no lmdb, because its disks are in memory.
 * @type {import('esbuild').Plugin}
 */
const simulatorImports = {
  name: 'simulator imports',
  setup(builder) {
    const internal = "module.exports = require('kvorum').startCluster[Symbol.for('kvorum.internal')]();";
    builder.onResolve({ filter: /^(\.\.\/)+internal\.js$/ }, () => ({ path: 'internal', namespace: 'simulator' }));
    builder.onResolve({ filter: /^lmdb$/ }, ({ path }) => ({ path, namespace: 'simulator' }));
    builder.onLoad({ filter: /./, namespace: 'simulator' }, ({ path }) => ({
      contents: path === 'internal' ? internal : 'module.exports = {};',
    }));
  },
};

/**
 * Makes lmdb load its addon through src/loader/lmdb-addon.ts. Omits msgpackr, because the stores hold raw bytes.
 * @type {import('esbuild').Plugin}
 */
const slimLmdb = {
  name: 'slim lmdb',
  setup(builder) {
    const addonLoader = join(root, 'src/loader/lmdb-addon.ts');
    builder.onResolve({ filter: /^node-gyp-build-optional-packages$/ }, () => ({ path: addonLoader }));
    builder.onResolve({ filter: /^msgpackr$/ }, ({ path }) => ({ path, namespace: 'left-out' }));
    builder.onLoad({ filter: /./, namespace: 'left-out' }, () => ({ contents: 'export const Encoder = undefined;' }));
  },
};

/** Declarations that shadow globals in a bundle. */
const FIXED_GLOBALS = {
  // These globals are getters. Fake timers cannot replace them in a member's thread.
  'workers/member': 'const { Buffer, performance } = globalThis; ',
  // jsdom lacks them.
  'src/simulator/index': "const { TextDecoder, TextEncoder } = require('node:util'); ",
};

/** @returns {Promise<string[]>} the paths of all files that went into the bundle */
async function bundle(entry, output = entry, morePlugins = []) {
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const up = posix.relative(posix.dirname(output), '.');
  const fixedGlobals = FIXED_GLOBALS[entry] ?? '';
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [`${entry}.ts`],
    outfile: join(library, `${output}.js`),
    bundle: true,
    platform: 'node',
    target: 'node20.19',
    format: 'cjs',
    // import() of CommonJS code fails in test runners with a module system of their own.
    supported: { 'dynamic-import': false },
    external: [
      ...Object.keys(dependencies).filter(name => !BUNDLED_PACKAGES.includes(name)),
      './main.js',
      '*.bundle.js',
      ...TEST_RUNNERS,
    ],
    inject: entry === 'src/index' ? ['src/runtime/bundle-globals.ts'] : [],
    plugins: [moduleUrls, sharedLibrary, slimLmdb, ...morePlugins],
    banner: {
      js: `'use strict'; ${fixedGlobals}const moduleUrl = place => require('node:url').pathToFileURL(require('node:path').join(__dirname, '${up}', place)).href;`,
    },
    sourcemap: 'linked',
    sourcesContent: false,
    legalComments: 'eof',
    metafile: true,
    logLevel: 'warning',
    logOverride: { 'commonjs-variable-in-esm': 'silent' },
  });
  return Object.keys(metafile.inputs);
}

async function bundleShim(entry) {
  await bundle(ENTRY_SHIMS[entry], entry);
  // On `import`, Node scans a CommonJS file for this list of exports. Scanning the whole bundle would take 0.1 s.
  const [exported = ''] = /^0 && \(module\.exports = [^;]*;\n/m.exec(readFileSync(bundleOf(entry), 'utf8')) ?? [];
  appendFileSync(join(library, `${entry}.js`), exported);
}

function bundleOf(entry) {
  return join(library, `${entry}.bundle.js`);
}

/** Builds the vitest entry as an ES module, because vitest cannot be required. */
async function bundleForVitest() {
  await build({
    absWorkingDir: root,
    entryPoints: ['src/testing/vitest.mts'],
    outfile: join(library, 'src/testing/vitest.mjs'),
    bundle: true,
    platform: 'node',
    target: 'node20.19',
    format: 'esm',
    external: TEST_RUNNERS,
    plugins: [sharedLibrary],
    logLevel: 'warning',
  });
}

/** The console's static files, with their sources. */
const pageFiles = {
  'index.html': 'src/console/index.html',
  'icon.svg': 'src/console/icon.svg',
  'text.woff2': fontOf('atkinson-hyperlegible-next'),
  'mono.woff2': fontOf('atkinson-hyperlegible-mono'),
};

function fontOf(name) {
  return `node_modules/@fontsource-variable/${name}/files/${name}-latin-wght-normal.woff2`;
}

/** Builds the console as ES modules, one per view, with the licenses of the bundled packages. */
async function bundlePage() {
  const folder = join(library, 'console');
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/console/main.tsx', 'src/console/style.css'],
    outdir: folder,
    chunkNames: '[name]-[hash]',
    bundle: true,
    splitting: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    external: ['*.woff2'],
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  });
  for (const [name, source] of Object.entries(pageFiles)) copyFileSync(join(root, source), join(folder, name));
  writeLicenses(folder, [...Object.keys(metafile.inputs), ...Object.values(pageFiles)]);
}

/** Writes licences.txt with the licenses of the packages that `inputs` belong to. */
function writeLicenses(folder, inputs) {
  const packages = new Set(inputs.flatMap(path => /^node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []));
  const licenses = [...packages].sort().map(name => {
    const home = join(root, 'node_modules', name);
    const file = readdirSync(home).find(entry => /^licen[cs]e/i.test(entry));
    const read = entry => readFileSync(join(home, entry), 'utf8').trim();
    const text = file === undefined ? JSON.parse(read('package.json')).license : read(file);
    return `${name}\n\n${text}\n`;
  });
  writeFileSync(join(folder, 'licences.txt'), licenses.join(`\n${'-'.repeat(80)}\n\n`));
}

if (!isCurrent()) {
  for (const folder of [library, types]) rmSync(folder, { recursive: true, force: true });
  const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
  execFileSync(process.execPath, [compiler, '-p', join(root, 'src'), '--noCheck'], { stdio: 'inherit' });
  const inputs = await Promise.all([
    ...ENTRIES.map(entry => bundle(entry)),
    ...shimmedEntries.map(entry => bundle(entry, `${entry}.bundle`)),
    bundle('src/simulator/index', undefined, [simulatorImports]),
  ]);
  writeLicenses(library, inputs.flat());
  const commonJs = `${JSON.stringify({ type: 'commonjs' })}\n`;
  for (const folder of [library, types]) writeFileSync(join(folder, 'package.json'), commonJs);
  utimesSync(marker, 0, 0);
  await Promise.all([bundleForVitest(), bundlePage(), ...shimmedEntries.map(bundleShim)]);
  // Package managers link to these files, so they must be executable.
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  for (const file of Object.values(bin)) chmodSync(join(root, file), 0o755);
  utimesSync(marker, new Date(), new Date());
}
