/**
 * Makes what the package ships: one CommonJS file each for the library, the command, a member's thread and a task's
 * thread in dist/lib, the console's page in dist/lib/console, and declarations in dist/types. Does nothing when all are
 * newer than their sources.
 *
 *     node build.js
 *
 * A thread that loads one file starts in half the time of one that loads two hundred. CommonJS, because `import` and
 * `require` (and test runners that know only that) then share one copy of every class. `tsc` builds the same sources
 * file by file into dist, for tests of single parts.
 *
 * A bundled module keeps the place that it has as a file of its own, less the folder: `import.meta.url` in
 * src/host/x.ts is dist/lib/src/host/x.js, so what it looks for beside itself is the bundled neighbour.
 */
import { execFileSync, spawnSync } from 'node:child_process';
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
/** Gets its time last: a build that was broken off is made again. */
const stamp = join(library, 'package.json');

const entries = [
  'src/cli/kvorum-etcd',
  'workers/task',
  ...['index', 'playwright', 'jest-environment', 'jest-preset', 'jest-setup', 'jest-worker', 'jest-globals'].map(
    name => `src/testing/${name}`,
  ),
];
/** What every start loads begins from bytecode (src/loader/code-cache.ts). A small file stands in the place of each. */
const standIns = {
  'src/index': 'src/loader/library-entry',
  'src/cli/main': 'src/cli/entry',
  'workers/member': 'src/loader/member-entry',
};
const cachedEntries = Object.keys(standIns);
const WARM_UP_TIMEOUT_MS = 120_000;
/**
 * comlink and jose come as ES modules only, which some test runners cannot load. lmdb and pino are some thirty files that
 * every start would have to find and compile.
 */
const bundledPackages = ['comlink', 'jose', 'lmdb', 'pino'];

/** Test runners of users. */
const theirs = ['vitest', '@playwright/test'];

/** @returns {number} when the newest file in `path` was changed, in ms since 1970 */
function newest(path) {
  const status = statSync(path);
  if (!status.isDirectory()) return status.mtimeMs;
  return Math.max(status.mtimeMs, ...readdirSync(path).map(name => newest(join(path, name))));
}

function isCurrent() {
  const inputs = ['src', 'workers', 'scripts/code-cache', 'build.js', 'package.json', 'tsconfig.json'];
  const sources = inputs.map(name => newest(join(root, name)));
  const made = statSync(stamp, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return Math.max(...sources) < made;
}

/** @type {import('esbuild').Plugin} */
const modulePlaces = {
  name: 'module places',
  setup(builder) {
    builder.onLoad({ filter: /\.ts$|[\\/]lmdb[\\/][\w-]+\.js$/ }, ({ path }) => {
      const place = relative(root, path).split(sep).join('/').replace(/\.ts$/, '.js');
      const text = readFileSync(path, 'utf8').replaceAll('import.meta.url', `moduleUrl('${place}')`);
      return { contents: text, loader: 'default' };
    });
  },
};

/**
 * What is built for test runners uses the library's own file: of its classes there is to be one copy.
 * @type {import('esbuild').Plugin}
 */
const oneLibrary = {
  name: 'one library',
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
 * lmdb gets its addon from src/loader/lmdb-addon.ts, and does without msgpackr: stores hold bytes.
 * @type {import('esbuild').Plugin}
 */
const lightLmdb = {
  name: 'light lmdb',
  setup(builder) {
    const addonLoader = join(root, 'src/loader/lmdb-addon.ts');
    builder.onResolve({ filter: /^node-gyp-build-optional-packages$/ }, () => ({ path: addonLoader }));
    builder.onResolve({ filter: /^msgpackr$/ }, ({ path }) => ({ path, namespace: 'left-out' }));
    builder.onLoad({ filter: /./, namespace: 'left-out' }, () => ({ contents: 'export const Encoder = undefined;' }));
  },
};

/**
 * For the warm-up run: the small entries record bytecode instead of reading it.
 * @type {import('esbuild').Plugin}
 */
const recording = {
  name: 'recording',
  setup(builder) {
    const path = join(root, 'scripts/code-cache/recording.ts');
    builder.onResolve({ filter: /\/code-cache\.js$/ }, ({ importer }) => (importer === path ? undefined : { path }));
  },
};

/** Declarations that take the place of globals in a bundle. */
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
    external: [...Object.keys(dependencies).filter(name => !bundledPackages.includes(name)), './main.js', ...theirs],
    inject: entry === 'src/index' ? ['src/runtime/bundle-globals.ts'] : [],
    plugins: [modulePlaces, oneLibrary, lightLmdb, ...morePlugins],
    banner: {
      js: `'use strict'; ${fixedGlobals}const moduleUrl = place => require('node:url').pathToFileURL(require('node:path').join(__dirname, '${up}', place)).href;`,
    },
    sourcemap: 'linked',
    sourcesContent: false,
    legalComments: 'eof',
    metafile: true,
    logLevel: 'warning',
  });
  return Object.keys(metafile.inputs);
}

