/**
 * The native half of lmdb. Its JavaScript half is bundled, and calls this file in the place of its own search (build.js).
 * That search takes 10 ms, so only the first thread makes it.
 *
 * Invariant: both halves are of one release, the one that package.json names exactly.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Equal to package.json's (a test compares them). */
export const lmdbVersion = '3.5.9';

/** The name of the addon's path in the environment data. */
export const lmdbAddonKey = `kvorum: addon of lmdb ${lmdbVersion}`;

/**
 * Loads the addon, and tells the threads that this one starts from now on where it is. Throws an error of one line if
 * another release of lmdb is installed.
 */
export default function loadLmdbAddon(): unknown {
  const load = createRequire(import.meta.url);
  const path = (getEnvironmentData(lmdbAddonKey) as string | undefined) ?? findAddon(load.resolve('lmdb'));
  setEnvironmentData(lmdbAddonKey, path);
  return load(path);
}

/** `entry` is lmdb's dist/index.cjs. */
function findAddon(entry: string): string {
  const loadAsLmdb = createRequire(entry);
  const { version } = loadAsLmdb('../package.json');
  if (version !== lmdbVersion) {
    throw new Error(`kvorum needs lmdb ${lmdbVersion}, not ${version}; take lmdb out of the overrides in package.json`);
  }
  return loadAsLmdb('node-gyp-build-optional-packages/node-gyp-build.js').resolve(join(entry, '..', '..'));
}
