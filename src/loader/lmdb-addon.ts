/**
 * Loads lmdb's native addon. lmdb's JavaScript is bundled, and the build makes it call this module instead of searching
 * for the addon. The search takes 10 ms, so only the first thread performs it.
 *
 * Invariant: the addon and the bundled JavaScript have the same version, which package.json pins.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Must equal the version in package.json, which a test checks. */
export const LMDB_VERSION = '3.5.9';

/** Key of the addon's path in the worker environment data. */
export const LMDB_ADDON_KEY = `kvorum: addon of lmdb ${LMDB_VERSION}`;

interface Addon {
  enableDirectV8(replacements: { write?: unknown }, ...rest: unknown[]): void;
}

let addon: Addon | undefined;

/** Loads the addon. Throws like `resolveLmdbAddon`, or with the code ERR_DLOPEN_FAILED. */
export default function loadLmdbAddon(): unknown {
  addon ??= keepWriteErrors(createRequire(import.meta.url)(resolveLmdbAddon()));
  return addon;
}

/**
 * On some releases of Node.js, lmdb replaces `write` by a variant that returns its error, and ignores that result. A
 * failed put then reports success, and the commit fails with MDB_BAD_TXN. The original `write` throws the cause.
 */
function keepWriteErrors(loaded: Addon): Addon {
  const { enableDirectV8 } = loaded;
  loaded.enableDirectV8 = (replacements, ...rest) => {
    enableDirectV8(replacements, ...rest);
    delete replacements.write;
  };
  return loaded;
}

/**
 * Returns the addon's path, and passes it to threads that are started later. Throws if another version of lmdb is
 * installed.
 */
export function resolveLmdbAddon(): string {
  const known = getEnvironmentData(LMDB_ADDON_KEY) as string | undefined;
  const path = known ?? findAddon(createRequire(import.meta.url).resolve('lmdb'));
  setEnvironmentData(LMDB_ADDON_KEY, path);
  return path;
}

/** `entry` is lmdb's dist/index.cjs. */
function findAddon(entry: string): string {
  const loadAsLmdb = createRequire(entry);
  const { version } = loadAsLmdb('../package.json');
  if (version !== LMDB_VERSION) {
    throw new Error(
      `kvorum needs lmdb ${LMDB_VERSION}, not ${version}; remove lmdb from the overrides in package.json`,
    );
  }
  return loadAsLmdb('node-gyp-build-optional-packages/node-gyp-build.js').resolve(join(entry, '..', '..'));
}
