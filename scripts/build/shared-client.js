/**
 * Shares the client's modules between two bundles, so that a process has one copy of each class and of all module state.
 *
 * The library's bundle contains no module that `kvorum/client` contains. It reads the bindings that it needs from a
 * table, which the client's bundle attaches to `connect`. The table has only those bindings, so that the client still
 * omits the code that neither uses.
 */
import { join } from 'node:path';
import { build } from 'esbuild';
import { ROOT, toProjectPath } from './project.js';

const TABLE_KEY = "Symbol.for('kvorum.shared')";

/** Reads the table. Must precede the code of the library's bundle, which is in src/. */
export const SHARED_TABLE_BANNER = `const clientBindings = require('./client/index.js').connect[${TABLE_KEY}], sharedBinding = key => clientBindings[key];`;

/**
 * Returns a plugin for the library's bundle, which replaces each module of the client with reads from the table.
 * @returns {Promise<import('esbuild').Plugin>}
 */
export async function createSharingPlugin() {
  const exportsByModule = await listClientModules();
  return {
    name: 'shared-client',
    setup(builder) {
      builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const module = toProjectPath(path);
        const lines = exportsByModule
          .get(module)
          ?.map(name => `export const ${name} = /* @__PURE__ */ sharedBinding("${module}#${name}");`);
        return lines && { contents: lines.join('\n') };
      });
    },
  };
}

/**
 * Returns the source of the client's entry, with the table that the library needs.
 * @param {string} libraryCode - The library's bundle, from which esbuild has removed the unused reads.
 */
export function generateClientEntry(libraryCode) {
  const keys = [...new Set(libraryCode.match(/(?<=sharedBinding\(")[^"]+/g))];
  const imports = keys.map((key, at) => {
    const [module, name] = key.split('#');
    return `import { ${name} as binding${at} } from './${module}';`;
  });
  const rows = keys.map((key, at) => `'${key}': binding${at},`);
  return [
    "import { connect } from './src/client/index.ts';",
    "export * from './src/client/index.ts';",
    ...imports,
    `Object.defineProperty(connect, ${TABLE_KEY}, { value: {\n${rows.join('\n')}\n} });`,
  ].join('\n');
}

/** Maps each module that the client imports, directly or not, to the names that it exports. */
async function listClientModules() {
  const options = /** @type {const} */ ({
    absWorkingDir: ROOT,
    outdir: join(ROOT, 'dist'),
    write: false,
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    metafile: true,
  });
  const { inputs } = (await build({ ...options, entryPoints: ['src/client/index.ts'] })).metafile;
  const { outputs } = (await build({ ...options, entryPoints: Object.keys(inputs) })).metafile;
  return new Map(Object.values(outputs).map(({ entryPoint, exports }) => [entryPoint, exports]));
}
