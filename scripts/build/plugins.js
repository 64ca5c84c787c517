/** The esbuild plugins that adapt kvorum's sources and its bundled packages. */
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { ROOT, toProjectPath } from './project.js';

/** @import { Plugin } from 'esbuild' */

/**
 * Returns a plugin that replaces the imports that match `filter` with the module that `generate` returns.
 * @param {string} name
 * @param {RegExp} filter
 * @param {(path: string) => string} generate
 * @returns {Plugin}
 */
function replaceModules(name, filter, generate) {
  return {
    name,
    setup(builder) {
      builder.onResolve({ filter }, ({ path }) => ({ path, namespace: name }));
      builder.onLoad({ filter: /./, namespace: name }, ({ path }) => ({ contents: generate(path) }));
    },
  };
}

/**
 * Gives a bundled module its own URL, relative to dist/lib: `import.meta.url` in src/host/x.ts becomes
 * dist/lib/src/host/x.js, so relative URLs resolve to other bundles. A package that a module loads on demand with
 * `createRequire` is bundled or external like an imported one.
 * @type {Plugin}
 */
export const moduleUrls = {
  name: 'module-urls',
  setup(builder) {
    builder.onLoad({ filter: /\.ts$|[\\/]lmdb[\\/][\w-]+\.js$/ }, ({ path }) => {
      const contents = readFileSync(path, 'utf8')
        .replace(/createRequire\(import\.meta\.url\)\('(?!node:|\.)/g, "require('")
        .replaceAll('import.meta.url', `moduleUrl('${toProjectPath(path).replace(/\.ts$/, '.js')}')`);
      return { contents, loader: 'default' };
    });
  },
};

/**
 * Makes the bundles of the fixtures and the simulator load the library, so that there is one copy of each class.
 * @type {Plugin}
 */
export const externalLibrary = {
  name: 'external-library',
  setup(builder) {
    builder.onResolve({ filter: /^kvorum$/ }, () => ({ path: '../index.js', external: true }));
    builder.onResolve({ filter: /^kvorum\/kubernetes$/ }, () => ({ path: '../kubernetes/index.js', external: true }));
  },
};

const LOAD_INTERNAL = "require('kvorum').startCluster[Symbol.for('kvorum.internal')]()";

/**
 * Makes a Kubernetes bundle take the host, the client and their errors from another bundle. The build fails for a name
 * that src/internal.ts does not export.
 * @param {string} loadInternal - An expression for the exports of src/internal.ts in the other bundle.
 */
function takeHostFrom(loadInternal) {
  const filter = /^(\.\.\/)+((host|client)\/.*|base\/errors\.js|runtime\/(real-clock|built-in|next-tick)\.js)$/;
  return replaceModules('host', filter, () => {
    const lists = readFileSync(join(ROOT, 'src/internal.ts'), 'utf8').match(/(?<=^export \{)[^}]*/gm) ?? [];
    const names = lists.flatMap(list => list.split(',').map(name => name.trim())).filter(name => /^\w+$/.test(name));
    const bindings = names.map(name => `export const ${name} = /* @__PURE__ */ take('${name}');`);
    return [`const take = name => ${loadInternal}[name];`, ...bindings].join('\n');
  });
}

export const hostFromLibrary = takeHostFrom(LOAD_INTERNAL);

/** src/cli/load-kubernetes.ts sets the global. */
export const hostFromCommand = takeHostFrom("globalThis[Symbol.for('kvorum.cli.internal')]");

/**
 * Keeps the Kubernetes commands out of the command's bundle.
 * @type {Plugin}
 */
export const externalKubernetesCommands = {
  name: 'external-kubernetes-commands',
  setup(builder) {
    builder.onResolve({ filter: /^\.\/kubernetes\/index\.js$/ }, () => ({
      path: './kubernetes.bundle.js',
      external: true,
    }));
  },
};

/**
 * Keeps the decoder of Kubernetes objects, with its table, out of the bundles that load it with `import()`.
 * @param {string} path - The decoder's bundle, relative to the importing bundle.
 * @returns {Plugin}
 */
export function externalDecoder(path) {
  return {
    name: 'external-decoder',
    setup(builder) {
      builder.onResolve({ filter: /\/decoder\.js$/ }, ({ importer }) =>
        toProjectPath(importer) === 'src/kubernetes/values/load.ts' ? { path, external: true } : undefined,
      );
    },
  };
}

/**
 * Keeps the reader of YAML key files, with the YAML library, out of the bundles that load it with `import()`.
 * @param {string} path - The reader's bundle, relative to the importing bundle.
 * @returns {Plugin}
 */
export function externalYamlReader(path) {
  return {
    name: 'external-yaml-reader',
    setup(builder) {
      builder.onResolve({ filter: /^\.\/yaml-reader\.js$/ }, () => ({ path, external: true }));
    },
  };
}

/** The simulator takes src/internal.ts from the library. It needs no lmdb, because its disks are in memory. */
export const simulatorImports = replaceModules('simulator', /^(\.\.\/)+internal\.js$|^lmdb$/, path =>
  path === 'lmdb' ? 'module.exports = {};' : `module.exports = ${LOAD_INTERNAL};`,
);

/**
 * Makes lmdb load its addon through src/loader/lmdb-addon.ts.
 * @type {Plugin}
 */
export const lmdbAddon = {
  name: 'lmdb-addon',
  setup(builder) {
    const path = join(ROOT, 'src/loader/lmdb-addon.ts');
    builder.onResolve({ filter: /^node-gyp-build-optional-packages$/ }, () => ({ path }));
  },
};

/** Omits code that never runs: lmdb's encoder, since the stores hold raw bytes, and the streams of pino-pretty. */
export const unusedPackages = replaceModules(
  'unused',
  /^(msgpackr|pino-abstract-transport|sonic-boom|on-exit-leak-free|pump)$/,
  () => 'module.exports = {};',
);

/**
 * Loads Node's modules without `require`, which does not exist once a user's bundler has put the code in an ES module.
 * @type {Plugin}
 */
export const builtInsWithoutRequire = {
  name: 'built-in',
  setup(builder) {
    const namespace = 'built-in';
    builder.onResolve({ filter: /^[^.]/ }, ({ path }) => (isBuiltin(path) ? { path, namespace } : undefined));
    builder.onLoad({ filter: /./, namespace }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}');`,
    }));
  },
};
