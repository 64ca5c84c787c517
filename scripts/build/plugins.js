/** The Rolldown plugins, which replace imported modules and globals. */
import { join } from 'node:path';
import { transform } from 'rolldown/utils';
import { ROOT, toProjectPath } from './project.js';

/** @import { Plugin } from 'rolldown' */

/** The folders from which `kvorum/client` takes its modules. */
const CLIENT_FOLDERS = /^src\/(client|wire|runtime|base)\//;

/**
 * Returns a plugin that replaces packages with empty modules.
 * @param {string[]} names
 * @returns {Plugin}
 */
export function emptyPackages(...names) {
  return {
    name: 'empty-packages',
    resolveId: { filter: { id: new RegExp(`^(${names.join('|')})$`) }, handler: name => `\0empty:${name}` },
    load: { filter: { id: /^\0empty:/ }, handler: () => 'module.exports = {};' },
  };
}

/**
 * Makes the client load Node's modules without `require`, which does not exist once a user's bundler has put the code
 * in an ES module.
 * @type {Plugin}
 */
export const builtInsWithoutRequire = {
  name: 'built-ins-without-require',
  resolveId: {
    filter: { id: /^node:/ },
    handler: (name, importer = '') => (CLIENT_FOLDERS.test(toProjectPath(importer)) ? `\0${name}` : undefined),
  },
  load: { filter: { id: /^\0node:/ }, handler: id => `module.exports = process.getBuiltinModule('${id.slice(1)}');` },
};

/**
 * Gives comlink the real `Math.random`, from which it makes its message ids, even if a test stubs that function.
 * @type {Plugin}
 */
export const realRandomInComlink = {
  name: 'real-random-in-comlink',
  transform: {
    filter: { id: /node_modules[\\/]comlink[\\/]/ },
    async handler(source, id) {
      const random = join(ROOT, 'src/runtime/bundle-globals.ts');
      const { code, map } = await transform(id, source, {
        inject: { 'Math.random': [random, 'random'] },
        sourcemap: true,
      });
      return { code, map: JSON.stringify(map) };
    },
  },
};

/**
 * Removes the debug output of the YAML library. It reads a variable of the environment for each token, which takes an
 * eighth of its time, and would print the tokens to standard output.
 * @type {Plugin}
 */
export const yamlWithoutDebugOutput = {
  name: 'yaml-without-debug-output',
  transform: {
    filter: { id: /node_modules[\\/]yaml[\\/]dist[\\/](parse[\\/]parser|compose[\\/]composer)\.js$/ },
    // The replacement has the same length, so the source map stays valid.
    handler: source => ({
      code: source.replace(/node_process\.env\.LOG_\w+/g, ({ length }) => 'false'.padEnd(length)),
      map: null,
    }),
  },
};

/**
 * Makes the fixtures load the cluster of a real etcd from the library, whose client it shares.
 * @type {Plugin}
 */
export const realEtcdFromLibrary = {
  name: 'real-etcd-from-library',
  resolveId: {
    filter: { id: /\/real-etcd\/index\.js$/ },
    handler: () => ({ id: '../real-etcd/index.js', external: true }),
  },
};