async function bundleCached(entry) {
  const inputs = await bundle(entry, `${entry}.bundle`);
  // One character beyond ASCII, in a comment or a pattern, makes every thread decode the whole file.
  const escaped = character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const code = readFileSync(bundleOf(entry), 'utf8').replace(/[\u0080-\uffff]/g, escaped);
  // The code becomes the body of a function.
  writeFileSync(bundleOf(entry), code.replace(/^#!/, '//'));
  return inputs;
}

async function bundleStandIn(entry) {
  await bundle(standIns[entry], entry);
  // For an `import`, Node searches a CommonJS file for this list of its exports: in the bundle that took 0.1 s.
  const [exported = ''] = /^0 && \(module\.exports = [^;]*;\n/m.exec(readFileSync(bundleOf(entry), 'utf8')) ?? [];
  appendFileSync(join(library, `${entry}.js`), exported);
}

function bundleOf(entry) {
  return join(library, `${entry}.bundle.js`);
}

/** Runs a cluster for a second, which leaves the bytecode behind. A machine on which none starts gets a package without. */
async function warmUp() {
  // The program loads the library and the CLI by relative paths.
  const program = 'src/warm-up/main';
  await Promise.all([
    bundle('scripts/code-cache/warm-up', program),
    ...cachedEntries.map(entry => bundle(standIns[entry], entry, [recording])),
  ]);
  // Settings of Node and of etcd would change what runs, or how.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(NODE|ETCD|KVORUM)_/.test(name)));
  const options = { env, encoding: 'utf8', timeout: WARM_UP_TIMEOUT_MS };
  const { status, stderr } = spawnSync(process.execPath, [join(library, `${program}.js`)], options);
  if (status !== 0) console.warn(`no cluster ran during the build, so starts may take longer:\n${stderr}`);
  rmSync(join(library, dirname(program)), { recursive: true });
}

/** vitest cannot be required. */
async function bundleForVitest() {
  await build({
    absWorkingDir: root,
    entryPoints: ['src/testing/vitest.mts'],
    outfile: join(library, 'src/testing/vitest.mjs'),
    bundle: true,
    platform: 'node',
    target: 'node20.19',
    format: 'esm',
    external: theirs,
    plugins: [oneLibrary],
    logLevel: 'warning',
  });
}

/** What stands beside the page's code, and where it comes from. */
const pageFiles = {
  'index.html': 'src/console/index.html',
  'icon.svg': 'src/console/icon.svg',
  'text.woff2': fontOf('atkinson-hyperlegible-next'),
  'mono.woff2': fontOf('atkinson-hyperlegible-mono'),
};

function fontOf(name) {
  return `node_modules/@fontsource-variable/${name}/files/${name}-latin-wght-normal.woff2`;
}

/** The console: a page of ES modules, a view each, with the licences of all that is in them. */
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
  writeLicences(folder, [...Object.keys(metafile.inputs), ...Object.values(pageFiles)]);
}

/** Writes licences.txt, of the packages that the files `inputs` belong to. */
function writeLicences(folder, inputs) {
  const packages = new Set(inputs.flatMap(path => /^node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []));
  const licences = [...packages].sort().map(name => {
    const home = join(root, 'node_modules', name);
    const file = readdirSync(home).find(entry => /^licen[cs]e/i.test(entry));
    const read = entry => readFileSync(join(home, entry), 'utf8').trim();
    const text = file === undefined ? JSON.parse(read('package.json')).license : read(file);
    return `${name}\n\n${text}\n`;
  });
  writeFileSync(join(folder, 'licences.txt'), licences.join(`\n${'-'.repeat(80)}\n\n`));
}

if (!isCurrent()) {
  for (const folder of [library, types]) rmSync(folder, { recursive: true, force: true });
  const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
  for (const project of ['src', 'src/console']) {
    execFileSync(process.execPath, [compiler, '-p', join(root, project)], { stdio: 'inherit' });
  }
  const inputs = await Promise.all([
    ...entries.map(entry => bundle(entry)),
    ...cachedEntries.map(bundleCached),
    bundle('src/simulator/index', undefined, [simulatorImports]),
  ]);
  writeLicences(library, inputs.flat());
  const commonJs = `${JSON.stringify({ type: 'commonjs' })}\n`;
  for (const folder of [library, types]) writeFileSync(join(folder, 'package.json'), commonJs);
  utimesSync(stamp, 0, 0);
  await warmUp();
  await Promise.all([bundleForVitest(), bundlePage(), ...cachedEntries.map(bundleStandIn)]);
  // Links lead to them.
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  for (const file of Object.values(bin)) chmodSync(join(root, file), 0o755);
  utimesSync(stamp, new Date(), new Date());
}
