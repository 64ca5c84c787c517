/** The paths and the manifest of the package. Needs no dependency, so that it also loads before `npm ci`. */
import { existsSync, readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const LIB = join(ROOT, 'dist', 'lib');
export const TYPES = join(ROOT, 'dist', 'types');
/** Source maps add 4 MB, so they are built only under coverage or `--enable-source-maps`. */
export const WITH_SOURCE_MAPS = process.sourceMapsEnabled || Boolean(process.env.NODE_V8_COVERAGE);

/** @type {Record<'bin' | 'dependencies' | 'devDependencies' | 'peerDependencies', Record<string, string>>} */
export const MANIFEST = readManifest('.');

/** @param {string} folder - Relative to the root. */
export function readManifest(folder) {
  return JSON.parse(readFileSync(join(ROOT, folder, 'package.json'), 'utf8'));
}

/**
 * Makes an absolute path relative to the root, with forward slashes.
 * @param {string} path
 */
export function toProjectPath(path) {
  return relative(ROOT, path).split(sep).join('/');
}

/**
 * Returns the folders of the packages that contain the files, such as `node_modules/a/node_modules/b`.
 * @param {readonly string[]} files - Relative to the root.
 */
export function listPackageFolders(files) {
  return [...new Set(files.flatMap(path => /^(.*\/)?node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []))].sort();
}

/**
 * Returns whether a version range allows exactly one version.
 * @param {string} range
 */
export function isPinned(range) {
  return /^\d+\.\d+\.\d+$/.test(range);
}

/** Returns the dependencies that are missing from node_modules, or that are there in another than the pinned version. */
export function findUninstalledPackages() {
  return Object.entries({ ...MANIFEST.devDependencies, ...MANIFEST.dependencies })
    .filter(([name, range]) => {
      const folder = `node_modules/${name}`;
      if (!existsSync(join(ROOT, folder, 'package.json'))) return true;
      return isPinned(range) && readManifest(folder).version !== range;
    })
    .map(([name, range]) => `${name}@${range}`);
}
