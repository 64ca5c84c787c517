/**
 * The entry shim of `kvorum`, with the same values as index.ts. In the installed package it loads the library's bundle,
 * in a way that a user's bundler does not follow. Inside a user's bundle only the client works, because members need the
 * package's files and addons.
 */
import { StartError } from './base/start-error.js';

type Library = typeof import('./index.js');

/** No file next to a user's bundle has this name. */
const LIBRARY_BUNDLE = 'kvorum-library.bundle.js';

export * from './client/index.js';
export { StartError };
export const startCluster = loadLibrary()?.startCluster ?? rejectBundledStart;

function loadLibrary(): Library | undefined {
  // An ES module that a bundler has made of this file has neither `__dirname` nor `require`.
  if (typeof __dirname !== 'string') return undefined;
  const path = process.getBuiltinModule('node:path').resolve(__dirname, LIBRARY_BUNDLE);
  if (!process.getBuiltinModule('node:fs').existsSync(path)) return undefined;
  // Under jest, this `createRequire` loads into the same sandbox as the client.
  return require('node:module').createRequire(path)(path);
}

async function rejectBundledStart(): Promise<never> {
  throw new StartError(
    'KVORUM_UNSUPPORTED_ENVIRONMENT',
    'cannot run a cluster from a bundled copy of kvorum; mark kvorum as external with --external:kvorum in esbuild, ' +
      "externals: { kvorum: 'commonjs kvorum' } in webpack, or serverExternalPackages: ['kvorum'] in Next.js; " +
      'in Nuxt, set nitro.externals.trace to false',
  );
}
