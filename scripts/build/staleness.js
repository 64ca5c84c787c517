/** Decides whether the build must run again, from a record of what the last one read. */
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { LIB, listPackageFolders, ROOT, TYPES, toProjectPath, WITH_SOURCE_MAPS } from './project.js';

/** Written last, so that an interrupted build is repeated. It is not published. */
const RECORD = join(LIB, '.build.json');
const SOURCE_FOLDERS = ['src', 'workers', 'scripts/build'];
const SOURCE_FILES = ['build.js', 'package.json', 'package-lock.json', 'tsconfig.json'];
const TOOLS = [
  'node_modules/esbuild',
  'node_modules/rolldown',
  'node_modules/rolldown-plugin-dts',
  'node_modules/typescript',
];
const ENVIRONMENT = { node: process.version, withSourceMaps: WITH_SOURCE_MAPS };

/**
 * Maps each path to its size and modification time.
 * @param {readonly string[]} paths - Relative to the root.
 */
function fingerprint(paths) {
  return Object.fromEntries(
    paths.map(path => {
      const status = statSync(join(ROOT, path), { throwIfNoEntry: false });
      return [path, `${status?.size} ${status?.mtimeMs}`];
    }),
  );
}

/** Call it before the build, so that an edit during the build is noticed by the next one. */
export function fingerprintSources() {
  const files = SOURCE_FOLDERS.flatMap(folder =>
    readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true }),
  )
    .filter(entry => !entry.isDirectory())
    .map(entry => toProjectPath(join(entry.parentPath, entry.name)));
  return fingerprint([...SOURCE_FILES, ...files]);
}

/**
 * @param {Record<string, string>} sources - The result of `fingerprintSources`.
 * @param {readonly string[]} inputs - The files that went into the bundles.
 */
export function recordBuild(sources, inputs) {
  const manifests = [...TOOLS, ...listPackageFolders(inputs)].map(folder => `${folder}/package.json`);
  const dependencies = fingerprint([...manifests, ...inputs.filter(path => path.includes('node_modules/'))]);
  writeFileSync(RECORD, JSON.stringify({ environment: ENVIRONMENT, sources, dependencies }));
}

export function isBuildCurrent() {
  const record = readRecord();
  return (
    isDeepStrictEqual(record?.environment, ENVIRONMENT) &&
    existsSync(TYPES) &&
    isDeepStrictEqual(record.sources, fingerprintSources()) &&
    isDeepStrictEqual(record.dependencies, fingerprint(Object.keys(record.dependencies)))
  );
}

function readRecord() {
  try {
    return JSON.parse(readFileSync(RECORD, 'utf8'));
  } catch {
    return undefined;
  }
}
