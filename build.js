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
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const root = dirname(fileURLToPath(import.meta.url));
const library = join(root, 'dist', 'lib');
const types = join(root, 'dist', 'types');
/** Written last: a build that was broken off is made again. */
const stamp = join(library, 'package.json');

const entries = [
  'src/simulator/index',
  'src/cli/kvorum-etcd',
  'workers/task',
  ...['index', 'playwright', 'jest-preset', 'jest-setup', 'jest-worker', 'jest-globals'].map(
    name => `src/testing/${name}`,
  ),
];
/** What every start loads: these begin from bytecode (src/loader/code-cache.ts). */
const cachedEntries = ['src/index', 'src/cli/main', 'workers/member'];
/** Packages that come as ES modules only; test runners without these could not load them. */
const bundledPackages = ['comlink', 'jose'];

/** Test runners of users. */
const theirs = ['vitest', '@playwright/test'];

/** @returns {number} when the newest file in `path` was changed, in ms since 1970 */
function newest(path) {
  const status = statSync(path);
  if (!status.isDirectory()) return status.mtimeMs;
  return Math.max(status.mtimeMs, ...readdirSync(path).map(name => newest(join(path, name))));
}

function isCurrent() {
  const sources = ['src', 'workers', 'build.js', 'package.json', 'tsconfig.json'].map(name => newest(join(root, name)));
  const made = statSync(stamp, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return Math.max(...sources) < made;
}

/** @type {import('esbuild').Plugin} */
const modulePlaces = {
  name: 'module places',
  setup(builder) {
    builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const place = relative(root, path).split(sep).join('/').replace(/\.ts$/, '.js');
      const text = readFileSync(path, 'utf8').replaceAll('import.meta.url', `moduleUrl('${place}')`);
      return { contents: text, loader: 'ts' };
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

async function bundle(entry, output = entry) {
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const up = posix.relative(posix.dirname(output), '.');
  await build({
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
    plugins: [modulePlaces, oneLibrary],
    banner: {
      js: `'use strict'; const moduleUrl = place => require('node:url').pathToFileURL(require('node:path').join(__dirname, '${up}', place)).href;`,
    },
    sourcemap: 'linked',
    sourcesContent: false,
    legalComments: 'eof',
    logLevel: 'warning',
  });
}

async function bundleCached(entry) {
  await Promise.all([bundle(entry, `${entry}.bundle`), bundle('src/loader/entry', entry)]);
  // For an `import`, Node searches a CommonJS file for this list of its exports: in the bundle that took 0.1 s.
  const [exported = ''] = /^0 && \(module\.exports = [^;]*;\n/m.exec(readFileSync(bundleOf(entry), 'utf8')) ?? [];
  appendFileSync(join(library, `${entry}.js`), exported);
}

function bundleOf(entry) {
  return join(library, `${entry}.bundle.js`);
}

async function writeCodeCaches() {
  const entryPoints = [join(root, 'src/loader/code-cache.ts')];
  const { outputFiles } = await build({ entryPoints, format: 'esm', write: false });
  const { writeCodeCache } = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
  for (const entry of cachedEntries) await writeCodeCache(bundleOf(entry));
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
  const inputs = [...Object.keys(metafile.inputs), ...Object.values(pageFiles)];
  const packages = new Set(inputs.flatMap(path => /^node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []));
  const licences = [...packages].sort().map(name => {
    const text = readFileSync(join(root, 'node_modules', name, 'LICENSE'), 'utf8').trim();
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
  await Promise.all([...entries.map(entry => bundle(entry)), ...cachedEntries.map(bundleCached)]);
  await Promise.all([bundleForVitest(), bundlePage(), writeCodeCaches()]);
  // Links lead to them.
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  for (const file of Object.values(bin)) chmodSync(join(root, file), 0o755);
  const commonJs = `${JSON.stringify({ type: 'commonjs' })}\n`;
  writeFileSync(join(types, 'package.json'), commonJs);
  writeFileSync(stamp, commonJs);
}
