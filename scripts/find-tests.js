/**
 * Finds the tests of a file or folder. Paths are relative to the repository, with forward slashes.
 *
 * Most tests are named after the code that they test, so the search uses names. It tries the path and then its parent
 * folders, until it has a test that needs only npm. For src/client/watch/liveness.ts, it tries:
 *
 *     test/client/watch/liveness*     test/client/watch*     test/client*
 *
 * Imports alone would not do: most tests reach the code through the package's bundles, a thread or a child process.
 */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { listFiles, ROOT } from './transpile.js';

/**
 * The paths, without an extension, whose tests have other names. The names are below test/, without a tier's prefix.
 * @type {Readonly<Record<string, readonly string[]>>}
 */
export const OTHER_NAMES = {
  CHANGELOG: ['docs'],
  CONTRIBUTING: ['docs'],
  README: ['docs'],
  build: ['package'],
  examples: ['docs', 'package', 'pool'],
  image: ['cli/image'],
  'package-lock': ['package', 'end-to-end'],
  'scripts/build': ['package', 'end-to-end'],
  'scripts/dashboards': ['dashboards'],
  'scripts/docs': ['docs'],
  'scripts/kubernetes-schema': ['kubernetes/values'],
  'src/cli/args': ['cli/flags', 'cli/global-flags', 'cli/help', 'cli/parse', 'cli/etcd'],
  'src/cli/dashboards': ['dashboards', 'cli/server'],
  'src/cli/exec/chaos': ['cli/chaos'],
  'src/cli/fixture': ['pool'],
  'src/cli/lab': ['lab'],
  'src/cli/pool': ['pool'],
  'src/cli/trace': ['cli/status'],
  'src/client/lease': ['client/keep-alive', 'simulator/client/leases'],
  'src/client/recipes': ['client/lock', 'client/ownership', 'simulator/client'],
  'src/client/remote': ['client', 'simulator/client'],
  'src/client/retry': ['client', 'simulator/client'],
  'src/client/watch': ['simulator/client/watches'],
  'src/entry': ['package', 'end-to-end'],
  'src/host/config': ['host/options', 'host/schema', 'cli/flags'],
  'src/host/output': ['cli/output-files'],
  'src/index': ['package', 'end-to-end'],
  'src/key-file/format': ['key-file'],
  'src/load': ['interop/load', 'cli/bench'],
  'src/loader': ['startup', 'end-to-end'],
  'src/member/checkpoints': ['host/controls'],
  'src/simulator/node': ['simulator/real-io', 'simulator/simulate'],
  'src/tasks': ['host/auth', 'host/cluster/damaged-members', 'host/data', 'host/tls', 'cli/snapshot'],
  'src/tsconfig': ['package'],
  workers: ['guard', 'end-to-end'],
};

const MODULES = listFiles('test').filter(path => path.endsWith('.ts'));
const TESTS = MODULES.filter(isTest).map(path => ({
  path,
  name: path.replace(/\/(long-|system-)?(random-)?/g, '/').slice('test/'.length, -'.test.ts'.length),
}));
/** @type {Map<string, string[]> | undefined} */
let importersByPath;

/** @param {string} path */
export function isTest(path) {
  return path.startsWith('test/') && path.endsWith('.test.ts');
}

/** @param {string} test */
export function isIntegrationTest(test) {
  return posix.basename(test).startsWith('long');
}

/**
 * Returns the tests of a path, in all tiers. The path may have been deleted.
 * @param {string} path
 * @returns {string[]}
 */
export function findTests(path) {
  const contained = TESTS.map(test => test.path).filter(test => `${test}/`.startsWith(`${path}/`));
  if (contained.length > 0 || isTest(path)) return contained;
  if (path === 'src') return findTests('test');
  const users = path.startsWith('test/') ? listUsers(path) : [];
  if (users.length > 0) return users;
  const stem = posix.join(posix.dirname(path), posix.parse(path).name);
  const found = listScopeTests(stem);
  if (!found.every(isIntegrationTest)) return [...new Set(found)];
  for (let folder = posix.dirname(path); folder !== posix.dirname(folder) && found.every(isIntegrationTest); ) {
    found.push(...listScopeTests(folder));
    folder = posix.dirname(folder);
  }
  // A file without a test of its own may also be tested in another folder.
  return [...new Set([...found, ...listImporters(path).filter(isTest)])];
}

/**
 * Returns the tests that have a name such as `client/watch`, or continue it with a hyphen or a slash.
 * @param {string} wanted
 */
export function listNamedTests(wanted) {
  const isNamed = (/** @type {string} */ name) => `${name}/`.startsWith(`${wanted}/`) || name.startsWith(`${wanted}-`);
  return TESTS.filter(({ name }) => isNamed(name)).map(({ path }) => path);
}

/** @param {string} scope - A folder, or a file without its extension. */
function listScopeTests(scope) {
  return [scope.replace(/^(src|test)\//, ''), ...(OTHER_NAMES[scope] ?? [])].flatMap(listNamedTests);
}

/**
 * Returns the tests that import a helper, directly or through other helpers.
 * @param {string} helper
 */
function listUsers(helper) {
  const reached = new Set([helper]);
  for (const path of reached) for (const importer of listImporters(path)) reached.add(importer);
  return [...reached].filter(isTest);
}

/**
 * Returns the modules in test/ that name a file. The first call reads all modules, which most searches do not need.
 * @param {string} path
 */
function listImporters(path) {
  importersByPath ??= readImporters();
  return importersByPath.get(path) ?? [];
}

/** Maps each file to the modules in test/ that name it by a relative path, as an import or as a program to run. */
function readImporters() {
  /** @type {Map<string, string[]>} */
  const importers = new Map();
  for (const path of MODULES) {
    for (const [, stem] of readFileSync(join(ROOT, path), 'utf8').matchAll(/'([\w./-]+)\.js'/g)) {
      const imported = posix.join(path, '..', `${stem}.ts`);
      importers.set(imported, [...(importers.get(imported) ?? []), path]);
    }
  }
  return importers;
}
